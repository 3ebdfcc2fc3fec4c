import AccessControl
import Base
import Environment
import Metadata
import Model
import Peers
import Synchronization

/// What a heartbeat is answered with.
public struct HeartbeatOutcome: Hashable, Sendable {
  public var answer: BrokerHeartbeat.Answer
  /// How long this controller waits for the next one. The broker's lease follows from it by `LeaseRule`.
  public var session: Duration
  public var reportLevel: LoadReport.Level = .off
  /// See `ControllerMachine.configOffset`.
  public var configOffset: Offset = .unknown
}

// Requests, and what the active controller makes of them.
extension ControllerDriver {
  /// Decides a request and carries it out. `completion` is called once, when the outcome is committed and published, or was refused: with
  /// NOT_CONTROLLER where this node does not decide, or no longer did before the outcome was known. That is on the control line, or on the
  /// controller lane for a large admin request.
  public func submit<Request: ControllerRequest>(
    _ request: Request, completion: @escaping @Sendable (Result<Request.Response, ApiError>) -> Void
  ) {
    self.quorum.perform {
      self.step { state, aftermath in
        guard self.isReady(&state, &aftermath, completion) else { return }
        self.passTime(&state, &aftermath)
        self.decide(request, &state, &aftermath, completion)
      }
    }
  }

  /// Names the broker of this very process. To be called before the start.
  public func accompany(_ id: NodeID, _ incarnationID: KafkaUUID) { self.state.withLock { $0.ownBroker = (id, incarnationID) } }

  /// Registers the broker of this very process. As it holds the log directory's lock, no earlier process of the node can be alive, and
  /// nobody need be asked.
  public func registerOwn(_ request: RegisterBroker, completion: @escaping @Sendable (Result<BrokerEpoch, ApiError>) -> Void) {
    self.quorum.perform {
      self.step { state, aftermath in
        guard self.isReady(&state, &aftermath, completion) else { return }
        if let known = state.active?.machine.image.broker(request.nodeID), known.incarnationID != request.incarnationID {
          var effects: [BrokerSessions.Effect] = []
          state.active?.machine.sessions.handle(
            .probeAnswered(request.nodeID, known.epoch, incarnationID: request.incarnationID), now: self.environment.now(), into: &effects)
          // The registration takes the place of its fencing.
          effects.removeAll { if case .fence(request.nodeID, _, _) = $0 { true } else { false } }
          self.carryOut(effects, &state, &aftermath)
        }
        self.decide(request, &state, &aftermath, completion)
      }
    }
  }

  /// A broker's heartbeat: noted as a sign of life, and decided. It is answered once a majority has said that this node still led the
  /// quorum after the heartbeat had come: so the lease that the answer gives began before any later controller did, and that one need only
  /// wait for a session from its own beginning.
  public func heartbeat(_ request: BrokerHeartbeat, completion: @escaping @Sendable (Result<HeartbeatOutcome, ApiError>) -> Void) {
    self.quorum.perform {
      self.step { state, aftermath in
        guard self.isReady(&state, &aftermath, completion) else { return }
        var effects: [BrokerSessions.Effect] = []
        let hasKafkaVoters: Bool = state.image.hasKafkaController(among: self.quorum.voterIDs)
        state.active?.machine.sessions.hasKafkaVoters = hasKafkaVoters
        state.active?.machine.heard(request, now: self.environment.now(), into: &effects)
        self.carryOut(effects, &state, &aftermath)
        if state.active?.unelected.contains(request.nodeID) == true, state.image.broker(request.nodeID)?.epoch == request.epoch {
          state.active?.unelected.removeAll { $0 == request.nodeID }
          self.decide(ElectOfflineLeaders(), &state, &aftermath) { _ in }
        }
        let session = state.active?.machine.sessions.timeout(of: request.nodeID) ?? self.setup.session
        if let report = request.report, let machine = state.active?.machine {
          state.active?.policy.receive(report, from: request.nodeID, epoch: request.epoch, on: machine, now: self.environment.now())
        }
        let reportLevel = state.active?.policy.reportLevel ?? .off
        let configOffset: Offset = state.active?.machine.configOffset ?? .unknown
        let answer = ConfirmedAnswer<BrokerHeartbeat.Answer> { result in
          completion(result.map { HeartbeatOutcome(answer: $0, session: session, reportLevel: reportLevel, configOffset: configOffset) })
        }
        let ahead = state.active?.responseBeforeCommit(to: request, image: state.image, position: state.position)
        if let ahead {
          aftermath.append { answer.decided(.success(ahead)) }
        } else {
          self.decide(request, &state, &aftermath) { answer.decided($0) }
        }
        if self.environment.makes(.answersHeartbeatsUnconfirmed) { return answer.confirmed(.success(.zero)) }
        aftermath.append { self.quorum.confirmRead { answer.confirmed($0) } }
      }
    }
  }

  /// Elects leaders; where that is possible only with loss, and wished, the replicas are asked for the ends of their logs first.
  public func elect(
    _ request: ElectLeaders, id: KafkaUUID = .zero,
    completion: @escaping @Sendable (Result<[ElectLeaders.PartitionResult], ApiError>) -> Void
  ) {
    self.submit(Deduplicated(request, id: id)) { result in
      guard case .success(let results) = result else { return completion(result) }
      let questions = results.indices.compactMap { place -> (Int, UncleanElections.Question)? in
        if case .needsLogEnds(let question) = results[place].outcome { (place, question) } else { nil }
      }
      if questions.isEmpty { return completion(result) }
      let collector = ResponseCollector<ApiError?>(count: questions.count) { errors in
        var results = results
        for ((place, _), error) in zip(questions, errors) { results[place].outcome = error.map { .refused($0) } ?? .elected }
        completion(.success(results))
      }
      self.quorum.perform { self.step { self.begin(questions, collector, &$0, &$1) } }
    }
  }

  /// Reads the state, such that everything is in it that was answered before the call, and nothing that may be lost.
  /// If `size`, in partitions, exceeds a slice, `body` and `completion` run on the controller lane.
  public func read<Value: Sendable>(
    _ body: @escaping @Sendable (ControllerMachine) -> Value, size: @escaping @Sendable (ControllerMachine) -> Int = { _ in 0 },
    completion: @escaping @Sendable (Result<Value, ApiError>) -> Void
  ) {
    self.quorum.confirmRead { confirmed in
      if case .failure(let error) = confirmed {
        return completion(.failure(error.code == .notLeaderOrFollower ? ApiError(.notController, error.message) : error))
      }
      // Behind what runs now, of which the commit may be that makes this node the active controller.
      self.quorum.perform {
        self.step { state, aftermath in
          guard self.isReady(&state, &aftermath, completion), let machine = state.active?.machine else { return }
          let isLarge = size(machine) > machine.settings.sliceSize
          self.answer(&state, &aftermath) { error in
            if let error { return completion(.failure(error)) }
            if isLarge { return self.environment.submit(to: .controller) { completion(.success(body(machine))) } }
            completion(.success(body(machine)))
          }
        }
      }
    }
  }

  /// Whether this node decides; if not, `completion` hears why.
  private func isReady<Value>(
    _ state: inout State, _ aftermath: inout Aftermath, _ completion: @escaping @Sendable (Result<Value, ApiError>) -> Void
  ) -> Bool {
    if state.failure == nil, state.active != nil { return true }
    let refusal = state.failure ?? ApiError(.notController, "This node is not the active controller.")
    aftermath.append { completion(.failure(refusal)) }
    return false
  }

  // MARK: - Becoming active

  /// The log as earlier leaders left it must be known to its end before anything is decided on it.
  func activateIfReady(_ state: inout State, _ aftermath: inout Aftermath) {
    guard state.failure == nil, let (epoch, from, since) = state.leading, state.active == nil, state.position >= from,
      state.backlog.isEmpty, var machine = state.standby
    else { return }
    self.finishLoading(&state, &aftermath)
    if state.failure != nil { return }
    state.standby = nil
    state.leading = nil
    let now = self.environment.now()
    machine.sessions.rule = self.setup.lease
    machine.sessions.kafkaSession = self.setup.kafkaSession
    machine.sessions.hasKafkaVoters = machine.image.hasKafkaController(among: self.quorum.voterIDs)
    machine.sessions.own = state.ownBroker?.incarnationID
    var effects: [BrokerSessions.Effect] = []
    // A broker that is registered by this very process has come through what there was to wait for. Before that, also other controllers
    // may have led for a moment only since all stopped.
    let afterStop =
      state.ownBroker.map { own in
        machine.image.broker(own.id).map { $0.incarnationID != own.incarnationID || $0.isFenced } ?? true
      } ?? !state.hasFollowed
    machine.sessions.handle(.activated(machine.image.brokers, afterStop: afterStop, took: now - since), now: now, into: &effects)
    var upkeep = ControllerUpkeep(self.setup.upkeep)
    upkeep.activate(now: now)
    let firstRecords = machine.activationRecords(hasOpenTransaction: state.transaction.isOpen)
    state.active = Active(
      epoch: epoch, machine: machine, committed: machine, upkeep: upkeep, elections: UncleanElections(answerTimeout: self.probeTimeout))
    state.active?.unelected = machine.sessions.partlyFenced
    self.configurePolicy(&state.active!)
    aftermath.append { self.listener.controllerEvent(.becameActive(epoch: epoch, took: now - since)) }
    if !firstRecords.isEmpty { self.appendOwn(firstRecords, &state, &aftermath) }
    self.carryOut(effects, &state, &aftermath)
    self.decide(ElectOfflineLeaders(), &state, &aftermath) { _ in }
  }

  /// What was decided and is not committed may or may not ever be: the log tells.
  func stepDown(_ state: inout State, _ aftermath: inout Aftermath) {
    state.leading = nil
    state.hasFollowed = true
    guard let active = state.active else { return }
    let (epoch, unanswered) = (active.epoch, active.pending.count + active.decisions.unfinished.count)
    aftermath.append { self.listener.controllerEvent(.steppedDown(epoch: epoch, unanswered: unanswered)) }
    self.dismiss(
      &state, &aftermath,
      ApiError(.notController, "This node is no longer the active controller. The request may still take effect."))
    state.standby = active.committed
    state.standby?.forgetSessions()
  }

  /// Ends the active controller and refuses what waits.
  func dismiss(_ state: inout State, _ aftermath: inout Aftermath, _ refusal: ApiError) {
    guard let active = state.active else { return }
    state.active = nil
    for pending in active.pending { aftermath.append { pending.answer(refusal) } }
    for request in active.decisions.unfinished { aftermath.append { request.reject(refusal) } }
    for waits in active.electionWaits.ordered(by: { $0.key < $1.key }) {
      for wait in waits.value { aftermath.append { wait(refusal) } }
    }
    if let drained = state.whenDrained { aftermath.append(drained) }
    state.whenDrained = nil
  }

  // MARK: - Publishing

  /// What was decided here is committed: it is published as it was decided, without reading the log.
  func publishDecided(upTo end: Offset, _ state: inout State, _ aftermath: inout Aftermath) {
    guard var active = state.active else { return }
    state.active = nil
    let count = active.pending.prefix { $0.endOffset <= end }.count
    for pending in active.pending[..<count] {
      if let (machine, delta) = pending.published {
        let image = machine.image
        if delta.removedPartitionCount > self.setup.settings.sliceSize { DeferredRelease.free(active.committed, in: self.environment) }
        active.committed = machine
        let events = self.events(from: state.image, to: image, delta)
        state.image = image
        aftermath.append {
          // Told first: what the broker does about it takes longer.
          for event in events { self.listener.controllerEvent(event) }
          self.publish(image, delta)
        }
      }
      state.position = max(state.position, pending.endOffset)
      aftermath.append { pending.answer(nil) }
    }
    active.pending.removeFirst(count)
    // An active controller's first batch aborts an open transaction.
    if count > 0 { state.transaction = MetadataTransaction() }
    // The rest are records of the log's own.
    if active.pending.isEmpty { state.position = max(state.position, end) }
    let isDrained = active.pending.isEmpty
    state.active = active
    if isDrained, let drained = state.whenDrained {
      aftermath.append(drained)
      state.whenDrained = nil
    }
    self.takeSnapshotIfDue(&state)
  }

  private func events(from old: MetadataImage, to new: MetadataImage, _ delta: MetadataDelta) -> [ControllerEvent] {
    var events: [ControllerEvent] = []
    events.reserveCapacity(delta.transitions.count)
    for id in delta.changedBrokers {
      let before = old.broker(id)
      guard let broker = new.broker(id) else {
        events.append(.brokerUnregistered(id))
        continue
      }
      if before?.epoch != broker.epoch {
        events.append(.brokerRegistered(id, broker.epoch, incarnationID: broker.incarnationID))
      } else if let before, before.isFenced != broker.isFenced {
        events.append(broker.isFenced ? .brokerFenced(id, broker.epoch, cause: delta.fencingCauses[id]) : .brokerUnfenced(id, broker.epoch))
      }
      if broker.isInControlledShutdown, before?.isInControlledShutdown != true { events.append(.brokerShutsDown(id, broker.epoch)) }
      events += ControllerEvent.changes(from: old.restrictions[id], to: new.restrictions[id])
    }
    for id in delta.changedControllers {
      if let controller = new.controller(id) { events.append(.controllerRegistered(id, incarnationID: controller.incarnationID)) }
    }
    for id in delta.changedTokens {
      let (before, after) = (old.delegationTokens[id], new.delegationTokens[id])
      if let token = after ?? before { events.append(.tokenChanged(token, after == nil ? .removed : before == nil ? .created : .renewed)) }
    }
    for transition in delta.transitions {
      let isGrowing = transition.reason == .internalTopicGrowth && transition.after.isReassigning
      guard transition.leaderChanged || transition.inSyncReplicasChanged || transition.reason == .reassignmentReplanned || isGrowing
      else { continue }
      guard let topic = new.topic(transition.partition.topicID) else { continue }
      events.append(.partitionChanged(TopicPartition(topic.name, transition.partition.partition), transition))
    }
    return events
  }
}

extension ControllerDriver.Active {
  /// Nil if the heartbeat has to be decided, or would not have to wait for that.
  fileprivate func responseBeforeCommit(to request: BrokerHeartbeat, image: MetadataImage, position: Offset) -> BrokerHeartbeat.Answer? {
    if self.pending.isEmpty, self.decisions.isIdle { return nil }
    if self.decisions.holdsHeartbeats(of: request.nodeID, committed: position) { return nil }
    return request.responseBeforeCommit(on: self.machine, committed: image)
  }
}

/// An answer that holds only if this node still led the quorum after it was asked.
private final class ConfirmedAnswer<Value: Sendable>: Sendable {
  private struct State: Sendable {
    var decision: Result<Value, ApiError>?
    var leadership: Result<Offset, ApiError>?
  }
  private let state = Mutex(State())
  private let completion: @Sendable (Result<Value, ApiError>) -> Void

  init(_ completion: @escaping @Sendable (Result<Value, ApiError>) -> Void) { self.completion = completion }

  func decided(_ decision: Result<Value, ApiError>) { self.note { $0.decision = decision } }
  func confirmed(_ leadership: Result<Offset, ApiError>) { self.note { $0.leadership = leadership } }

  private func note(_ body: (inout State) -> Void) {
    let result = self.state.withLock { state -> Result<Value, ApiError>? in
      body(&state)
      guard let decision = state.decision, let leadership = state.leadership else { return nil }
      if case .failure(let error) = leadership {
        return .failure(ApiError(.notController, "This node cannot confirm that it is still the active controller: \(error)"))
      }
      return decision
    }
    if let result { self.completion(result) }
  }
}
