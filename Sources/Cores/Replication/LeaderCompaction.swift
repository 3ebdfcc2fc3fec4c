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

/// Keeps a follower from removing records that its leader keeps. The two can have different defaults in their config files.
public struct LeaderCompaction: Hashable, Sendable {
  private var hasResponded: Bool = false
  private var delays: CompactionDelays?

  mutating func note(_ answer: FetchAnswer) {
    self.hasResponded = true
    if answer.compactionDelays != nil || answer.records != nil { self.delays = answer.compactionDelays }
  }

  /// The delays that the follower has to use. Nil if it must not compact.
  ///
  /// - Parameter isOwnPolicy: the follower's `cleanup.policy` may come from a default that only it has.
  public func delays(own: CompactionDelays, isOwnPolicy: Bool) -> CompactionDelays? {
    guard let leader = self.delays else { return self.hasResponded && !isOwnPolicy ? own : nil }
    return CompactionDelays(minLag: max(own.minLag, leader.minLag), deleteRetention: max(own.deleteRetention, leader.deleteRetention))
  }
}
