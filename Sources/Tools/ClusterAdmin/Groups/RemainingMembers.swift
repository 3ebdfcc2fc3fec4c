import KafkaClient

/// Explains why a share group cannot be deleted or reset yet.
package enum RemainingMembers {
  private static let namedMax: Int = 5

  /// The sentences to append to the rejection. Empty unless the group is a share group with members.
  package static func advice(_ group: GroupDescription?) -> String {
    guard let group, group.isShareGroup, !group.members.isEmpty else { return "" }
    let names: String = group.members.prefix(Self.namedMax).map { "\($0.clientID) at \($0.host) (\($0.id))" }.joined(separator: ", ")
    let rest: String = group.members.count > Self.namedMax ? " and \(group.members.count - Self.namedMax) more" : ""
    return ". Still in the group: \(names)\(rest). Stop these workers and try again; "
      + "a killed worker stays a member until share.session.timeout.ms has passed"
  }

  /// The text of the error, with the advice if it is NON_EMPTY_GROUP.
  package static func explain(_ error: KafkaError, group: String, _ admin: KafkaAdmin) async -> String {
    guard error.code == .nonEmptyGroup else { return "\(error)" }
    let advice: String = Self.advice(try? await admin.shareGroups.describe(group))
    return "\(error)" + advice.dropFirst("\(error)".hasSuffix(".") ? 1 : 0)
  }
}
