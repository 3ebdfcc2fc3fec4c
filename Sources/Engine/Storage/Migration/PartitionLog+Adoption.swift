import Environment
import LogCore
import Model

extension PartitionLog {
  /// Nil while the log has to stay readable by Kafka.
  var sealing: SealingConfig? { self.store.keepsKafkaFormat ? nil : self.config.sealing }

  /// Moves the recovery point past Kafka's closed segments, on the first open after a crash of Kafka. Its followers leave compaction gaps
  /// between segments, which a later recovery would take for lost batches. Blocks.
  mutating func checkpointAdoptedSegments() throws(StorageError) {
    guard self.activeIndex > 0, self.recoveryPoint < self.activeSegmentBaseOffset,
      self.store.checkpoints.hasUnknownGaps(self.topicPartition)
    else { return }
    self.flushedOffset = self.logEndOffset
    guard let ticket = try self.beginCheckpoint() else { return }
    try onDisk { () throws(DiskError) in try ticket.run() }
    self.completeCheckpoint(ticket)
    try self.store.checkpoints.write()
  }

  /// Kafka's recovery keeps stored epochs above the recovery point, so a truncation cannot leave them to the next checkpoint. Blocks.
  func storeTruncatedEpochs() throws(StorageError) {
    guard self.store.keepsKafkaFormat else { return }
    try onDisk { () throws(DiskError) in
      let path = self.directory + "/" + LogFileName.leaderEpochCheckpoint
      try SmallFile.replace(path, with: self.leaderEpochs.checkpointText, on: self.store.disk)
      try self.store.disk.syncDirectory(self.directory)
    }
  }
}
