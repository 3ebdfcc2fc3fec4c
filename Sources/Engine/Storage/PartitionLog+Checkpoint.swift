import Environment
import LogCore
import Model

/// What must be durable before the recovery point may move up to the flushed offset: indexes, producer snapshots, leader epochs.
public struct CheckpointTicket: Sendable {
  /// The recovery point once this is complete.
  public let recoveryPoint: Offset
  let generation: UInt64
  let gate: SnapshotGate
  let directory: String
  let files: [any DiskFile]
  let indexes: [IndexMark]
  let snapshots: [ProducerSnapshots.Pending]
  let leaderEpochs: String?
  /// Snapshots that newer ones make useless.
  let obsolete: [Offset]
  let disk: any DiskPort
  let writeAhead: WriteAheadLog
  let topicPartition: TopicPartition
  /// `LogDirectory.syncFileSystem` does not reach the log's files.
  let isExternal: Bool

  /// Blocks: on the background lane. An error leaves the recovery point where it is, and the next checkpoint tries again; but where a sync
  /// failed there is none: it would return, and what it stands for be lost. See `PartitionLog.hasFailedSync`.
  public func run() throws(DiskError) {
    try self.writeAhead.syncSegments(of: self.topicPartition)
    try self.gate.syncing { () throws(DiskError) in for file in self.files { try file.sync() } }
    // These are written anew by whoever tries again.
    try self.gate.pass(self.generation) { () throws(DiskError) in
      for file in self.smallFiles { try SmallFile.replace(file.path, with: file.bytes, on: self.disk) }
      try self.removeObsolete()
    }
    try self.syncDirectory()
  }

  // The steps of `run`, for a `CheckpointBatch` that syncs between them.

  var changesNames: Bool { !self.snapshots.isEmpty || self.leaderEpochs != nil || !self.obsolete.isEmpty }

  func stage() throws(DiskError) {
    try self.gate.pass(self.generation) { () throws(DiskError) in
      for file in self.smallFiles { try SmallFile.stage(file.path, with: file.bytes, on: self.disk) }
    }
  }

  func install() throws(DiskError) {
    try self.gate.pass(self.generation) { () throws(DiskError) in
      for file in self.smallFiles { try SmallFile.install(file.path, on: self.disk) }
      try self.removeObsolete()
    }
  }

  func syncDirectory() throws(DiskError) { try self.gate.syncing { () throws(DiskError) in try self.disk.syncDirectory(self.directory) } }

  /// Removes staged snapshots, whose names never recur. The epochs' temporary file is reused, and may be a truncation's by now.
  func discardStaged() {
    for snapshot in self.snapshots { try? self.disk.removeFile(self.path(snapshot.offset) + LogFileName.temporarySuffix) }
  }

  private var smallFiles: [(path: String, bytes: [UInt8])] {
    var files: [(path: String, bytes: [UInt8])] = self.snapshots.map { (self.path($0.offset), $0.bytes) }
    if let leaderEpochs { files.append((self.directory + "/" + LogFileName.leaderEpochCheckpoint, Array(leaderEpochs.utf8))) }
    return files
  }

  private func removeObsolete() throws(DiskError) {
    for offset in self.obsolete where try self.disk.kind(of: self.path(offset)) != nil { try self.disk.removeFile(self.path(offset)) }
  }

  private func path(_ offset: Offset) -> String { self.directory + "/" + LogFileName.name(offset, .producerSnapshot) }
}

extension PartitionLog {
  /// Begins to move the recovery point up to the flushed offset. Nil if it is there and nothing else waits to be written.
  ///
  /// To be called every few seconds for logs that were appended to, and after a roll. The point reaches the disk with
  /// `LogDirectory.writeCheckpoints`.
  public mutating func beginCheckpoint() throws(StorageError) -> CheckpointTicket? {
    try self.requireOnline()
    return try self.beginCheckpoint(snapshotAtEnd: self.producers.wantsSnapshot(at: self.logEndOffset))
  }

  mutating func beginCheckpoint(snapshotAtEnd: Bool) throws(StorageError) -> CheckpointTicket? {
    let isBehind = self.recoveryPoint < self.flushedOffset
    guard isBehind || self.hasUnwrittenFiles || snapshotAtEnd else { return nil }
    let (files, indexes) = try self.segments.writeIndexes()
    if snapshotAtEnd { try self.addSnapshotAtEnd() }
    let obsolete = self.producers.snapshots.obsolete(segmentBaseOffsets: Set(self.segments.all.map { $0.baseOffset }))
    return CheckpointTicket(
      recoveryPoint: self.store.makes(.checkpointsUnflushed) ? self.logEndOffset : self.flushedOffset, generation: self.gate.generation,
      gate: self.gate, directory: self.directory, files: files, indexes: indexes,
      snapshots: self.producers.snapshots.pending, leaderEpochs: self.epochs.unwrittenText, obsolete: obsolete,
      disk: self.store.disk, writeAhead: self.store.writeAhead, topicPartition: self.topicPartition, isExternal: self.durability.isExternal)
  }

  private var hasUnwrittenFiles: Bool { self.epochs.isUnwritten || !self.producers.snapshots.pending.isEmpty }

  private mutating func addSnapshotAtEnd() throws(StorageError) {
    if let snapshot = try self.producers.snapshotAtEnd(of: &self.segments) { self.producers.snapshots.add(snapshot) }
  }

  /// Takes note that a ticket's `run` returned, or `failed`: then the next one does it all again.
  public mutating func completeCheckpoint(_ ticket: CheckpointTicket, failed: Bool = false) {
    // What was deleted is forgotten, and must not be remembered again.
    guard !failed, ticket.generation == self.gate.generation, self.state != .deleted else { return }
    self.segments.noteIndexesSynced(ticket.indexes)
    self.producers.snapshots.completeCheckpoint(written: Set(ticket.snapshots.map { $0.offset }), removed: ticket.obsolete)
    self.epochs.noteWritten(ticket.leaderEpochs)
    if self.durability.completeCheckpoint(upTo: ticket.recoveryPoint, logEndOffset: self.logEndOffset) {
      self.store.checkpoints.setRecoveryPoint(self.recoveryPoint, of: self.topicPartition)
    }
    self.listSegments(syncedEnd: self.recoveryPoint)
  }

  // MARK: Closing

  /// Writes everything that is still in memory, and leaves the files as a clean start expects them. It is durable, and the start
  /// clean, once `LogDirectory.closeCleanly` has returned, which syncs for all logs together. A log that was not touched since its
  /// last checkpoint costs nothing. The log is of no use afterwards. Blocks.
  ///
  /// - Parameter isShutdown: `LogDirectory.closeCleanly` comes before anybody uses the files, so it may finish them.
  public mutating func closeCleanly(isShutdown: Bool = false) throws(StorageError) {
    try self.requireOnline()
    do throws(StorageError) { try self.writeWhatIsLeft(isShutdown: isShutdown) } catch {
      // What lies beside the records is as old as the last checkpoint: whoever opens the log has to check it.
      self.takeOffline("it could not be closed: \(error)")
      throw error
    }
    self.listSegments(syncedEnd: self.logEndOffset)
    self.markClosed()
  }

  private mutating func writeWhatIsLeft(isShutdown: Bool) throws(StorageError) {
    let hasRecords = self.logEndOffset > self.segments.baseOffset
    // Without a snapshot at the end, every start would read all batch headers since the last one, even if there is no producer.
    let lacksSnapshot = hasRecords && self.producers.snapshots.newest != self.logEndOffset
    let isWritten = self.recoveryPoint >= self.logEndOffset && !self.hasUnwrittenFiles && !lacksSnapshot
    if isWritten, !self.segments.all.contains(where: { $0.hasUnwrittenIndex }), !self.store.format.completesIndexesOnClose { return }
    let stages = isShutdown && self.store.trustsFileSystemSync && !self.durability.isExternal
    try self.segments.writeIndexesForClosing(syncsTransactions: !stages)
    if hasRecords { try self.addSnapshotAtEnd() }
    if stages { try self.stageForShutdown() } else { try self.writeForClosing(hasRecords: hasRecords) }
    self.store.checkpoints.setClosed(self.topicPartition, at: self.logEndOffset)
  }

  private func stageForShutdown() throws(StorageError) {
    for snapshot in self.producers.snapshots.pending {
      try self.store.stageForShutdown(self.directory + "/" + LogFileName.name(snapshot.offset, .producerSnapshot), with: snapshot.bytes)
    }
    guard let epochs = self.epochs.unwrittenText else { return }
    try self.store.stageForShutdown(self.directory + "/" + LogFileName.leaderEpochCheckpoint, with: Array(epochs.utf8))
  }

  private func writeForClosing(hasRecords: Bool) throws(StorageError) {
    try onDisk { () throws(DiskError) in
      try self.producers.snapshots.writePending()
      if self.epochs.isUnwritten {
        // Torn, it would cost the next start a walk through the whole log, so that it is synced where there is something to walk
        // through. An empty log notes its epoch anew at every start, and there may be thousands of those.
        try self.epochs.write(in: self.directory, on: self.store.disk, synced: hasRecords || !self.store.format.toleratesTornFiles)
      }
    }
    if self.durability.isExternal { try onDisk { () throws(DiskError) in try self.store.syncFiles(of: self.topicPartition) } }
  }
}
