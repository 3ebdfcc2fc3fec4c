import Environment
import LogCore
import Model
import Replication
import Storage
import Synchronization

// What keeps a partition's log in shape: deletion, checkpoints, closing.
extension Partition {
  /// Moves the log start to `offset`, -1 for the high watermark; returns where it is now. The other replicas follow: see
  /// `awaitLowWatermark`.
  func deleteRecords(before offset: Int64, clientID: String?) -> Result<Offset, ErrorCode.Refusal> {
    var hasMoved = false
    let result: Result<Offset, ErrorCode.Refusal> = self.step { state, effects in
      if let resignation = state.replica.leader.resignation { return .failure(.init(code: resignation)) }
      let target = offset == -1 ? state.replica.leader.highWatermark : Offset(offset)
      guard target >= .zero, target <= state.replica.leader.highWatermark else { return .failure(.init(code: .offsetOutOfRange)) }
      do throws(StorageError) {
        hasMoved = target > state.log.logStartOffset
        try state.log.advanceLogStart(to: target)
        self.noteLogStart(&state, &effects)
        return .success(state.log.logStartOffset)
      } catch {
        return .failure(.init(code: error.errorCode))
      }
    }
    if hasMoved, case .success(let start) = result {
      self.events.record(.recordsDeleted(self.topicPartition, logStartOffset: start, cause: .deleteRecords(clientID: clientID)))
    }
    return result
  }

  private func noteLogStart(_ state: inout State, _ effects: inout Effects) {
    let offset = state.log.logStartOffset
    switch state.role {
    case .leader: self.handle(Machine.Input.logStartAdvanced(to: offset), &state, &effects)
    case .follower: self.handle(Follower.Input.logStartAdvanced(to: offset), &state, &effects)
    }
  }

  /// Where the log starts on every live replica.
  var lowWatermark: Offset { self.state.withLock { $0.replica.leader.lowWatermark } }

  func awaitLowWatermark(_ waiter: Waiter<Env>, _ offset: Offset) {
    self.step { state, effects in self.handle(Machine.Input.awaitLowWatermark(waiter, offset: offset), &state, &effects) }
  }

  func cancelLowWatermark(_ waiter: Waiter<Env>) {
    self.step { state, effects in self.handle(Machine.Input.cancelLowWatermark(waiter), &state, &effects) }
  }

  /// Takes segments that retention no longer keeps out of the log. Blocks, without the partition's lock: on the background lane.
  func applyRetention(now: Timestamp) throws(StorageError) -> SegmentRemoval<Env.Disk>? {
    let now = self.environment.makes(.expiresRecordsEarly) ? Timestamp(now.rawValue + 1_000) : now
    let ticket = try self.withAttachedLog { state throws(StorageError) in
      state.isInService ? try state.log.beginRetention(highWatermark: state.highWatermark, now: now) : nil
    }
    guard let ticket else { return nil }
    let isCheckpointed: Bool
    do throws(DiskError) { isCheckpointed = try ticket.run() } catch {
      if self.isDeleted { return nil }
      self.failIfUnsynced(error)
      throw .disk(error)
    }
    var start: Offset?
    let outcome: Result<SegmentRemoval<Env.Disk>?, StorageError> = self.stepWithAttachedLog { state, effects in
      do throws(StorageError) {
        let removal = try state.log.completeRetention(ticket, isCheckpointed: isCheckpointed)
        self.noteLogStart(&state, &effects)
        if removal != nil { start = state.log.logStartOffset }
        // Under the lock, as a deletion is: files are renamed by their paths, and a topic that is made anew has the same ones.
        do throws(DiskError) { try removal?.mark() } catch {
          // The log has to be opened anew: files that it does not know would stay for ever, and mislead a recovery.
          state.log.takeOffline("cannot delete segments past retention: \(error)")
          effects.failure = .disk(error)
          throw .disk(error)
        }
        return .success(removal)
      } catch {
        return .failure(error)
      }
    }
    // Consumers see the new log start offset even if the files could not be removed.
    if let start { self.events.record(.recordsDeleted(self.topicPartition, logStartOffset: start, cause: .retention)) }
    return try outcome.get()
  }

  /// Moves the recovery point forward. Blocks: on the background lane.
  func checkpoint() throws(StorageError) {
    let ticket = try self.withAttachedLog { state throws(StorageError) in
      state.log.state == .online ? try state.log.beginCheckpoint() : nil
    }
    guard let ticket else { return }
    do throws(DiskError) { try ticket.run() } catch {
      self.withAttachedLog { $0.log.completeCheckpoint(ticket, failed: true) }
      // Its directory went while it was written to.
      if self.isDeleted { return }
      self.failIfUnsynced(error)
      throw .disk(error)
    }
    self.withAttachedLog { $0.log.completeCheckpoint(ticket) }
  }

  /// A checkpoint that could not be written is tried again. Where a sync of it failed, another would return without having done it.
  private func failIfUnsynced(_ error: DiskError) {
    if self.state.withLock({ $0.log.hasFailedSync }) { self.fail(.disk(error)) }
  }

  var hasUnflushedRecords: Bool { self.state.withLock { $0.log.flushedOffset < $0.log.logEndOffset } }

  var highWatermark: Offset { self.state.withLock { $0.highWatermark } }

  /// For the directory's next checkpoints. Under the lock, as a deletion is: after that the name may be another topic's.
  func noteHighWatermark() {
    self.withAttachedLog { state in
      if state.log.state != .deleted { self.surroundings.directory.store.noteHighWatermark(state.highWatermark, of: self.topicPartition) }
    }
  }

  /// Forgets idempotent producers that were silent for long. On the background lane.
  func expireProducers(now: Timestamp, after expiration: Duration) {
    self.withAttachedLog { state in
      state.log.config.producerIDExpiration = expiration
      _ = state.log.expireProducers(now: now)
    }
  }

  /// What the log repaired while it was read.
  func takeNotices() -> [StorageNotice] { self.withAttachedLog { $0.log.takeNotices() } }

  /// Ends the partition's service and removes its log. The directory is renamed when this returns. Blocks, without the partition's lock.
  ///
  /// - Parameter code: what those are told who wait for it.
  func delete(id: KafkaUUID, telling code: ErrorCode) throws(StorageError) -> DirectoryRemoval<Env.Disk> {
    self.resign(code)
    let removal = try self.withAttachedLog { state throws(StorageError) in try state.log.delete(id: id) }
    try removal.mark(writesCheckpoints: false)
    return removal
  }

  private var isDeleted: Bool { self.state.withLock { $0.log.state == .deleted } }

  /// Closes the log so that the next start need not check it. Blocks; the partition is of no use afterwards.
  ///
  /// - Parameter isToMove: one that is out of service is not closed, and this throws.
  func close(isToMove: Bool = false) throws(StorageError) {
    self.state.withLock { $0.replica.beginClosing() }
    self.resign(.notLeaderOrFollower)
    var failure: StorageError?
    self.withDetachedLog { state -> Void? in
      isToMove || state.log.state == .online ? () : nil
    } work: { _, log throws(StorageError) in
      try log.closeCleanly()
    } finish: { _, error, _, _ in
      failure = error
    }
    if let failure { throw failure }
  }

  /// Whether the log was taken out of service by its disk.
  var hasFailed: Bool { self.state.withLock { $0.hasFailed } }

  // MARK: - Moves between log directories

  var logEndOffset: Offset { self.state.withLock { $0.log.logEndOffset } }
  var activeSegmentBaseOffset: Offset { self.state.withLock { $0.log.activeSegmentBaseOffset } }
  /// Whether a thread is still running this partition's effects.
  var isDelivering: Bool { self.state.withLock { $0.outbox.isDelivering } }
  /// How often the log was truncated; nil during a truncation.
  var settledCutCount: UInt64? { self.state.withLock { $0.attachment.isDetached ? nil : $0.log.cutCount } }

  /// How often the log was truncated. Waits for a truncation that is under way.
  func awaitCutCount() -> UInt64 { self.withAttachedLog { $0.log.cutCount } }

  func hasActiveSegment(largerThan byteCount: Int64) -> Bool {
    self.state.withLock { $0.log.state == .online && $0.log.activeSegmentByteCount > byteCount }
  }

  func rollActiveSegment() throws(StorageError) {
    try self.withAttachedLog { state throws(StorageError) in
      if state.log.state == .online { try state.log.roll(now: self.environment.wallClock()) }
    }
  }
}
