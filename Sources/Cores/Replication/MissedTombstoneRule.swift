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

  /// What a follower that may lack committed records is told.
  ///
  /// - Parameter unknownEnd: if the follower's log ends in a gap at the start of the leader's, the end of that gap. The two cannot be
  ///   compared there, so the follower has to copy the log again, as if it had missed a tombstone.
  public static func told(_ own: CompactionMarks?, unknownEnd: Offset?) -> CompactionMarks? {
    guard let unknownEnd else { return own }
    let end: Offset = max(own?.removedTombstonesEnd ?? .zero, unknownEnd + 1)
    return CompactionMarks(removedTombstonesEnd: end, removalCount: own?.removalCount ?? 0)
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

  /// The log was emptied with its producer state. One that only deletion has emptied can still have an open transaction.
  mutating func noteRestart() { self.source = .none }

  /// - Parameter marks: nil if the leader sent none.
  mutating func mustCopyAgain(_ log: LogPositions, under marks: CompactionMarks?, in epoch: LeaderEpoch) -> Bool {
    let current: Source = .leader(epoch, removalCount: marks?.removalCount ?? 0)
    if log.logEndOffset == .zero || self.source == .none { self.source = current }
    return marks?.removedTombstonesEnd ?? .zero > log.logEndOffset && self.source != current
  }
}
