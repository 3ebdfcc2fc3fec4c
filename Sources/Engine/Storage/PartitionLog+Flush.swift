import Environment
import LogCore
import Model

/// The part of a flush that blocks: syncs what was written when it was begun.
public final class FlushTicket: Sendable {
  /// A segment's file, and its size when the flush began.
  struct Part: Sendable {
    let baseOffset: Offset
    let byteCount: Int64
    let file: any DiskFile
  }

  /// What is durable when `run` has returned.
  public let endOffset: Offset
  let generation: UInt64
  let directoryVersion: UInt64
  let boundary: Boundary
  /// Apart from the active segment, so that the usual flush needs no array.
  let closed: [Part]
  let active: Part?
  let metadataFile: (any DiskFile)?
  let directories: [String]
  let store: LogDirectory
  /// The log uses the write-ahead log, which has to learn of a failed sync.
  let mayHaveEntries: Bool
  /// `LogDirectory.syncFileSystem` does not reach the log's files.
  let isExternal: Bool
  /// Set if these are the log's first records.
  private let newLog: (partition: TopicPartition, topicID: KafkaUUID)?
  /// Set if a commit to the write-ahead log can replace the sync.
  public let writeAheadCandidate: WriteAheadCandidate?

  fileprivate init(
    of log: inout PartitionLog, upTo boundary: Boundary, closed: [Part], active: Part?, metadataFile: (any DiskFile)?,
    writeAheadCandidate: WriteAheadCandidate?
  ) {
    (self.endOffset, self.boundary, self.closed, self.active) = (boundary.offset, boundary, closed, active)
    (self.generation, self.directoryVersion) = (log.gate.generation, log.durability.directoryVersion)
    (self.metadataFile, self.directories, self.store) = (metadataFile, log.durability.unsyncedDirectories, log.store)
    (self.mayHaveEntries, self.isExternal) = (log.topicPartition.topic != TopicName.clusterMetadata, log.durability.isExternal)
    self.writeAheadCandidate = writeAheadCandidate
    self.newLog = if let topicID = log.durability.topicID(ifFirstFlushUpTo: boundary.offset) { (log.topicPartition, topicID) } else { nil }
  }

  /// Blocks: on the sync lane of the log's directory. An error means that the log is to be taken offline, never tried again:
  /// the system has dropped the error, and perhaps the data. Only one for want of a descriptor (`isTransient`) synced nothing: the
  /// ticket is dropped and another begun later.
  ///
  /// - Parameter isSynced: the files were synced together with others since the ticket was made (`LogDirectory.syncFileSystem`).
  public func run(isSynced: Bool = false) throws(DiskError) {
    if !isSynced || self.isExternal {
      for part in self.closed { try self.sync(part.file) }
      if let active { try self.sync(active.file) }
      if let metadataFile { try self.sync(metadataFile) }
    }
    if self.store.makes(.leavesDirectoriesUnsynced) { return }
    if isSynced, !self.isExternal {
      if self.directories.contains(self.store.path) { try self.store.names.sync(onlyInDoubt: true) }
    } else {
      for directory in self.directories { try self.store.syncDirectory(directory) }
    }
    if let newLog, self.mayHaveEntries {
      self.store.checkpoints.newLogs.add(newLog.partition, topicID: newLog.topicID, endOffset: self.endOffset)
    }
  }

  private func sync(_ file: any DiskFile) throws(DiskError) {
    if self.mayHaveEntries { try self.store.writeAhead.syncing { () throws(DiskError) in try file.sync() } } else { try file.sync() }
  }
}

extension PartitionLog {
  /// Begins to make everything appended so far durable, or with `sealedOnly` what lies in closed segments. Nil if that is so
  /// already. The owner has one ticket under way at a time: what is appended meanwhile is the next one's.
  public mutating func beginFlush(sealedOnly: Bool = false) throws(StorageError) -> FlushTicket? {
    try self.requireOnline()
    let end = sealedOnly ? self.activeSegmentBaseOffset : self.logEndOffset
    guard self.durability.needsFlush(upTo: end) else { return nil }
    var closed: [FlushTicket.Part] = []
    var activePart: FlushTicket.Part?
    // By index, because a log can have thousands of segments and each copy retains all their files.
    for index in 0..<self.segments.count where self.segments.all[index].isUnsynced && self.segments.all[index].baseOffset < end {
      let (held, slot) = (self.segments[index].unsyncedFile, self.segments[index].log)
      let file = if let held { held } else { try onDisk { () throws(DiskError) in try slot.open() } }
      let part = FlushTicket.Part(baseOffset: self.segments[index].baseOffset, byteCount: self.segments[index].byteCount, file: file)
      if index == self.segments.activeIndex { activePart = part } else { closed.append(part) }
    }
    var metadataFile: (any DiskFile)?
    if self.durability.isMetadataUnsynced {
      let path = self.directory + "/" + LogFileName.partitionMetadata
      metadataFile = try onDisk { () throws(DiskError) in try self.store.disk.open(path, .readWrite) }
    }
    let active = (
      baseOffset: self.segments.active.baseOffset, byteCount: self.segments.active.byteCount,
      syncedByteCount: self.segments.active.syncedByteCount
    )
    let boundary = Boundary(offset: end, segmentBaseOffset: active.baseOffset, position: sealedOnly ? 0 : active.byteCount)
    var candidate: WriteAheadCandidate?
    if !sealedOnly, let topicID = self.durability.writeAheadTopicID, let activePart, closed.isEmpty, metadataFile == nil,
      active.syncedByteCount >= 0
    {
      candidate = WriteAheadCandidate(
        partition: self.topicPartition, topicID: topicID, segmentBaseOffset: active.baseOffset, position: active.syncedByteCount,
        byteCount: Int(active.byteCount - active.syncedByteCount), endOffset: end, file: activePart.file, tail: self.segments.active.tail,
        gate: self.gate, generation: self.gate.generation)
    }
    return FlushTicket(
      of: &self, upTo: boundary, closed: closed, active: activePart, metadataFile: metadataFile, writeAheadCandidate: candidate)
  }

  /// The bytes that the next flush would copy to the write-ahead log; nil if it has to sync files.
  public var writeAheadByteCount: Int? {
    guard self.durability.writeAheadTopicID != nil else { return nil }
    return Int(self.segments.active.byteCount - self.segments.active.syncedByteCount)
  }

  /// The records of the active segment that the next flush will sync. Nil if there are none, or their file is not held open.
  public var pendingWriteback: Writeback? {
    let active = self.segments.active
    return active.unsyncedFile.map { Writeback(file: $0, range: max(0, active.syncedByteCount)..<active.byteCount) }
  }

  /// Takes note that a ticket's `run` returned. Returns the flushed offset as it is now.
  @discardableResult
  public mutating func completeFlush(_ ticket: FlushTicket) -> Offset {
    // What was truncated since may have been written anew, and of that the ticket knows nothing.
    guard ticket.generation == self.gate.generation, case .online = self.state else { return self.flushedOffset }
    // Another thread's sync of the directory has failed: it may have lost the name of a new segment, and the ticket was not told.
    if self.hasFailedSync { return self.flushedOffset }
    for part in ticket.closed { self.segments.noteSynced(byteCount: part.byteCount, ofSegment: part.baseOffset) }
    if let part = ticket.active { self.segments.noteSynced(byteCount: part.byteCount, ofSegment: part.baseOffset) }
    if ticket.endOffset > self.flushedOffset { self.segments.rememberFlush(ticket.boundary) }
    self.durability.completeFlush(upTo: ticket.endOffset, directoryVersion: ticket.directoryVersion, logEndOffset: self.logEndOffset)
    return self.flushedOffset
  }
}
