import Model

/// Says which attempt to write a marker this is.
public struct MarkerAttempt: Hashable, Sendable {
  /// The incarnation ID of the coordinator's broker.
  public var sender: KafkaUUID
  /// Grows with each request of that sender.
  public var sequence: Int64
  /// This and the epoch are of the partition, as the sender knows it.
  public var topicID: KafkaUUID
  public var leaderEpoch: LeaderEpoch

  public init(sender: KafkaUUID, sequence: Int64, topicID: KafkaUUID, leaderEpoch: LeaderEpoch) {
    (self.sender, self.sequence, self.topicID, self.leaderEpoch) = (sender, sequence, topicID, leaderEpoch)
  }
}

/// Rejects a marker that arrives after a later attempt, within one leader epoch of a partition.
///
/// Before transaction version 2, a producer's transactions share an epoch, so such a marker would end the next one.
public struct MarkerOrder: Sendable {
  private static let senderCountMax: Int = 256
  /// The sender that was heard last comes last.
  private var latest: [MarkerAttempt] = []
  private static let producerCountMax: Int = 1_024
  /// The coordinator epochs of the latest producers' markers, in two generations.
  private var coordinators: (new: [ProducerID: Int32], old: [ProducerID: Int32]) = ([:], [:])

  public init() {}

  public mutating func admits(_ attempt: MarkerAttempt, for topicID: KafkaUUID, in epoch: LeaderEpoch) -> Bool {
    // The attempts of another epoch, or for another topic of this name, are not known here.
    guard attempt.topicID == topicID, attempt.leaderEpoch == epoch else { return false }
    if let index = self.latest.lastIndex(where: { $0.sender == attempt.sender }) {
      guard self.latest[index].sequence <= attempt.sequence else { return false }
      self.latest.remove(at: index)
    }
    if self.latest.count == Self.senderCountMax { self.latest.removeFirst() }
    self.latest.append(attempt)
    return true
  }

  /// Of the producer's last marker, or -1.
  public func coordinatorEpoch(of producer: ProducerID) -> Int32 {
    self.coordinators.new[producer] ?? self.coordinators.old[producer] ?? -1
  }

  /// Rejects the marker of a replaced coordinator. The log does that too, but only until the producer's state expires.
  public mutating func admits(coordinatorEpoch epoch: Int32, of producer: ProducerID) -> Bool {
    guard epoch >= self.coordinatorEpoch(of: producer) else { return false }
    if self.coordinators.new.count == Self.producerCountMax { self.coordinators = ([:], self.coordinators.new) }
    self.coordinators.new[producer] = epoch
    return true
  }
}
