import Base
import LogCore
import Model

/// Which records a replica's log has. Invariant: `start <= localStart <= end`.
public struct LogLineage: Hashable, Sendable {
  public var start: Offset
  /// The records below are only in the object store.
  public var localStart: Offset
  public var end: Offset
  public var epochs: LeaderEpochCache

  public init(start: Offset, localStart: Offset, end: Offset, epochs: LeaderEpochCache) {
    (self.start, self.localStart, self.end, self.epochs) = (start, localStart, end, epochs)
  }
}

/// A replica as `TieringMachine` sees it at one moment, and the retention rules that follow from it.
public struct LocalLog: Hashable, Sendable {
  public enum Role: Hashable, Sendable {
    case follower
    case leader(LeaderEpoch)
    /// Elected with a log that may lack uploaded records. It serves nothing until `Resumption` is over.
    case resuming(LeaderEpoch)

    public var epoch: LeaderEpoch? {
      switch self {
      case .follower: nil
      case .leader(let epoch), .resuming(let epoch): epoch
      }
    }
  }

  public var role: Role
  public var lineage: LogLineage
  public var highWatermark: Offset
  public var lastStableOffset: Offset
  /// The active one is last.
  public var segments: [SegmentSummary]
  /// No record below the local segments is newer.
  public var remoteMaxTimestamp: Timestamp
  public var config: LogConfig
  /// By which records age: the earlier of two clocks.
  public var time: Timestamp
  /// The date of what is uploaded now. It corrects a clock that is behind.
  public var uploadTime: Timestamp
  /// A file could not be read, so `lastStableOffset` is too low or the segments seem too new.
  public var fault: TieringFault?
  /// The records below were there when this process opened the log.
  public var inheritedEnd: Offset = .zero
  /// See `PrefixGeneration`.
  public var generation: Int64 = 0
  public var restoreSource: String?
  /// A mirror writes it, and will bring the markers of its open transactions.
  public var isCopy: Bool = false
  /// Of the cluster's last config change. Nil while the controller may have a newer one.
  public var configOffset: Offset? = .unknown
  /// Up to when that is known.
  public var configConfirmedAt: Instant = .distantFuture
  /// Compaction has removed tombstones or markers below this offset.
  public var removedTombstonesEnd: Offset = .zero
  /// Rises whenever it removes more.
  public var removalCount: Int64 = 0
  /// The records below may have replaced earlier values of their keys.
  public var compactedEnd: Offset = .zero
  /// A download has cut the log, and has not ended.
  public var isPartial: Bool = false
  /// It resumes after an unclean election. If it is empty, nothing shows in which history its records were deleted.
  public var isUncleanChoice: Bool = false
  /// Of the last unclean election.
  public var uncleanChoiceEpoch: LeaderEpoch = .unknown
  /// A resync removes the records from here on.
  public var truncationOffset: Offset?

  public init(
    role: Role, lineage: LogLineage, highWatermark: Offset, lastStableOffset: Offset, segments: [SegmentSummary],
    remoteMaxTimestamp: Timestamp, config: LogConfig, time: Timestamp
  ) {
    (self.role, self.lineage, self.highWatermark, self.lastStableOffset) = (role, lineage, highWatermark, lastStableOffset)
    (self.segments, self.remoteMaxTimestamp, self.config, self.time) = (segments, remoteMaxTimestamp, config, time)
    self.uploadTime = time
  }

  /// The transactions below have their final outcome. A resuming replica may yet take the store's.
  public var decidedEnd: Offset { if case .resuming = self.role { .zero } else { self.lastStableOffset } }

  /// Up to where `local.retention.*` would delete segments if they were all uploaded.
  var localRetentionEnd: Offset { self.retentionEnd(of: self.segments.map { $0.withLocalAge }, self.config.withLocalRetention) }

  /// Up to where `retention.*` deletes the log. Without a manifest, the remote records count as one segment of no size.
  func retentionEnd(_ manifest: RemoteManifest?) -> Offset {
    let (start, localStart): (Offset, Offset) = (self.lineage.start, self.lineage.localStart)
    guard start < localStart else { return self.retentionEnd(of: self.segments, self.config) }
    guard let manifest, manifest.matchingEnd(of: self.lineage) >= localStart else {
      var remote: SegmentSummary = SegmentSummary(baseOffset: start, byteCount: 0, largestTimestamp: self.remoteMaxTimestamp)
      remote.writeTime = self.time
      return self.retentionEnd(of: [remote] + self.segments, self.config)
    }
    var all: [SegmentSummary] = []
    all.reserveCapacity(manifest.segmentCount + self.segments.count)
    for segment in manifest.segments where segment.endOffset > start && segment.baseOffset < localStart {
      // The last one can overlap local segments. A size that is too high would delete what `retention.bytes` keeps.
      let overlap: Int64 = self.segments.prefix { $0.baseOffset < segment.endOffset }.reduce(0) { $0 + $1.byteCount }
      let byteCount: Int64 = max(0, segment.byteCount - overlap)
      all.append(SegmentSummary(baseOffset: segment.baseOffset, byteCount: byteCount, largestTimestamp: segment.retentionTime))
      all[all.count - 1].writeTime = segment.uploadTime
    }
    all += self.segments
    return self.retentionEnd(of: all, self.config)
  }

  /// An estimate of the local bytes below `offset`.
  func byteCount(below offset: Offset) -> Int64 {
    self.segments.indices.reduce(0) { sum, index in
      sum + Self.share(of: self.segments[index].byteCount, in: self.offsets(ofSegment: index), below: offset)
    }
  }

  func offsets(ofSegment index: Int) -> Range<Offset> {
    self.segments[index].baseOffset..<(index + 1 < self.segments.count ? self.segments[index + 1].baseOffset : self.lineage.end)
  }

  private func retentionEnd(of segments: [SegmentSummary], _ config: LogConfig) -> Offset {
    let decision: RetentionRule.Decision = RetentionRule.decide(
      segments: segments, logStartOffset: self.lineage.start, logEndOffset: self.lineage.end, highWatermark: self.highWatermark,
      config: config, now: self.time)
    if decision.reasons.isEmpty { return .zero }
    return decision.rollsActiveSegment ? self.lineage.end : segments[decision.reasons.count].baseOffset
  }

  private static func share(of byteCount: Int64, in offsets: Range<Offset>, below offset: Offset) -> Int64 {
    if offset >= offsets.upperBound { return byteCount }
    if offset <= offsets.lowerBound { return 0 }
    return Int64(Int128(byteCount) * Int128(offset - offsets.lowerBound) / Int128(offsets.upperBound - offsets.lowerBound))
  }
}
