import Base
import ConfigCore
import Controller
import Environment
import Metadata
import Model
import Peers
import Replication
import Synchronization
import Wire

/// Runs a broker's `BrokerLifecycleMachine`: takes what it says to the active controller, and its lease to the partitions.
///
/// Inputs come from any thread. The lease changes with the machine's state locked, so that no older one takes a newer one's place; all
/// else happens after unlocking.
final class BrokerLifecycleManager: Sendable {
  /// What the membership asks of its broker.
  struct Hooks: Sendable {
    var registered: @Sendable (BrokerEpoch) -> Void
    /// To load the partitions, and call `partitionsLoaded`.
    var load: @Sendable () -> Void
    var serving: @Sendable () -> Void
    var leaseRenewed: @Sendable () -> Void
    var event: @Sendable (BrokerLifecycleEvent) -> Void
    var left: @Sendable (BrokerLeaving) -> Void
    var failed: @Sendable (BrokerLifecycleFailure) -> Void
    var cordonedDirectories: @Sendable () -> [KafkaUUID]
    var unreachableBrokers: @Sendable () -> [NodeID]
    var heartbeatSucceeded: @Sendable () -> Void
    var addresses: FloatingAddresses?
    var staticMinInSyncReplicas: Int = 1
  }
  /// How this broker registers.
  struct Identity: Sendable {
    var clusterID: String
    var nodeID: NodeID
    var incarnationID: KafkaUUID
    var endpoints: [Listener]
    var rack: String?
    /// As they are at the time of a registration.
    var logDirectories: @Sendable () -> [DirectoryGeneration]
    /// With which it last stopped in good order; `unknown` if it did not.
    var previousEpoch: BrokerEpoch
    /// The epoch since which nothing that counted can be missing, however it stopped; `unknown` if that is not sure.
    var syncedEpoch: BrokerEpoch
    /// The topics that `syncedEpoch` does not cover.
    var unsyncedTopics: [KafkaUUID] = []
    var floatingAddress: FloatingAddress?
  }
  private struct State: Sendable {
    var machine: BrokerLifecycleMachine
    var hooks: Hooks?
    /// Nobody else could lead: there is no other broker, and no other controller.
    var isAlone = false
    /// The applied metadata shows this broker unfenced. Startup waits for it, or Metadata responses would omit this broker.
    var isListed = false
    var registeredDirectories: [KafkaUUID] = []
    var isServingUnreported = false
    /// In the order in which the machine created them.
    var unsentHeartbeats: [BrokerLifecycleHeartbeat] = []
    var isSending = false
    var timer: (any TimerHandle)?
    var armedFor: Instant?
  }

  let loadReports: LoadReportSlot = LoadReportSlot()
  private let environment: any Environment
  private let channel: any ControllerChannel
  private let identity: Identity
  private let lease: ServingLease
  private let state: Mutex<State>

  /// A registration may have to write about each of the broker's partitions first.
  private static var registrationTimeout: Duration { .seconds(10) }

  init(
    _ settings: BrokerLifecycleSettings, identity: Identity, environment: any Environment, channel: any ControllerChannel,
    lease: ServingLease
  ) {
    (self.environment, self.channel, self.identity, self.lease) = (environment, channel, identity, lease)
    self.state = Mutex(State(machine: BrokerLifecycleMachine(settings)))
    #if APUS_MUTANTS
      self.state.withLock { $0.machine.mutant = environment.mutant.flatMap { Mutant(rawValue: $0) } }
    #endif
  }

  var phase: BrokerPhase { self.state.withLock { $0.machine.phase } }
  /// Of the present registration; `unknown` while there is none.
  var epoch: BrokerEpoch { self.state.withLock { $0.machine.epoch } }

  func start(_ hooks: Hooks) {
    self.state.withLock { $0.hooks = hooks }
    self.tell(.started)
  }

  /// The partitions follow `image` from now on.
  /// - isAlone: see `State.isAlone`.
  func applied(_ image: MetadataImage, isOnlyController: Bool) {
    let own = image.broker(self.identity.nodeID)
    let epoch = own?.incarnationID == self.identity.incarnationID ? own?.epoch : nil
    let isAlone = isOnlyController && image.brokers.allSatisfy { $0.nodeID == self.identity.nodeID }
    let isListed = epoch != nil && own?.isFenced == false
    self.tell(.metadataApplied(image.offset, knownEpoch: epoch)) {
      ($0.isAlone, $0.isListed, $0.registeredDirectories) = (isAlone, isListed, own?.logDirectories ?? [])
    }
  }

  func tell(_ input: BrokerLifecycleInput) { self.tell(input) { _ in } }

  private func tell(_ input: BrokerLifecycleInput, _ prepare: (inout State) -> Void) {
    var isRevived = false
    let (effects, hooks): ([BrokerLifecycleEffect], Hooks?) = self.state.withLock { state in
      prepare(&state)
      let now = self.environment.now()
      var effects: [BrokerLifecycleEffect] = []
      state.machine.handle(input, now: now, into: &effects)
      for case .heartbeat(let heartbeat) in effects { state.unsentHeartbeats.append(heartbeat) }
      self.lease.update(state.machine.deletionPermit)
      isRevived = self.updateLease(state, now)
      self.arm(&state, now)
      return (effects, state.hooks)
    }
    guard let hooks else { return }
    if isRevived { hooks.leaseRenewed() }
    for effect in effects { self.perform(effect, hooks) }
    let isReady = self.state.withLock { $0.isListed && $0.machine.phase == .unfenced && exchange(&$0.isServingUnreported, with: false) }
    if isReady { hooks.serving() }
  }

  /// A broker that nobody could take anything from needs no answers to go on: slow ones, of a disk that is busy, would only stop it. While
  /// it is alone nobody else is in any ISR, and nobody comes into one before this broker has read of it.
  ///
  /// - Returns: whether the lease was not live, and is now.
  private func updateLease(_ state: State, _ now: Instant) -> Bool {
    let isServing = state.machine.lease != .none
    let lease = state.isAlone && isServing ? BrokerLease.unlimited : state.machine.lease
    let before = self.lease.current
    if lease.expiry == before.expiry { return false }
    self.lease.update { $0 = lease }
    // By the clock as it is now: the old one may have ended since this step began, and somebody may have seen that.
    return !before.isLive(at: self.environment.now()) && lease.isLive(at: now)
  }

  private func arm(_ state: inout State, _ now: Instant) {
    guard let deadline = state.machine.nextDeadline else {
      state.timer?.cancel()
      (state.timer, state.armedFor) = (nil, nil)
      return
    }
    // A timer that is too early costs one needless step.
    if let armed = state.armedFor, armed <= deadline { return }
    state.timer?.cancel()
    state.armedFor = deadline
    state.timer = self.environment.scheduleControl(after: max(.zero, deadline - now)) { [weak self] in
      self?.tell(.timerFired) { $0.armedFor = nil }
    }
  }

  private func perform(_ effect: BrokerLifecycleEffect, _ hooks: Hooks) {
    switch effect {
    case .register(let number): self.register(number)
    case .heartbeat: self.sendHeartbeats()
    case .registered(let epoch): hooks.registered(epoch)
    case .load: hooks.load()
    case .serving: self.state.withLock { $0.isServingUnreported = true }
    case .leaseChanged: break  // with the state locked
    case .event(let event): hooks.event(event)
    case .left(let leaving): hooks.left(leaving)
    case .failed(let failure): hooks.failed(failure)
    }
  }

  // MARK: - Requests

  private func register(_ number: UInt64) {
    let identity = self.identity
    var request = BrokerRegistrationRequest(
      brokerId: identity.nodeID.rawValue, clusterId: identity.clusterID, incarnationId: identity.incarnationID)
    request.listeners = identity.endpoints.map {
      .init(name: $0.name, host: $0.host, port: $0.port, securityProtocol: $0.securityProtocol.rawValue)
    }
    request.features = (SupportedFeatures.all + [KRaftVersion.supported]).map {
      .init(name: $0.name, minSupportedVersion: $0.versions.lowerBound, maxSupportedVersion: $0.versions.upperBound)
    }
    request.rack = identity.rack
    request.floatingAddress = identity.floatingAddress?.description ?? ""
    request.logDirGenerations = identity.logDirectories().map { .init(id: $0.directory, generation: $0.generation) }
    request.logDirs = request.logDirGenerations.map { $0.id }
    request.previousBrokerEpoch = identity.previousEpoch.rawValue
    request.syncedBrokerEpoch = identity.syncedEpoch.rawValue
    request.unsyncedTopics = identity.unsyncedTopics
    self.channel.call(request, timeout: Self.registrationTimeout) { result in
      let outcome: RegistrationOutcome =
        switch result {
        case .success(let response) where response.errorCode == .none: .registered(BrokerEpoch(response.brokerEpoch))
        case .success(let response): .refused(response.errorCode)
        case .failure: .noAnswer
        }
      self.tell(.registrationEnded(number, outcome))
    }
  }

  /// One thread sends at a time, in order. A heartbeat that asks for fencing would undo a later one that overtook it.
  private func sendHeartbeats() {
    while true {
      let next = self.state.withLock { state -> BrokerLifecycleHeartbeat? in
        if state.isSending || state.unsentHeartbeats.isEmpty { return nil }
        state.isSending = true
        return state.unsentHeartbeats.removeFirst()
      }
      guard let next else { return }
      self.beat(next)
      self.state.withLock { $0.isSending = false }
    }
  }

  private static func answer(_ response: BrokerHeartbeatResponse, isAlone: Bool) -> HeartbeatAnswer {
    var answer: HeartbeatAnswer = .init(
      isFenced: response.isFenced, shouldShutDown: response.shouldShutDown,
      session: response.sessionTimeoutMs > 0 ? .milliseconds(Int64(response.sessionTimeoutMs)) : nil,
      catchUpOffset: isAlone ? .unknown : Offset(response.catchUpOffset))
    answer.configOffset = Offset(response.configOffset)
    answer.peerClock = Timestamp(response.peerClockMs)
    return answer
  }

  private func beat(_ heartbeat: BrokerLifecycleHeartbeat) {
    var request = BrokerHeartbeatRequest(
      brokerId: self.identity.nodeID.rawValue, brokerEpoch: heartbeat.epoch.rawValue,
      currentMetadataOffset: heartbeat.metadataOffset.rawValue, wantFence: heartbeat.wantsFence, wantShutDown: heartbeat.wantsShutdown)
    request.loadReports = self.loadReports.take(now: self.environment.now())
    request.offlineLogDirs = heartbeat.offlineDirectories
    request.fullLogDirs = heartbeat.fullDirectories
    request.wallClockMs = self.environment.wallClock().rawValue
    let (hooks, registered): (Hooks?, [KafkaUUID]) = self.state.withLock { ($0.hooks, $0.registeredDirectories) }
    // A Kafka controller rejects the whole heartbeat if a cordoned directory is not in the registration.
    let cordoned = (hooks?.cordonedDirectories() ?? []).filter { registered.contains($0) && !heartbeat.offlineDirectories.contains($0) }
    (request.cordonedLogDirs, request.earlyCordonedLogDirs) = (heartbeat.wantsFence ? nil : cordoned, cordoned)
    request.staticMinInSyncReplicas = Int32(clamping: hooks?.staticMinInSyncReplicas ?? -1)
    request.unreachableBrokers = hooks?.unreachableBrokers().map { $0.rawValue } ?? []
    request.addressOrders = hooks?.addresses?.completedOrders.map { .init(ownerId: $0.owner.rawValue, number: $0.version) } ?? []
    let sentAt: Instant = self.environment.now()
    hooks?.addresses?.noteHeartbeat(wantsFence: heartbeat.wantsFence, now: sentAt)
    self.channel.call(request, timeout: self.state.withLock { $0.machine.heartbeatTimeout }) { result in
      let isAlone = self.state.withLock { $0.isAlone }
      let outcome: BeatOutcome =
        switch result {
        case .success(let response) where response.errorCode == .none:
          .answered(Self.answer(response, isAlone: isAlone))
        case .success(let response): .refused(response.errorCode)
        case .failure: .noAnswer
        }
      if case .success(let response) = result { self.loadReports.request(level: response.loadReportLevel) }
      if case .answered = outcome { hooks?.heartbeatSucceeded() }
      if case .answered(let answer) = outcome, answer.shouldShutDown { hooks?.addresses?.endLease(now: self.environment.now()) }
      if let addresses = hooks?.addresses, case .answered(let answer) = outcome, (try? result.get())?.isCaughtUp == true {
        let session: Duration = answer.session ?? self.state.withLock { $0.machine.settings.kafkaSession }
        addresses.grantLease(from: sentAt, until: sentAt + LeaseRule(session: session).lease)
      }
      self.tell(.heartbeatEnded(heartbeat.number, outcome))
    }
  }
}
