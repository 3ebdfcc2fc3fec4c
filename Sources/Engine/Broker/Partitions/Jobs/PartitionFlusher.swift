import Base
import Environment
import LogCore
import Model
import Replication
import Storage
import Synchronization

/// Makes one partition durable: flushes its records when the directory's syncer says so, reports that to its machine, and checkpoints its
/// recovery point and high watermark. Its timers do not keep the partition alive.
struct PartitionFlusher: Sendable {
  private typealias Machine = Partition.Machine
  private typealias Follower = Partition.Follower

  /// Stored in `Partition.State`, under the partition lock.
  struct State: Sendable {
    fileprivate var schedule: FlushSchedule = FlushSchedule()
    /// Flushes that found no file descriptor.
    fileprivate var failures: FailureStreak = FailureStreak()
  }

  private let partition: Partition

  init(_ partition: Partition) { self.partition = partition }

  // MARK: - Asking for a flush

  /// Runs under the lock, after each append. Starts the timer of `flush.ms`.
  func noteAppend(didRoll: Bool, _ state: inout Partition.State) {
    if let interval = state.settings.flushInterval, state.flusher.schedule.request(.timedFlush) {
      self.startFlushTimer(.timedFlush, after: interval)
    }
    if didRoll { self.segmentClosed(state) }
  }

  private func startFlushTimer(_ timer: FlushSchedule.Work, after interval: Duration) {
    _ = self.partition.environment.schedule(after: interval) { [weak partition = self.partition] in
      guard let partition else { return }
      let isNeeded = partition.state.withLock { state in
        state.flusher.schedule.begin(timer)
        return state.log.state == .online && state.log.hasUnflushed
      }
      if isNeeded { partition.surroundings.directory.syncer.request(partition) }
    }
  }

  /// A segment is full. Where nobody asks for flushes it is synced in the background, as in Kafka, and the recovery point moves behind it:
  /// a start after a crash reads what was appended since, not all that the process ever wrote.
  func segmentClosed(_ state: borrowing Partition.State) {
    self.partition.surroundings.scrubber.rewriter.segmentClosed(state.log.config)
    if state.settings.leader.flushPolicy.durability == .written {
      self.partition.surroundings.directory.syncer.request(self.partition, sealedOnly: true)
    }
  }

  // MARK: - Flushing

  var hasUnflushedRecords: Bool { self.partition.state.withLock { $0.log.flushedOffset < $0.log.logEndOffset } }
  var writeAheadByteCount: Int? { self.partition.state.withLock { $0.log.writeAheadByteCount } }

  /// Has the disk begin with what the next flush will sync. Blocks.
  func startWriteback() { self.partition.state.withLock { $0.attachment.isDetached ? nil : $0.log.pendingWriteback }?.start() }

  /// Makes everything appended so far durable, or all but the active segment, and tells who waits for it. Blocks: on the sync lane of the
  /// log's directory.
  func flush(sealedOnly: Bool = false) {
    guard let ticket = self.beginFlush(sealedOnly: sealedOnly) else { return }
    self.endFlush(ticket, sealedOnly: sealedOnly, synced: nil)
  }

  /// The part of a flush that blocks, to be done with others'. Nil: there is nothing to be done.
  func beginFlush(sealedOnly: Bool) -> FlushTicket? {
    do throws(StorageError) {
      let ticket = try self.partition.state.withLock { state throws(StorageError) -> FlushTicket? in
        if state.attachment.postponesFlush() { return nil }
        if !sealedOnly {
          var none = Partition.Effects()
          self.partition.handle(Machine.Input.flushBegan, &state, &none)
          self.partition.handle(Follower.Input.flushBegan, &state, &none)
        }
        // Closed or deleted since it was asked for: whoever did that has seen to what was appended.
        return state.log.state == .online ? try state.log.beginFlush(sealedOnly: sealedOnly) : nil
      }
      if ticket == nil, !sealedOnly { self.noteFlushed(nil) }
      return ticket
    } catch {
      if error.isTransient { self.deferFlush(error) } else { self.partition.fail(error) }
      return nil
    }
  }

  /// - Parameter synced: what came of the files' sync, if they were synced with others'.
  func endFlush(_ ticket: FlushTicket, sealedOnly: Bool, synced: Result<Void, StorageError>?) {
    do throws(StorageError) {
      try synced?.get()
      do throws(DiskError) { try ticket.run(isSynced: synced != nil) } catch { throw StorageError.disk(error) }
      self.noteFlushed(ticket)
      if sealedOnly { self.scheduleCheckpoint() }
    } catch {
      if error.isTransient { return self.deferFlush(error) }
      // The log was closed and its directory renamed or deleted meanwhile: the disk is not to blame.
      if error.isNotFound, self.partition.state.withLock({ $0.log.state != .online }) { return }
      self.partition.fail(error)
    }
  }

  private func noteFlushed(_ ticket: FlushTicket?) {
    self.partition.step { state, effects in
      if state.attachment.postponesFlush() { return }
      state.flusher.failures.succeed()
      if let ticket { state.log.completeFlush(ticket) }
      let offset = state.log.flushedOffset
      switch state.role {
      case .leader: self.partition.handle(Machine.Input.flushed(upTo: offset), &state, &effects)
      case .follower: self.partition.handle(Follower.Input.flushed(upTo: offset), &state, &effects)
      }
    }
  }

  /// How long a flush is put off that found no descriptor for its files. Whatever is appended meanwhile asks for one sooner.
  private static var flushRetryInterval: Duration { .milliseconds(500) }

  /// Nothing was synced and nothing is lost: whoever waits goes on waiting.
  private func deferFlush(_ cause: StorageError) {
    let (isNews, mustSchedule) = self.partition.state.withLock { ($0.flusher.failures.fail(), $0.flusher.schedule.request(.flushRetry)) }
    if isNews { self.partition.events.record(.flushDeferred(self.partition.topicPartition, cause: cause)) }
    // Every append meanwhile may ask for a flush and have it put off, so one timer stands for all.
    if mustSchedule { self.startFlushTimer(.flushRetry, after: Self.flushRetryInterval) }
  }

  // MARK: - Checkpoints

  /// The next checkpoint of the directory writes the point down; one that cannot be made is made by the next of all partitions.
  func scheduleCheckpoint() {
    guard self.partition.state.withLock({ $0.flusher.schedule.request(.checkpoint) }) else { return }
    self.partition.environment.submit(to: .background) { [weak partition = self.partition] in
      guard let partition else { return }
      partition.state.withLock { $0.flusher.schedule.begin(.checkpoint) }
      do throws(StorageError) { try Self(partition).checkpoint() } catch {
        if !partition.hasFailed {
          partition.events.record(.backgroundWorkFailed(what: "checkpointing \(partition.topicPartition)", cause: error))
        }
      }
    }
  }

  /// Moves the recovery point forward. Blocks: on the background lane.
  func checkpoint() throws(StorageError) {
    guard let ticket = try self.beginCheckpoint() else { return }
    var failure: DiskError?
    do throws(DiskError) { try ticket.run() } catch { failure = error }
    try self.endCheckpoint(ticket, failure: failure)
  }

  /// Nil if there is nothing to do. The periodic checkpoint repeats one that fails, here or later.
  func beginCheckpoint() throws(StorageError) -> CheckpointTicket? {
    try self.partition.withAttachedLog { state throws(StorageError) -> CheckpointTicket? in
      guard state.log.state == .online else { return nil }
      do throws(StorageError) { return try state.log.beginCheckpoint() } catch {
        self.partition.noteChange(&state)
        throw error
      }
    }
  }

  func endCheckpoint(_ ticket: CheckpointTicket, failure: DiskError?) throws(StorageError) {
    self.partition.withAttachedLog { state in
      state.log.completeCheckpoint(ticket, failed: failure != nil)
      if failure != nil { self.partition.noteChange(&state) }
    }
    // Its directory may have gone while it was written to.
    guard let failure, !self.partition.isDeleted else { return }
    self.partition.failIfUnsynced(failure)
    throw .disk(failure)
  }

  /// For the directory's next checkpoints. Under the lock, as a deletion is: after that the name may be another topic's.
  func noteHighWatermark() {
    self.partition.withAttachedLog { state in
      let directory: ServedDirectory = self.partition.surroundings.directory
      // A high watermark without a log means that somebody moved the files, and keeps the replica offline. So their names are synced first.
      if state.log.state == .online, state.log.mayVanish, state.highWatermark > .zero,
        state.settings.leader.flushPolicy.durability == .written
      {
        directory.syncer.request(self.partition, sealedOnly: true)
        self.partition.noteChange(for: PeriodicJobs(only: .highWatermark), &state)
      } else if state.log.state != .deleted {
        directory.store.noteHighWatermark(state.highWatermark, of: self.partition.topicPartition)
      }
    }
  }
}
