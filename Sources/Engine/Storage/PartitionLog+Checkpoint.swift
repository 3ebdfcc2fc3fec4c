import Environment
import LogCore
import Model

/// What must be durable before the recovery point may move up to the flushed offset: indexes, producer snapshots, leader epochs.
public struct CheckpointTicket<Disk: DiskPort>: Sendable {
  /// The recovery point once this is complete.
  public let recoveryPoint: Offset
  let generation: UInt64
  let gate: SnapshotGate
  let directory: String
  let files: [Disk.File]
  let indexes: [IndexMark]
  let snapshots: [ProducerSnapshots<Disk>.Pending]
  let leaderEpochs: String?
  /// Snapshots that newer ones make useless.
  let obsolete: [Offset]
  let disk: Disk
  let writeAhead: WriteAheadLog<Disk>
  let topicPartition: TopicPartition

  /// Blocks: on the background lane. An error leaves the recovery point where it is, and the next checkpoint tries again; but where a sync
  /// failed there is none: it would return, and what it stands for be lost. See `PartitionLog.hasFailedSync`.
  public func run() throws(DiskError) {
    try self.writeAhead.syncSegments(of: self.topicPartition)
    try self.gate.syncing { () throws(DiskError) in for file in self.files { try file.sync() } }
    // These are written anew by whoever tries again.
    try self.gate.pass(self.generation) { () throws(DiskError) in try self.writeFiles() }
    try self.gate.syncing { () throws(DiskError) in try self.disk.syncDirectory(self.directory) }
  }

  private func writeFiles() throws(DiskError) {
    for snapshot in self.snapshots { try SmallFile.replace(self.path(snapshot.offset), with: snapshot.bytes, on: self.disk) }
    if let leaderEpochs {
      try SmallFile.replace(self.directory + "/" + LogFileName.leaderEpochCheckpoint, with: leaderEpochs, on: self.disk)
    }
    for offset in self.obsolete where try self.disk.kind(of: self.path(offset)) != nil { try self.disk.removeFile(self.path(offset)) }
  }

  private func path(_ offset: Offset) -> String { self.directory + "/" + LogFileName.name(offset, .producerSnapshot) }
}

extension PartitionLog {
  /// Begins to move the recovery point up to the flushed offset. Nil if it is there and nothing else waits to be written.
  ///
  /// To be called every few seconds for logs that were appended to, and after a roll. The point reaches the disk with
  /// `LogDirectory.writeCheckpoints`.
  public mutating func beginCheckpoint() throws(StorageError) -> CheckpointTicket<Disk>? {
    try self.requireOnline()
    return try self.beginCheckpoint(snapshotAtEnd: self.producers.wantsSnapshot(at: self.logEndOffset))
  }

  mutating func beginCheckpoint(snapshotAtEnd: Bool) throws(StorageError) -> CheckpointTicket<Disk>? {
    let isBehind = self.recoveryPoint < self.flushedOffset
    guard isBehind || self.hasUnwrittenFiles || snapshotAtEnd else { return nil }
    let (files, indexes) = try self.segments.writeIndexes()
    if snapshotAtEnd { try self.addSnapshotAtEnd() }
    let obsolete = self.producers.snapshots.obsolete(segmentBaseOffsets: Set(self.segments.all.map { $0.baseOffset }))
    return CheckpointTicket(
      recoveryPoint: self.store.makes(.checkpointsUnflushed) ? self.logEndOffset : self.flushedOffset, generation: self.gate.generation,
      gate: self.gate, directory: self.directory, files: files, indexes: indexes,
      snapshots: self.producers.snapshots.pending, leaderEpochs: self.epochs.unwrittenText, obsolete: obsolete,
      disk: self.store.disk, writeAhead: self.store.writeAhead, topicPartition: self.topicPartition)
  }

  private var hasUnwrittenFiles: Bool { self.epochs.isUnwritten || !self.producers.snapshots.pending.isEmpty }

  private mutating func addSnapshotAtEnd() throws(StorageError) {
    if let snapshot = try self.producers.snapshotAtEnd(of: &self.segments) { self.producers.snapshots.add(snapshot) }
  }

  /// Takes note that a ticket's `run` returned, or `failed`: then the next one does it all again.
  public mutating func completeCheckpoint(_ ticket: CheckpointTicket<Disk>, failed: Bool = false) {
    // What was deleted is forgotten, and must not be remembered again.
    guard !failed, ticket.generation == self.gate.generation, self.state != .deleted else { return }
    self.segments.noteIndexesSynced(ticket.indexes)
    self.producers.snapshots.completeCheckpoint(written: Set(ticket.snapshots.map { $0.offset }), removed: ticket.obsolete)
    self.epochs.noteWritten(ticket.leaderEpochs)
    if self.durability.completeCheckpoint(upTo: ticket.recoveryPoint, logEndOffset: self.logEndOffset) {
      self.store.checkpoints.setRecoveryPoint(self.recoveryPoint, of: self.topicPartition)
    }
  }

  // MARK: Closing

  /// Writes everything that is still in memory, and leaves the files as a clean start expects them. It is durable, and the start
  /// clean, once `LogDirectory.closeCleanly` has returned, which syncs for all logs together. A log that was not touched since its
  /// last checkpoint costs nothing. The log is of no use afterwards. Blocks.
  public mutating func closeCleanly() throws(StorageError) {
    try self.requireOnline()
    do throws(StorageError) { try self.writeWhatIsLeft() } catch {
      // What lies beside the records is as old as the last checkpoint: whoever opens the log has to check it.
      self.takeOffline("it could not be closed: \(error)")
      throw error
    }
    self.markClosed()
  }

  private mutating func writeWhatIsLeft() throws(StorageError) {
    let isWritten = self.recoveryPoint >= self.logEndOffset && !self.hasUnwrittenFiles
    if isWritten, !self.segments.all.contains(where: { $0.hasUnwrittenIndex }), !self.store.format.completesIndexesOnClose { return }
    try self.segments.writeIndexesForClosing()
    let hasRecords = self.logEndOffset > self.segments.baseOffset
    if hasRecords { try self.addSnapshotAtEnd() }
    try onDisk { () throws(DiskError) in
      try self.producers.snapshots.writePending()
      if self.epochs.isUnwritten {
        // Torn, it would cost the next start a walk through the whole log, so that it is synced where there is something to walk
        // through. An empty log notes its epoch anew at every start, and there may be thousands of those.
        try self.epochs.write(in: self.directory, on: self.store.disk, synced: hasRecords || !self.store.format.toleratesTornFiles)
      }
    }
    if self.durability.isExternal { try onDisk { () throws(DiskError) in try self.store.syncFiles(of: self.topicPartition) } }
    self.store.checkpoints.setClosed(self.topicPartition, at: self.logEndOffset)
  }
}
