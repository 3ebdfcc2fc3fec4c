import Model

/// Remembers when topics were deleted, so that a name is not used again while a broker still takes it for the old topic.
///
/// Produce requests, offset commits and transaction markers name their topics. Such a broker would apply them to the deleted one.
struct DeletedTopicNames: Sendable {
  private static let countMax: Int = 1_000
  private var offsets: [String: Offset] = [:]
  /// Any name may have been deleted up to this offset.
  private var forgottenEnd: Offset

  init(unknownUpTo offset: Offset) { self.forgottenEnd = offset }

  mutating func add(_ name: String, at offset: Offset) {
    self.offsets[name] = offset
    if self.offsets.count > Self.countMax { self = DeletedTopicNames(unknownUpTo: offset) }
  }

  func offset(of name: String) -> Offset { self.offsets[name] ?? self.forgottenEnd }
}

extension ControllerMachine {
  /// Throws BROKER_NOT_AVAILABLE until every unfenced broker has read the last deletion of a topic with this name.
  func checkDeletionIsKnown(of name: String) throws(ApiError) {
    // An only broker learns of both topics in order.
    guard self.image.brokers.count > 1, self.image.topicID(name) == nil, !mutates(self.mutant, .recreatesUnseenTopic) else { return }
    let offset: Offset = self.deletedTopics.offset(of: name)
    guard let late = self.image.brokers.first(where: { !$0.isFenced && self.sessions.metadataOffset($0.nodeID, $0.epoch) < offset }) else {
      return
    }
    throw ApiError(
      .brokerNotAvailable, "The metadata of broker \(late.nodeID) is late, so it may still have a deleted topic named '\(name)'. Try again."
    )
  }
}
