import Model

/// What `retention.bytes` makes of the records that a leader of a compacted log had before its epoch.
///
/// Replicas compact each for itself. Old values and tombstones that the former leader had removed must not displace the only values of
/// other keys. So the limit waits for a round that covers these records, and does not count the tombstones that it leaves.
public struct InheritedRecords: Hashable, Sendable {
  /// Where the leader's epoch begins.
  public private(set) var end: Offset = .zero
  /// Nil until a round has covered them.
  private(set) var tombstoneByteCount: Int64? = 0

  public init() {}

  /// Whether a round is overdue, whatever the dirty ratio. That falls during a round.
  public var awaitsRound: Bool { self.tombstoneByteCount == nil }

  /// The log is over its limit.
  public mutating func note(epochStartOffset: Offset, logStartOffset: Offset) {
    if epochStartOffset != self.end { (self.end, self.tombstoneByteCount) = (epochStartOffset, nil) }
    if self.end <= logStartOffset { self.tombstoneByteCount = 0 }
  }

  /// - Parameter countedEnd: the `end` that the round began with.
  public mutating func noteRound(upTo endOffset: Offset, countedEnd: Offset, tombstoneByteCount: Int64) {
    if countedEnd == self.end, endOffset >= self.end { self.tombstoneByteCount = tombstoneByteCount }
  }

  /// The size above which the oldest segments go; nil while the limit waits.
  ///
  /// - Parameter laggedByteCount: committed in this epoch, and kept from the cleaner by `min.compaction.lag.ms` or an open transaction. If
  ///   that alone is too much, no round would help.
  /// - Parameter dirtyByteCount: what the cleaner could take now. It never counts, so that a late or failed round deletes no key.
  public func sizeLimit(configured limit: Int64, laggedByteCount: Int64, dirtyByteCount: Int64 = 0) -> Int64? {
    guard let count = self.tombstoneByteCount else { return laggedByteCount > limit ? limit : nil }
    return limit + min(count + dirtyByteCount, Int64.max - limit)
  }
}
