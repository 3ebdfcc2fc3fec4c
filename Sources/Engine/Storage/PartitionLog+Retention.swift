import Environment
import LogCore
import Model

/// Files that are no longer part of a log and are to go: renamed first, removed after a while.
public struct SegmentRemoval: Sendable {
  /// Base offsets of the segments and why each goes.
  public let segments: [(baseOffset: Offset, reason: RetentionRule.Reason)]
  public let byteCount: Int64
  /// How long to wait between `mark` and `remove` (`file.delete.delay.ms`).
  public let delay: Duration
  let paths: [String]
  let disk: any DiskPort
  /// One whose name another has taken. To give back the room of a large file takes long: not while the log waits, but when this goes.
  var nameless: (any DiskFile)?

  /// Renames the files to `.deleted`, oldest first. By the log's owner, before anybody can make the same paths anew.
  public func mark() throws(DiskError) {
    for path in self.paths where try self.disk.kind(of: path) != nil {
      do throws(DiskError) { try self.disk.rename(path, to: path + LogFileName.deletedSuffix) } catch {
        // A longer name may need room, and this is what makes room.
        guard error.kind == .noSpace else { throw error }
        try self.disk.removeFile(path)
      }
    }
  }

  /// Removes the renamed files. A stop of the process in between is made up for when the log is opened again.
  public func remove() throws(DiskError) {
    for path in self.paths {
      let marked = path + LogFileName.deletedSuffix
      if try self.disk.kind(of: marked) != nil { try self.disk.removeFile(marked) }
    }
  }
}

/// What retention is about to remove, and what must be durable before.
public struct RetentionTicket: Sendable {
  let generation: UInt64
  let gate: SnapshotGate
  let segments: [(baseOffset: Offset, reason: RetentionRule.Reason)]
  let checkpoint: CheckpointTicket?
  /// For a log that is or was tiered: what it knows of the records below the first segment that stays.
  var remote: (summary: RemoteLogSummary, file: RemoteSummaryFile)?
  /// Only the segments say which leader epochs their records have, so not even a full disk deletes them without the summary.
  var needsSummary: Bool = false
  /// Nor without the producer snapshot: after a crash, a retried batch would be stored twice.
  var needsSnapshot: Bool = false
  var rebuild: SnapshotRebuild?
  var firstSegment: FirstSegmentFile?
  /// Where the first segment that stays begins.
  public internal(set) var end: Offset = .zero

  /// It removes nothing, and only makes a producer snapshot that the next ticket needs.
  public var isPreparation: Bool { self.rebuild != nil }

  /// Writes the producers of what goes. Blocks: on the background lane. False if the disk is full, and the segments can go anyway.
  public func run() throws(DiskError) -> Bool {
    do throws(DiskError) { try self.rebuild?.run() } catch {
      // A truncation may have taken its segments.
      if self.gate.generation == self.generation { throw error }
    }
    if let file = self.firstSegment {
      try self.gate.pass(self.generation) { () throws(DiskError) in try file.remove() }
      try self.gate.syncing { () throws(DiskError) in try file.disk.syncDirectory(file.directory) }
    }
    var mayDelete = !self.needsSummary
    do throws(DiskError) {
      if let (summary, file) = self.remote {
        try self.gate.pass(self.generation) { () throws(DiskError) in try file.write(summary) }
        try self.gate.syncing { () throws(DiskError) in try file.disk.syncDirectory(file.directory) }
        mayDelete = true
      }
      try self.checkpoint?.run()
      return true
    } catch {
      if self.needsSnapshot { throw error }
      guard mayDelete, error.kind == .noSpace, !self.gate.hasFailedSync else { throw error }
      return false
    }
  }
}

/// A log that was deleted, and whose directory is to go.
public struct DirectoryRemoval: Sendable {
  /// Where the directory is once it is marked.
  public let path: String
  /// How long to wait between `mark` and `run` (`file.delete.delay.ms`).
  public let delay: Duration
  let topicPartition: TopicPartition
  let store: LogDirectory
  let gate: SnapshotGate

  /// Renames the log's directory, so that one of the same name can be made, and forgets its checkpoints. Blocks, and is to be called
  /// without the lock under which the log was deleted.
  ///
  /// Checkpoints that cannot be written are no failure of the deletion: the next `writeCheckpoints` tries again, and a log of the same
  /// name is not made before they are. Returns why they were not, for the operator's log.
  @discardableResult
  public func mark(writesCheckpoints: Bool = true) throws(StorageError) -> StorageError? {
    // A checkpoint that was begun before must not write into a directory that takes the place of this one.
    self.gate.close()
    let directory = self.store.directory(of: self.topicPartition)
    do throws(DiskError) { try self.store.disk.rename(directory, to: self.path) } catch {
      // It stays, and nobody has closed it: should the replica come back, nothing of it is known to be durable.
      _ = self.store.beginOpening(self.topicPartition)
      throw .disk(error)
    }
    do throws(StorageError) { try self.store.checkpoints.forget(self.topicPartition, writes: writesCheckpoints) } catch { return error }
    return nil
  }

  /// Whether the checkpoint files may list the log until just before `run`. After a crash, the renamed directory must then explain their
  /// entries. It does not if its name lost part of the topic, or if Kafka may be the next to start.
  public var mayDeferCheckpoints: Bool {
    !self.store.format.keepsKafkaFormat && self.path.hasPrefix(self.store.directory(of: self.topicPartition) + ".")
  }

  /// Removes the log from the checkpoint files, unless a write since `mark` has done that. Blocks.
  public func writeCheckpoints() throws(StorageError) { try self.store.writeCheckpoints(ifListing: self.topicPartition) }

  /// Makes the mark durable. An error means that the disk has failed. Blocks.
  public func sync() throws(StorageError) {
    do throws(DiskError) { try self.store.syncNames() } catch {
      guard error.isTransient else { throw .disk(error) }
      // This needs no descriptor.
      try self.store.syncEverything()
    }
  }

  /// Removes the directory and what is in it. On the background lane.
  public func run() throws(DiskError) { try self.store.disk.removeTree(self.path) }
}

extension PartitionLog {
  /// Lets local retention count from now for the segments that a clock has dated later than `latest`. They would fill the disk until then.
  public mutating func noteTime(_ latest: Timestamp) { if self.isTiered { self.segments.noteTime(latest) } }

  /// The config with a size limit that leaves room for the uncommitted records. They can still be cut, so they must displace no others.
  /// May read an index: on the background lane.
  public mutating func retentionConfig(highWatermark: Offset, sizeLimit: Int64?) -> LogConfig {
    var config: LogConfig = self.config
    config.retentionBytes = sizeLimit
    guard let limit = config.retentionBytes, limit >= 0, highWatermark < self.logEndOffset else { return config }
    let committed: Int64 = (try? self.segments.position(of: highWatermark, in: self.segments.index(for: highWatermark))) ?? 0
    config.retentionBytes = limit + min(self.byteCount(from: highWatermark) - committed, Int64.max - limit)
    return config
  }

  /// Up to where retention would delete a log that is not tiered. May read time indexes: on the background lane.
  public mutating func expiredEnd(highWatermark: Offset, now: Timestamp, sizeLimit: Int64?) throws(StorageError) -> Offset {
    try self.requireOnline()
    let config: LogConfig = self.retentionConfig(highWatermark: highWatermark, sizeLimit: sizeLimit)
    let count: Int = RetentionRule.decide(
      segments: try self.segments.summaries(withTimestamps: self.config.retentionAge != nil), logStartOffset: self.localLogStartOffset,
      logEndOffset: self.logEndOffset, highWatermark: highWatermark, config: config, now: now
    ).reasons.count
    return count == 0 ? .zero : count < self.segments.count ? self.segments[count].baseOffset : self.logEndOffset
  }

  /// Decides which segments retention no longer keeps. Nil if there are none. May read the time indexes of segments for the first
  /// time, and may roll the active segment: on the background lane. The ticket's `run` comes next, without the owner's lock.
  ///
  /// - Parameter highWatermark: nothing at or above it goes.
  /// - Parameter uploadedEnd: nor does anything of a tiered log at or above this, unless it is below the log start offset.
  /// - Parameter isDiskFull: nor anything whose producers would have to be written first.
  /// - Parameter expiresRecords: false keeps the log start offset where it is. A tiered log may still drop its copies of uploaded segments.
  public mutating func beginRetention(
    highWatermark: Offset, uploadedEnd: Offset = .zero, now: Timestamp, isDiskFull: Bool = false, expiresRecords: Bool = true
  ) throws(StorageError) -> RetentionTicket? {
    try self.requireOnline()
    var config: LogConfig = self.isTiered ? self.config.withLocalRetention : self.config
    if !expiresRecords, !self.isTiered { (config.retentionAge, config.retentionBytes) = (nil, nil) }
    let summaries = try self.segments.summaries(withTimestamps: config.retentionAge != nil || self.isTiered)
    let limit = self.isTiered ? min(highWatermark, max(uploadedEnd, self.logStartOffset)) : highWatermark
    var decision = RetentionRule.decide(
      segments: self.isTiered ? summaries.map { $0.withLocalAge } : summaries, logStartOffset: self.localLogStartOffset,
      logEndOffset: self.logEndOffset, highWatermark: limit,
      config: config, now: now)
    if isDiskFull {
      if exchange(&decision.rollsActiveSegment, with: false) { decision.reasons.removeLast() }
      while !decision.reasons.isEmpty, self.lacksSnapshot(atSegment: decision.reasons.count) { decision.reasons.removeLast() }
    }
    // The store may have values and open transactions whose tombstones and markers the local segments have lost. Reads must not mix both.
    if self.isTiered, !decision.rollsActiveSegment, self.segments[decision.reasons.count].baseOffset < self.removedTombstonesEnd {
      while !decision.reasons.isEmpty, self.segments[decision.reasons.count].baseOffset > self.logStartOffset {
        decision.reasons.removeLast()
      }
    }
    guard !decision.reasons.isEmpty else { return nil }
    if decision.rollsActiveSegment { try self.rollActive(now: now) }
    // The producers of what goes are known from the snapshot at the first segment that stays, so that should be there first.
    let needsSnapshot: Bool = self.lacksSnapshot(atSegment: decision.reasons.count)
    if needsSnapshot, !self.producers.snapshots.has(self.segments[decision.reasons.count].baseOffset) {
      let rebuild: SnapshotRebuild = SnapshotRebuild(before: decision.reasons.count, self.producers, self.segments)
      return RetentionTicket(generation: self.gate.generation, gate: self.gate, segments: [], checkpoint: nil, rebuild: rebuild)
    }
    var checkpoint: CheckpointTicket?
    if !self.producers.snapshots.pending.isEmpty {
      do throws(StorageError) { checkpoint = try self.beginCheckpoint(snapshotAtEnd: false) } catch {
        guard !needsSnapshot, case .disk(let cause) = error, cause.kind == .noSpace else { throw error }
      }
    }
    var ticket = RetentionTicket(
      generation: self.gate.generation, gate: self.gate, segments: zip(self.segments.all, decision.reasons).map { ($0.baseOffset, $1) },
      checkpoint: checkpoint, needsSnapshot: needsSnapshot)
    ticket.firstSegment = self.segments.firstFile
    let end = self.segments[decision.reasons.count].baseOffset
    ticket.end = end
    guard self.isTiered || self.start.keepsSummary else { return ticket }
    var summary = self.isTiered ? self.remoteSummary(upTo: end) : RemoteLogSummary(startingAt: end)
    for segment in summaries[..<decision.reasons.count] { summary.maxTimestamp = max(summary.maxTimestamp, segment.largestTimestamp) }
    self.start.keepsSummary = true
    ticket.remote = (summary, self.summaryFile)
    ticket.needsSummary = self.epochs.isUnwritten
    return ticket
  }

  private mutating func lacksSnapshot(atSegment index: Int) -> Bool {
    if self.producers.snapshots.isStored(self.segments[index].baseOffset) { return false }
    return (try? self.producerTable().isEmpty) != true
  }

  /// Takes the segments of a ticket out of the log whose `run` returned `isCheckpointed`. Nil if they are no longer there: the log was
  /// truncated or ended meanwhile. Also nil if the deletion `isWanted` no more.
  public mutating func completeRetention(
    _ ticket: RetentionTicket, isCheckpointed: Bool, isWanted: Bool = true
  ) throws(StorageError) -> SegmentRemoval? {
    guard case .online = self.state, ticket.generation == self.gate.generation else { return nil }
    if let rebuild = ticket.rebuild {
      guard let snapshot = rebuild.snapshot(for: &self.segments), !self.producers.snapshots.has(snapshot.offset) else { return nil }
      self.producers.snapshots.add(snapshot)
      return nil
    }
    if let checkpoint = ticket.checkpoint { self.completeCheckpoint(checkpoint, failed: !isCheckpointed) }
    let count = ticket.segments.count
    guard isWanted, count < self.segments.count, zip(self.segments.all, ticket.segments).allSatisfy({ $0.baseOffset == $1.baseOffset })
    else {
      self.segments.noteFirst()
      return nil
    }
    let removed = self.segments.takeFirst(count)
    let firstBase = self.segments.baseOffset
    if self.segments.count > 1 { self.segments.noteFirst() }
    if let summary = ticket.remote?.summary, summary.startOffset < firstBase {
      self.start.dropLocal(summary)
      self.durability.noteLogStart(firstBase)
    } else {
      self.moveLogStart(to: firstBase)
    }
    let paths = removed.flatMap { $0.paths } + self.producers.snapshots.takeFiles(below: firstBase)
    self.durability.noteSegmentsRemoved(below: min(firstBase, self.logEndOffset))
    return SegmentRemoval(
      segments: ticket.segments, byteCount: removed.reduce(0) { $0 + $1.byteCount }, delay: self.config.fileDeleteDelay, paths: paths,
      disk: self.store.disk)
  }

  /// DeleteRecords: nothing below `offset` can be read any more. The segments that held it go with the next retention.
  /// Throws `.offsetOutOfRange` above the log's end. Below its start, it only raises a checkpoint that lacks the offset.
  public mutating func advanceLogStart(to offset: Offset) throws(StorageError) {
    try self.requireOnline()
    guard offset <= self.logEndOffset else {
      throw .offsetOutOfRange(requested: offset, logStartOffset: self.logStartOffset, logEndOffset: self.logEndOffset)
    }
    self.moveLogStart(to: offset)
    if offset > self.checkpointedLogStart { self.store.checkpoints.setLogStartOffset(offset, of: self.topicPartition) }
  }

  private mutating func moveLogStart(to offset: Offset) {
    guard self.start.advance(to: offset) else { return }
    self.durability.noteLogStart(offset)
    self.epochs.truncate(toStart: offset)
    self.store.checkpoints.setLogStartOffset(offset, of: self.topicPartition)
  }

  /// Applies to the appends that follow: their time is later than the system's.
  public mutating func noteClock(isBehind: Bool) { self.segments.isClockBehind = isBehind }

  /// Ends the log for good. Its files stay where they are until the ticket's `mark`.
  /// - Parameter id: makes the new name of the directory unique.
  public mutating func delete(id: KafkaUUID) throws(StorageError) -> DirectoryRemoval {
    try self.markDeleted()
    return self.store.removal(of: self.topicPartition, id: id, delay: self.config.fileDeleteDelay, gate: self.gate)
  }
}

extension LogDirectory {
  /// The removal of a partition's directory whose log is not open.
  /// - Parameter id: makes the new name of the directory unique.
  public func removal(of partition: TopicPartition, id: KafkaUUID, delay: Duration) -> DirectoryRemoval {
    self.removal(of: partition, id: id, delay: delay, gate: SnapshotGate())
  }

  func removal(of partition: TopicPartition, id: KafkaUUID, delay: Duration, gate: SnapshotGate) -> DirectoryRemoval {
    DirectoryRemoval(
      path: self.path + "/" + LogFileName.deletedDirectory(partition, id: id), delay: delay, topicPartition: partition, store: self,
      gate: gate)
  }
}
