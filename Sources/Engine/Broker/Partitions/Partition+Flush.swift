import Base
import Environment
import Model
import Replication
import Storage
import Synchronization

// How a partition's records get to the disk.
extension Partition {
  func scheduleFlush(after interval: Duration, _ state: inout State) {
    if state.flushes.request(.timedFlush) { self.startFlushTimer(.timedFlush, after: interval) }
  }

  private func startFlushTimer(_ timer: FlushSchedule.Work, after interval: Duration) {
    _ = self.environment.schedule(after: interval) { [weak self] in
      guard let self else { return }
      let isNeeded = self.state.withLock { state in
        state.flushes.begin(timer)
        return state.log.state == .online && state.log.hasUnflushed
      }
      if isNeeded { self.surroundings.directory.syncer.request(self) }
    }
  }

  /// A segment is full. Where nobody asks for flushes it is synced in the background, as in Kafka, and the recovery point moves behind it:
  /// a start after a crash reads what was appended since, not all that the process ever wrote.
  func segmentClosed(_ state: borrowing State) {
    self.surroundings.scrubber.rewriter.segmentClosed(state.log.config)
    if state.settings.leader.flushPolicy.durability == .written { self.surroundings.directory.syncer.request(self, sealedOnly: true) }
  }

  /// Makes everything appended so far durable, or all but the active segment, and tells who waits for it. Blocks: on the sync lane of the
  /// log's directory.
  func flush(sealedOnly: Bool = false) {
    guard let ticket = self.beginFlush(sealedOnly: sealedOnly) else { return }
    self.endFlush(ticket, sealedOnly: sealedOnly, synced: nil)
  }

  var writeAheadByteCount: Int? { self.state.withLock { $0.log.writeAheadByteCount } }
  var followedLeader: NodeID? { self.state.withLock { $0.replica.follower?.leader } }

  /// The part of a flush that blocks, to be done with others'. Nil: there is nothing to be done.
  func beginFlush(sealedOnly: Bool) -> FlushTicket<Env.Disk>? {
    do throws(StorageError) {
      let ticket = try self.state.withLock { state throws(StorageError) -> FlushTicket<Env.Disk>? in
        if state.attachment.postponesFlush() { return nil }
        if !sealedOnly {
          var none = Effects()
          self.handle(Machine.Input.flushBegan, &state, &none)
          self.handle(Follower.Input.flushBegan, &state, &none)
        }
        // Closed or deleted since it was asked for: whoever did that has seen to what was appended.
        return state.log.state == .online ? try state.log.beginFlush(sealedOnly: sealedOnly) : nil
      }
      if ticket == nil, !sealedOnly { self.noteFlushed(nil) }
      return ticket
    } catch {
      if error.isTransient { self.deferFlush(error) } else { self.fail(error) }
      return nil
    }
  }

  /// - Parameter synced: what came of the files' sync, if they were synced with others'.
  func endFlush(_ ticket: FlushTicket<Env.Disk>, sealedOnly: Bool, synced: Result<Void, StorageError>?) {
    do throws(StorageError) {
      try synced?.get()
      do throws(DiskError) { try ticket.run(isSynced: synced != nil) } catch { throw StorageError.disk(error) }
      self.noteFlushed(ticket)
      if sealedOnly { self.scheduleCheckpoint() }
    } catch {
      if error.isTransient { return self.deferFlush(error) }
      // The log was closed and its directory renamed or deleted meanwhile: the disk is not to blame.
      if error.isNotFound, self.state.withLock({ $0.log.state != .online }) { return }
      self.fail(error)
    }
  }

  private func noteFlushed(_ ticket: FlushTicket<Env.Disk>?) {
    self.step { state, effects in
      if state.attachment.postponesFlush() { return }
      state.flushFailures.succeed()
      if let ticket { state.log.completeFlush(ticket) }
      let offset = state.log.flushedOffset
      switch state.role {
      case .leader: self.handle(Machine.Input.flushed(upTo: offset), &state, &effects)
      case .follower: self.handle(Follower.Input.flushed(upTo: offset), &state, &effects)
      }
    }
  }

  /// The next checkpoint of the directory writes the point down; one that cannot be made is made by the next of all partitions.
  func scheduleCheckpoint() {
    guard self.state.withLock({ $0.flushes.request(.checkpoint) }) else { return }
    self.environment.submit(to: .background) { [weak self] in
      guard let self else { return }
      self.state.withLock { $0.flushes.begin(.checkpoint) }
      do throws(StorageError) { try self.checkpoint() } catch {
        if !self.hasFailed { self.events.record(.backgroundWorkFailed(what: "checkpointing \(self.topicPartition)", cause: error)) }
      }
    }
  }

  /// How long a flush is put off that found no descriptor for its files. Whatever is appended meanwhile asks for one sooner.
  private static var flushRetryInterval: Duration { .milliseconds(500) }

  /// Nothing was synced and nothing is lost: whoever waits goes on waiting.
  private func deferFlush(_ cause: StorageError) {
    let (isNews, mustSchedule) = self.state.withLock { ($0.flushFailures.fail(), $0.flushes.request(.flushRetry)) }
    if isNews { self.events.record(.flushDeferred(self.topicPartition, cause: cause)) }
    // Every append meanwhile may ask for a flush and have it put off, so one timer stands for all.
    if mustSchedule { self.startFlushTimer(.flushRetry, after: Self.flushRetryInterval) }
  }
}
