import Model

/// Which tombstones and transaction markers compaction has removed from a leader's log.
public struct CompactionMarks: Hashable, Sendable {
  /// They were all below this offset.
  public var removedTombstonesEnd: Offset
  /// Changes with each removal. It can be compared only within one leader epoch.
  public var removalCount: Int64

  public init(removedTombstonesEnd: Offset, removalCount: Int64) {
    self.removedTombstonesEnd = removedTombstonesEnd
    self.removalCount = removalCount
  }
}

/// Decides whether a follower may resume its log, or has to copy it again.
///
/// A log that ends before a removed tombstone or marker may have the records that it deleted, aborted or committed, and would never learn
/// of that. A copy is safe if all of it comes from one leader that has removed no more since it began. Only the running process knows
/// when that was.
struct MissedTombstoneRule: Sendable {
  private enum Source: Equatable {
    case unknown
    /// Nothing was copied yet.
    case none
    case leader(LeaderEpoch, removalCount: Int64)
  }

  private var source: Source = .unknown

  /// The log has no local records, although it does not end at its start.
  mutating func noteSkippedRemoteLog() { self.source = .none }

  /// - Parameter marks: nil if the leader sent none.
  mutating func mustCopyAgain(_ log: LogPositions, under marks: CompactionMarks?, in epoch: LeaderEpoch) -> Bool {
    let current: Source = .leader(epoch, removalCount: marks?.removalCount ?? 0)
    if log.logEndOffset == log.logStartOffset || self.source == .none { self.source = current }
    return marks?.removedTombstonesEnd ?? .zero > log.logEndOffset && self.source != current
  }
}
