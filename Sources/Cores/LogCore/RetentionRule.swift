import Base
import Model

/// A segment as the decisions about it need it.
public struct SegmentSummary: Hashable, Sendable {
  public var baseOffset: Offset
  public var byteCount: Int64
  /// The youngest record's time; where records carry none, when the segment was last written as far as is known.
  public var largestTimestamp: Timestamp
  /// When it was last written; `none` if that is not known.
  public var writeTime: Timestamp = .none
  /// A time at which it existed already, if its own times lie ahead of every clock; otherwise `none`.
  public var seenTime: Timestamp = .none

  /// As local retention sees it: a record that is dated ahead does not keep it on disk (KAFKA-20609).
  public var withLocalAge: SegmentSummary {
    var segment: SegmentSummary = self
    if self.writeTime != .none { segment.largestTimestamp = min(self.largestTimestamp, self.writeTime) }
    if self.seenTime != .none {
      (segment.largestTimestamp, segment.writeTime) = (min(segment.largestTimestamp, self.seenTime), min(self.writeTime, self.seenTime))
    }
    return segment
  }

  public init(baseOffset: Offset, byteCount: Int64, largestTimestamp: Timestamp) {
    (self.baseOffset, self.byteCount, self.largestTimestamp) = (baseOffset, byteCount, largestTimestamp)
  }
}

/// Decides which segments at the start of a log are to be deleted (Kafka's `UnifiedLog.deleteOldSegments`).
public enum RetentionRule {
  public enum Reason: Hashable, Sendable { case age, byteCount, logStartOffset }

  public struct Decision: Hashable, Sendable {
    /// Why each of the first segments goes; empty if none does.
    public var reasons: [Reason]
    /// All of them go, so that the active one must be rolled first.
    public var rollsActiveSegment: Bool
  }

  /// The largest timestamp to assume for a segment with unreadable batches. Another replica may still have them, and would follow this
  /// one's log start offset.
  public static func assumedLargestTimestamp(readable: Timestamp, writeTime: Timestamp, config: LogConfig) -> Timestamp {
    let (latest, overflows): (Int64, Bool) = writeTime.rawValue.addingReportingOverflow(config.timestampAfterMaxMs)
    return max(readable, Timestamp(overflows ? .max : latest))
  }

  /// - Parameter segments: all segments in order, the active one last.
  /// - Parameter highWatermark: nothing at or above it goes, for it could still be undone.
  public static func decide(
    segments: [SegmentSummary], logStartOffset: Offset, logEndOffset: Offset, highWatermark: Offset, config: LogConfig, now: Timestamp
  ) -> Decision {
    var reasons: [Reason] = []
    let retentionBytes = config.retentionBytes.flatMap { $0 >= 0 ? $0 : nil }
    let retentionMilliseconds = config.retentionAge.map { $0.wholeMilliseconds }.flatMap { $0 >= 0 ? $0 : nil }
    var excess = retentionBytes.map { limit in segments.reduce(0) { $0 + $1.byteCount } - limit } ?? 0
    var agedOut = true
    for (index, segment) in segments.enumerated() {
      let isActive = index == segments.count - 1
      if isActive, segment.byteCount == 0 { break }
      let endOffset = isActive ? logEndOffset : segments[index + 1].baseOffset
      guard endOffset <= highWatermark else { break }
      let time: Timestamp = config.retainsFromArrival ? max(segment.largestTimestamp, segment.writeTime) : segment.largestTimestamp
      // An age limit takes a run of segments from the start: a young one shields those behind it.
      agedOut = agedOut && retentionMilliseconds.map { now.rawValue - time.rawValue > $0 } ?? false
      if agedOut {
        reasons.append(.age)
      } else if retentionBytes != nil, excess >= segment.byteCount {
        reasons.append(.byteCount)
      } else if endOffset <= logStartOffset {
        // The active segment holds no live record then, and goes like the others.
        reasons.append(.logStartOffset)
      } else {
        break
      }
      excess -= segment.byteCount
    }
    return Decision(reasons: reasons, rollsActiveSegment: !reasons.isEmpty && reasons.count == segments.count)
  }
}
