import Base
import Environment
import LogCore
import Model
import Records

extension PartitionLog {
  /// What of the log can be compacted; nil if nothing, or if the log is not a compacted one. May read the time indexes of segments for the
  /// first time: on the background lane.
  ///
  /// - Parameters:
  ///   - highWatermark: nothing at or above it is touched.
  ///   - config: to use in place of the log's own.
  public mutating func compactionCandidate(
    highWatermark: Offset, config: CompactionConfig? = nil, now: Timestamp
  ) throws(StorageError) -> CompactionCandidate? {
    // A recovery finds no gaps in what it has to check.
    try self.compactionCandidate(below: self.recoveryPoint, highWatermark: highWatermark, config: config, now: now)
  }

  /// False if no compaction or sealing can become due before the log or its configuration changes.
  public var mayNeedRewrite: Bool {
    guard self.segments.count > 1, self.state == .online else { return false }
    if self.config.compaction != nil { return true }
    // Regardless of the format, which changes without the log's knowledge.
    guard let config = self.config.sealing else { return false }
    return self.segments.all.dropLast().contains { $0.awaitsSealing(config) }
  }

  /// Whether compaction or sealing is due for segments that the recovery point has not passed yet.
  public mutating func rewriteNeedsCheckpoint(compacting: Bool, highWatermark: Offset, now: Timestamp) throws(StorageError) -> Bool {
    guard self.recoveryPoint < min(self.activeSegmentBaseOffset, highWatermark) else { return false }
    if self.timeUntilSealing(now: now) == .zero, self.sealingCandidate(highWatermark: highWatermark, now: now) == nil { return true }
    guard compacting, let config = self.config.compaction,
      let candidate = try self.compactionCandidate(below: highWatermark, highWatermark: highWatermark, now: now)
    else { return false }
    return candidate.isDue(config) && candidate.endOffset > self.recoveryPoint
  }

  /// A leader's `retention.bytes` for a compacted log; nil if there is none, or it waits for a compaction. That is then overdue.
  ///
  /// - Parameter latest: by the clock that is ahead. One that is behind would take every segment for too young to be compacted.
  public mutating func compactedSizeLimit(
    highWatermark: Offset, epochStartOffset: Offset, now: Timestamp, latest: Timestamp
  ) throws(StorageError) -> Int64? {
    guard let limit = self.config.retentionBytes, limit >= 0, self.byteCount > limit else { return self.config.retentionBytes }
    self.compactedLimit.note(epochStartOffset: epochStartOffset, logStartOffset: self.logStartOffset)
    if self.replacement.isUnderWay { return nil }
    let compactedEnd: Offset = self.store.checkpoints.compactedEnd(of: self.topicPartition)
    let base: Offset = self.activeSegmentBaseOffset
    // A round needs a closed segment that is dirty, and the former leader may have compacted the one that is active here.
    if self.compactedLimit.awaitsRound, base < epochStartOffset || compactedEnd >= base, self.activeSegmentByteCount > 0 {
      try self.rollActive(now: now)
    }
    let minLag: Duration = self.config.compaction?.minLag ?? .zero
    return self.compactedLimit.sizeLimit(
      configured: limit, segments: try self.segments.summaries(withTimestamps: minLag > .zero),
      compactedEnd: min(compactedEnd, self.recompactionStart ?? Offset(.max)), highWatermark: highWatermark, minLag: minLag, now: latest)
  }

  private mutating func compactionCandidate(
    below end: Offset, highWatermark: Offset, config: CompactionConfig? = nil, now: Timestamp
  ) throws(StorageError) -> CompactionCandidate? {
    guard let config = config ?? self.config.compaction, self.segments.count > 1, !self.replacement.isUnderWay else { return nil }
    try self.requireOnline()
    let compactedEnd = min(self.store.checkpoints.compactedEnd(of: self.topicPartition), self.recompactionStart ?? Offset(.max))
    var limit = min(highWatermark, end)
    if let unstable = try self.firstUnstableOffset(highWatermark: highWatermark) { limit = min(limit, unstable) }
    if limit <= max(compactedEnd, self.segments.baseOffset) { return nil }
    let summaries = try self.segments.summaries(withTimestamps: config.minLag > .zero)
    let oldest = try self.oldestTimestamp(from: compactedEnd)
    return CompactionRule.candidate(
      segments: summaries, compactedEnd: compactedEnd, limit: limit, oldestDirtyTimestamp: oldest, config: config,
      compactedLimit: self.compactedLimit, sizeLimit: self.config.retentionBytes, now: now)
  }

  /// The time of the first batch of the first segment with records at or after `offset`; the file time if it has none.
  private func oldestTimestamp(from offset: Offset) throws(StorageError) -> Timestamp {
    for index in self.segments.index(for: offset)..<self.segments.count where self.segments[index].byteCount > 0 {
      var first = self.segments[index].firstTimestamp
      if first == nil {
        var cursor = try self.segments[index].cursor(from: 0)
        first = try cursor.peek()?.maxTimestamp
      }
      if let first, first.rawValue >= 0 { return first }
      return self.segments[index].lastTouched
    }
    return .none
  }

  /// Begins to compact what `compactionCandidate` has found. One rewrite at a time. Nil: the log was cut since.
  ///
  /// - Parameters:
  ///   - memory: bytes for the map of the keys.
  ///   - loadFactor: the share of them that is used.
  ///   - deletionGrace: tombstones and markers stay so much longer than `delete.retention.ms`: a replica that is away may not have them
  ///     yet, and would have to copy the log again.
  ///   - config: to use in place of the log's own.
  ///   - clockSpread: by how much the true time may be ahead of `now`.
  public mutating func beginCompaction(
    _ candidate: CompactionCandidate, memory: Int, loadFactor: Double, deletionGrace: Duration = .zero, now: Timestamp,
    config: CompactionConfig? = nil, clockSpread: Duration = .zero
  ) throws(StorageError) -> LogRewrite? {
    try self.requireOnline()
    if candidate.endOffset > self.activeSegmentBaseOffset { return nil }
    try self.segments.requireNoGaps(below: candidate.endOffset)
    // Compaction would remove committed records that only seem aborted.
    if self.skippedDamage != nil { _ = try self.abortedTransactions(from: self.localLogStartOffset, upTo: candidate.endOffset) }
    let plan = self.rewritePlan(now)
    // Written down before the first segment takes its place.
    self.store.checkpoints.expectGaps(below: candidate.endOffset, in: self.topicPartition)
    self.store.checkpoints.noteRemovedTombstones(below: self.removedTombstonesEnd, in: self.topicPartition)
    var effective: LogConfig = self.config
    effective.compaction = config ?? effective.compaction
    let round = CompactionRound(
      plan, candidate, effective, producers: try self.producerTable(), memory: memory, loadFactor: loadFactor,
      deletionGrace: deletionGrace, clockSpread: clockSpread)
    return LogRewrite(plan, .compaction(round))
  }

  /// Up to where compaction has removed tombstones or markers, and how often in this process. Nil if it has never changed this log.
  public var compactionMarks: (removedTombstonesEnd: Offset, removalCount: Int64)? {
    let compactedEnd: Offset = self.store.checkpoints.compactedEnd(of: self.topicPartition)
    let removedEnd: Offset? = self.store.checkpoints.removedTombstonesEnd(of: self.topicPartition)
    // Earlier releases and Kafka did not note what they removed.
    if removedEnd == nil, compactedEnd == .zero { return nil }
    return (removedEnd ?? compactedEnd, self.store.checkpoints.removalCount(of: self.topicPartition))
  }

  public var removedTombstonesEnd: Offset { self.compactionMarks?.removedTombstonesEnd ?? .zero }

  /// Notes that this log is copied from one that lacks tombstones or markers below `end`. Returns whether the checkpoints have to be
  /// written before the next append.
  public func noteRemovedTombstones(below end: Offset) -> Bool {
    self.store.checkpoints.noteRemovedTombstones(below: end, in: self.topicPartition)
  }

  /// Notes that a compaction is done, for the next to begin where it ended.
  public mutating func endCompaction(_ report: CompactionReport) {
    guard self.state == .online, report.endOffset <= self.logEndOffset else { return }
    self.compactedLimit.noteRound(upTo: report.endOffset, tombstoneByteCount: report.tombstoneByteCount)
    let known: Offset = self.recompactionStart == nil ? .zero : self.store.checkpoints.compactedEnd(of: self.topicPartition)
    self.recompactionStart = report.foundUncompacted ? .zero : report.endOffset < known ? report.endOffset : nil
    self.store.checkpoints.setCompactedEnd(max(known, report.endOffset), of: self.topicPartition)
    CompactedEndFile(of: self.topicPartition, in: self.store).write(self.recompactionStart ?? report.endOffset, beside: self.segments.all)
  }

  /// When the log is opened: its segments may be older than the cleaner's checkpoint.
  mutating func checkCompactedEnd() {
    let end: Offset = self.store.checkpoints.compactedEnd(of: self.topicPartition)
    if end > self.logEndOffset {
      self.recompactionStart = .zero
    } else if end > .zero, self.store.checkpoints.removedTombstonesEnd(of: self.topicPartition) != nil {
      // Kafka and earlier releases write neither that checkpoint nor the file.
      let noted: Offset = CompactedEndFile(of: self.topicPartition, in: self.store).read(beside: self.segments.all)
      if noted < end { self.recompactionStart = noted }
    }
  }

  // MARK: Sealing

  private var sealingConfig: SealingConfig? { self.store.format.allowsSealing ? self.config.sealing : nil }

  /// The first closed segment that is to be sealed; nil if there is none.
  ///
  /// - Parameter highWatermark: nothing at or above it is touched.
  public func sealingCandidate(highWatermark: Offset, now: Timestamp) -> Offset? {
    guard let config = self.sealingConfig, !self.replacement.isUnderWay, self.state == .online else { return nil }
    let limit = min(highWatermark, self.recoveryPoint)
    for (segment, next) in zip(self.segments.all, self.segments.all.dropFirst()) {
      guard next.baseOffset <= limit else { return nil }
      if segment.timeUntilSealing(config, now: now) == .zero { return segment.baseOffset }
    }
    return nil
  }

  /// The time until a closed segment is old enough to be sealed; nil if none waits for that.
  public func timeUntilSealing(now: Timestamp) -> Duration? {
    guard let config = self.sealingConfig else { return nil }
    return self.segments.all.dropLast().compactMap { $0.timeUntilSealing(config, now: now) }.min()
  }

  /// Begins to seal the segment that `sealingCandidate` has found. One rewrite at a time.
  public mutating func beginSealing(_ baseOffset: Offset, now: Timestamp) throws(StorageError) -> LogRewrite? {
    try self.requireOnline()
    guard let config = self.sealingConfig, let index = self.segments.index(ofBaseOffset: baseOffset), index < self.segments.activeIndex
    else { return nil }
    let plan = self.rewritePlan(now)
    return LogRewrite(plan, .sealing(try SealingRound(plan, index, config)), recompresses: config.recompresses)
  }

  /// Remembers a segment that would not have shrunk, until the next start.
  public mutating func endSealing(_ report: SealingReport) {
    if report.storedByteCount == nil { self.segments.noteIncompressible(baseOffset: report.baseOffset) }
  }

  func rewritePlan(_ now: Timestamp) -> RewritePlan {
    RewritePlan(
      segments: self.segments.all, expectedAtEnd: self.segments.expectedHeaders(of: self.segments.activeIndex, epochs: self.leaderEpochs),
      indexInterval: self.config.indexIntervalBytes, sealing: self.sealingConfig, now: now, generation: self.gate.generation,
      gate: self.gate, directory: self.directory, store: self.store, topicPartition: self.topicPartition)
  }
}

extension Segment {
  fileprivate func awaitsSealing(_ config: SealingConfig) -> Bool {
    self.sealed == nil && !self.resistsSealing && self.byteCount >= config.segmentByteCountMin
  }

  fileprivate func timeUntilSealing(_ config: SealingConfig, now: Timestamp) -> Duration? {
    guard self.awaitsSealing(config) else { return nil }
    if self.lastTouched > now { return .zero }
    return max(config.lag - .milliseconds(now.rawValue - self.lastTouched.rawValue), .zero)
  }
}
