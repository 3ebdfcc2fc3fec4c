import Model

/// How far compaction has changed a leader's log.
public struct CompactionMarks: Hashable, Sendable {
  /// No record below this offset is left that a later one below it has replaced, deleted or aborted.
  public var compactedEnd: Offset
  /// The tombstones and transaction markers that are gone were all below this offset.
  public var removedTombstonesEnd: Offset

  public init(compactedEnd: Offset, removedTombstonesEnd: Offset) {
    self.compactedEnd = compactedEnd
    self.removedTombstonesEnd = removedTombstonesEnd
  }
}

/// Decides whether a follower may resume its log, or has to copy it again.
///
/// A log that ends before a removed tombstone or marker may have the records that it deleted or aborted, and would never learn of that.
/// A copy that began after compaction had passed the tombstone never got those records. Only the running process knows when its copy began.
struct MissedTombstoneRule: Sendable {
  /// How far the least compacted log was compacted that this one has copied from since it was last empty.
  private var compactedEndAtStart: Offset = .zero

  /// The log has no local records, although it does not end at its start.
  mutating func noteSkippedRemoteLog() { self.compactedEndAtStart = Offset(.max) }

  /// Another leader may still have records that the first had compacted away. Nil stands for a log that was never compacted.
  mutating func noteSource(_ marks: CompactionMarks?) {
    self.compactedEndAtStart = min(self.compactedEndAtStart, marks.map { max($0.compactedEnd, $0.removedTombstonesEnd) } ?? .zero)
  }

  mutating func mustCopyAgain(_ log: LogPositions, under marks: CompactionMarks, leaderHighWatermark: Offset) -> Bool {
    if log.logEndOffset == log.logStartOffset {
      self.compactedEndAtStart = max(marks.compactedEnd, marks.removedTombstonesEnd)
      return false
    }
    // Compaction stays below the high watermark, so no mark can empty a replica that has every committed record.
    return min(marks.removedTombstonesEnd, leaderHighWatermark) > max(log.logEndOffset, self.compactedEndAtStart)
  }
}
