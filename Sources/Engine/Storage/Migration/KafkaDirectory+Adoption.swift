import Base
import Environment
import LogCore
import Model

extension KafkaDirectory {
  /// Prepares the directory for `LogDirectory.open`. The caller holds its lock.
  ///
  /// Kafka can read the directory after every step, and the next start repeats an interrupted adoption.
  public func adopt(_ markers: MigrationMarkers, newToken: KafkaUUID) throws(DiskError) {
    try markers.markForeign(self.path)
    // These describe the logs as they were before Kafka changed them.
    for name in LogDirectoryFile.writeAheadLogs + [LogDirectoryFile.pendingWriteAhead, LogDirectoryFile.synced] {
      try SegmentReplacement.remove(self.path + "/" + name, self.disk)
    }
    for name in [LogDirectoryFile.removedTombstones, LogDirectoryFile.tombstonesCopy, LogDirectoryFile.logStartCopy] {
      try SegmentReplacement.remove(self.path + "/" + name, self.disk)
    }
    try self.forEachPartition { partition throws(DiskError) in try self.prepare(partition) }
    try self.rewriteCheckpoints()
    try self.disk.syncDirectory(self.path)
    try markers.markAdopted(self.path, newToken: newToken)
  }

  private func rewriteCheckpoints() throws(DiskError) {
    typealias Name = LogDirectoryFile
    let logs = self.partitions.filter { $0.topic != TopicName.clusterMetadata }
    for name in [Name.recoveryPoints, Name.logStartOffsets, Name.highWatermarks, Name.compactedEnds] {
      // Kafka creates these files empty. A corrupt one is reported when the directory is opened.
      guard let text = try SmallFile.readText(self.path + "/" + name, on: self.disk),
        let stored = text.isEmpty ? [:] : CheckpointText.offsets(of: text)
      else { continue }
      try self.write(name, logs) { stored[$0] }
    }
    // Kafka does not record where a follower copied compaction gaps. Opening a log lowers this to its end offset.
    try self.write(Name.gapsEnds, logs) { _ in CheckpointStore.unknownGapsEnd }
  }

  private func write(_ name: String, _ logs: [TopicPartition], offset: (TopicPartition) -> Offset?) throws(DiskError) {
    var offsets: [TopicPartition: Offset] = [:]
    for log in logs { offsets[log] = offset(log) }
    try SmallFile.replace(self.path + "/" + name, with: CheckpointText.text(of: offsets), on: self.disk)
  }

  private func prepare(_ partition: TopicPartition) throws(DiskError) {
    let directory = "\(self.path)/\(partition)"
    let files = try SwapFiles(directory: directory, disk: self.disk).recoveredEntries().compactMap { LogFileName.parse($0.name) }
    let bases = Set(files.filter { $0.kind == .log || $0.kind == .sealedLog }.map { $0.offset })
    let point = self.unsyncedOffset(of: partition).map { max($0, bases.min() ?? .zero) }
    let firstUnsynced = point.flatMap { point in bases.filter { $0 <= point }.max() } ?? Offset(.max)
    var obsolete: [String] = []
    for (offset, kind) in files {
      let path = directory + "/" + LogFileName.name(offset, kind)
      switch kind {
      case .producerSnapshot:
        // Kafka writes a snapshot before it syncs the transaction index, which a snapshot would keep Apus from rebuilding.
        if let point, offset > point { obsolete.append(path) }
      case .offsetIndex, .timeIndex, .transactionIndex:
        if !bases.contains(offset) {
          obsolete.append(path)
        } else if offset >= firstUnsynced, kind != .transactionIndex {
          // It is preallocated and was written through a memory map. Both brokers rebuild it during recovery.
          let file = try self.disk.open(path, .readWrite)
          try file.truncate(to: 0)
          try file.sync()
        }
      case .log:
        if let point, offset >= firstUnsynced { try self.settle(path, offset, trimmingFrom: offset == bases.max() ? point : nil) }
      case .sealedLog: break
      }
    }
    // Kafka leaves the file empty until a log has its first epoch.
    let epochs = directory + "/" + LogFileName.leaderEpochCheckpoint
    if bases.count == 1, let base = bases.first, (try? self.disk.byteCount(of: epochs)) == 0,
      (try? self.disk.byteCount(of: directory + "/" + LogFileName.name(base, .log))) == 0
    {
      obsolete.append(epochs)
    }
    for path in obsolete { try self.disk.removeFile(path) }
    if !obsolete.isEmpty { try self.disk.syncDirectory(directory) }
  }

  /// Syncs a segment. With `point`, it first removes a preallocated tail behind that offset, which recovery would fill with real blocks.
  private func settle(_ path: String, _ base: Offset, trimmingFrom point: Offset?) throws(DiskError) {
    let (file, status) = (try self.disk.open(path, .readWrite), try self.disk.status(of: path))
    if let point, try SmallFile.bytes(of: file, at: max(status.byteCount - 64, 0), count: 64).allSatisfy({ $0 == 0 }) {
      let outline = try SegmentOutline(file, baseOffset: base)
      if outline.endsInZeros, outline.nextOffset >= point {
        try file.truncate(to: outline.position)
        if let time = status.modificationTime { file.setModificationTime(time) }
      }
    }
    // Opening a crashed directory syncs all of it at once.
    if self.wasClosedCleanly { try file.sync() }
  }
}
