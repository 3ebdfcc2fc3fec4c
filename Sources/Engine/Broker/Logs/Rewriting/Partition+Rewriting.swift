import Environment
import LogCore
import Model
import Storage
import Synchronization

// What compaction and sealing do to a partition's log. All of it on the background lane, one piece after the other; only a truncation may
// come in between.
extension Partition {
  /// Advances the recovery point if a rewrite waits only for that. Blocks.
  func checkpointForRewrite(compacting: Bool, now: Timestamp) throws(StorageError) {
    let isNeeded = try self.withAttachedLog { state throws(StorageError) in
      guard state.isInService else { return false }
      return try state.log.rewriteNeedsCheckpoint(compacting: compacting, highWatermark: state.highWatermark, now: now)
    }
    guard isNeeded else { return }
    if self.withAttachedLog({ $0.log.flushedOffset < $0.log.activeSegmentBaseOffset }) {
      self.surroundings.directory.syncer.request(self, sealedOnly: true)
    }
    try self.checkpoint()
  }

  func timeUntilSealing(now: Timestamp) -> Duration? {
    self.withAttachedLog { $0.isInService ? $0.log.timeUntilSealing(now: now) : nil }
  }

  /// What there is to compact; nil if nothing is due.
  func compactionCandidate(now: Timestamp) throws(StorageError) -> CompactionCandidate? {
    try self.withAttachedLog { state throws(StorageError) in
      guard let config = state.log.config.compaction, state.isInService else { return nil }
      let candidate = try state.log.compactionCandidate(highWatermark: state.highWatermark, now: now)
      return candidate.flatMap { $0.isDue(config) ? $0 : nil }
    }
  }

  /// How long a replica may be away, besides `delete.retention.ms`, and not bring deleted keys back.
  private static var deletionGrace: Duration { .seconds(7 * 24 * 3_600) }

  func beginCompaction(
    _ candidate: CompactionCandidate, memory: Int, loadFactor: Double, now: Timestamp
  ) throws(StorageError) -> LogRewrite<Env.Disk>? {
    try self.withAttachedLog { state throws(StorageError) in
      try state.log.beginCompaction(
        candidate, memory: memory, loadFactor: loadFactor, deletionGrace: state.replica.areAllInSync ? .zero : Self.deletionGrace, now: now)
    }
  }

  /// Puts a segment that was written anew in the place of those it was made from. Blocks, but for the swap itself without the partition's
  /// lock. Returns the removal of what is left over; nil if the log was cut meanwhile, and nothing came of it.
  func replace(_ replacement: SegmentReplacement<Env.Disk>) throws(StorageError) -> SegmentRemoval<Env.Disk>? {
    // One before it may not be settled yet: its marker must not be touched.
    guard self.withAttachedLog({ $0.log.beginReplacement(replacement) }) else {
      do throws(DiskError) { try replacement.discard() } catch { throw .disk(error) }
      return nil
    }
    let isCommitted: Bool
    do throws(StorageError) { isCommitted = try replacement.commit() } catch {
      if self.withAttachedLog({ $0.log.hasFailedSync }) { self.fail(error) } else { self.conclude(replacement, isInPlace: false) }
      throw error
    }
    var removal: SegmentRemoval<Env.Disk>?
    if isCommitted {
      let outcome: Result<SegmentRemoval<Env.Disk>?, StorageError> = self.stepWithAttachedLog { state, effects in
        do throws(StorageError) { return .success(try state.log.completeReplacement(replacement)) } catch {
          effects.failure = error
          return .failure(error)
        }
      }
      removal = try outcome.get()
    }
    self.conclude(replacement, isInPlace: removal != nil)
    return removal
  }

  /// Makes a replacement durable, or takes it back. Until its marker is gone nothing more is rewritten here, nor repaired: so this is
  /// tried for as long as the log is in service.
  private func conclude(_ replacement: SegmentReplacement<Env.Disk>, isInPlace: Bool, isRetry: Bool = false) {
    // After a truncation the names may be those of the next replacement.
    if isInPlace || isRetry, !self.withAttachedLog({ $0.log.isBeingReplaced(replacement) }) { return }
    do throws(DiskError) {
      if isInPlace { try replacement.settle() } else { try replacement.abandon() }
      self.withAttachedLog { $0.log.endReplacement() }
    } catch {
      let (isOnline, hasFailedSync) = self.withAttachedLog { ($0.log.state == .online, $0.log.hasFailedSync) }
      // The directory of a log that was deleted or moved is gone, which says nothing of the disk.
      guard isOnline else { return }
      if hasFailedSync || !StorageError.disk(error).canPass { return self.fail(.disk(error)) }
      _ = self.environment.schedule(after: .seconds(1)) { [weak self] in
        guard let self else { return }
        self.environment.submit(to: .background) { self.conclude(replacement, isInPlace: isInPlace, isRetry: true) }
      }
    }
  }

  func endCompaction(_ report: CompactionReport) { self.withAttachedLog { $0.log.endCompaction(report) } }

  /// Begins to seal the next segment that is to be; nil if there is none.
  func beginSealing(now: Timestamp) throws(StorageError) -> LogRewrite<Env.Disk>? {
    try self.withAttachedLog { state throws(StorageError) in
      guard state.isInService, let base = state.log.sealingCandidate(highWatermark: state.highWatermark, now: now) else { return nil }
      return try state.log.beginSealing(base, now: now)
    }
  }

  func endSealing(_ report: SealingReport) { self.withAttachedLog { $0.log.endSealing(report) } }
}
