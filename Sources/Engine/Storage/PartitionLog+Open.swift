import Base
import Environment
import LogCore
import Model
import Records

extension PartitionLog {
  /// Opens a partition's log.
  ///
  /// After a clean stop of the process this lists the directory and reads the tail of the last segment; no file stays open and
  /// the indexes stay on disk. After an unclean one (or if the tail is not as it should be) every batch from the recovery point
  /// on is checked, the log is cut before the first bad one, and the indexes behind the recovery point are made anew. Blocks.
  public static func open(
    in store: LogDirectory, topicPartition: TopicPartition, config: LogConfig, now: Timestamp
  ) throws(StorageError) -> (log: PartitionLog, report: RecoveryReport) {
    var report = RecoveryReport(topicPartition: topicPartition, wasClean: store.wasClosedCleanly, recoveryPoint: .zero)
    let log = try self.open(in: store, topicPartition: topicPartition, config: config, now: now, report: &report)
    return (log, report)
  }

  /// Opens a partition's log as above. `report` tells what was found and cut even if this throws: it is cut for good.
  ///
  /// - Parameter topicID: of the topic it belongs to, written where the log's making did not come to it, or was never made durable.
  /// - Parameter forcesRecovery: checks the log even if its directory was closed cleanly.
  /// - Parameter mustBeComplete: throws `incomplete` if synced records are missing, and keeps the checkpoints that show it.
  /// - Parameter start: when it throws `startMissing` for segments that are gone.
  public static func open(
    in store: LogDirectory, topicPartition: TopicPartition, topicID: KafkaUUID? = nil, config: LogConfig, now: Timestamp,
    forcesRecovery: Bool = false, mustBeComplete: Bool = false, start: StartCheck = .none, report: inout RecoveryReport
  ) throws(StorageError) -> PartitionLog {
    let placement = try store.locate(topicPartition)
    // Replaying would discard the entries of the missing segments.
    if mustBeComplete, let lost = try store.replay.lostOffset(of: topicPartition, topicID: topicID, in: store) {
      let reached = max(store.checkpoints.highWatermark(of: topicPartition) ?? .zero, store.replay.end(of: topicPartition))
      throw .incomplete(path: store.directory(of: topicPartition), logEndOffset: lost, syncedOffset: reached)
    }
    try store.replay.finish(topicPartition, topicID: topicID, in: store)
    try store.settleWriteAhead(of: topicPartition)
    let isRetry = store.beginOpening(topicPartition)
    let recoveryPoint = store.checkpoints.recoveryPoint(of: topicPartition)
    report = RecoveryReport(topicPartition: topicPartition, wasClean: store.wasClosedCleanly, recoveryPoint: recoveryPoint)
    let directory = store.directory(of: topicPartition)
    let files = try DirectoryContents(of: directory, on: store.disk, report: &report)
    if isRetry {
      var rewrite = TailRewrite(disk: store.disk, files: store.files)
      try rewrite.run(directory, recoveryPoint: recoveryPoint, synced: true)
    }
    let checkpointedStart = store.checkpoints.logStartOffset(of: topicPartition)
    var segments = LocalSegments(of: topicPartition, in: store, config: config, endOffset: checkpointedStart)
    let hasExternalSegment = try segments.load(files, now: now)
    let hasEpochs: Bool = segments.all.contains { $0.byteCount > 0 && max($0.baseOffset, checkpointedStart) < recoveryPoint }
    let epochs = try LeaderEpochHistory.read(in: directory, on: store.disk, isExpected: hasEpochs, report: &report)
    var log = PartitionLog(
      topicPartition: topicPartition, topicID: topicID, store: store, segments: segments, logStartOffset: checkpointedStart,
      leaderEpochs: epochs ?? LeaderEpochCache(), producers: ProducerTable(), snapshots: files.snapshots)
    let hasSegmentNotes: Bool = files.hasFirstSegmentFile || files.hasSegmentList
    let notedBase: Offset? = hasSegmentNotes ? try FirstSegmentFile.read(of: topicPartition, in: store) : nil
    if files.hasSegmentList { try log.segmentList.read() }
    // Without its recovery point, the list is all that shows how far the log was synced.
    let isPointLost: Bool = store.checkpoints.hasLostRecoveryPoints || store.checkpoints.hasUnknownGaps(topicPartition)
    let listedEnd: Offset? = isPointLost && !files.isBeingEmptied ? log.segmentList.listed(.log).last.map { $0 + 1 } : nil
    let syncedEnd: Offset = max(recoveryPoint, listedEnd ?? .zero)
    var isOpen: Bool = false
    // The next attempt no longer knows that the point was lost, and would cut the log at a gap.
    defer { if !isOpen, syncedEnd > recoveryPoint { store.checkpoints.setRecoveryPoint(syncedEnd, of: topicPartition) } }
    if let offsets = try start.missingOffsets(of: topicPartition, in: store, files: files, notedBase: notedBase) {
      throw .startMissing(path: directory, offsets: offsets)
    }
    if let offsets = log.segmentList.missingOffsets(in: segments, from: checkpointedStart, syncedEnd: syncedEnd) {
      // Even an only replica waits for its operator: a lost segment may have had the marker that aborted earlier records.
      if start >= .replicated || mustBeComplete { throw .startMissing(path: directory, offsets: offsets) }
      report.notices.append(.segmentsMissing(path: directory, offsets: offsets))
    }
    if hasExternalSegment { log.durability.noteExternal() }
    if segments.all.last?.sealed != nil {
      // The one behind it is lost: the log goes on in a new one.
      try log.segments.recoverSealed(segments.activeIndex)
      try log.addSegment(now: now)
    }
    if segments.all.isEmpty {
      let firstEnd: Offset = store.checkpoints.newLogs.endOffset(of: topicPartition, topicID: topicID)
      let reached = max(recoveryPoint, store.checkpoints.highWatermark(of: topicPartition) ?? .zero, firstEnd)
      if mustBeComplete, reached > checkpointedStart, !files.isBeingEmptied {
        throw .incomplete(path: directory, logEndOffset: .zero, syncedOffset: reached)
      }
      // The directory was made, and the process stopped before the log was.
      try log.addSegment(now: now)
      log.durability.requireSync(of: directory, in: store.path)
    }
    // Adoption resets the metadata log's recovery point.
    let isUncovered =
      !store.format.cleanShutdownCoversMetadataLog && topicPartition.topic == TopicName.clusterMetadata && recoveryPoint == .zero
    var wasClean = store.wasClosedCleanly && !isRetry && !forcesRecovery && epochs != nil && !isUncovered
    if wasClean {
      do { try log.segments.readCleanTail() } catch {
        guard let (path, reason) = error.damage else { throw error }
        // An index gets its file with its first entry, so a small segment may have none.
        let isSmall = log.activeSegmentByteCount <= config.indexIntervalBytes
        let exists = try onDisk { () throws(DiskError) in try store.disk.kind(of: path) != nil }
        if exists || !isSmall { report.notices.append(.indexRebuilt(path: path, reason: reason)) }
        wasClean = false
      }
    }
    if !wasClean {
      try log.recover(rebuildingEpochs: epochs == nil, report: &report)
      // An epoch may begin within the damage. As the leader, this log would then take a diverged one for its own beginning.
      if epochs == nil, start >= .replicated, mustBeComplete, let offsets = report.damagedOffsets {
        throw .startMissing(path: directory, offsets: offsets)
      }
      log.segments.noteRecovered(from: max(recoveryPoint, log.segments.baseOffset), now: now)
    }
    report.wasClean = wasClean
    if mustBeComplete, max(log.logEndOffset, checkpointedStart) < syncedEnd {
      throw .incomplete(path: directory, logEndOffset: log.logEndOffset, syncedOffset: syncedEnd)
    }
    if isRetry { try log.syncRetried() }
    log.start = LogStartOffsets(max(checkpointedStart, log.segments.baseOffset))
    if files.hasRemoteSummary || config.tiering != nil {
      try log.openRemotePart(hasFile: files.hasRemoteSummary, storedEpochs: epochs ?? LeaderEpochCache(), report: &report)
    }
    log.isDownloading = files.hasDownloadMarker
    if files.isBeingEmptied { try log.resumeEmptying(now: now) }
    if log.logStartOffset > log.logEndOffset {
      // The records up to there were deleted, and some of them lost besides: their offsets are not given again.
      try log.truncateFully(to: log.logStartOffset, now: now)
    }
    try log.rebuildLostTransactionIndexes()
    try log.producers.open(&log.segments, wasClean: wasClean)
    log.epochs.truncate(toEnd: log.logEndOffset)
    if log.logStartOffset == log.logEndOffset, log.logEndOffset > .zero, !files.isBeingEmptied, let first = epochs?.entries.first,
      first.startOffset == log.logEndOffset
    {
      // An election can rank a log whose records were all deleted only by this.
      log.epochs.begin(first.epoch, at: first.startOffset)
    }
    if !wasClean { try AdoptedLog.checkpointClosedSegments(of: &log) }
    log.checkCompactedEnd()
    // If what was synced is missing: were the point left beyond the end, it would vouch for what is appended there next. Asked of the
    // file and not of the table in memory, which an attempt before this one may have changed without coming to write it.
    try store.checkpoints.lower(
      topicPartition, recoveryPoint: log.logEndOffset, logStartOffset: log.logStartOffset,
      keepsGapsEnd: config.compaction != nil || log.compactionMarks != nil)
    try log.segmentList.remove(unlessAllAreIn: log.segments)
    log.listSegments(syncedEnd: recoveryPoint)
    if notedBase != log.segments.baseOffset, files.hasFirstSegmentFile || log.segments.count > 1 { log.segments.noteFirst() }
    log.segments.finishOpening()
    log.durability.finishOpening(start: log.localLogStartOffset, end: log.logEndOffset)
    if let topicID { try log.completeMetadata(topicID) }
    try log.settle(placement)
    store.checkpoints.lowerHighWatermark(of: topicPartition, to: log.logEndOffset)
    _ = log.takeLowestStart()
    report.notices += log.takeNotices()
    report.logEndOffset = log.logEndOffset
    store.endOpening(topicPartition)
    isOpen = true
    return log
  }

  /// Writes `partition.metadata` where there is no whole one. Under another name first: a log with records must not come to look like one
  /// that was never finished.
  private mutating func completeMetadata(_ topicID: KafkaUUID) throws(StorageError) {
    if case .topic = try self.store.owner(of: self.topicPartition) { return }
    try onDisk { () throws(DiskError) in
      try SmallFile.replace(
        self.directory + "/" + LogFileName.partitionMetadata, with: PartitionMetadataFile.text(topicID: topicID), on: self.store.disk)
    }
    self.durability.requireSync(of: self.directory, in: self.store.path)
  }
}

/// The files of a partition's directory that count.
struct DirectoryContents {
  /// Base offsets of the segments, ascending.
  var logs: [Offset] = []
  /// Which of them are sealed.
  var sealed: Set<Offset> = []
  /// Offsets of the producer snapshots, ascending.
  var snapshots: [Offset] = []
  /// Base offsets of the segments that have a transaction index.
  var transactionIndexes: Set<Offset> = []
  var hasRemoteSummary: Bool = false
  var isBeingEmptied: Bool = false
  var hasDownloadMarker: Bool = false
  var hasFirstSegmentFile: Bool = false
  var hasSegmentList: Bool = false

  /// Lists the directory, and removes what an interrupted deletion or replacement left.
  init(of directory: String, on disk: any DiskPort, report: inout RecoveryReport) throws(StorageError) {
    let entries: [DirectoryEntry]
    do throws(DiskError) {
      entries = try SwapFiles(directory: directory, disk: disk).recoveredEntries()
    } catch {
      throw error.kind == .notFound ? .notFound(path: directory) : .disk(error)
    }
    for entry in entries where entry.kind == .brokenLink && LogFileName.isBrokerFile(entry.name) {
      if !entry.name.hasSuffix(LogFileName.deletedSuffix) { throw .brokenLink(directory + "/" + entry.name, on: disk) }
    }
    for entry in entries where entry.kind == .file {
      if let (offset, kind) = LogFileName.parse(entry.name) {
        switch kind {
        case .log: self.logs.append(offset)
        case .sealedLog: self.sealed.insert(offset)
        case .producerSnapshot: self.snapshots.append(offset)
        case .transactionIndex: self.transactionIndexes.insert(offset)
        case .offsetIndex, .timeIndex: break
        }
      } else if entry.name == RemoteLogSummary.fileName {
        self.hasRemoteSummary = true
      } else if entry.name == LogFileName.emptyingMarker {
        self.isBeingEmptied = true
      } else if entry.name == LogFileName.firstSegment {
        self.hasFirstSegmentFile = true
      } else if entry.name == LogFileName.segmentList {
        self.hasSegmentList = true
      } else if entry.name == LogFileName.downloadMarker {
        self.hasDownloadMarker = true
      } else if !LogFileName.isBrokerFile(entry.name), entry.name != LogFileName.emptyingMarker + LogFileName.temporarySuffix {
        if MigrationFile.isMarker(entry.name) { continue }
        report.notices.append(.strangeEntry(path: directory + "/" + entry.name, reason: "not a partition log file"))
      } else if entry.name.hasSuffix(LogFileName.deletedSuffix) || entry.name.hasSuffix(LogFileName.temporarySuffix) {
        try onDisk { () throws(DiskError) in try disk.removeFile(directory + "/" + entry.name) }
      }
    }
    for offset in self.sealed.intersection(self.logs).ordered() {
      // A truncation was to take the seal off, and did not come to its end.
      let path = directory + "/" + LogFileName.name(offset, .log)
      report.notices.append(.segmentRemoved(path: path, reason: "a compressed segment has the same base offset"))
      try onDisk { () throws(DiskError) in try disk.removeFile(path) }
    }
    self.logs = self.sealed.isEmpty ? self.logs.ordered() : Set(self.logs).union(self.sealed).ordered()
    self.snapshots = self.snapshots.ordered()
  }
}
