import Environment
import LogCore
import Model
import Storage
import Synchronization

// What scrubbing and repair do to a partition's log.
extension Partition {
  func beginScrub(from offset: Offset, now: Timestamp) throws(StorageError) -> SegmentScrub<Env.Disk>? {
    try self.withAttachedLog { state throws(StorageError) in try state.log.beginScrub(from: offset, now: now) }
  }

  func endScrub(_ scrub: SegmentScrub<Env.Disk>) throws(StorageError) {
    if scrub.lacksTransactions { try scrub.readTransactions(of: self.withAttachedLog { $0.log }) }
    try self.withAttachedLog { state throws(StorageError) in try state.log.endScrub(scrub) }
  }

  func isConcerned(by report: ScrubReport) -> Bool { self.withAttachedLog { $0.log.isConcerned(by: report) } }

  func beginRepair(of offset: Offset, now: Timestamp) throws(StorageError) -> SegmentRepair<Env.Disk>? {
    try self.withAttachedLog { state throws(StorageError) in
      let active = state.log.activeSegmentBaseOffset
      defer { if state.log.activeSegmentBaseOffset != active { self.segmentClosed(state) } }
      return try state.log.beginRepair(of: offset, highWatermark: state.highWatermark, now: now)
    }
  }

  /// What a client is told that asked for damaged records: to try again, while they may come back.
  func readErrorCode(_ error: StorageError) -> ErrorCode {
    self.surroundings.scrubber.mayMend(self, error) ? .kafkaStorageError : error.errorCode
  }

  /// A read failed for another reason than what was asked for.
  func noteFailedRead(_ error: StorageError, at offset: Offset) {
    if error.damagedFile != nil { return self.surroundings.scrubber.suspect(self, error) }
    self.events.record(.readFailed(self.topicPartition, offset, cause: error))
  }
}
