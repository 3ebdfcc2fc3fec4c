import Base
import Model

/// What `retention.bytes` leaves out of a compacted log, so that a late compaction displaces no key's only value.
///
/// Replicas compact each for itself, so a new leader may have old values that the former one had removed. The limit waits for a round that
/// covers the records from before its epoch. Compacted tombstones never count: their time depends on when rounds ran, and on the ISR.
public struct CompactedSizeLimit: Hashable, Sendable {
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
  /// Dirty segments count only while `min.compaction.lag.ms` asks to keep every one of them. Any other delay is a fault: a late cleaner, a
  /// transaction that stays open, a follower that is down, or a segment that is dated ahead.
  ///
  /// - Parameter segments: all segments in order, the active one last.
  public func sizeLimit(
    configured limit: Int64, segments: [SegmentSummary], compactedEnd: Offset, highWatermark: Offset, minLag: Duration, now: Timestamp
  ) -> Int64? {
    let start: Offset = CompactionRule.firstDirtyOffset(segments, compactedEnd: compactedEnd)
    let dirty: ArraySlice<SegmentSummary> = segments[(segments.lastIndex { $0.baseOffset <= start } ?? 0)...]
    let isLate: Bool = dirty.filter { $0.baseOffset < highWatermark && $0.byteCount > 0 }.contains {
      minLag <= .zero || $0.largestTimestamp > now || now.rawValue - $0.withLocalAge.largestTimestamp.rawValue >= minLag.wholeMilliseconds
    }
    // The first dirty segment can begin long before the lag, so it displaces no compacted one.
    let counted: ArraySlice<SegmentSummary> = isLate ? [] : dirty.dropFirst(dirty.startIndex > 0 ? 1 : 0)
    // If what this epoch has to keep is too much already, no round would help.
    let own: [SegmentSummary] =
      zip(counted, counted.dropFirst()).filter { $0.baseOffset >= self.end && $1.baseOffset <= highWatermark }.map(\.0)
    if self.awaitsRound { return Self.byteCount(own) > limit ? limit : nil }
    return limit + min(self.tombstoneByteCount + Self.byteCount(dirty) - Self.byteCount(counted), Int64.max - limit)
  }

  private static func byteCount(_ segments: some Sequence<SegmentSummary>) -> Int64 { segments.reduce(0) { $0 + $1.byteCount } }
}
