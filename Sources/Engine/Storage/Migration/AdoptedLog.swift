import Environment
import LogCore
import Model

/// The rules for a partition log that Kafka wrote, and may open again.
enum AdoptedLog {
  /// Moves the recovery point past Kafka's closed segments, on the first open after a crash of Kafka. Its followers leave compaction gaps
  /// between segments, which a later recovery would take for lost batches. Blocks.
  static func checkpointClosedSegments(of log: inout PartitionLog) throws(StorageError) {
    guard log.segmentCount > 1, log.recoveryPoint < log.activeSegmentBaseOffset,
      log.store.checkpoints.hasUnknownGaps(log.topicPartition)
    else { return }
    log.durability.assumeFlushed(upTo: log.logEndOffset)
    guard let ticket = try log.beginCheckpoint() else { return }
    try onDisk { () throws(DiskError) in try ticket.run() }
    log.completeCheckpoint(ticket)
    try log.store.checkpoints.write()
  }
}
