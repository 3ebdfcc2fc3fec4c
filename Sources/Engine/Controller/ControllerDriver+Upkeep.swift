import Base
import ConfigCore
import Environment
import Metadata
import Model
import Peers
import Raft
import Synchronization
import Wire

// What the active controller does of its own accord: sessions and probes, balance, unclean elections; and the timer of all of it.
extension ControllerDriver {
  // MARK: - Time

  func arm(_ state: inout State) {
    var next = state.snapshotDeadline
    if let active = state.active {
      next = [next, active.machine.sessions.nextDeadline, active.upkeep.nextDeadline, active.elections.nextDeadline].compactMap { $0 }.min()
      if let due = active.policy.nextDeadline { next = min(next ?? due, due) }
    }
    guard let earliest = next, state.failure == nil else {
      state.timer?.cancel()
      (state.timer, state.armedFor) = (nil, nil)
      return
    }
    // A timer that is too early costs one needless step. One that should have fired long ago waits for time that does not count while the
    // machine is suspended.
    let now = self.environment.now(), due = max(earliest, now)
    if let armed = state.armedFor, armed <= due, now - armed < .seconds(1) { return }
    state.timer?.cancel()
    state.armedFor = due
    state.timer = self.environment.scheduleControl(after: due - now) { [weak self] in
      guard let self else { return }
      self.quorum.perform { self.timerFired() }
    }
  }

  private func timerFired() {
    self.step { state, aftermath in
      state.armedFor = nil
      guard state.failure == nil else { return }
      self.passTime(&state, &aftermath)
      self.tellElections(.timeAdvanced, &state, &aftermath)
      self.keepUp(&state, &aftermath)
      self.stepPolicy(&state, &aftermath)
      self.takeSnapshotIfDue(&state)
    }
  }

  /// Sessions end by time, and decisions are made by the time that sessions were last told of.
  func passTime(_ state: inout State, _ aftermath: inout Aftermath) {
    // The round trip may not have been measured yet when this controller became active.
    state.active?.elections.answerTimeout = self.probeTimeout
    self.tell(.timeAdvanced, &state, &aftermath)
  }

  private func keepUp(_ state: inout State, _ aftermath: inout Aftermath) {
    let now = self.environment.now()
    guard let machine = state.active?.machine, let work = state.active?.upkeep.due(on: machine, now: now) else { return }
    _ = consume machine
    for work in work {
      switch work {
      case .balance(let balance):
        self.decide(balance, &state, &aftermath) { result in
          guard case .success(let answer) = result else { return }
          self.quorum.perform { self.step { state, _ in state.active?.upkeep.balanced(answer, now: self.environment.now()) } }
        }
      case .giveUpTargets(let request): self.decide(request, &state, &aftermath) { _ in }
      case .complete(let request): self.decide(request, &state, &aftermath) { _ in }
      case .clearSuspects(let request): self.decide(request, &state, &aftermath) { _ in }
      case .grow(let request): self.decide(request, &state, &aftermath) { _ in }
      case .removeExpiredTokens:
        self.decide(RemoveExpiredTokens(now: self.clocks.deletionTime(in: self.image)), &state, &aftermath) { result in
          guard case .success(true) = result else { return }
          self.quorum.perform { self.step { state, _ in state.active?.upkeep.moreTokensExpired(now: self.environment.now()) } }
        }
      case .ask(let questions):
        var effects: [UncleanElections.Effect] = []
        for question in questions { state.active?.elections.handle(.begin(question, isForced: false), now: now, into: &effects) }
        self.carryOut(effects, &state, &aftermath)
      }
    }
  }

  // MARK: - Sessions

  /// A connection with the broker ended. That proves nothing; it is a reason to probe. On any node: if it becomes the active controller
  /// it asks then.
  public func brokerConnectionLost(_ id: NodeID) {
    self.quorum.perform {
      self.step { state, aftermath in
        if state.active != nil { return self.tell(.connectionLost(id), &state, &aftermath) }
        // Who is not registered cannot be probed, and would only be remembered.
        guard state.image.broker(id) != nil else { return }
        var effects: [BrokerSessions.Effect] = []
        state.standby?.sessions.handle(.connectionLost(id), now: self.environment.now(), into: &effects)
      }
    }
  }

  func tell(_ input: BrokerSessions.Input, _ state: inout State, _ aftermath: inout Aftermath) {
    var effects: [BrokerSessions.Effect] = []
    state.active?.machine.sessions.handle(input, now: self.environment.now(), into: &effects)
    self.carryOut(effects, &state, &aftermath)
  }

  func carryOut(_ effects: [BrokerSessions.Effect], _ state: inout State, _ aftermath: inout Aftermath) {
    for effect in effects {
      switch effect {
      case .fence(let id, let epoch, let cause):
        self.decide(FenceBroker(nodeID: id, epoch: epoch, cause: cause), &state, &aftermath) { _ in }
      case .probe(let id, let epoch, _):
        guard let active = state.active else { continue }
        // Another host may have an unreachable broker's old address. A refusal there must not end the broker's lease early.
        let address = active.machine.image.restrictions[id].isUnreachable ? nil : self.address(of: id, active.machine.image)
        let fallback = self.fallbackAddress(of: id, active.machine.image)
        aftermath.append { self.probe(id, epoch, at: address, fallback: fallback, attemptsLeft: Self.probeAttempts) }
      }
    }
  }

  /// Where other brokers reach this one.
  private func address(of id: NodeID, _ image: MetadataImage) -> NodeAddress? {
    guard let broker = image.broker(id) else { return nil }
    // An heir refuses connections to a floating address, which says nothing about its owner. The first endpoint is a fixed one.
    if broker.floating != nil { return broker.endpoints.first.map { NodeAddress(broker: $0) } }
    let endpoint = broker.endpoints.first { $0.name == self.setup.interBrokerListener } ?? broker.endpoints.first
    // An address that several brokers advertise, such as localhost:9092, does not identify this one.
    if let endpoint, let fallback = self.fallbackAddress(of: id, image),
      image.brokers.contains(where: { $0.nodeID != id && $0.endpoints.contains(endpoint) })
    {
      return fallback
    }
    return endpoint.map { NodeAddress(broker: $0) }
  }

  /// See `BrokerConfig.interBrokerFallbackName`.
  private func fallbackAddress(of id: NodeID, _ image: MetadataImage) -> NodeAddress? {
    if image.broker(id)?.floating != nil { return nil }
    guard let name = self.setup.broker.interBrokerFallbackName, let endpoint = image.broker(id)?.endpoint(name) else { return nil }
    return NodeAddress(broker: endpoint)
  }

  var probeTimeout: Duration { self.setup.probeTimeout + self.quorum.networkAllowance }
  private static var probeAttempts: Int { 3 }
  /// A process that dies may still take a connection that ends with it. So soon after, nothing listens there any more.
  private static var probePause: Duration { .milliseconds(5) }

  /// Connects anew, since an old connection says nothing of now, and asks which incarnation answers.
  /// A refusal counts only if the broker does not respond at `fallback` either; `wasRefused` carries it over to that attempt.
  private func probe(
    _ id: NodeID, _ epoch: BrokerEpoch, at address: NodeAddress?, fallback: NodeAddress?, wasRefused: Bool = false, attemptsLeft: Int
  ) {
    guard let address else { return self.told(.probeFailed(id, epoch, .unanswered)) }
    let peer = self.peer(address)
    peer.call(ApiVersionsRequest(clientSoftwareName: Self.softwareName, clientSoftwareVersion: "0"), timeout: self.probeTimeout) {
      result in
      peer.close()
      switch result {
      case .success(let response) where response.brokerIncarnationId != .zero:
        self.told(.probeAnswered(id, epoch, incarnationID: response.brokerIncarnationId))
      case .failure(.disconnected(.refused)) where fallback != nil:
        self.probe(id, epoch, at: fallback, fallback: nil, wasRefused: true, attemptsLeft: 1)
      case .failure(.disconnected(.refused)): self.told(.probeFailed(id, epoch, .refused))
      // Its name may take a moment to be looked up, and until then a refusal may be another host's.
      case .failure(.disconnected(.unreachable)) where attemptsLeft > 1:
        self.probe(id, epoch, at: address, fallback: fallback, attemptsLeft: attemptsLeft - 1)
      case .failure(.disconnected(.closedByPeer)) where attemptsLeft > 1:
        _ = self.environment.scheduleControl(after: Self.probePause) {
          self.probe(id, epoch, at: address, fallback: fallback, attemptsLeft: attemptsLeft - 1)
        }
      case .success, .failure: self.told(.probeFailed(id, epoch, wasRefused ? .refused : .unanswered))
      }
    }
  }

  /// By which a broker knows that another node of Apus asks, and tells its incarnation.
  public static var softwareName: String { "apus" }

  private func peer(_ address: NodeAddress) -> Peer {
    Peer(address, for: .control, clientID: "controller-\(self.setup.raft.local.node)", environment: self.environment)
  }

  private func told(_ input: BrokerSessions.Input) { self.quorum.perform { self.step { self.tell(input, &$0, &$1) } } }

  // MARK: - Unclean elections

  /// Elections that an administrator asked for.
  func begin(
    _ questions: [(place: Int, question: UncleanElections.Question)], _ collector: ResponseCollector<ApiError?>, _ state: inout State,
    _ aftermath: inout Aftermath
  ) {
    var effects: [UncleanElections.Effect] = []
    for (place, (_, question)) in questions.enumerated() {
      guard state.active != nil else {
        aftermath.append { collector.note(ApiError(.notController), at: place) }
        continue
      }
      state.active?.electionWaits[question.partition, default: []].append { collector.note($0, at: place) }
      state.active?.elections.handle(.begin(question, isForced: true), now: self.environment.now(), into: &effects)
    }
    self.carryOut(effects, &state, &aftermath)
  }

  private func tellElections(_ input: UncleanElections.Input, _ state: inout State, _ aftermath: inout Aftermath) {
    var effects: [UncleanElections.Effect] = []
    state.active?.elections.handle(input, now: self.environment.now(), into: &effects)
    self.carryOut(effects, &state, &aftermath)
  }

  private func carryOut(_ effects: [UncleanElections.Effect], _ state: inout State, _ aftermath: inout Aftermath) {
    var asked: [NodeID: [LogQuestion]] = [:]
    for effect in effects {
      switch effect {
      case .ask(let replica, let partition, let epoch): asked[replica, default: []].append(LogQuestion(partition: partition, epoch: epoch))
      case .elect(let request):
        let waits = state.active?.electionWaits.removeValue(forKey: request.partition) ?? []
        state.active?.unanswered.remove(request.partition)
        self.decide(request, &state, &aftermath) { result in
          let error: ApiError? = if case .failure(let error) = result { error } else { nil }
          for wait in waits { wait(error) }
        }
      case .gaveUp(let partition):
        let waits = state.active?.electionWaits.removeValue(forKey: partition) ?? []
        let isNews = state.active?.unanswered.insert(partition).inserted == true
        aftermath.append {
          if isNews { self.listener.controllerEvent(.uncleanElectionGaveUp(partition)) }
          for wait in waits { wait(ApiError(.eligibleLeadersNotAvailable, "No replica reported its log end offset.")) }
        }
      }
    }
    guard let image = state.active?.machine.image else { return }
    for (replica, questions) in asked.ordered(by: { $0.key < $1.key }) {
      let (address, epoch) = (self.address(of: replica, image), image.broker(replica)?.epoch)
      let fallback = self.fallbackAddress(of: replica, image)
      aftermath.append { self.ask(replica, epoch, at: address, fallback: fallback, questions) }
    }
  }

  /// Asks a replica for the ends of its logs. It need not lead, so that of Kafka's requests only GetReplicaLogInfo will do.
  private func ask(_ replica: NodeID, _ epoch: BrokerEpoch?, at address: NodeAddress?, fallback: NodeAddress?, _ questions: [LogQuestion]) {
    guard let address else { return self.hear([:], [], of: replica, questions) }
    let now = questions.prefix(UncleanElections.questionsMax), later = Array(questions.dropFirst(UncleanElections.questionsMax))
    let byTopic = Dictionary(grouping: now, by: { $0.partition.topicID }).ordered { $0.key < $1.key }
    let request = GetReplicaLogInfoRequest(
      topicPartitions: byTopic.map { .init(topicId: $0.key, partitions: $0.value.map { $0.partition.partition.rawValue }) }, syncs: true)
    let peer = self.peer(address)
    peer.call(request, timeout: self.probeTimeout) { result in
      peer.close()
      if case .failure = result, let fallback { return self.ask(replica, epoch, at: fallback, fallback: nil, questions) }
      var ends: [TopicIDPartition: UncleanElections.LogEnd] = [:]
      var withoutLog: Set<TopicIDPartition> = []
      // Another incarnation than the one that was asked may have lost its logs' ends, and is asked anew once it is registered.
      if case .success(let response) = result, BrokerEpoch(response.brokerEpoch) == epoch {
        for topic in response.topicPartitionLogInfoList {
          for info in topic.partitionLogInfo {
            let partition = TopicIDPartition(topic.topicId, PartitionID(info.partition))
            if info.errorCode == .kafkaStorageError { withoutLog.insert(partition) }
            if info.errorCode != .none { continue }
            ends[partition] = UncleanElections.LogEnd(
              replica, leaderEpoch: LeaderEpoch(info.lastWrittenLeaderEpoch), endOffset: Offset(info.logEndOffset),
              highWatermark: Offset(info.highWatermark), committedEpoch: LeaderEpoch(info.committedLeaderEpoch))
            ends[partition]?.startOffset = Offset(info.logStartOffset)
            ends[partition]?.knownLeaderEpoch = LeaderEpoch(info.currentLeaderEpoch)
            ends[partition]?.isStartInferred = info.isStartInferred
            ends[partition]?.checkpointedStart = Offset(info.checkpointedLogStartOffset)
            ends[partition]?.isSyncing = info.isSyncing
            ends[partition]?.brokerEpoch = epoch
            for end in info.epochEnds.suffix(UncleanElections.epochEndsMax) {
              ends[partition]?.epochEnds[LeaderEpoch(end.epoch)] = Offset(end.endOffset)
            }
          }
        }
      }
      self.hear(ends, withoutLog, of: replica, Array(now))
      if !later.isEmpty { self.ask(replica, epoch, at: address, fallback: fallback, later) }
    }
  }

  private func hear(
    _ ends: [TopicIDPartition: UncleanElections.LogEnd], _ withoutLog: Set<TopicIDPartition>, of replica: NodeID, _ questions: [LogQuestion]
  ) {
    self.quorum.perform {
      self.step { state, aftermath in
        for question in questions {
          var input = UncleanElections.Input.failed(question.partition, question.epoch, replica)
          if let end = ends[question.partition] { input = .answered(question.partition, question.epoch, end) }
          if withoutLog.contains(question.partition) { input = .hasNoLog(question.partition, question.epoch, replica) }
          self.tellElections(input, &state, &aftermath)
        }
      }
    }
  }
}

private struct LogQuestion: Sendable {
  var partition: TopicIDPartition
  var epoch: PartitionEpoch
}
