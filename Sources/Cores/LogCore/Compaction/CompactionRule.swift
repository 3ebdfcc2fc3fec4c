import Base
import Model

/// What a compacted log is told about itself, with Kafka's names in the comments.
public struct CompactionConfig: Hashable, Sendable {
  /// `min.cleanable.dirty.ratio`: the share of the log that has to be uncompacted for it to be worth the work.
  public var minDirtyRatio: Double
  /// `min.compaction.lag.ms`: how long a record stays at least.
  public var minLag: Duration
  /// `max.compaction.lag.ms`: after so long a record is compacted, whatever the share.
  public var maxLag: Duration
  /// `delete.retention.ms`: how long a tombstone stays once the records before it are gone.
  public var deleteRetention: Duration

  public init(
    minDirtyRatio: Double = 0.5, minLag: Duration = .zero, maxLag: Duration = .milliseconds(Int64.max),
    deleteRetention: Duration = .seconds(86_400)
  ) {
    self.minDirtyRatio = minDirtyRatio
    self.minLag = minLag
    self.maxLag = maxLag
    self.deleteRetention = deleteRetention
  }
}

/// A stretch of a log that can be compacted: closed segments whose records nobody can take back.
public struct CompactionCandidate: Hashable, Sendable {
  /// Compacted up to here before.
  public var firstDirtyOffset: Offset
  /// The end of the last segment that may be compacted.
  public var endOffset: Offset
  /// The share of bytes below `endOffset` that were not compacted yet.
  public var dirtyRatio: Double
  public var dirtyByteCount: Int64
  /// A record waits for longer than `max.compaction.lag.ms`, or the size limit waits.
  public var isOverdue: Bool

  /// Whether it is to be done now.
  public func isDue(_ config: CompactionConfig) -> Bool { self.isOverdue || self.dirtyRatio > config.minDirtyRatio }

  /// Whether this is to be done before `other`, which is of another log.
  public func goesBefore(_ other: CompactionCandidate) -> Bool {
    self.isOverdue == other.isOverdue ? self.dirtyRatio > other.dirtyRatio : self.isOverdue
  }
}

/// Decides what of a log can be compacted (Kafka's `LogCleanerManager`).
public enum CompactionRule {
  /// - Parameters:
  ///   - segments: all segments in order, the active one last.
  ///   - compactedEnd: up to where the log was compacted before.
  ///   - limit: what lies at or above it could still be undone: it is not committed, or belongs to an open transaction.
  ///   - oldestDirtyTimestamp: of the first record that was not compacted yet; `.none` where that is not known.
  ///   - sizeLimit: `retention.bytes`. It does not count the dirty bytes, so they must not grow far beyond it.
  /// - Returns: nil if there is nothing to do.
  public static func candidate(
    segments: [SegmentSummary], compactedEnd: Offset, limit: Offset, oldestDirtyTimestamp: Timestamp, config: CompactionConfig,
    compactedLimit: CompactedSizeLimit = CompactedSizeLimit(), sizeLimit: Int64? = nil, now: Timestamp
  ) -> CompactionCandidate? {
    guard let first = segments.first else { return nil }
    let start: Offset = Self.firstDirtyOffset(segments, compactedEnd: compactedEnd)
    let minLag = config.minLag.wholeMilliseconds
    var (end, clean, dirty) = (first.baseOffset, Int64(0), Int64(0))
    for (segment, next) in zip(segments, segments.dropFirst()) {
      guard next.baseOffset <= limit else { break }
      let isDirty = next.baseOffset > start
      if isDirty, minLag > 0, now.rawValue - segment.largestTimestamp.rawValue < minLag { break }
      if isDirty { dirty += segment.byteCount } else { clean += segment.byteCount }
      end = next.baseOffset
    }
    guard dirty > 0 else { return nil }
    let maxLag = config.maxLag.wholeMilliseconds
    let isOverdue = oldestDirtyTimestamp.rawValue >= 0 && now.rawValue - oldestDirtyTimestamp.rawValue > maxLag
    let total: Int64 = segments.reduce(0) { $0 + $1.byteCount }
    let isTooLarge: Bool = sizeLimit.map { $0 >= 0 && total > $0 && dirty > $0 / 4 } == true
    return CompactionCandidate(
      firstDirtyOffset: start, endOffset: end, dirtyRatio: Double(dirty) / Double(clean + dirty), dirtyByteCount: dirty,
      isOverdue: isOverdue || isTooLarge || compactedLimit.awaitsRound)
  }

  static func firstDirtyOffset(_ segments: [SegmentSummary], compactedEnd: Offset) -> Offset {
    guard let active = segments.last, let first = segments.first else { return .zero }
    // What was noted may be of a log before this one.
    return (first.baseOffset...active.baseOffset).contains(compactedEnd) ? compactedEnd : first.baseOffset
  }

  /// Which runs of segments become one each: neighbours that are together no larger than one may be, and whose offsets an index can tell
  /// apart.
  ///
  /// - Parameter segments: those to compact, and the one behind them.
  public static func groups(_ segments: [SegmentSummary], segmentBytes: Int) -> [Range<Int>] {
    var groups: [Range<Int>] = []
    var (start, byteCount) = (0, Int64(0))
    for index in segments.indices.dropLast() {
      let range = segments[index + 1].baseOffset - segments[start].baseOffset
      if index > start, byteCount + segments[index].byteCount > Int64(segmentBytes) || range > Int64(Int32.max) {
        groups.append(start..<index)
        (start, byteCount) = (index, 0)
      }
      byteCount += segments[index].byteCount
    }
    if start < segments.count - 1 { groups.append(start..<segments.count - 1) }
    return groups
  }
}
