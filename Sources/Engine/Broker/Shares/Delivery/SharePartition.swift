import Base
import ConfigCore
import Environment
import LogCore
import Metadata
import Model
import Replication
import Shares
import Storage
import Synchronization

/// What all share partitions of a broker use.
struct ShareServices: Sendable {
  let node: NodeContext
  let states: ShareStateClient
  let deadLetters: DeadLetterWriter
}

/// Drives the `SharePartitionMachine` of one group and partition for one leader epoch: carries out its effects and keeps its timer.
/// It never takes the partition's lock while it holds its own.
final class SharePartition: Expirable {
  typealias Confirmation = @Sendable (ApiError?) -> Void

  private struct Waiting: Sendable {
    let confirm: Confirmation
  }

  private struct State: Sendable {
    var machine: SharePartitionMachine
    var config: ShareGroupConfig
    var confirmations: [SharePartitionMachine.Token: Waiting] = [:]
    var nextToken: SharePartitionMachine.Token = 0
    var counts: DeliveryCounts = DeliveryCounts()
    var timer: (deadline: Instant, handle: DeadlineQueue.Handle)?
    var lastUsed: Instant
    var lastWarning: Instant?
    var isRetired: Bool = false
    /// Without a lease, and from a heartbeat that shows a config change until `config` has it.
    var awaitsConfigs: Bool = false
    var allowsDeadLetters: Bool = true
    var settings: DeliverySettings {
      var settings: DeliverySettings = DeliverySettings(self.config)
      (settings.areOutdated, settings.clusterAllowsDeadLetters) = (self.awaitsConfigs, self.allowsDeadLetters)
      return settings
    }
    var problem: ApiError? { self.machine.stateError ?? self.machine.deadLetterError }
  }

  /// A share partition that nobody fetches from for this long leaves memory.
  private static var idleTimeout: Duration { .seconds(60) }

  let key: SharePartitionKey
  let leaderEpoch: LeaderEpoch
  let fetches: ShareFetchQueue
  private let services: ShareServices
  /// `configure` brings it only a little later.
  private let currentConfig: @Sendable () -> ShareGroupConfig?
  private let onRetired: @Sendable (SharePartition) -> Void
  private let state: Mutex<State>
  private let currentLog: Mutex<Partition>

  /// It loads its state with the first input.
  init(
    _ key: SharePartitionKey, log: Partition, leaderEpoch: LeaderEpoch, config: ShareGroupConfig, services: ShareServices,
    currentConfig: @escaping @Sendable () -> ShareGroupConfig?, onRetired: @escaping @Sendable (SharePartition) -> Void
  ) {
    self.currentConfig = currentConfig
    (self.key, self.leaderEpoch, self.services, self.onRetired) = (key, leaderEpoch, services, onRetired)
    self.currentLog = Mutex(log)
    self.fetches = ShareFetchQueue(environment: log.environment)
    let mutant: ShareMutant? = log.environment.mutantName.flatMap { ShareMutant(rawValue: $0) }
    let machine: SharePartitionMachine = SharePartitionMachine(leaderEpoch: leaderEpoch, settings: DeliverySettings(config), mutant: mutant)
    self.state = Mutex(State(machine: machine, config: config, lastUsed: log.environment.now()))
  }

  private var environment: any Environment { self.services.node.environment }
  var log: Partition { self.currentLog.withLock { $0 } }

  /// A move between log directories reopens the log in the same leader epoch. Workers keep their locks.
  func follow(_ log: Partition) { if self.currentLog.withLock({ exchange(&$0, with: log) }) !== log { self.fetches.logChanged() } }

  var status: (head: QueueHead?, problem: ApiError?, counts: DeliveryCounts) {
    self.state.withLock { ($0.machine.head(now: self.environment.now()), $0.problem, $0.counts) }
  }

  var inFlight: Range<Offset> { self.state.withLock { $0.machine.inFlight } }

  /// Where a fetch should read now, if anywhere, or why it cannot.
  func position() -> (offset: Offset?, isReadCommitted: Bool, error: ApiError?) {
    self.state.withLock { state in
      state.lastUsed = self.environment.now()
      return (state.machine.fetchOffset, state.config.isReadCommitted, state.machine.stateError)
    }
  }

  /// Whether a heartbeat has shown a config change that this broker has yet to read. By the old isolation level or dead-letter topic, a
  /// delivery could reveal aborted records or drop rejected ones. If so, the fetches are woken again.
  func awaitsConfigs() -> Bool {
    guard self.checkConfigs() else { return false }
    self.fetches.retrySoon()
    return true
  }

  /// Tells the machine when its settings become outdated, and when they are current again. Returns false if they have stayed current.
  @discardableResult
  private func checkConfigs() -> Bool {
    let log: Partition = self.log
    let isLate: Bool = !log.surroundings.lease.knowsChanges(before: .origin) || log.refusalToSpeak() != nil
    if self.state.withLock({ $0.awaitsConfigs }) == isLate { return isLate }
    let config: ShareGroupConfig? = isLate ? nil : self.currentConfig()
    let allowsDeadLetters: Bool = self.services.deadLetters.isAllowed
    self.step { state, now, effects in
      (state.awaitsConfigs, state.config, state.allowsDeadLetters) = (isLate, config ?? state.config, allowsDeadLetters)
      state.machine.handle(.settingsChanged(state.settings), now: now, into: &effects)
    }
    self.fetches.logChanged()
    return true
  }

  // MARK: - Inputs

  func handle(_ input: SharePartitionMachine.Input) {
    self.checkConfigs()
    self.step { state, now, effects in state.machine.handle(input, now: now, into: &effects) }
  }

  func acquire(_ request: AcquireRequest, from offset: Offset, _ batches: [LogBatch]) -> [StateBatch] {
    var acquired: [StateBatch] = []
    self.step { state, now, effects in acquired = state.machine.acquire(request, from: offset, batches, now: now, into: &effects) }
    return acquired
  }

  func acknowledge(_ acknowledgements: [Acknowledgement], by member: String, _ confirm: @escaping Confirmation) {
    self.checkConfigs()
    let isActive: Bool = self.step { state, now, effects in
      state.nextToken += 1
      state.confirmations[state.nextToken] = Waiting(confirm: confirm)
      state.machine.handle(.acknowledge(acknowledgements, member: member, state.nextToken), now: now, into: &effects)
    }
    if !isActive { confirm(ApiError(.notLeaderOrFollower)) }
  }

  func configure(_ config: ShareGroupConfig) {
    self.step { state, now, effects in
      state.config = config
      state.machine.handle(.settingsChanged(state.settings), now: now, into: &effects)
    }
    // The isolation level decides where the log ends.
    self.fetches.logChanged()
  }

  func retire() { self.step(Self.retire) }

  private static func retire(_ state: inout State, _ now: Instant, _ effects: inout [SharePartitionMachine.Effect]) {
    state.isRetired = true
    state.machine.handle(.resigned, now: now, into: &effects)
  }

  func expire() {
    self.checkConfigs()
    self.step { state, now, effects in
      if state.timer?.deadline ?? now <= now { state.timer = nil }
      if state.lastUsed + Self.idleTimeout <= now {
        if state.machine.isSettled { return Self.retire(&state, now, &effects) }
        state.lastUsed = now
        // Finds out if the group was deleted while its dead letters cannot be written.
        state.machine.handle(.sessionJoined, now: now, into: &effects)
      }
      state.machine.handle(.timerFired, now: now, into: &effects)
    }
  }

  // MARK: - Effects

  /// Returns false, without calling `body`, once the share partition is retired.
  @discardableResult @inline(never)
  private func step(_ body: (inout State, Instant, inout [SharePartitionMachine.Effect]) -> Void) -> Bool {
    var (effects, warning, hasRetired): ([SharePartitionMachine.Effect], ApiError?, Bool) = ([], nil, false)
    let isActive: Bool = self.state.withLock { state in
      if state.isRetired { return false }
      let now: Instant = self.environment.now()
      body(&state, now, &effects)
      state.counts.add(state.machine.takeCounts())
      self.fetches.moved(to: state.machine.fetchOffset)
      self.arm(&state)
      hasRetired = state.isRetired
      if let problem = state.problem, problem.message != nil, state.lastWarning.map({ now - $0 > .seconds(60) }) ?? true {
        (warning, state.lastWarning) = (problem, now)
      }
      return true
    }
    if let warning { self.services.node.events.record(.shareGroupBlocked(group: self.key.group, self.log.topicPartition, warning)) }
    if hasRetired {
      self.onRetired(self)
      self.fetches.close()
    }
    for effect in effects { self.perform(effect) }
    return isActive
  }

  /// The timer may fire early, and is set again then.
  private func arm(_ state: inout State) {
    // Nobody reports that the configs are current again.
    let check: Instant = state.awaitsConfigs ? self.environment.now() + .seconds(1) : .distantFuture
    let deadline: Instant = min(state.machine.nextDeadline ?? .distantFuture, state.lastUsed + Self.idleTimeout, check)
    if let timer = state.timer {
      if timer.deadline <= deadline, !state.isRetired { return }
      self.services.node.deadlines.cancel(timer.handle)
    }
    state.timer = state.isRetired ? nil : (deadline, self.services.node.deadlines.add(self, deadline: deadline))
  }

  private func perform(_ effect: SharePartitionMachine.Effect) {
    switch effect {
    case .respond(let token, let error): self.state.withLock { $0.confirmations.removeValue(forKey: token) }?.confirm(error)
    case .callCoordinator(var request):
      if case .read(let epoch, _) = request {
        // A read without the history would mark the progress as valid for this epoch.
        guard let history = self.history() else { return self.retire() }
        request = .read(epoch, of: history)
      }
      self.services.states.send(group: self.key.group, [(self.key.partition, request)]) { self.handle(.coordinatorResponded($0[0])) }
    case .findStartOffset:
      let now: Instant = self.environment.now()
      self.environment.warm([], near: self.readingLane) { self.findStartOffset(askedAt: now, latest: self.find(.latest)) }
    case .writeDeadLetters(let letters):
      let config: ShareGroupConfig = self.state.withLock { $0.config }
      self.environment.warm([], near: self.readingLane) {
        self.services.deadLetters.write(letters, of: self.log, group: self.key.group, config) { self.handle(.deadLettersWritten($0)) }
      }
    }
  }

  /// Nil if the log no longer leads.
  private func history() -> EpochHistory? {
    let starts: [EpochHistory.Start]? = self.log.state.withLock { state in
      guard state.role == .leader else { return nil }
      let all: [EpochHistory.Start] = state.log.leaderEpochs.entries.map { .init($0.epoch, at: $0.startOffset) }
      // This leader's epoch has no entry before its first record.
      let own: Offset = all.first { $0.epoch >= self.leaderEpoch }?.offset ?? state.log.logEndOffset
      return all.filter { $0.epoch < self.leaderEpoch } + [.init(self.leaderEpoch, at: own)]
    }
    // A later loss hides an earlier one, which this read may still have to apply.
    return starts.map { EpochHistory($0, lossEpoch: min(self.services.states.lossEpoch(of: self.key.partition), self.leaderEpoch)) }
  }

  var readingLane: UInt64 { self.key.partition.topicID.low &+ UInt64(self.key.partition.partition.rawValue) }

  /// Applies `share.auto.offset.reset`. The result is stored for good, so it waits until this broker's configs are confirmed. Blocks.
  private func findStartOffset(askedAt: Instant, latest: Result<Offset, ApiError>) {
    let lease: ServingLease = self.log.surroundings.lease
    guard lease.knowsChanges(before: askedAt), let now: Timestamp = lease.deletionTime(self.environment)?.earliest else {
      if self.state.withLock({ $0.isRetired }) { return }
      _ = self.environment.schedule(after: .milliseconds(20)) {
        self.environment.warm([], near: self.readingLane) { self.findStartOffset(askedAt: askedAt, latest: latest) }
      }
      return
    }
    guard let config = self.currentConfig() else { return }
    let start: Result<Offset, ApiError> =
      switch config.offsetReset {
      case .earliest: self.find(.earliest)
      case .latest: latest
      case .age(let milliseconds):
        self.find(.time(Timestamp(max(0, now.rawValue - milliseconds)))).flatMap { $0 == .unknown ? latest : .success($0) }
      }
    self.handle(.startOffsetFound(start))
  }

  private func find(_ query: OffsetQuery) -> Result<Offset, ApiError> {
    PartitionReader(self.log).offset(of: query, currentLeaderEpoch: self.leaderEpoch, seesUncommitted: false).map { $0.offset }
      .mapError { ApiError($0.code) }
  }
}

extension DeliverySettings {
  init(_ config: ShareGroupConfig) {
    self.init()
    (self.lockDuration, self.deliveryLimit) = (config.lockDuration, Int16(clamping: config.deliveryLimit))
    (self.recordLocksMax, self.allowsRenewal) = (Int64(config.recordLocksMax), config.allowsRenewal)
    self.hasDeadLetterTopic = config.deadLetterTopic != nil
  }
}
