import AccessControl

/// The key of a record in `__consumer_offsets` that Kafka writes and Apus does not use.
public struct UnusedGroupKey: Hashable, Sendable {
  /// A consumer group's resolved regular expressions and topic metadata.
  static let consumerTypes: [Int16] = [16, 4]
  /// The record types of Streams groups, in the order in which Kafka requires their tombstones.
  static let otherTypes: [Int16] = [22, 21, 20, 19, 17, 23]

  let type: Int16
  /// The whole key, including its type.
  public let bytes: [UInt8]

  public init?(type: Int16, bytes: [UInt8]) {
    guard Self.consumerTypes.contains(type) || Self.otherTypes.contains(type) else { return nil }
    self.type = type
    self.bytes = bytes
  }
}

/// Tracks unused records, so that they are deleted with their group or when a group of another type takes its ID.
/// Kafka cannot load a partition in which one ID has records of two group types.
struct UnusedGroupRecords: Sendable {
  private var keys: [ExactName: Set<UnusedGroupKey>] = [:]
  #if APUS_MUTANTS
    var mutantKeepsRecords: Bool = false
  #endif

  mutating func replay(_ key: UnusedGroupKey, of group: String, isDeleted: Bool) {
    if isDeleted { self.keys[group]?.remove(key) } else { self.keys[ExactName(group), default: []].insert(key) }
    if self.keys[group]?.isEmpty == true { self.keys[group] = nil }
  }

  /// Forgets the records that `record` makes obsolete, and returns the tombstones that must precede it.
  @discardableResult
  mutating func remove(obsoletedBy record: GroupRecord) -> [GroupRecord] {
    if self.keys.isEmpty { return [] }
    #if APUS_MUTANTS
      if self.mutantKeepsRecords { return [] }
    #endif
    switch record {
    case .offset, .unused: return []
    case .classicGroup(let group, _), .consumerGroup(let group, nil), .share(let group, _):
      return self.remove(UnusedGroupKey.consumerTypes + UnusedGroupKey.otherTypes, of: group)
    case .consumerGroup(let group, _), .consumerTargetEpoch(let group, _), .consumerMember(let group, _, _),
      .consumerTarget(let group, _, _), .consumerAssignment(let group, _, _):
      return self.remove(UnusedGroupKey.otherTypes, of: group)
    }
  }

  private mutating func remove(_ types: [Int16], of group: String) -> [GroupRecord] {
    guard let all = self.keys[group] else { return [] }
    let obsolete = types.flatMap { type in all.filter { $0.type == type }.sorted { $0.bytes.lexicographicallyPrecedes($1.bytes) } }
    for key in obsolete { self.replay(key, of: group, isDeleted: true) }
    return obsolete.map { .unused(group: group, $0, value: nil) }
  }
}
