import Model

/// How long compaction leaves records alone.
public struct CompactionDelays: Hashable, Sendable {
  /// `min.compaction.lag.ms`
  public var minLag: Duration
  /// `delete.retention.ms`
  public var deleteRetention: Duration

  public init(minLag: Duration, deleteRetention: Duration) {
    self.minLag = minLag
    self.deleteRetention = deleteRetention
  }
}

/// What a leader tells its followers about its own compaction. Every response has it, and a change makes a response due.
public enum CompactionNotice: Hashable, Sendable {
  case off
  case on(CompactionDelays)
}

/// Keeps a follower from removing records that its leader keeps. The two can know different configs, or have different defaults.
public struct LeaderCompaction: Hashable, Sendable {
  /// Of the last response. Nil before the first.
  private var epoch: LeaderEpoch?
  /// Nil from Kafka and earlier releases.
  private var notice: CompactionNotice?

  mutating func note(_ notice: CompactionNotice?, in epoch: LeaderEpoch) {
    if notice != nil || epoch != self.epoch { (self.notice, self.epoch) = (notice, epoch) }
  }

  /// The delays that the follower has to use. Nil if it must not compact.
  ///
  /// - Parameter isOwnPolicy: the follower's `cleanup.policy` may come from a default that only it has.
  public func delays(own: CompactionDelays, isOwnPolicy: Bool) -> CompactionDelays? {
    switch self.notice {
    case nil: self.epoch != nil && !isOwnPolicy ? own : nil
    case .off: nil
    case .on(let leader):
      CompactionDelays(minLag: max(own.minLag, leader.minLag), deleteRetention: max(own.deleteRetention, leader.deleteRetention))
    }
  }
}
