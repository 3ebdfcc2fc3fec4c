import Base
import Environment
import LogCore
import Model
import Synchronization

/// The offset checkpoints of a log directory: in memory at once, in the files when `write` is called.
final class CheckpointStore: Sendable {
  private struct Table {
    var offsets: [TopicPartition: Offset] = [:]
    var isChanged = false
    mutating func set(_ offset: Offset?, of partition: TopicPartition) {
      guard self.offsets[partition] != offset else { return }
      self.offsets[partition] = offset
      self.isChanged = true
    }
  }
  private struct Tables {
    var recoveryPoints = Table()
    var logStartOffsets = Table()
    var highWatermarks = Table()
    /// Up to where logs were compacted.
    var compactedEnds = Table()
    /// Up to where logs may have gaps that they were copied with.
    var gapsEnds = Table()
    /// What of them a crash is certain to leave: this process has written it, and no write begun since has lowered it.
    var durableGapsEnds: [TopicPartition: Offset] = [:]
    /// Has an entry for each log that compaction has changed, here or on the replica that it was copied from.
    var removedTombstones: Table = Table()
    /// How often this process has removed some. Not stored.
    var removalCounts: [TopicPartition: Int64] = [:]
    /// A file could not be understood that says below which offsets a log may have gaps.
    var mayMissGaps = false
    /// The ends of logs that were closed: their recovery points once all is synced.
    var closed: [TopicPartition: Offset] = [:]
    /// As the files have them, which a crash would bring back.
    var writtenRecoveryPoints: [TopicPartition: Offset] = [:]
    var writtenLogStartOffsets: [TopicPartition: Offset] = [:]
    var writtenHighWatermarks: [TopicPartition: Offset] = [:]
    /// Forgotten partitions that the files may still list.
    var forgotten: Set<TopicPartition> = []
    /// The files were found after an unclean stop: a crash may bring back others, until they are written once.
    var isInDoubt: Bool
  }
  /// False if the directory was new, or its checkpoint files were deleted.
  let hadFiles: Bool
  let newLogs: NewLogsFile
  let hasLostRecoveryPoints: Bool
  private let disk: any DiskPort
  private let directory: String
  private let names: DirectoryNames
  private let startCopy: CheckpointCopy
  private let tombstonesCopy: CheckpointCopy
  private let tables: Mutex<Tables>
  /// Held while files are written, so that an older table never replaces a younger.
  private let writing = Mutex<Void>(())

  /// - Parameter isCopyCurrent: see `CheckpointCopy.read`.
  init(
    disk: any DiskPort, names: DirectoryNames, isInDoubt: Bool, isCopyCurrent: Bool, notices: inout [StorageNotice]
  ) throws(StorageError) {
    let directory = names.path
    (self.disk, self.directory, self.names) = (disk, directory, names)
    self.newLogs = try onDisk { () throws(DiskError) in try NewLogsFile(names, on: disk) }
    self.startCopy = CheckpointCopy(named: LogDirectoryFile.logStartCopy, in: names, on: disk)
    self.tombstonesCopy = CheckpointCopy(named: LogDirectoryFile.tombstonesCopy, in: names, on: disk)
    let starts: CheckpointCopy.Content? = try self.startCopy.read(isCurrent: isCopyCurrent)
    let tombstones: CheckpointCopy.Content? = try self.tombstonesCopy.read(isCurrent: isCopyCurrent)
    let (copiedStarts, copiedTombstones): ([TopicPartition: Offset]?, [TopicPartition: Offset]?) = (starts?.offsets, tombstones?.offsets)
    var tables = Tables(isInDoubt: isInDoubt)
    tables.recoveryPoints = try Self.read(LogDirectoryFile.recoveryPoints, disk, directory, &notices)
    tables.logStartOffsets = try Self.read(LogDirectoryFile.logStartOffsets, disk, directory, &notices, copy: (self.startCopy, starts))
    if tables.logStartOffsets.offsets != copiedStarts ?? [:] { tables.logStartOffsets.isChanged = true }
    tables.highWatermarks = try Self.read(LogDirectoryFile.highWatermarks, disk, directory, &notices)
    tables.compactedEnds = try Self.read(LogDirectoryFile.compactedEnds, disk, directory, &notices)
    tables.gapsEnds = try Self.read(LogDirectoryFile.gapsEnds, disk, directory, &notices)
    tables.removedTombstones = try Self.read(
      LogDirectoryFile.removedTombstones, disk, directory, &notices, copy: (self.tombstonesCopy, tombstones))
    if tables.removedTombstones.offsets != copiedTombstones ?? [:] { tables.removedTombstones.isChanged = true }
    tables.mayMissGaps = tables.recoveryPoints.isChanged || tables.compactedEnds.isChanged || tables.gapsEnds.isChanged
    let gapsFile = try onDisk { () throws(DiskError) in try disk.kind(of: directory + "/" + LogDirectoryFile.gapsEnds) }
    let pointsFile: String = directory + "/" + LogDirectoryFile.recoveryPoints
    let hasPoints: Bool = try onDisk { () throws(DiskError) in try disk.kind(of: pointsFile) } != nil
    self.hadFiles = gapsFile != nil || hasPoints
    self.hasLostRecoveryPoints = tables.recoveryPoints.isChanged || !hasPoints
    if gapsFile == nil || tables.gapsEnds.isChanged {
      // Another broker has written these logs, Apache Kafka perhaps, or the file is damaged: they may have gaps as far as they go.
      tables.gapsEnds = Table(offsets: tables.recoveryPoints.offsets, isChanged: true)
    }
    tables.writtenRecoveryPoints = tables.recoveryPoints.offsets
    tables.writtenLogStartOffsets = tables.logStartOffsets.offsets.merging(copiedStarts ?? [:]) { max($0, $1) }
    tables.writtenHighWatermarks = tables.highWatermarks.offsets
    if isInDoubt {
      for table in [\Tables.recoveryPoints, \.logStartOffsets, \.highWatermarks] { tables[keyPath: table].isChanged = true }
    }
    self.tables = Mutex(tables)
  }

  private static func read(
    _ name: String, _ disk: any DiskPort, _ directory: String, _ notices: inout [StorageNotice],
    copy: (file: CheckpointCopy, content: CheckpointCopy.Content?)? = nil
  ) throws(StorageError) -> Table {
    let path = directory + "/" + name
    let text: String? = try onDisk { () throws(DiskError) in try SmallFile.readText(path, on: disk) }
    guard let offsets = text.flatMap(CheckpointText.offsets) else {
      if let copy = try onDisk({ () throws(DiskError) in try copy?.file.currentOffsets(copy?.content) }) {
        notices.append(.checkpointRestored(path: path))
        return Table(offsets: copy, isChanged: true)
      }
      if text == nil { return Table() }
      // Without it more is checked than needed, and nothing is lost.
      notices.append(.fileRebuilt(path: path, reason: "it is not a checkpoint of version 0"))
      return Table(offsets: [:], isChanged: true)
    }
    return Table(offsets: offsets)
  }

  var partitionsWithRecords: [TopicPartition] {
    self.tables.withLock { tables in
      [tables.recoveryPoints, tables.highWatermarks].flatMap { Array($0.offsets.filter { $0.value > .zero }.keys) }
    }.ordered()
  }

  /// Stands in for the recovery point if that file was lost. Under `flush.policy=os`, it can be too high.
  func presumedSyncedEnd(of partition: TopicPartition) -> Offset {
    self.hasLostRecoveryPoints ? self.highWatermark(of: partition) ?? .zero : .zero
  }

  func lists(_ partition: TopicPartition) -> Bool { self.entries(of: partition).contains { $0 != nil } }
  func recoveryPoint(of partition: TopicPartition) -> Offset { self.tables.withLock { $0.recoveryPoints.offsets[partition] ?? .zero } }
  func logStartOffset(of partition: TopicPartition) -> Offset { self.tables.withLock { $0.logStartOffsets.offsets[partition] ?? .zero } }
  func highWatermark(of partition: TopicPartition) -> Offset? { self.tables.withLock { $0.highWatermarks.offsets[partition] } }
  func compactedEnd(of partition: TopicPartition) -> Offset { self.tables.withLock { $0.compactedEnds.offsets[partition] ?? .zero } }
  /// Below this offset records may be missing that compaction has removed.
  func gapsEnd(of partition: TopicPartition) -> Offset {
    self.tables.withLock { tables in
      if tables.mayMissGaps { return Offset(.max) }
      return [tables.recoveryPoints, tables.compactedEnds, tables.gapsEnds].map { $0.offsets[partition] ?? .zero }.max() ?? .zero
    }
  }

  /// Marks a log that Kafka wrote and Apus has not opened since: it may have gaps anywhere.
  static var unknownGapsEnd: Offset { Offset(.max) }
  func hasUnknownGaps(_ partition: TopicPartition) -> Bool {
    self.tables.withLock { $0.gapsEnds.offsets[partition] == Self.unknownGapsEnd }
  }

  /// Up to this offset a segment may end in front of the next one. Gaps that were copied do not count: a segment is begun where the log
  /// ends, so that they lie within one.
  func shortSegmentsEnd(of partition: TopicPartition) -> Offset {
    if self.hasUnknownGaps(partition) { return Self.unknownGapsEnd }
    let settled = self.tables.withLock { tables -> Offset in
      // A log with gaps has a recovery point. Where that is lost, any of them may lie between two segments.
      if tables.mayMissGaps || tables.recoveryPoints.offsets[partition] == nil { return Offset(.max) }
      return [tables.recoveryPoints, tables.compactedEnds, tables.logStartOffsets].map { $0.offsets[partition] ?? .zero }.max() ?? .zero
    }
    return min(settled, self.gapsEnd(of: partition))
  }

  /// From here on the log has no gap. Unlike `gapsEnd` this says nothing of what a recovery may find.
  func wholeFrom(_ partition: TopicPartition) -> Offset {
    self.tables.withLock { tables in
      if tables.mayMissGaps { return Offset(.max) }
      return max(tables.compactedEnds.offsets[partition] ?? .zero, tables.gapsEnds.offsets[partition] ?? .zero)
    }
  }

  /// Up to where the source of a log's gaps had records when they were copied.
  func copiedGapsEnd(of partition: TopicPartition) -> Offset { self.tables.withLock { $0.gapsEnds.offsets[partition] ?? .zero } }

  /// Notes that a log is about to get gaps below `end`. Durable with the next `write`.
  func expectGaps(below end: Offset, in partition: TopicPartition) {
    self.tables.withLock { tables in
      if tables.gapsEnds.offsets[partition] ?? .zero < end { tables.gapsEnds.set(end, of: partition) }
    }
  }

  /// Notes that a log is about to get gaps below `end`, copied from one that was compacted. Durable when this returns: a recovery would
  /// take them for losses. Blocks, though seldom.
  ///
  /// - Parameter foreseen: where more will end that come soon, so that this is not written again for each.
  func allowGaps(below end: Offset, foreseen: Offset, in partition: TopicPartition) throws(StorageError) {
    if self.noteGaps(below: end, foreseen: foreseen, in: partition) { try self.write() }
  }

  /// The part of `allowGaps` that does not block. Returns whether a `write` has to follow.
  func noteGaps(below end: Offset, foreseen: Offset, in partition: TopicPartition) -> Bool {
    self.tables.withLock { tables in
      let noted = tables.gapsEnds.offsets[partition] ?? .zero
      if noted < foreseen { tables.gapsEnds.set(foreseen, of: partition) }
      // That it is noted is not enough: the write may have failed.
      guard min(noted, tables.durableGapsEnds[partition] ?? .zero) < end else { return false }
      // So that `shortSegmentsEnd` does not take it for lost.
      if tables.recoveryPoints.offsets[partition] == nil { tables.recoveryPoints.set(Offset.zero, of: partition) }
      tables.gapsEnds.offsets[partition] = max(noted, end, foreseen)
      tables.gapsEnds.isChanged = true
      return true
    }
  }

  /// The tombstones and markers that compaction has removed were below this offset. Nil if the log is not known to be compacted.
  func removedTombstonesEnd(of partition: TopicPartition) -> Offset? { self.tables.withLock { $0.removedTombstones.offsets[partition] } }

  /// Durable with the next `write`. Returns whether one has to follow.
  @discardableResult
  func noteRemovedTombstones(below end: Offset, in partition: TopicPartition) -> Bool {
    self.tables.withLock { tables in
      tables.removedTombstones.set(max(end, tables.removedTombstones.offsets[partition] ?? .zero), of: partition)
      return tables.removedTombstones.isChanged
    }
  }

  func countRemoval(in partition: TopicPartition) { self.tables.withLock { $0.removalCounts[partition, default: 0] += 1 } }
  func removalCount(of partition: TopicPartition) -> Int64 { self.tables.withLock { $0.removalCounts[partition] ?? 0 } }

  func setRecoveryPoint(_ offset: Offset, of partition: TopicPartition) {
    self.tables.withLock { $0.recoveryPoints.set(offset, of: partition) }
  }
  /// Notes where a log ended when it was closed. Not a recovery point yet: what it wrote is not synced.
  func setClosed(_ partition: TopicPartition, at offset: Offset) { self.tables.withLock { $0.closed[partition] = offset } }
  var closedPartitions: [TopicPartition] { self.tables.withLock { Array($0.closed.keys) }.ordered() }
  /// Everything was synced since the logs were closed.
  func commitClosed() {
    self.tables.withLock { tables in
      for (partition, offset) in tables.closed { tables.recoveryPoints.set(offset, of: partition) }
      tables.closed = [:]
    }
  }
  func setLogStartOffset(_ offset: Offset, of partition: TopicPartition) {
    self.tables.withLock { $0.logStartOffsets.set(offset > .zero ? offset : nil, of: partition) }
  }
  func setCompactedEnd(_ offset: Offset, of partition: TopicPartition) {
    self.tables.withLock { $0.compactedEnds.set(offset, of: partition) }
  }
  func setHighWatermark(_ offset: Offset, of partition: TopicPartition) {
    self.tables.withLock { $0.highWatermarks.set(offset, of: partition) }
  }

  /// Other records will get the offsets from `end` on, and after a crash they must not pass for committed. Durable with the next `write`.
  ///
  /// - Returns: whether the file may have a higher offset.
  @discardableResult
  func lowerHighWatermark(of partition: TopicPartition, to end: Offset) -> Bool {
    self.tables.withLock { tables in
      if end < tables.highWatermarks.offsets[partition] ?? .zero { tables.highWatermarks.set(end, of: partition) }
      return end < tables.writtenHighWatermarks[partition] ?? .zero
    }
  }

  var hasLoweredHighWatermark: Bool {
    self.tables.withLock { tables in tables.highWatermarks.offsets.contains { $1 < tables.writtenHighWatermarks[$0] ?? .zero } }
  }

  /// Takes a recovery point, and a log start if it is higher, back before the log behind them is cut: durable when this
  /// returns, for a crash must not find a point that promises what is no longer there.
  ///
  /// - Parameter keepsGapsEnd: the log may be an incomplete copy of a compacted one, which only that offset shows.
  func lower(_ partition: TopicPartition, recoveryPoint: Offset, logStartOffset: Offset, keepsGapsEnd: Bool = false) throws(StorageError) {
    let lowersGapsEnd: Bool = !keepsGapsEnd || self.hasUnknownGaps(partition)
    let mustWrite = self.tables.withLock { tables in
      if recoveryPoint < tables.recoveryPoints.offsets[partition] ?? .zero { tables.recoveryPoints.set(recoveryPoint, of: partition) }
      if recoveryPoint < tables.compactedEnds.offsets[partition] ?? .zero { tables.compactedEnds.set(recoveryPoint, of: partition) }
      if lowersGapsEnd, recoveryPoint < tables.gapsEnds.offsets[partition] ?? .zero { tables.gapsEnds.set(recoveryPoint, of: partition) }
      if recoveryPoint < tables.removedTombstones.offsets[partition] ?? .zero { tables.removedTombstones.set(recoveryPoint, of: partition) }
      if logStartOffset < tables.logStartOffsets.offsets[partition] ?? .zero { tables.logStartOffsets.set(logStartOffset, of: partition) }
      return tables.writtenRecoveryPoints[partition] ?? .zero > recoveryPoint
        || tables.writtenLogStartOffsets[partition] ?? .zero > logStartOffset
    }
    if mustWrite { return try self.write() }
    guard self.tables.withLock({ $0.isInDoubt }) else { return }
    do { try self.write() } catch {
      // The files say nothing that is too high. That a crash might bring back others is no reason to keep a log out of service for want
      // of room.
      guard case .disk(let cause) = error, cause.kind == .noSpace else { throw error }
    }
  }

  static var entryCount: Int { 6 }

  /// All that the files have of a partition, for `replace`.
  func entries(of partition: TopicPartition) -> [Offset?] {
    self.tables.withLock { tables in
      [tables.recoveryPoints, tables.logStartOffsets, tables.highWatermarks, tables.compactedEnds, tables.gapsEnds]
        .map { $0.offsets[partition] } + [tables.removedTombstones.offsets[partition]]
    }
  }

  /// For a log that comes from elsewhere. It may have gaps anywhere, and any record that it lacks may have been a tombstone.
  static func entries(ofForeignLogWithGapsBelow end: Offset) -> [Offset?] {
    [.zero, nil, nil, nil, Self.unknownGapsEnd, end > .zero ? end : nil]
  }

  /// Durably. The partition is listed afterwards, even without any entry.
  func replace(_ partition: TopicPartition, with entries: [Offset?]) throws(StorageError) {
    self.tables.withLock { tables in
      tables.recoveryPoints.set(entries[0] ?? Offset.zero, of: partition)
      tables.logStartOffsets.set(entries[1], of: partition)
      tables.highWatermarks.set(entries[2], of: partition)
      tables.compactedEnds.set(entries[3], of: partition)
      tables.gapsEnds.set(entries[4], of: partition)
      tables.removedTombstones.set(entries[5], of: partition)
    }
    try self.write()
  }

  /// Takes over what another directory's checkpoints say of a partition.
  func adopt(_ partition: TopicPartition, from other: CheckpointStore) throws(StorageError) {
    let removalCount: Int64 = other.removalCount(of: partition)
    self.tables.withLock { $0.removalCounts[partition] = removalCount }
    try self.replace(partition, with: other.entries(of: partition))
  }

  /// Forgets a partition, durably: one of the same name that comes later must not inherit anything.
  ///
  /// - Parameter writes: false leaves the files to the next `write` or `forget`.
  func forget(_ partition: TopicPartition, writes: Bool = true) throws(StorageError) {
    let wasNew: Bool = self.newLogs.remove(partition)
    let mustWrite = self.tables.withLock { tables in
      tables.recoveryPoints.set(nil, of: partition)
      tables.logStartOffsets.set(nil, of: partition)
      tables.highWatermarks.set(nil, of: partition)
      tables.compactedEnds.set(nil, of: partition)
      tables.gapsEnds.set(nil, of: partition)
      tables.removedTombstones.set(nil, of: partition)
      tables.removalCounts[partition] = nil
      tables.closed[partition] = nil
      let isWritten =
        tables.isInDoubt || tables.writtenRecoveryPoints[partition] != nil || tables.writtenLogStartOffsets[partition] != nil
        || tables.writtenHighWatermarks[partition] ?? .zero > .zero
      if isWritten || wasNew { tables.forgotten.insert(partition) }
      return tables.forgotten.contains(partition)
    }
    if mustWrite, writes { try self.write() }
  }

  /// Whether the files may list a partition that was forgotten.
  func isStillWritten(_ partition: TopicPartition) -> Bool { self.tables.withLock { $0.forgotten.contains(partition) } }

  /// Writes the tables that changed. Blocks.
  func write() throws(StorageError) {
    let result = self.writing.withLock { _ in
      Result { () throws(StorageError) in
        let forgotten = self.tables.withLock { $0.forgotten }
        let (recovery, starts, marks, compacted, gaps, tombstones) = self.tables.withLock { tables in
          func take(_ table: inout Table) -> [TopicPartition: Offset]? {
            guard table.isChanged else { return nil }
            table.isChanged = false
            return table.offsets
          }
          let taken = (
            take(&tables.recoveryPoints), take(&tables.logStartOffsets), take(&tables.highWatermarks), take(&tables.compactedEnds),
            take(&tables.gapsEnds), take(&tables.removedTombstones)
          )
          // From here on a crash may bring back the old file or the new one, so that `lower` and `forget` have to reckon with both.
          if let recovery = taken.0 { tables.writtenRecoveryPoints.merge(recovery) { max($0, $1) } }
          if let starts = taken.1 { tables.writtenLogStartOffsets.merge(starts) { max($0, $1) } }
          if let marks = taken.2 { tables.writtenHighWatermarks.merge(marks) { max($0, $1) } }
          if let gaps = taken.4 {
            for (partition, end) in tables.durableGapsEnds { tables.durableGapsEnds[partition] = gaps[partition].map { min($0, end) } }
          }
          return taken
        }
        do throws(DiskError) {
          if let recovery { try self.write(recovery, LogDirectoryFile.recoveryPoints) }
          if let starts {
            try self.write(starts, LogDirectoryFile.logStartOffsets)
            try self.startCopy.write(starts)
          }
          if let marks { try self.write(marks, LogDirectoryFile.highWatermarks) }
          if let compacted { try self.write(compacted, LogDirectoryFile.compactedEnds) }
          if let gaps { try self.write(gaps, LogDirectoryFile.gapsEnds) }
          if let tombstones {
            try self.write(tombstones, LogDirectoryFile.removedTombstones)
            try self.tombstonesCopy.write(tombstones)
          }
          if [recovery, starts, marks, compacted, gaps, tombstones].contains(where: { $0 != nil }) { try self.names.sync() }
          self.newLogs.removeAll { log in (marks ?? self.tables.withLock { $0.writtenHighWatermarks })[log] ?? .zero > .zero }
          try self.newLogs.write()
        } catch {
          self.tables.withLock { tables in
            if recovery != nil { tables.recoveryPoints.isChanged = true }
            if starts != nil { tables.logStartOffsets.isChanged = true }
            if marks != nil { tables.highWatermarks.isChanged = true }
            if compacted != nil { tables.compactedEnds.isChanged = true }
            if gaps != nil { tables.gapsEnds.isChanged = true }
            if tombstones != nil { tables.removedTombstones.isChanged = true }
          }
          throw .disk(error)
        }
        self.tables.withLock { tables in
          if let recovery { tables.writtenRecoveryPoints = recovery }
          if let starts { tables.writtenLogStartOffsets = starts }
          if let marks { tables.writtenHighWatermarks = marks }
          if let gaps { tables.durableGapsEnds = gaps }
          tables.forgotten.subtract(forgotten)
          if recovery != nil, starts != nil { tables.isInDoubt = false }
        }
      }
    }
    try result.get()
  }

  private func write(_ offsets: [TopicPartition: Offset], _ name: String) throws(DiskError) {
    try SmallFile.replace(self.directory + "/" + name, with: CheckpointText.text(of: offsets), on: self.disk)
  }
}
