import Environment
import LogCore
import Model
import Records

extension PartitionLog {
  /// Removes everything from the batch that holds `offset` on, so that the log ends at `offset` or before (at a batch's end).
  /// Does nothing at or above the log's end. Blocks: the recovery point is taken back on disk first, then files are cut.
  public mutating func truncate(to offset: Offset, now: Timestamp) throws(StorageError) {
    try self.requireOnline()
    guard offset < self.logEndOffset else { return }
    // The producers below the first segment are not known here, so the leader has to supply that state again.
    if self.hasRemoteRecords, offset < self.segments.baseOffset { return try self.truncateFully(to: self.logStartOffset, now: now) }
    guard offset > self.segments.baseOffset || self.hasRemoteRecords else {
      return try self.truncateFully(to: max(offset, self.segments.baseOffset), now: now)
    }
    let (index, position, end) = try self.segments.cutPoint(for: offset)
    try self.beginTruncation()
    self.start.truncate(to: end)
    self.epochs.requireWrite()
    try self.lowerCheckpoints(end: end, recoveryPoint: end)
    do {
      // Before the directory is synced: a snapshot that comes back would tell of batches that are gone. One that an unfinished
      // checkpoint has written would vouch for a list of aborted transactions that is cut back below; the next writes it again.
      let pending = self.producers.snapshots.pending.map { $0.offset }
      try self.producers.snapshots.removeFiles { $0 > end || pending.contains($0) }
      if self.segments.activeIndex > index || position == 0 { try self.segmentList.removeDurably() }
      while self.segments.activeIndex > index { try self.segments.removeLast() }
      try self.segments.cutActive(to: position, offset: end, epochs: self.epochs.cache)
    } catch {
      self.takeOffline("truncation to offset \(offset) failed: \(error)")
      throw error
    }
    try self.finishTruncation()
    self.listSegments(syncedEnd: self.recoveryPoint)
  }

  /// A cut within a sealed segment rewrites the part that stays. If that is corrupt, returns the error and the segment's base offset,
  /// where a cut still succeeds. Blocks.
  public func corruption(blockingCutAt offset: Offset) -> (baseOffset: Offset, cause: StorageError)? {
    let index: Int = self.segments.index(for: offset)
    let segment: Segment = self.segments.all[index]
    guard segment.sealed != nil, offset > segment.baseOffset else { return nil }
    var reader: BatchReader = BatchReader(segment, self.segments.expectedHeaders(of: index, epochs: self.epochs.cache))
    do { while reader.nextOffset <= offset, try reader.next() != nil {} } catch {
      if case .corrupt = error { return (segment.baseOffset, error) }
    }
    return nil
  }

  /// The records below this offset may have replaced earlier values of their keys.
  public var compactedEnd: Offset {
    self.config.compaction == nil && self.compactionMarks == nil ? .zero : min(self.segments.wholeFrom, self.logEndOffset)
  }

  /// Truncates where committed records are given up. If compaction has used them, the values that they replaced are the latest again, and
  /// missing here. Then the log is emptied, for its owner to copy it anew. Blocks.
  public mutating func giveUpRecords(from offset: Offset, now: Timestamp) throws(StorageError) {
    if offset > self.logStartOffset, offset >= self.compactedEnd { return try self.truncate(to: offset, now: now) }
    let start: Offset = min(offset, self.logStartOffset)
    if self.compactedEnd == .zero { return try self.truncateFully(to: start, now: now) }
    try self.emptyAtomically(at: start, marker: "", now: now)
  }

  /// Like `truncateFully`, for a follower. A crash leaves the log as it was, or empty at `offset`.
  public mutating func restart(at offset: Offset, now: Timestamp) throws(StorageError) {
    let hasReached: Bool = offset > self.logStartOffset && offset <= self.logEndOffset
    // A log that has reached `offset` may be electable, and a part of a compacted one would pass for its intact beginning.
    let mustBeAtomic: Bool = hasReached || self.compactedEnd > .zero || self.isIncompleteCopy
    guard mustBeAtomic || self.logEndOffset > self.logStartOffset else { return try self.truncateFully(to: offset, now: now) }
    do throws(StorageError) { try self.emptyAtomically(at: offset, marker: "\(offset.rawValue)\n", now: now) } catch {
      // Without room for the marker, only emptying the log helps.
      guard !mustBeAtomic, case .disk(let cause) = error, cause.kind == .noSpace, self.state == .online else { throw error }
      try self.truncateFully(to: offset, now: now)
    }
  }

  /// Finishes what a crash has interrupted.
  mutating func resumeEmptying(now: Timestamp) throws(StorageError) {
    let text: String? = try onDisk { () throws(DiskError) in
      try SmallFile.readText(self.directory + "/" + LogFileName.emptyingMarker, on: self.store.disk)
    }
    try self.finishEmptying(at: text.flatMap(LogFileName.offset(inEmptyingMarker:)) ?? self.logStartOffset, now: now)
  }

  private mutating func emptyAtomically(at start: Offset, marker: String, now: Timestamp) throws(StorageError) {
    try self.requireOnline()
    let (path, disk): (String, any DiskPort) = (self.directory + "/" + LogFileName.emptyingMarker, self.store.disk)
    // If this fails, as on a full disk, the log is as before.
    try onDisk { () throws(DiskError) in
      try SmallFile.stage(path, with: Array(marker.utf8), on: disk)
      try disk.open(path + LogFileName.temporarySuffix, .readWrite).sync()
    }
    do throws(StorageError) {
      try onDisk { () throws(DiskError) in
        try SmallFile.install(path, on: disk)
        try disk.syncDirectory(self.directory)
      }
      try self.finishEmptying(at: start, now: now)
    } catch {
      // Nothing may be appended while the marker can exist.
      if self.state == .online { self.takeOffline("full truncation failed: \(error)") }
      throw error
    }
  }

  private mutating func finishEmptying(at offset: Offset, now: Timestamp) throws(StorageError) {
    try self.truncateFully(to: offset, now: now)
    try onDisk { () throws(DiskError) in
      try self.store.disk.removeFile(self.directory + "/" + LogFileName.emptyingMarker)
      try self.store.disk.syncDirectory(self.directory)
    }
  }

  /// Empties the log; the next batch gets `offset`. Also moves an empty or shorter log forward, as a follower does whose leader's
  /// log begins beyond its own. Blocks.
  public mutating func truncateFully(to offset: Offset, now: Timestamp) throws(StorageError) {
    try self.requireOnline()
    try self.beginTruncation()
    try self.lowerCheckpoints(end: offset, recoveryPoint: .zero)
    // A power loss may now leave no segment, and that must not pass for missing files.
    let newLogs: NewLogsFile = self.store.checkpoints.newLogs
    if newLogs.remove(self.topicPartition) { try onDisk { () throws(DiskError) in try newLogs.write() } }
    let summary = self.isTiered || self.start.keepsSummary ? RemoteLogSummary(startingAt: offset) : nil
    do {
      self.segmentList.invalidate()
      try self.store.forgetFirstSegment(of: self.topicPartition)
      try self.producers.snapshots.removeFiles { _ in true }
      try self.segments.removeAll(restartingAt: offset)
      if let summary {
        // Neither the old segments nor the new one may be found with the other's summary.
        try onDisk { () throws(DiskError) in
          try self.store.disk.syncDirectory(self.directory)
          try self.summaryFile.write(self.awaitsRemoteLog ? RemoteSummaryFile.lostLog : summary)
          try self.store.disk.syncDirectory(self.directory)
        }
      }
      try self.addSegment(now: now)
      // The new segment may have the name of an old one, which a loss of power must not bring back. No flush follows before a new
      // replica reports this end offset, so its directory is synced here too.
      try onDisk { () throws(DiskError) in
        if self.durability.isMetadataUnsynced {
          try self.store.disk.open(self.directory + "/" + LogFileName.partitionMetadata, .readWrite).sync()
        }
        for directory in self.durability.unsyncedDirectories { try self.store.syncDirectory(directory) }
      }
    } catch {
      self.segments.abandon(at: offset, now: now)
      self.start = LogStartOffsets(offset)
      self.durability.assumeFlushed(upTo: offset)
      self.takeOffline("full truncation failed: \(error)")
      throw error
    }
    self.start = summary.map { LogStartOffsets($0) } ?? LogStartOffsets(offset)
    self.store.checkpoints.setLogStartOffset(offset, of: self.topicPartition)
    // What comes next may be of any epoch, also of an earlier one than the last that this log has seen.
    self.epochs.replace(with: LeaderEpochCache())
    self.producers.snapshots.discardPending { _ in true }
    try self.finishTruncation()
  }

  /// The lowest log start offset since the last call. The checkpoint may have that one, although the log has moved on.
  public mutating func takeLowestStart() -> Offset { min(exchange(&self.lowestCut, with: Offset(.max)), self.logStartOffset) }

  private mutating func lowerCheckpoints(end: Offset, recoveryPoint: Offset) throws(StorageError) {
    self.lowestCut = min(self.lowestCut, end)
    if recoveryPoint < self.store.checkpoints.compactedEnd(of: self.topicPartition) {
      try CompactedEndFile(of: self.topicPartition, in: self.store).remove()
    }
    let wasCommitted: Bool = self.store.checkpoints.lowerHighWatermark(of: self.topicPartition, to: end)
    try self.store.checkpoints.lower(self.topicPartition, recoveryPoint: recoveryPoint, logStartOffset: min(self.logStartOffset, end))
    if wasCommitted { try self.store.checkpoints.write() }
  }

  private mutating func beginTruncation() throws(StorageError) {
    self.gate.close()
    self.segments.beginTruncation()
    self.compactedLimit = CompactedSizeLimit()
    try self.replacement.revoke(in: self.directory, of: self.store, gate: self.gate)
    do throws(DiskError) { try self.store.writeAhead.revoke(self.topicPartition) } catch {
      if self.store.writeAhead.failure != nil { self.takeOffline("truncation failed: \(error)") }
      throw .disk(error)
    }
  }

  private mutating func finishTruncation() throws(StorageError) {
    let end = self.logEndOffset
    self.durability.truncate(to: end)
    self.epochs.truncate(toEnd: end)
    if self.start.truncate(to: end) { self.store.checkpoints.setLogStartOffset(end, of: self.topicPartition) }
    self.producers.snapshots.discardPending { $0 > end }
    do {
      // Where compaction left a gap, the log ends before the place of the cut.
      if self.producers.snapshots.hasStored(above: end) {
        try self.producers.snapshots.removeFiles { $0 > end }
        try onDisk { () throws(DiskError) in try self.store.disk.syncDirectory(self.directory) }
      }
      if self.store.format.storesEpochsOnTruncation {
        try onDisk { () throws(DiskError) in
          try self.epochs.write(in: self.directory, on: self.store.disk)
          try self.store.disk.syncDirectory(self.directory)
        }
      }
      try self.producers.rebuild(from: &self.segments)
    } catch {
      // In service, it would pass for a log that was not cut.
      self.takeOffline("cannot rebuild the producer state after truncation: \(error)")
      throw error
    }
  }
}
