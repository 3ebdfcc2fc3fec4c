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

  /// Throws BROKER_NOT_AVAILABLE until every unfenced broker has read the last deletion of a topic with this name.
  func checkIsKnown(_ name: String, on state: ControllerMachine) throws(ApiError) {
    let brokers: [BrokerRegistration] = state.image.brokers
    // An only broker learns of both topics in order.
    guard brokers.count > 1, state.image.topicID(name) == nil, !mutates(state.mutant, .recreatesUnseenTopic) else { return }
    let offset: Offset = self.offsets[name] ?? self.forgottenEnd
    guard let late = brokers.first(where: { !$0.isFenced && state.sessions.metadataOffset($0.nodeID, $0.epoch) < offset }) else { return }
    throw ApiError(
      .brokerNotAvailable, "The metadata of broker \(late.nodeID) is late, so it may still have a deleted topic named '\(name)'. Try again."
    )
  }
}
