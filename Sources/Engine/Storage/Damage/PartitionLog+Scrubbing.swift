import Environment
import LogCore
import Model

extension PartitionLog {
  /// Begins to read the segment that holds `offset`, or comes next; nil behind the last one.
  public func beginScrub(from offset: Offset, now: Timestamp) throws(StorageError) -> SegmentScrub? {
    try self.requireOnline()
    let offset = max(offset, self.segments.baseOffset)
    guard offset < self.logEndOffset else { return nil }
    return SegmentScrub(self.rewritePlan(now), self.segments.index(for: offset))
  }

  /// Puts indexes right that were found to be wrong. Blocks for a moment.
  public mutating func endScrub(_ scrub: SegmentScrub) throws(StorageError) {
    guard self.state == .online, scrub.isCurrent, let (rebuilt, path, reason) = scrub.takeRebuilt() else { return }
    let index = self.segments.index(for: rebuilt.baseOffset)
    guard index < self.segments.activeIndex, self.segments[index].log.path == rebuilt.log.path else { return }
    if let transactions = scrub.markedTransactions {
      return try self.segments.replaceTransactionIndex(of: index, with: transactions, reason: reason)
    }
    try self.segments.replaceIndexes(of: index, from: rebuilt)
    self.segments.report(.indexRebuilt(path: path, reason: reason))
  }

  /// Whether what a report tells of is still there, and somebody may want to read it.
  public func isConcerned(by report: ScrubReport) -> Bool {
    // Compaction reads a segment from its beginning.
    let start: Offset = self.config.compaction == nil ? self.localLogStartOffset : .zero
    return self.segments.index(ofBaseOffset: report.baseOffset) != nil
      && report.damages.contains { $0.offsets.isEmpty || $0.offsets.upperBound > start }
  }

  /// Begins to repair the segment that holds `offset`, which is closed if it is the active one. Nil while not all of it is committed and
  /// durable, and while another segment is being replaced.
  public mutating func beginRepair(of offset: Offset, highWatermark: Offset, now: Timestamp) throws(StorageError) -> SegmentRepair? {
    try self.requireOnline()
    var index = self.segments.index(for: offset)
    if index == self.segments.activeIndex { try self.rollActive(now: now) }
    index = self.segments.index(for: offset)
    guard index < self.segments.activeIndex, !self.replacement.isUnderWay,
      self.segments[index + 1].baseOffset <= min(highWatermark, self.recoveryPoint)
    else { return nil }
    return try SegmentRepair(self.rewritePlan(now), index, logStart: self.logStartOffset)
  }
}
