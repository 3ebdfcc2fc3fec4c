import Base
import Election
import Environment
import LogCore
import Metadata
import Model
import NIOCore
import Raft
import Records
import Storage
import Synchronization
import Wire

// What the machine wants done.
extension RaftDriver {
  func perform(_ effect: RaftEffect, _ state: inout State, _ aftermath: inout Aftermath) throws(MetadataLogError) {
    switch effect {
    case .persist(let hardState, let token): self.save(hardState, token, &state, &aftermath)
    case .call(let id, let destination, let request, let after):
      let peer = self.peer(at: destination.address, for: request, &state)
      let timeout = state.machine.requestTimeout
      self.hold(until: after, &state, &aftermath) { self.call(peer, id, request, timeout: timeout) }
    case .answer(let id, let answer, let after):
      guard let send = state.requests.removeValue(forKey: id) else { return }
      // Read now: what the answer speaks of may be gone when it leaves.
      let (filled, bytes) = try self.filled(answer, &state)
      self.hold(until: after, &state, &aftermath) { send(filled, bytes) }
    case .append(let append): try self.append(append, &state, &aftermath)
    case .truncate(let index, let token):
      state.isTruncating = true
      aftermath.append { self.environment.submit(to: .metadata) { self.truncate(to: Offset(index.rawValue), token) } }
    case .writeSnapshot(let chunk):
      guard case .chunk(let bytes)? = state.payloads.removeValue(forKey: chunk.payload) else { return }
      do throws(DiskError) { try self.snapshots.write(bytes, at: chunk.position, of: chunk.snapshot.id) } catch {
        // A part that is missing shows when the whole is checked, and everything is fetched again.
        if !error.isTransient { throw MetadataLogError("\(error)") }
      }
    case .installSnapshot(let info, let token): aftermath.append { self.install(info, token) }
    case .discardSnapshot(let id):
      try onMetadataDisk { () throws(DiskError) in try self.snapshots.discardDownload(of: id) }
    case .dropPrefix(let snapshot): try self.dropPrefix(to: snapshot, &state, &aftermath)
    case .loadSnapshot(let id):
      self.tell(.loadSnapshot(endOffset: Offset(id.index.rawValue), epoch: LeaderEpoch(id.term.rawValue)), &aftermath)
    case .advanceHighWatermark(let index):
      self.saveCommitSoon(&state, &aftermath)
      self.tell(.committed(upTo: Offset(index.rawValue)), &aftermath)
      self.wakeReaders(below: Offset(index.rawValue), &state, &aftermath)
    case .refuseProposal(let payload, let code):
      state.payloads[payload] = nil
      state.refusal = code
    case .confirmRead(let id, let index):
      if let completion = state.reads.removeValue(forKey: id) { aftermath.append { completion(.success(Offset(index.rawValue))) } }
    case .refuseRead(let id, let code):
      if let completion = state.reads.removeValue(forKey: id) { aftermath.append { completion(.failure(ApiError(code))) } }
    case .becomeLeader(let term): self.tell(.becameLeader(LeaderEpoch(term.rawValue)), &aftermath)
    case .stepDown(let term): self.tell(.steppedDown(LeaderEpoch(term.rawValue)), &aftermath)
    case .leaderChanged(let term, let leader): self.tell(.leaderChanged(LeaderEpoch(term.rawValue), leader: leader), &aftermath)
    case .shutDownCompleted: self.tell(.shutDownCompleted, &aftermath)
    case .trace(.mustStop(let conflict)): self.stop(for: conflict, &state, &aftermath)
    case .trace(let trace): self.tell(.trace(trace), &aftermath)
    }
  }

  private func tell(_ event: QuorumEvent, _ aftermath: inout Aftermath) {
    aftermath.append { self.listener.quorumEvent(event) }
  }

  private func hold(
    until token: PersistToken?, _ state: inout State, _ aftermath: inout Aftermath, _ send: @escaping @Sendable () -> Void
  ) {
    if let token, token > state.savedToken { state.held.append(Held(after: token, send: send)) } else { aftermath.append(send) }
  }

  // MARK: - The hard state

  private func save(_ hardState: HardState, _ token: PersistToken, _ state: inout State, _ aftermath: inout Aftermath) {
    state.unsavedState = (hardState, token)
    if state.isSaving { return }
    state.isSaving = true
    aftermath.append { self.environment.submit(to: .quorumState) { self.writeState() } }
  }

  /// On its own lane. A newer state takes the place of one that was not written yet.
  private func writeState() {
    let next = self.state.withLock { state in
      defer { state.unsavedState = nil }
      return state.isClosing ? nil : state.unsavedState.map { ($0, $1, state.machine.log.version) }
    }
    guard let (hardState, token, version) = next else { return }
    do throws(DiskError) { try self.stateFile.write(hardState, version: version) } catch {
      if error.isTransient { return self.putSaveOff(hardState, token, error) }
      return self.fail(MetadataLogError("\(error)"))
    }
    self.work.add {
      let aftermath = self.state.withLock { state -> Aftermath in
        var aftermath: Aftermath = []
        (state.savedToken, state.isSaveDelayed) = (token, false)
        let ready = state.held.filter { $0.after <= token }
        state.held.removeAll { $0.after <= token }
        for held in ready { aftermath.append(held.send) }
        self.take(.statePersisted(token), &state, &aftermath)
        state.isSaving = state.unsavedState != nil
        if state.isSaving { aftermath.append { self.environment.submit(to: .quorumState) { self.writeState() } } }
        return aftermath
      }
      for action in aftermath { action() }
    }
  }

  /// Nothing was written. `isSaving` stays set, as the save is still to come; until then nothing leaves that speaks of the state.
  private func putSaveOff(_ hardState: HardState, _ token: PersistToken, _ cause: DiskError) {
    let isNew = self.state.withLock { state in
      if state.unsavedState == nil { state.unsavedState = (hardState, token) }
      defer { state.isSaveDelayed = true }
      return !state.isSaveDelayed
    }
    if isNew { self.work.add { self.listener.quorumEvent(.delayed(MetadataLogError("\(cause)"))) } }
    self.tryAgain(on: .quorumState) { $0.writeState() }
  }

  /// Once there may be descriptors again.
  private func tryAgain(on lane: WorkLane, _ body: @escaping @Sendable (RaftDriver) -> Void) {
    _ = self.environment.schedule(after: Self.descriptorRetryInterval) { [weak self] in
      guard let self else { return }
      self.environment.submit(to: lane) { body(self) }
    }
  }

  /// How long a save or a flush is put off that found no descriptor for its files.
  private static var descriptorRetryInterval: Duration { .milliseconds(500) }

  // MARK: - The log

  private func append(_ append: LogAppend, _ state: inout State, _ aftermath: inout Aftermath) throws(MetadataLogError) {
    let now = self.environment.wallClock()
    invariant(state.log.logEndOffset.rawValue == append.start.rawValue, "\(append) does not go on at \(state.log.logEndOffset)")
    switch append.content {
    case .proposed(let payload, let term):
      guard case .records(let records)? = state.payloads.removeValue(forKey: payload) else { return }
      try self.append(records.map { (nil, $0) }, isControl: false, term, now, &state)
    case .controls(let entries, let term):
      let records = entries.map { ($0.record.key as ByteBuffer?, $0.record.encodedValue) }
      try self.append(records, isControl: true, term, now, &state)
      if case .leaderChange? = entries.first { state.machine.stampOwnTerm(TermStamp(term: term, value: now.rawValue)) }
    case .fetched(let payload):
      guard case .batches(let bytes)? = state.payloads.removeValue(forKey: payload) else { return }
      state.bytesSinceCheckpoint += bytes.readableBytes
      do throws(StorageError) { _ = try state.log.appendAsFollower(bytes, now: now) } catch { throw MetadataLogError("\(error)") }
    }
    invariant(state.log.logEndOffset.rawValue == append.end.rawValue, "\(append) ended at \(state.log.logEndOffset)")
    state.unsynced.append(Unsynced(token: append.token, end: state.log.logEndOffset))
    self.flushSoon(&state, &aftermath)
  }

  private func append(
    _ records: [(key: ByteBuffer?, value: ByteBuffer)], isControl: Bool, _ term: Term, _ now: Timestamp, _ state: inout State
  ) throws(MetadataLogError) {
    let epoch = LeaderEpoch(term.rawValue)
    do {
      var builder = RecordBatchBuilder(.init(leaderEpoch: epoch, isControl: isControl))
      for record in records { try builder.append(timestamp: now, key: record.key, value: record.value) }
      let batch = try builder.finish(using: RecordWorkspace().compressor)
      guard let header = batch.withUnsafeReadableBytes({ BatchHeader(reading: $0) }) else {
        throw MetadataLogError("cannot build a batch from \(records.count) records")
      }
      _ = try state.log.append(header, batch: batch, leaderEpoch: epoch, now: now)
      state.bytesSinceCheckpoint += batch.readableBytes
    } catch {
      throw error as? MetadataLogError ?? MetadataLogError("\(error)")
    }
  }

  func flushSoon(_ state: inout State, _ aftermath: inout Aftermath) {
    if state.isFlushing { return }
    state.isFlushing = true
    aftermath.append { self.environment.submit(to: .metadata) { self.flush() } }
  }

  /// Bytes appended between two checkpoints: what a start after a crash reads again.
  private static var checkpointBytes: Int { 1 << 20 }

  /// On the metadata lane: syncs what was appended, and says up to which write the log is on disk.
  private func flush() {
    do throws(StorageError) {
      let ticket = try self.state.withLock { state throws(StorageError) in
        state.hasFailed || state.isClosed ? nil : try state.log.beginFlush()
      }
      if let ticket {
        do throws(DiskError) { try ticket.run() } catch { throw .disk(error) }
        let isCheckpointDue = self.state.withLock { state in
          _ = state.log.completeFlush(ticket)
          state.isFlushDelayed = false
          return state.bytesSinceCheckpoint >= Self.checkpointBytes
        }
        if isCheckpointDue { self.checkpoint() }
      }
    } catch {
      if error.isTransient { return self.putFlushOff(error) }
      return self.fail(MetadataLogError("\(error)"))
    }
    self.work.add {
      let aftermath = self.state.withLock { state -> Aftermath in
        var aftermath: Aftermath = []
        let flushed = state.log.flushedOffset
        let count = state.unsynced.prefix { $0.end <= flushed }.count
        if count > 0 {
          let token = state.unsynced[count - 1].token
          state.unsynced.removeFirst(count)
          self.take(.logPersisted(token), &state, &aftermath)
          self.saveCommitSoon(&state, &aftermath)
        }
        state.isFlushing = false
        if !state.unsynced.isEmpty, !state.hasFailed { self.flushSoon(&state, &aftermath) }
        return aftermath
      }
      for action in aftermath { action() }
    }
  }

  /// Nothing was synced and nothing is lost. `isFlushing` stays set, as the flush is still to come.
  private func putFlushOff(_ cause: StorageError) {
    let isNew = self.state.withLock { state in
      defer { state.isFlushDelayed = true }
      return !state.isFlushDelayed
    }
    if isNew { self.work.add { self.listener.quorumEvent(.delayed(MetadataLogError("\(cause)"))) } }
    self.tryAgain(on: .metadata) { $0.flush() }
  }

  /// Moves the recovery point up if anything was appended. Below it, what is damaged is told from what a crash has torn.
  public func checkpoint() {
    let isQueued = self.state.withLock { exchange(&$0.isCheckpointQueued, with: true) }
    if !isQueued { self.environment.submit(to: .background) { self.checkpointIfDue() } }
  }

  /// Moves the recovery point up, so that a start after a crash need not check the whole log. It reaches the disk with the directory's
  /// checkpoints, which the directory's owner writes. On the background lane, so that no commit waits for its syncs.
  private func checkpointIfDue() {
    // A checkpoint that fails, or cannot begin, costs time at the next start and nothing else: the log itself is synced. But where a sync
    // failed the disk is not to be trusted any more.
    let ticket = self.state.withLock { state -> CheckpointTicket? in
      state.isCheckpointQueued = false
      guard state.bytesSinceCheckpoint > 0, !state.hasFailed, !state.isClosing, !state.isTruncating else { return nil }
      state.bytesSinceCheckpoint = 0
      do throws(StorageError) { return try state.log.beginCheckpoint() } catch { return nil }
    }
    guard let ticket else { return }
    let failed: Bool
    do throws(DiskError) {
      try ticket.run()
      failed = false
    } catch { failed = true }
    let hasFailedSync = self.state.withLock { state in
      state.log.completeCheckpoint(ticket, failed: failed || state.isTruncating)
      return state.log.hasFailedSync
    }
    if hasFailedSync { self.fail(MetadataLogError("a checkpoint of \(Self.topicPartition) could not be synced")) }
  }

  // MARK: - What answers carry

  /// The answer with the bytes it speaks of; with an error instead, after which the other asks again, if there is no descriptor to read
  /// them with.
  private func filled(_ answer: OutgoingAnswer, _ state: inout State) throws(MetadataLogError) -> (OutgoingAnswer, ByteBuffer?) {
    do throws(StorageError) { return (answer, try self.bytes(for: answer, &state)) } catch {
      guard error.isTransient else { throw MetadataLogError("\(error)") }
      var status = answer.status
      status.error = .kafkaStorageError
      return (OutgoingAnswer(status), nil)
    }
  }

  private func bytes(for answer: OutgoingAnswer, _ state: inout State) throws(StorageError) -> ByteBuffer? {
    switch answer.body {
    case .fetch(let fetch):
      guard case .entries(let range) = fetch.content else { return nil }
      let slice = try state.log.read(
        from: Offset(range.start.rawValue), maxBytes: Int(range.bytesMax), upTo: Offset(range.end.rawValue), minOneBatch: true)
      do throws(DiskError) { return ByteBuffer(bytes: try slice.bytes()) } catch { throw .disk(error) }
    case .fetchSnapshot(let range):
      do throws(DiskError) {
        return try self.snapshots.read(range.snapshot, from: range.position, byteCountMax: Int(range.bytesMax))
      } catch { throw .disk(error) }
    case .status, .vote, .versions: return nil
    }
  }

  // MARK: - Snapshots

  /// Puts a download in the place of the log. The checking and syncing runs on the metadata lane, behind every sync of what was before.
  private func install(_ info: SnapshotInfo, _ token: PersistToken) {
    self.environment.submit(to: .metadata) {
      let summary: SnapshotSummary
      let end = Offset(info.id.index.rawValue)
      do throws(SnapshotFileError) {
        summary = try self.snapshots.install(info) { self.listener.objection(toSnapshot: $0, endOffset: end) }
      } catch {
        switch error {
        case .disk(let error) where !error.isTransient: return self.fail(MetadataLogError("\(error)"))
        case .disk: return self.step(.snapshotUnusable(token))
        case .unusable(let reason): return self.refuse(info.id, reason, token)
        }
      }
      self.work.add {
        self.state.withLock { $0.isTruncating = true }
        self.environment.submit(to: .metadata) { self.replaceLog(with: summary, token) }
      }
    }
  }

  /// Before a snapshot is fetched again that was refused twice. The replica votes meanwhile.
  private static var refusalPause: Duration { .seconds(5) }

  /// The first time it may have been damaged on its way. After that it is the leader's, who offers the same until it has another.
  private func refuse(_ snapshot: LogEnd, _ reason: String, _ token: PersistToken) {
    let isNews = self.state.withLock { state in
      defer { state.refusedSnapshot = snapshot }
      return state.refusedSnapshot != snapshot
    }
    guard isNews else {
      _ = self.environment.schedule(after: Self.refusalPause) { self.step(.snapshotUnusable(token)) }
      return
    }
    self.step(.snapshotUnusable(token))
    self.work.add { self.listener.quorumEvent(.snapshotRefused(endOffset: Offset(snapshot.index.rawValue), reason: reason)) }
  }

  private func dropPrefix(to snapshot: LogEnd, _ state: inout State, _ aftermath: inout Aftermath) throws(MetadataLogError) {
    if self.history != nil { return aftermath.append { self.environment.submit(to: .background) { self.trimHistory() } } }
    do throws(StorageError) { try state.log.advanceLogStart(to: Offset(snapshot.index.rawValue)) } catch {
      throw MetadataLogError("\(error)")
    }
    aftermath.append { self.environment.submit(to: .background) { self.removeExpendable(below: snapshot) } }
  }

  /// Removes snapshots and segments that nobody needs any more. On the background lane. What cannot be removed costs room, and is
  /// told. But a segment that cannot be taken out of the log ends this replica, as a failed write does.
  func removeExpendable(below snapshot: LogEnd) {
    do {
      try self.snapshots.removeOlder(than: snapshot)
      let ticket = try self.state.withLock { state throws(StorageError) in
        state.hasFailed || state.isClosed || state.isTruncating
          ? nil : try state.log.beginRetention(highWatermark: state.log.logStartOffset, now: self.environment.wallClock())
      }
      guard let ticket else { return }
      let isCheckpointed = try ticket.run()
      var hole: MetadataLogError?
      let removal = try self.state.withLock { state throws(StorageError) -> SegmentRemoval? in
        if state.isTruncating { return nil }
        let removal = try state.log.completeRetention(ticket, isCheckpointed: isCheckpointed)
        // Under the lock: nobody may make the same paths anew before.
        do throws(DiskError) { try removal?.mark() } catch {
          // The log has forgotten these segments. Were later ones removed, the next recovery would cut it where they are missing.
          let failure = MetadataLogError("segments that a snapshot replaced could not be removed: \(error)")
          state.log.takeOffline(failure.reason)
          hole = failure
          return nil
        }
        return removal
      }
      if let hole { return self.fail(hole) }
      try removal?.remove()
    } catch {
      let failure = MetadataLogError("\(error)")
      if self.state.withLock({ $0.log.hasFailedSync }) { return self.fail(failure) }
      self.work.add { self.listener.quorumEvent(.cleanUpFailed(failure)) }
    }
  }

  private func onMetadataDisk(_ body: () throws(DiskError) -> Void) throws(MetadataLogError) {
    do throws(DiskError) { try body() } catch { throw MetadataLogError("\(error)") }
  }
}
