import Base
import ConfigCore
import Environment
import LogCore
import Metadata
import Mirroring
import Model
import Peers
import Replication
import Storage
import Synchronization

/// What a partition takes from its topic's configuration.
struct PartitionSettings: Sendable {
  var log: LogConfig
  var leader: LeaderSettings
  var follower: FollowerSettings
  /// `flush.ms`; nil is never.
  var flushInterval: Duration?
  /// Replicas of the topic that a replication quota holds for (KIP-73).
  var throttledLeaders = ThrottledReplicas.none
  var throttledFollowers = ThrottledReplicas.none
  var mirroring: TopicMirroring?
  /// Of the mirror that copied the topic, while that exists.
  var producerMask: ProducerIDMask?
  /// The topic was mirrored or restored.
  var mayHaveMovedProducers: Bool = false

  var isReadOnly: Bool { self.mirroring?.mirror != nil }

  func quotas(of partition: PartitionID, on node: NodeID, repairTargets: [NodeID] = []) -> ReplicaQuotas {
    ReplicaQuotas(
      throttlesLeader: self.throttledLeaders.contains(partition, on: node),
      throttlesFollower: repairTargets.contains(node) || self.throttledFollowers.contains(partition, on: node))
  }
}

/// One replica of a partition: keeps its log and the machine of its role behind one lock, steps the machine and carries out its effects.
///
/// What is done with the log belongs to the types in `Jobs`: reading, appending as the leader or as a follower, transactions, flushing and
/// retention. Each is a struct around a reference to the partition, so making one does not allocate. A job's state is a field of `State`,
/// because it changes under the same lock as the log, but only the job can look inside. A new use of the log gets a type of its own.
///
/// Whoever holds a request steps the state inline; effects run after unlocking, on the same thread. Calls do not block but for the page
/// cache, except those that say so.
final class Partition: Sendable {
  typealias Machine = LeaderMachine<Waiter>
  typealias Follower = FollowerMachine

  struct State: Sendable {
    var log: PartitionLog
    /// While it is detached, `log` is a stale copy.
    var attachment: LogAttachment = LogAttachment()
    var replica: ReplicaState<Waiter>
    var leaderTimer: LeaderTimer = LeaderTimer()
    var outbox: EffectOutbox<Follower.Effect> = EffectOutbox()
    var sampler: CommitSampler
    var traffic: PartitionTraffic = PartitionTraffic()
    /// The jobs whose next run visits this partition. See `ChangedPartitions`.
    var listedJobs: PeriodicJobs = .all
    /// Appends that the disk refused.
    var appendFailures: FailureStreak = FailureStreak()
    private(set) var settings: PartitionSettings
    private(set) var quotas: ReplicaQuotas
    /// The replicas that a repair adds. They are under the quotas.
    var repairTargets: [NodeID] = [] { didSet { if self.repairTargets != oldValue { self.updateQuotas() } } }

    var reader: PartitionReader.State = .init()
    var watchers: FetchWatchers = FetchWatchers()
    var leaderWriter: LeaderLogWriter.State = .init()
    var followerWriter: FollowerLogWriter.State = .init()
    var transactions: PartitionTransactions.State = .init()
    var flusher: PartitionFlusher.State = .init()
    var tiering: PartitionTiering.State = .init()
    var mirror: MirrorTruncation.State = .init()
    var logStart: LogStartRecorder.State
    var expiry: PendingExpiry = PendingExpiry()
    var unsynced: UnsyncedTopics.PartitionState = .init()

    init(log: PartitionLog, replica: ReplicaState<Waiter>, settings: PartitionSettings, sampler: CommitSampler) {
      self.log = log
      self.replica = replica
      self.sampler = sampler
      self.logStart = LogStartRecorder.State(log)
      self.settings = settings
      self.quotas = settings.quotas(of: log.topicPartition.partition, on: replica.leader.node)
    }

    var role: PartitionRole { self.replica.role }
    /// Up to where this replica may show the log to consumers.
    var highWatermark: Offset { self.replica.highWatermark }
    /// Whether this broker leads or follows: while it does, nothing ends that waits here.
    var isInService: Bool { self.log.state == .online && !self.hasFailed && (self.role == .follower || self.replica.isActiveLeader) }
    /// What is copied here counts against the quota.
    var isHeldToQuota: Bool {
      self.quotas.throttlesFollower(isInSync: self.replica.isInSync, isBehind: self.replica.follower?.isBehind == true)
    }
    /// The log's disk failed: there is no way back into service.
    var hasFailed: Bool { self.replica.hasFailed }

    /// Where the log stands, for the machine of the next role.
    func positions(highWatermark: Offset) -> LogPositions {
      LogPositions(
        logStartOffset: self.log.logStartOffset, logEndOffset: self.log.logEndOffset, flushedOffset: self.log.flushedOffset,
        highWatermark: highWatermark)
    }

    /// Up to where a reader of committed records may read.
    mutating func lastStableOffset() throws(StorageError) -> Offset {
      let highWatermark = self.highWatermark
      return try self.log.firstUnstableOffset(highWatermark: highWatermark).map { min($0, highWatermark) } ?? highWatermark
    }

    /// The machines are told separately.
    mutating func configure(_ settings: PartitionSettings) {
      self.settings = settings
      self.log.config = settings.log
      self.updateQuotas()
    }

    private mutating func updateQuotas() {
      self.quotas = self.settings.quotas(
        of: self.log.topicPartition.partition, on: self.replica.leader.node, repairTargets: self.repairTargets)
    }
  }

  /// What a step brought about, to be carried out once the lock is released.
  struct Effects: Sendable {
    var leader: [Machine.Effect] = []
    var follower: [Follower.Effect] = []
    /// The log went out of service.
    var failure: StorageError?
    /// The disk refused an append.
    var appendFailure: StorageError?
    /// `FollowerLogWriter` has deferred an append.
    var defersAppend = false
  }

  let topicPartition: TopicPartition
  let topicID: KafkaUUID
  let node: NodeID
  let environment: any Environment
  let surroundings: PartitionSurroundings
  let events: any BrokerEvents
  let state: Mutex<State>
  /// Held while the log is detached. Only work lanes take it, and before `state`.
  let detaching = Mutex<Void>(())

  var key: TopicIDPartition { TopicIDPartition(self.topicID, self.topicPartition.partition) }

  /// A replica that has no role yet: `apply` gives it one.
  init(
    topicID: KafkaUUID, log: PartitionLog, image: PartitionImage, settings: PartitionSettings,
    checkpointedHighWatermark: Offset?, surroundings: PartitionSurroundings
  ) {
    self.topicPartition = log.topicPartition
    self.topicID = topicID
    self.node = surroundings.node
    self.environment = surroundings.environment
    self.surroundings = surroundings
    self.events = surroundings.events
    var (settings, unsynced): (PartitionSettings, UnsyncedTopics.PartitionState) = (settings, .init())
    surroundings.unsyncedTopics.restrict(&settings, of: topicID, &unsynced)
    let positions = LogPositions(
      logStartOffset: log.logStartOffset, logEndOffset: log.logEndOffset, flushedOffset: log.flushedOffset,
      highWatermark: checkpointedHighWatermark ?? log.logStartOffset)
    let now = surroundings.environment.now()
    // It leads nothing, so that it has to be told that it does.
    var registration = PartitionRegistration(image)
    (registration.leader, registration.leaderEpoch) = (surroundings.node, .unknown)
    registration.partitionEpoch = PartitionEpoch(-1)
    var leader = Machine(node: surroundings.node, registration: registration, settings: settings.leader, log: positions, now: now)
    var none: [Machine.Effect] = []
    leader.handle(.resigned(.notLeaderOrFollower), now: now, lease: .none, into: &none)
    var follower = Follower(
      node: surroundings.node, settings: settings.follower, log: positions, lastEpoch: Self.lastEpoch(log),
      storedLogStartOffset: log.checkpointedLogStart)
    Self.injectMutant(into: &leader, surroundings.environment)
    Self.injectMutant(into: &follower, surroundings.environment)
    let replica = ReplicaState(follower: follower, resignedLeader: leader)
    let sampler = CommitSampler(surroundings.directory.commitLatencies)
    var state: State = State(log: log, replica: replica, settings: settings, sampler: sampler)
    state.unsynced = unsynced
    self.state = Mutex(state)
  }

  static func injectMutant(into leader: inout Machine, _ environment: any Environment) {
    #if APUS_MUTANTS
      leader.mutant = environment.mutant.flatMap { Mutant(rawValue: $0) }
    #endif
  }

  static func injectMutant(into follower: inout Follower, _ environment: any Environment) {
    #if APUS_MUTANTS
      follower.mutant = environment.mutant.flatMap { Mutant(rawValue: $0) }
    #endif
  }

  /// A changed configuration takes effect with the next append.
  ///
  /// - Parameter epoch: of the partition in the metadata that has these settings, if the partition has yet to be told of it.
  func configure(_ settings: PartitionSettings, in epoch: PartitionEpoch? = nil) {
    self.configure(in: epoch) { _ in settings }
  }

  /// Applies the settings that `change` returns, if any. It runs under the lock.
  func configure(in epoch: PartitionEpoch? = nil, _ change: (inout State) -> PartitionSettings?) {
    let (isThrottled, isReleased) = self.step { state, effects -> (Bool?, Bool) in
      guard var settings = change(&state) else { return (nil, false) }
      if let epoch, state.role == .leader { self.handle(.registrationAnnounced(epoch), &state, &effects) }
      let (old, oldQuotas) = (state.settings, state.quotas)
      if old.leader.flushPolicy.durability == .written { state.unsynced.countedEnd = state.log.logEndOffset }
      self.surroundings.unsyncedTopics.restrict(&settings, of: self.topicID, &state.unsynced)
      state.configure(settings)
      PartitionTiering(self).attachIfNeeded(&state)
      switch state.role {
      case .leader: if old.leader != settings.leader { self.handle(.settingsChanged(settings.leader), &state, &effects) }
      case .follower: if old.follower != settings.follower { self.handle(.settingsChanged(settings.follower), &state, &effects) }
      }
      let wasThrottled = oldQuotas.throttlesFollower(isInSync: state.replica.isInSync, isBehind: state.replica.follower?.isBehind == true)
      return (state.isHeldToQuota == wasThrottled ? nil : state.isHeldToQuota, oldQuotas.throttlesLeader && !state.quotas.throttlesLeader)
    }
    if isReleased { self.surroundings.leaderThrottle.release() }
    if let isThrottled { self.surroundings.fetchers.throttle(self, isThrottled) }
  }

  var highWatermark: Offset { self.state.withLock { $0.highWatermark } }
  var logEndOffset: Offset { self.state.withLock { $0.log.logEndOffset } }
  /// Bytes of records on disk.
  var byteCount: Int64 { self.state.withLock { $0.log.byteCount } }
  /// Whether the log was taken out of service by its disk.
  var hasFailed: Bool { self.state.withLock { $0.hasFailed } }
  var isDeleted: Bool { self.state.withLock { $0.log.state == .deleted } }
  /// Whether a thread is still running this partition's effects.
  var isDelivering: Bool { self.state.withLock { $0.outbox.isDelivering } }

  // MARK: - Stepping

  /// Runs `body` under the lock, then what it brought about.
  func step<Result: Sendable>(_ body: (inout State, inout Effects) -> Result) -> Result {
    let (result, effects) = self.decide(body)
    self.carryOut(effects)
    return result
  }

  /// Runs `body` under the lock. What it brought about is left to the caller, who gives it to `carryOut` once he holds no lock of his own:
  /// a commit may end in a call that takes the same one.
  func decide<Result: Sendable>(_ body: (inout State, inout Effects) -> Result) -> (Result, Effects) {
    self.state.withLock { state in
      var effects = Effects()
      let result = body(&state, &effects)
      self.noteChange(&state)
      if !state.watchers.entries.isEmpty { PartitionWatching(self).notifyIfChanged(&state, &effects) }
      if !effects.follower.isEmpty { state.outbox.add(effects.follower) }
      return (result, effects)
    }
  }

  func carryOut(_ effects: Effects) {
    if !effects.leader.isEmpty { self.perform(effects.leader) }
    if !effects.follower.isEmpty { self.deliver() }
    if effects.defersAppend { FollowerLogWriter(self).startDeferredAppend() }
    if let failure = effects.failure { self.fail(failure) }
    if let failure = effects.appendFailure { self.noteAppendFailure(failure) }
  }

  /// Steps the leader.
  func handle(_ input: Machine.Input, _ state: inout State, _ effects: inout Effects) {
    let now = self.environment.now()
    state.replica.handle(input, now: now, lease: self.surroundings.lease.current, into: &effects.leader)
    if state.sampler.isSampling {
      let highWatermark = state.replica.leader.resignation == nil ? state.replica.leader.highWatermark : nil
      state.sampler.observe(input, highWatermark: highWatermark, now: now)
    }
    if state.log.hasRecentEnds { self.noteTransactions(&state, &effects) }
    if let deadline = state.replica.leader.nextDeadline { self.arm(deadline, &state) }
  }

  /// Tells the leader where the first transaction begins that is not decided, if that is news to it.
  func noteTransactions(_ state: inout State, _ effects: inout Effects) {
    guard state.role == .leader else { return }
    let first: Offset?
    // A snapshot that cannot be read now is asked for again by the next reader.
    do throws(StorageError) { first = try state.log.firstUnstableOffset(highWatermark: state.highWatermark) } catch { return }
    if first == state.replica.leader.firstUnstableOffset { return }
    let (now, lease) = (self.environment.now(), self.surroundings.lease.current)
    state.replica.handle(.firstUnstableOffsetChanged(first), now: now, lease: lease, into: &effects.leader)
  }

  private func perform(_ effects: [Machine.Effect]) {
    for effect in effects {
      switch effect {
      // Readers see it in the state; those who wait have effects of their own.
      case .highWatermarkAdvanced: continue
      case .requestFlush: self.surroundings.directory.syncer.request(self)
      case .acknowledge(.produce(let produce, let place)): produce.note(.none, at: place)
      case .fail(.produce(let produce, let place), let code): produce.note(code, at: place)
      case .acknowledge(.commit(let wait)): wait.settle(.none)
      case .fail(.commit(let wait), let code): wait.settle(code)
      case .wake(.fetch(let fetch, let place)): fetch.wake(place)
      case .wake(.follower(let session, let place)): session.wake(place)
      case .propose(let proposal): self.surroundings.proposals.propose(proposal, for: self)
      case .awaitLease:
        self.surroundings.leaseWaits.add(self) {
          // The clock first: a lease that is renewed after it was read finds this partition among those that wait.
          let now = self.environment.now()
          return self.surroundings.lease.current.isLive(at: now)
        }
      case .trace(let event): self.tell(event)
      case .acknowledge(.fetch), .acknowledge(.follower), .fail(.fetch, _), .fail(.follower, _), .wake(.produce), .wake(.commit):
        invariant(false, "a waiter was told what it did not wait for")
      }
    }
  }

  /// Reports what a machine tells of itself, but for what the broker's own events say.
  func tell(_ event: ReplicationEvent) {
    switch event {
    case .tookLeadership: return
    case .resigned(_, successor: nil), .stoppedFollowing(.notLeaderOrFollower), .stoppedFollowing(.unknownTopicOrPartition): return
    default: self.events.record(.replica(self.topicPartition, event))
    }
  }

  // MARK: - Leaving service

  /// Takes the partition out of service after its disk failed: produces are refused, records that are known to be durable stay readable.
  ///
  /// - Parameter isToldOfAll: the whole directory failed, and that is said once.
  func fail(_ error: StorageError, isToldOfAll: Bool = false) {
    let isNews = self.step { state, effects in
      state.log.takeOffline(error.description)
      if state.hasFailed { return false }
      self.end(.kafkaStorageError, &state, &effects)
      return true
    }
    if isNews, !isToldOfAll { self.events.record(.partitionOffline(self.topicPartition, cause: error)) }
    // Also where another failure came first, for it may have been one that says nothing of the disk.
    self.surroundings.directory.health.report(error, of: self.key)
  }

  /// A write that was undone leaves the partition in service: room may come back. One that could not be undone does not.
  func noteAppendFailure(_ error: StorageError) {
    let isOnline = self.state.withLock { $0.log.state == .online } && !error.isDeviceFailureOnOpen
    if isOnline, error.isNotFound {
      // Somebody has removed its files. Only a start can judge what is left. The other logs of the directory go on.
      self.fail(.offline(path: self.topicPartition.description, reason: error.description))
      return self.surroundings.directory.health.withdraw(self.key, canPass: false)
    }
    if isOnline { self.events.record(.appendRefused(self.topicPartition, cause: error)) } else { self.fail(error) }
  }

  /// A checkpoint that could not be written is tried again. Where a sync of it failed, another would return without having done it.
  func failIfUnsynced(_ error: DiskError) {
    if self.state.withLock({ $0.log.hasFailedSync }) { self.fail(.disk(error)) }
  }

  /// Ends all waiting because the partition goes away or the broker stops.
  func resign(_ code: ErrorCode) {
    self.step { state, effects in
      if !state.hasFailed { self.end(code, &state, &effects) }
    }
  }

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
      try log.closeCleanly(isShutdown: !isToMove)
    } finish: { _, error, _, _ in
      failure = error
    }
    if let failure { throw failure }
  }

  /// Ends the partition's service and removes its log. The directory is renamed when this returns. Blocks, without the partition's lock.
  ///
  /// - Parameter code: what those are told who wait for it.
  func delete(id: KafkaUUID, telling code: ErrorCode) throws(StorageError) -> DirectoryRemoval {
    self.resign(code)
    let removal = try self.withAttachedLog { state throws(StorageError) in try state.log.delete(id: id) }
    try removal.mark(writesCheckpoints: false)
    return removal
  }

  var ending: PartitionEnding? {
    self.state.withLock { state in
      var ending: PartitionEnding? = state.replica.ending
      ending?.transactions = (state.replica.leader.epoch, state.transactions)
      return ending
    }
  }

  var hasProposed: Bool { self.state.withLock { $0.replica.leader.hasProposed } }

  private func end(_ code: ErrorCode, _ state: inout State, _ effects: inout Effects) {
    state.replica.end(proposalLifetime: state.settings.leader.proposalLifetime, now: self.environment.now())
    self.handle(.stopped(code), &state, &effects)
    self.handle(.resigned(code), &state, &effects)
    self.surroundings.proposals.withdraw(self.key)
  }

  // MARK: - Waiting for commits

  /// Where something ended that this replica wrote as the leader.
  struct WrittenEnd: Sendable {
    var offset: Offset
    fileprivate var followings: UInt64
    init(_ offset: Offset, _ state: State) { (self.offset, self.followings) = (offset, state.replica.followings) }
  }

  /// Somebody waits for what was written to be committed.
  var isAwaitingCommit: Bool { self.state.withLock { $0.role == .leader && $0.replica.leader.isAwaitingCommit } }

  /// Tells `waiter` when all up to `end` is committed, or that it may not be.
  func awaitCommit(_ waiter: Waiter, _ end: WrittenEnd) {
    self.step { state, effects in
      // Another has led meanwhile, and what is there now may be that one's.
      guard state.replica.followings == end.followings else { return effects.leader.append(.fail(waiter, .notLeaderOrFollower)) }
      self.handle(.awaitCommit(waiter, requiredOffset: end.offset), &state, &effects)
    }
  }

  /// Like `awaitCommit`, but the whole ISR must also have synced it, whatever the flush policy.
  func awaitSync(_ end: WrittenEnd, _ done: @escaping @Sendable (ErrorCode) -> Void) {
    let committed: CommitWait = CommitWait { code in
      guard code == .none else { return done(code) }
      self.step { state, effects in
        let waiter: Waiter = .commit(CommitWait(done))
        guard state.replica.followings == end.followings else { return effects.leader.append(.fail(waiter, .notLeaderOrFollower)) }
        self.handle(Machine.Input.awaitSync(waiter, offset: end.offset), &state, &effects)
      }
    }
    self.awaitCommit(.commit(committed), end)
  }

  func cancelCommit(_ waiter: Waiter) {
    self.step { state, effects in self.handle(.cancelCommit(waiter), &state, &effects) }
  }

  /// Fails every produce that waits for its commit.
  func failPendingCommits() { self.step { state, effects in state.replica.failPendingCommits(into: &effects.leader) } }

  // MARK: - Waiting fetches

  /// Wakes `waiter` when there is something for the follower at or after `offset`, or other offsets that it should know.
  ///
  /// - Parameter yields: does nothing, and returns false, if another fetch of this follower is waiting. Otherwise that one is woken.
  func awaitFollowerFetch(_ waiter: Waiter, _ node: NodeID, from offset: Offset, yields: Bool) -> Bool {
    self.step { state, effects -> Bool in
      // It may wait here already, and would wake itself.
      self.handle(Machine.Input.cancelFetch(waiter), &state, &effects)
      if yields, state.replica.leader.hasWaitingFetch(of: node) { return false }
      self.handle(Machine.Input.awaitFollowerFetch(waiter, node, from: offset), &state, &effects)
      return true
    }
  }

  func cancelFetch(_ waiter: Waiter) {
    self.step { state, effects in self.handle(Machine.Input.cancelFetch(waiter), &state, &effects) }
  }

  // MARK: - Waiting for deletions

  /// Where the log starts on every replica that lives or could be elected.
  var lowWatermark: Offset { self.state.withLock { $0.replica.leader.lowWatermark } }

  func awaitLowWatermark(_ waiter: Waiter, _ offset: Offset) {
    self.step { state, effects in self.handle(Machine.Input.awaitLowWatermark(waiter, offset: offset), &state, &effects) }
  }

  func cancelLowWatermark(_ waiter: Waiter) {
    self.step { state, effects in self.handle(Machine.Input.cancelLowWatermark(waiter), &state, &effects) }
  }
}
