import Model

/// What `retention.bytes` leaves out of a compacted log, so that a late compaction displaces no key's only value.
///
/// Replicas compact each for itself, so a new leader may have old values that the former one had removed. The limit waits for a round that
/// covers the records from before its epoch. Tombstones never count: how long they stay depends on when rounds ran, and on the ISR.
public struct InheritedRecords: Hashable, Sendable {
  /// Where the leader's epoch begins.
  public private(set) var end: Offset = .zero
  /// Whether a round is overdue, whatever the dirty ratio. That falls during a round.
  public private(set) var awaitsRound: Bool = false
  /// What the last round has left.
  private(set) var tombstoneByteCount: Int64 = 0

  public init() {}

  /// The log is over its limit.
  public mutating func note(epochStartOffset: Offset, logStartOffset: Offset) {
    if epochStartOffset != self.end { (self.end, self.awaitsRound) = (epochStartOffset, true) }
    if self.end <= logStartOffset { self.awaitsRound = false }
  }

  public mutating func noteRound(upTo endOffset: Offset, tombstoneByteCount: Int64) {
    self.tombstoneByteCount = tombstoneByteCount
    if endOffset >= self.end { self.awaitsRound = false }
  }

  /// The size above which the oldest segments go; nil while the limit waits.
  ///
  /// - Parameter laggedByteCount: committed in this epoch, and kept from the cleaner by `min.compaction.lag.ms` or an open transaction. If
  ///   that alone is too much, no round would help.
  /// - Parameter dirtyByteCount: all that is not compacted yet, if a round could run. That round may shrink the compacted part, too.
  public func sizeLimit(configured limit: Int64, laggedByteCount: Int64, dirtyByteCount: Int64 = 0) -> Int64? {
    if self.awaitsRound { return laggedByteCount > limit ? limit : nil }
    return limit + min(self.tombstoneByteCount + dirtyByteCount, Int64.max - limit)
  }
}
