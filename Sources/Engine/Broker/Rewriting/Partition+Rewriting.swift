import Environment
import LogCore
import Model
import Storage
import Synchronization

// What compaction and sealing do to a partition's log. All of it on the background lane, one piece after the other; only a truncation may
// come in between.
extension Partition {
  /// What there is to compact; nil if nothing is due.
  func compactionCandidate(now: Timestamp) throws(StorageError) -> CompactionCandidate? {
    try self.state.withLock { state throws(StorageError) in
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
    try self.state.withLock { state throws(StorageError) in
      try state.log.beginCompaction(
        candidate, memory: memory, loadFactor: loadFactor, deletionGrace: state.areAllInSync ? .zero : Self.deletionGrace, now: now)
    }
  }

  /// Puts a segment that was written anew in the place of those it was made from. Blocks, but for the swap itself without the partition's
  /// lock. Returns the removal of what is left over; nil if the log was cut meanwhile, and nothing came of it.
  func replace(_ replacement: SegmentReplacement<Env.Disk>) throws(StorageError) -> SegmentRemoval<Env.Disk>? {
    // One before it may not be settled yet: its marker must not be touched.
    guard self.state.withLock({ $0.log.beginReplacement(replacement) }) else {
      do throws(DiskError) { try replacement.discard() } catch { throw .disk(error) }
      return nil
    }
    let isCommitted: Bool
    do throws(StorageError) { isCommitted = try replacement.commit() } catch {
      // The marker may be there or not. Taken back, if the disk lets that happen; else the next start finds out, and until then nothing
      // more is rewritten here, nor repaired. So a log that stays in service tries, whatever the error was.
      let hasFailedSync = self.state.withLock { $0.log.hasFailedSync }
      if hasFailedSync { self.fail(error) }
      if error.canPass || !hasFailedSync, (try? replacement.abandon()) != nil { self.state.withLock { $0.log.endReplacement() } }
      throw error
    }
    var removal: SegmentRemoval<Env.Disk>?
    if isCommitted {
      let outcome: Result<SegmentRemoval<Env.Disk>?, StorageError> = self.step { state, effects in
        do throws(StorageError) { return .success(try state.log.completeReplacement(replacement)) } catch {
          effects.failure = error
          return .failure(error)
        }
      }
      removal = try outcome.get()
    }
    if removal != nil {
      self.settle(replacement)
    } else {
      do throws(DiskError) { try replacement.abandon() } catch { throw .disk(error) }
      self.state.withLock { $0.log.endReplacement() }
    }
    return removal
  }

  /// The segment is in its place. Until its names are durable and the marker is gone, nothing more is rewritten here.
  private func settle(_ replacement: SegmentReplacement<Env.Disk>) {
    guard self.state.withLock({ $0.log.isBeingReplaced(replacement) }) else { return }
    do throws(DiskError) {
      try replacement.settle()
      self.state.withLock { $0.log.endReplacement() }
    } catch {
      if !StorageError.disk(error).canPass { return self.fail(.disk(error)) }
      _ = self.environment.schedule(after: .seconds(1)) { [weak self] in
        guard let self else { return }
        self.environment.submit(to: .background) { self.settle(replacement) }
      }
    }
  }

  func endCompaction(_ report: CompactionReport) { self.state.withLock { $0.log.endCompaction(report) } }

  /// Begins to seal the next segment that is to be; nil if there is none.
  func beginSealing(now: Timestamp) throws(StorageError) -> LogRewrite<Env.Disk>? {
    try self.state.withLock { state throws(StorageError) in
      guard state.isInService, let base = state.log.sealingCandidate(highWatermark: state.highWatermark, now: now) else { return nil }
      return try state.log.beginSealing(base, now: now)
    }
  }

  func endSealing(_ report: SealingReport) { self.state.withLock { $0.log.endSealing(report) } }
}
