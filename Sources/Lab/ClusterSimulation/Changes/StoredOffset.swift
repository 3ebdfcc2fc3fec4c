import Model

/// What one group may have stored for the topic of `ChangeOperator`.
///
/// A request without a clear response can take effect at any later time, so no other may follow it.
struct StoredOffset: Sendable {
  enum Change: Sendable {
    case set(Int64)
    case delete
  }

  let group: String
  let isShareGroup: Bool
  private var acknowledged: (offset: Int64, topicID: KafkaUUID)?
  private var doubtful: Change?

  init(group: String, isShareGroup: Bool) { (self.group, self.isShareGroup) = (group, isShareGroup) }

  var isInDoubt: Bool { self.doubtful != nil }

  mutating func note(_ change: Change, of topicID: KafkaUUID, isAcknowledged: Bool) {
    guard isAcknowledged else {
      self.doubtful = change
      return
    }
    switch change {
    case .set(let offset): self.acknowledged = (offset, topicID)
    case .delete: self.acknowledged = nil
    }
  }

  /// -1 stands for none. An offset goes with its topic, even if another topic gets that name.
  func possibleOffsets(of topicID: KafkaUUID) -> [Int64] {
    let certain: Int64 = self.acknowledged.flatMap { $0.topicID == topicID ? $0.offset : nil } ?? -1
    switch self.doubtful {
    case .set(let offset): return [certain, offset]
    case .delete: return [certain, -1]
    case nil: return [certain]
    }
  }
}
