import Environment
import LogCore
import Model

// The boundary between the records that are only in the object store and the local segments.
extension PartitionLog {
  public var hasRemoteRecords: Bool { self.logStartOffset < self.localLogStartOffset }

  /// Deleting a segment does not move the log start offset.
  public var isTiered: Bool { self.config.tiering != nil || self.hasRemoteRecords }

  /// The log is empty, and must not give out offsets before it knows where the remote log ends.
  public var awaitsRemoteLog: Bool { self.start.replacesLostLog && self.logEndOffset == .zero }

  /// No record below the local segments is newer.
  public var remoteMaxTimestamp: Timestamp { self.hasRemoteRecords ? self.start.remoteMaxTimestamp : .none }

  var summaryFile: RemoteSummaryFile { RemoteSummaryFile(directory: self.directory, disk: self.store.disk) }

  /// May read time indexes. If one cannot be read, no segment counts as old.
  public mutating func segmentSummaries(failure: inout StorageError?) -> [SegmentSummary] {
    do throws(StorageError) { return try self.segments.summaries(withTimestamps: true) } catch { failure = error }
    return self.segments.all.map { SegmentSummary(baseOffset: $0.baseOffset, byteCount: $0.byteCount, largestTimestamp: Timestamp(.max)) }
  }

  public func pathOfSegment(holding offset: Offset) -> String { self.segments[self.segments.index(for: offset)].log.path }

  /// What the next checkpoint has of the log start offset.
  public var checkpointedLogStart: Offset { min(self.store.checkpoints.logStartOffset(of: self.topicPartition), self.logStartOffset) }

  /// The checkpoint of a log that was never tiered can lack a start that follows from its first segment.
  public func checkpointLogStart() { self.store.checkpoints.setLogStartOffset(self.logStartOffset, of: self.topicPartition) }

  /// What a replica needs to begin at this log's first local segment: the summary, and a producer snapshot. Blocks.
  public mutating func stateAtLocalStart() throws(StorageError) -> (summary: RemoteLogSummary, producers: [UInt8]) {
    (self.remoteSummary(upTo: self.localLogStartOffset), try self.producers.snapshotAtStart(of: &self.segments))
  }

  func remoteSummary(upTo end: Offset) -> RemoteLogSummary {
    var summary: RemoteLogSummary = RemoteLogSummary(startingAt: self.logStartOffset)
    (summary.endOffset, summary.maxTimestamp, summary.epochs) = (end, self.remoteMaxTimestamp, self.leaderEpochs)
    summary.epochs.truncate(toEnd: end)
    return summary
  }

  /// Replaces the log with one that has only these remote records. A crash on the way leaves it empty at offset 0. Blocks.
  public mutating func restart(after summary: RemoteLogSummary, producers: [UInt8]?, now: Timestamp) throws(StorageError) {
    try self.restart(at: .zero, now: now)
    let (disk, end): (any DiskPort, Offset) = (self.store.disk, summary.endOffset)
    do throws(StorageError) {
      try self.segments.removeAll(restartingAt: end)
      try onDisk { () throws(DiskError) in
        try disk.syncDirectory(self.directory)
        if let producers { try self.producers.snapshots.install(.init(offset: end, bytes: producers)) }
        try self.summaryFile.write(summary)
        try disk.syncDirectory(self.directory)
      }
      try self.addSegment(now: now)
      try onDisk { () throws(DiskError) in try disk.syncDirectory(self.directory) }
      try self.producers.rebuild(from: &self.segments)
    } catch {
      self.segments.abandon(at: .zero, now: now)
      self.takeOffline("cannot restart after the remote log: \(error)")
      throw error
    }
    self.start = LogStartOffsets(summary)
    self.epochs.replace(with: summary.epochs)
    self.durability.finishOpening(start: end, end: end)
    self.checkpointLogStart()
  }

  /// Part of opening, after the recovery, which knows only the local segments.
  ///
  /// - Parameter storedEpochs: from `leader-epoch-checkpoint`. They fill in for a summary that a full disk left behind.
  mutating func openRemotePart(hasFile: Bool, storedEpochs: LeaderEpochCache, report: inout RecoveryReport) throws(StorageError) {
    var summary: RemoteLogSummary = try (hasFile ? self.summaryFile.read(report: &report) : nil) ?? RemoteLogSummary(startingAt: .zero)
    let isLost: Bool = self.logEndOffset == .zero && summary.endOffset > .zero
    if isLost {
      // Or a restart was interrupted.
      summary = RemoteSummaryFile.lostLog
      try self.producers.snapshots.removeFiles { _ in true }
      try onDisk { () throws(DiskError) in
        try self.summaryFile.write(summary)
        try self.store.disk.syncDirectory(self.directory)
      }
    }
    let base: Offset = self.segments.baseOffset
    // Retention writes such a summary before it deletes, and is abandoned if its config changes meanwhile.
    if summary.startOffset == summary.endOffset { summary.startOffset = min(summary.startOffset, base) }
    var epochs: LeaderEpochCache = summary.epochs
    for entry in storedEpochs.entries where entry.startOffset >= summary.endOffset {
      epochs.assign(entry.epoch, startOffset: entry.startOffset)
    }
    epochs.truncate(toEnd: base)
    for entry in self.leaderEpochs.entries where entry.startOffset >= base { epochs.assign(entry.epoch, startOffset: entry.startOffset) }
    if summary.endOffset < base { summary.maxTimestamp = Timestamp(.max) }
    (summary.startOffset, summary.endOffset) = (
      max(summary.startOffset, self.store.checkpoints.logStartOffset(of: self.topicPartition)), base
    )
    self.start = LogStartOffsets(summary)
    self.start.replacesLostLog = isLost
    epochs.truncate(toStart: self.logStartOffset)
    if self.hasRemoteRecords, epochs != self.leaderEpochs { self.epochs.replace(with: epochs) }
  }
}
