import Base
import Environment
import Metadata
import MetadataRecords
import Model
import NIOCore

// Carries out the steps of the active controller's `DecisionQueue`: appends their records and replays them.
extension ControllerDriver {
  /// The active controller's state, with the current voters.
  func decidingMachine(_ state: borrowing State) -> ControllerMachine? {
    var machine = state.active?.machine
    machine?.voters = self.quorum.voterIDs
    return machine
  }

  /// Queues the request. Usually nothing is ahead of it, and it is decided and appended in this step.
  func decide<Request: ControllerRequest>(
    _ request: Request, _ state: inout State, _ aftermath: inout Aftermath,
    _ completion: @escaping @Sendable (Result<Request.Response, ApiError>) -> Void
  ) {
    guard let machine = state.active?.machine else { return aftermath.append { completion(.failure(ApiError(.notController))) } }
    do throws(ApiError) { try state.active?.decisions.add(QueuedRequest(request, on: machine, completion: completion), on: machine) } catch
    {
      return aftermath.append { completion(.failure(error)) }
    }
    _ = consume machine
    self.runDecisions(&state, &aftermath)
  }

  /// Ends every step: asks for another turn if work is left.
  func requestTurn(_ state: inout State, _ aftermath: inout Aftermath) {
    guard state.failure == nil, state.active?.isWaitingForTurn == false else { return }
    let uncommitted = Self.uncommittedCount(state)
    guard state.active?.decisions.wantsTurn(uncommitted: uncommitted) == true else { return }
    state.active?.isWaitingForTurn = true
    self.afterYielding(&aftermath) { state, aftermath in
      state.active?.isWaitingForTurn = false
      state.active?.decisions.beginTurn()
      self.runDecisions(&state, &aftermath)
    }
  }

  /// Runs `body` as a later step, when the control thread has served its sockets and timers.
  func afterYielding(_ aftermath: inout Aftermath, _ body: @escaping @Sendable (inout State, inout Aftermath) -> Void) {
    aftermath.append { self.environment.yieldControl { self.quorum.perform { self.step(body) } } }
  }

  private static func uncommittedCount(_ state: borrowing State) -> Int {
    guard let end = state.active?.pending.last?.endOffset else { return 0 }
    return Int(end.rawValue - state.position.rawValue)
  }

  private func runDecisions(_ state: inout State, _ aftermath: inout Aftermath) {
    while state.failure == nil, state.active?.decisions.hasRequests == true, let machine = self.decidingMachine(state) {
      let (nextOffset, uncommitted) = (self.quorum.logEndOffset, Self.uncommittedCount(state))
      guard let step = state.active?.decisions.next(on: machine, nextOffset: nextOffset, uncommitted: uncommitted) else { return }
      // A second reference would make the replay copy what it changes.
      _ = consume machine
      self.carryOut(step, &state, &aftermath)
    }
  }

  /// - Parameter encoded: the records of a slice that another thread has replayed.
  private func carryOut(_ step: DecisionQueue.Step, encoded: [ByteBuffer] = [], _ state: inout State, _ aftermath: inout Aftermath) {
    switch step {
    case .write(let slice):
      do throws(ApiError) { try self.write(slice, encoded: encoded, &state, &aftermath) } catch {
        if let machine = state.active?.machine { state.active?.decisions.abandon(on: machine) }
        self.reject(slice.request, error, &state, &aftermath)
      }
    case .reject(let request, let error): self.reject(request, error, &state, &aftermath)
    case .offload(let request):
      let epoch = state.active?.epoch
      aftermath.append { self.environment.submit(to: .controller) { self.run(request, in: epoch) } }
    }
  }

  /// On the controller lane.
  private func run(_ request: OffloadedRequest, in epoch: LeaderEpoch?) {
    let (outcome, version) = (request.run(), request.metadataVersion)
    let encoded = outcome.replayedRecords.map { $0.encoded(metadataVersion: version) }
    self.quorum.perform {
      self.step { state, aftermath in
        guard state.failure == nil, state.active?.epoch == epoch, let machine = state.active?.machine,
          let step = state.active?.decisions.finish(outcome, on: machine, nextOffset: self.quorum.logEndOffset)
        else { return }
        self.carryOut(step, encoded: encoded, &state, &aftermath)
      }
    }
  }

  private func reject(_ request: QueuedRequest, _ error: ApiError, _ state: inout State, _ aftermath: inout Aftermath) {
    if error.code == .duplicateBrokerRegistration, let broker = request.schedule.broker {
      self.tell(.duplicateRegistered(broker), &state, &aftermath)
    }
    // A refusal may rest on what is not committed yet, so that it waits with the others.
    self.answer(&state, &aftermath) { failure in request.reject(failure ?? error) }
  }

  private func write(
    _ slice: DecisionQueue.Slice, encoded: [ByteBuffer], _ state: inout State, _ aftermath: inout Aftermath
  ) throws(ApiError) {
    // What prepares for records that can never follow is not written either.
    if !slice.tail.isEmpty, let excess = self.quorum.excess(of: slice.tail.map { $0.encoded }) {
      throw ApiError(excess.code, "The change could not be written: \(excess.reason)")
    }
    var onCommit = slice.completion
    if let complete = onCommit, slice.request.schedule.priority == .admin, slice.request.schedule.size > self.setup.settings.sliceSize {
      // The response is as large as the request.
      onCommit = { error in self.environment.submit(to: .controller) { complete(error) } }
    }
    let completion = onCommit
    var (batches, writtenCount) = (slice.part.batches, 0)
    if batches.isEmpty, let completion { return self.answer(&state, &aftermath, completion) }
    while !batches.isEmpty {
      let batch = batches.removeFirst()
      let isLast = batches.isEmpty
      do throws(MetadataLogError) {
        // Every batch but the last is published on its own: nobody waits for it alone.
        try self.append(batch, prepared: slice.replayed.map { ($0, encoded) }, &state, &aftermath) { if isLast { completion?($0) } }
        writtenCount += batch.count
      } catch {
        // Segments may be small. Asked for again, a fencing would be refused again, and its partitions stay without a leader.
        if error.code == .recordListTooLarge, let parts = slice.part.divide(writtenCount..<writtenCount + batch.count) {
          batches = parts + batches
          continue
        }
        let reason = "The change could not be written\(writtenCount > 0 || !slice.isFirst ? " completely" : ""): \(error.reason)"
        throw ApiError(error.code == .notLeaderOrFollower ? .notController : error.code, reason)
      }
    }
  }

  /// Answers once everything decided so far is committed.
  func answer(_ state: inout State, _ aftermath: inout Aftermath, _ answer: @escaping @Sendable (ApiError?) -> Void) {
    guard let last = state.active?.pending.last else { return aftermath.append { answer(nil) } }
    state.active?.pending.append(Pending(endOffset: last.endOffset, published: nil, answer: answer))
  }

  /// Records that nobody asked for. If they cannot be written this node leads no more, or not for long.
  func appendOwn(_ records: [MetadataChange], _ state: inout State, _ aftermath: inout Aftermath) {
    do throws(MetadataLogError) { try self.append(records, prepared: nil, &state, &aftermath) { _ in } } catch {}
  }

  /// Appends and replays one batch. If it throws, the state is as before.
  private func append(
    _ records: [MetadataChange], prepared: (replayed: OffloadedRequest.Replayed, encoded: [ByteBuffer])?, _ state: inout State,
    _ aftermath: inout Aftermath, answer: @escaping @Sendable (ApiError?) -> Void
  ) throws(MetadataLogError) {
    // Taken out of the state, so that nothing of it is copied.
    guard var active = state.active else { throw MetadataLogError("this node is not the active controller", code: .notController) }
    state.active = nil
    defer { state.active = active }
    let version = active.machine.image.metadataVersion
    let encoded = prepared?.encoded ?? records.map { $0.encoded(metadataVersion: version) }
    let first = try self.quorum.propose(encoded, in: active.epoch)
    let delta = if let prepared { active.machine.adopt(prepared.replayed) } else { active.machine.replay(decided: records, at: first) }
    let isHasty = self.environment.makes(.answersBeforeCommit)
    if isHasty { aftermath.append { answer(nil) } }
    active.pending.append(
      Pending(endOffset: first + Int64(records.count), published: (active.machine, delta)) { if !isHasty { answer($0) } })
    state.snapshot.bytes += encoded.reduce(0) { $0 + Int64($1.readableBytes) }
    active.upkeep.changed(delta, on: active.machine, now: self.environment.now())
    active.policy.changed(delta, on: active.machine, now: self.environment.now())
    if delta.changedConfigs.contains(where: { $0.kind == .broker }) { self.configurePolicy(&active) }
    // Also where a broker was fenced or came back: who is waited for, and who can be asked, may be others now.
    if delta.transitions.contains(where: { !$0.after.hasLeader }) || !delta.changedConfigs.isEmpty || !delta.changedBrokers.isEmpty {
      active.upkeep.leaderLost(now: self.environment.now())
    }
  }
}
