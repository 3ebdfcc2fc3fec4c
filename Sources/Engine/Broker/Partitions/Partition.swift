import Base
import Configuration
import Environment
import LogCore
import Metadata
import Model
import NIOCore
import Peers
import Records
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

  func quotas(of partition: PartitionID, on node: NodeID) -> ReplicaQuotas {
    ReplicaQuotas(
      throttlesLeader: self.throttledLeaders.contains(partition, on: node),
      throttlesFollower: self.throttledFollowers.contains(partition, on: node))
  }
}

/// One replica of a partition: its log, the machine of its role and who waits, behind one lock.
///
/// `State` consists of parts that keep their own invariants: the log, the role and its machines (`ReplicaState`), and the bookkeeping of
/// work that runs outside the lock. This class passes the machines' effects to the log and to the rest of the broker.
///
/// Whoever holds a request steps the state inline; effects run after unlocking, on the same thread. Calls do not block but for the page
/// cache, except those that say so.
final class Partition<Env: Environment>: Sendable {
  typealias Machine = LeaderMachine<Waiter<Env>>
  typealias Follower = FollowerMachine<Waiter<Env>>
  typealias File = Env.Disk.File

  struct State: Sendable {
    var log: PartitionLog<Env.Disk>
    /// While it is detached, `log` is a stale copy.
    var attachment: LogAttachment = LogAttachment()
    var replica: ReplicaState<Waiter<Env>>
    var leaderTimer: LeaderTimer = LeaderTimer()
    var outbox: EffectOutbox<Follower.Effect> = EffectOutbox()
    var deferredAppend: DeferredAppendSlot = DeferredAppendSlot()
    var flushes: FlushSchedule = FlushSchedule()
    var sequenceGaps = SequenceGaps()
    var verifications = TransactionVerifications()
    var sampler: CommitSampler
    var traffic: PartitionTraffic = PartitionTraffic()
    /// Appends that the disk refused.
    var appendFailures: FailureStreak = FailureStreak()
    /// Reads and flushes that found no descriptor for their files.
    var readFailures: FailureStreak = FailureStreak()
    var flushFailures: FailureStreak = FailureStreak()
    private(set) var settings: PartitionSettings
    private(set) var quotas: ReplicaQuotas

    init(log: PartitionLog<Env.Disk>, replica: ReplicaState<Waiter<Env>>, settings: PartitionSettings, sampler: CommitSampler) {
      self.log = log
      self.replica = replica
      self.sampler = sampler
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

    /// The machines are told separately.
    mutating func configure(_ settings: PartitionSettings) {
      self.settings = settings
      self.log.config = settings.log
      self.quotas = settings.quotas(of: self.log.topicPartition.partition, on: self.replica.leader.node)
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
    /// `State.deferredAppend` was set.
    var defersAppend = false
  }

  let topicPartition: TopicPartition
  let topicID: KafkaUUID
  let node: NodeID
  let environment: Env
  let surroundings: PartitionSurroundings<Env>
  let events: any BrokerEvents
  let state: Mutex<State>
  /// Held while the log is detached. Only work lanes take it, and before `state`.
  let detaching = Mutex<Void>(())

  var key: TopicIDPartition { TopicIDPartition(self.topicID, self.topicPartition.partition) }

  /// A replica that has no role yet: `apply` gives it one.
  init(
    topicID: KafkaUUID, log: PartitionLog<Env.Disk>, image: PartitionImage, settings: PartitionSettings,
    checkpointedHighWatermark: Offset?, surroundings: PartitionSurroundings<Env>
  ) {
    self.topicPartition = log.topicPartition
    self.topicID = topicID
    self.node = surroundings.node
    self.environment = surroundings.environment
    self.surroundings = surroundings
    self.events = surroundings.events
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
    var follower = Follower(node: surroundings.node, settings: settings.follower, log: positions, lastEpoch: Self.lastEpoch(log))
    Self.injectMutant(into: &leader, surroundings.environment)
    Self.injectMutant(into: &follower, surroundings.environment)
    let replica = ReplicaState(follower: follower, resignedLeader: leader)
    let sampler = CommitSampler(surroundings.directory.commitLatencies)
    self.state = Mutex(State(log: log, replica: replica, settings: settings, sampler: sampler))
  }

  static func injectMutant(into leader: inout Machine, _ environment: Env) {
    #if APUS_MUTANTS
      leader.mutant = environment.mutant.flatMap { Mutant(rawValue: $0) }
    #endif
  }

  static func injectMutant(into follower: inout Follower, _ environment: Env) {
    #if APUS_MUTANTS
      follower.mutant = environment.mutant.flatMap { Mutant(rawValue: $0) }
    #endif
  }

  /// A changed configuration takes effect with the next append.
  func configure(_ settings: PartitionSettings) {
    let (isThrottled, isReleased) = self.step { state, effects -> (Bool?, Bool) in
      let (old, oldQuotas) = (state.settings, state.quotas)
      state.configure(settings)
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

  /// Whether a read's failure is worth telling: one for want of a descriptor is, once.
  static func isNews(_ error: StorageError, _ state: inout State) -> Bool {
    error.isTransient ? state.readFailures.fail() : true
  }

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
      if !effects.follower.isEmpty { state.outbox.add(effects.follower) }
      return (result, effects)
    }
  }

  func carryOut(_ effects: Effects) {
    if !effects.leader.isEmpty { self.perform(effects.leader) }
    if !effects.follower.isEmpty { self.deliver() }
    if effects.defersAppend { self.environment.submit(to: self.followerLane) { self.finishDeferredAppend() } }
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

  /// Ends all waiting because the partition goes away or the broker stops.
  func resign(_ code: ErrorCode) {
    self.step { state, effects in
      if !state.hasFailed { self.end(code, &state, &effects) }
    }
  }

  var ending: PartitionEnding? { self.state.withLock { $0.replica.ending } }
  var hasProposed: Bool { self.state.withLock { $0.replica.leader.hasProposed } }

  private func end(_ code: ErrorCode, _ state: inout State, _ effects: inout Effects) {
    state.replica.end(proposalLifetime: state.settings.leader.proposalLifetime, now: self.environment.now())
    self.handle(.stopped(code), &state, &effects)
    self.handle(.resigned(code), &state, &effects)
    self.surroundings.proposals.withdraw(self.key)
  }

  // MARK: - Produce

  /// Where something ended that this replica wrote as the leader.
  struct WrittenEnd: Sendable {
    var offset: Offset
    fileprivate var followings: UInt64
    init(_ offset: Offset, _ state: State) { (self.offset, self.followings) = (offset, state.replica.followings) }
  }

  /// Where a produced batch went.
  struct Appended: Sendable {
    var baseOffset: Offset
    /// `none` where the topic has CreateTime.
    var logAppendTime: Timestamp
    var logStartOffset: Offset
    /// What `acks=all` waits for.
    var end: WrittenEnd
    var isCommitted: Bool
    /// It was there before: the producer had no answer.
    var isDuplicate: Bool
  }

  /// Appends a batch, or finds that it was appended before.
  ///
  /// - Parameters:
  ///   - proof: where the batch is part of a transaction: that the partition is, too.
  ///   - admitsStrangers: a producer whose past is not known here may begin anywhere. Not where each transaction has an epoch of its own,
  ///     and counts from 0 (KIP-890).
  func append(
    _ batch: ValidatedBatch, needsAll: Bool, proof: TransactionProof = .none, admitsStrangers: Bool = true
  ) -> Result<Appended, ApiError> {
    // A checksum that changes (LogAppendTime) is computed before the lock; it does not cover what the log itself sets.
    let header = batch.patchedHeader(baseOffset: .zero, leaderEpoch: .unknown)
    var failure: StorageError?
    let result: Result<Appended, ApiError> = self.step { state, effects in
      let (now, lease) = (self.environment.now(), self.surroundings.lease.current)
      if let refusal = state.replica.leader.refusalOfProduce(needsAll: needsAll, now: now, lease: lease) {
        return .failure(ApiError(refusal, refusal == .notEnoughReplicas ? Self.tooFewReplicas(state.replica.leader) : nil))
      }
      do throws(StorageError) {
        if header.attributes.isTransactional, let refusal = try self.refusal(of: header, proof, &state) { return .failure(refusal) }
        let appended = try self.write(header, batch.bytes, &state, admitsStrangers: admitsStrangers, now: now)
        state.appendFailures.succeed()
        state.traffic.noteProduce(byteCount: batch.bytes.readableBytes)
        if !appended.isDuplicate {
          state.sequenceGaps.close(header.producerID)
          if header.attributes.isTransactional { self.noteTransactions(&state, &effects) }
          if needsAll { state.sampler.appended(endOffset: state.log.logEndOffset, startedAt: now, now: self.environment.now()) }
          self.handle(.appended(endOffset: state.log.logEndOffset), &state, &effects)
          if let interval = state.settings.flushInterval { self.scheduleFlush(after: interval, &state) }
          if appended.didRoll { self.segmentClosed(state) }
        }
        let required = appended.lastOffset + 1
        return .success(
          Appended(
            baseOffset: appended.baseOffset, logAppendTime: batch.logAppendTime == nil ? .none : appended.maxTimestamp,
            logStartOffset: appended.logStartOffset, end: WrittenEnd(required, state),
            isCommitted: required <= state.replica.leader.highWatermark, isDuplicate: appended.isDuplicate))
      } catch {
        if error.isDeviceFailureOnOpen { state.log.takeOffline(error.description) }
        if case .disk = error, state.appendFailures.fail() || state.log.state != .online { failure = error }
        if case .offline = error { failure = error }
        if case .producer(let refusal) = error, refusal.isGap,
          state.sequenceGaps.mayClose(header.producerID, header.producerEpoch, now: now)
        {
          return .failure(ApiError(.notLeaderOrFollower, "An earlier batch from this producer has not arrived yet."))
        }
        return .failure(ApiError(error.errorCode, error.description))
      }
    }
    if let failure { self.noteAppendFailure(failure) }
    return result
  }

  /// A producer that the log does not know begins with its first batch, unless that does not come.
  private func write(
    _ header: BatchHeader, _ bytes: ByteBuffer, _ state: inout State, admitsStrangers: Bool, now: Instant
  ) throws(StorageError) -> AppendResult {
    let (epoch, time) = (state.replica.leader.epoch, self.environment.wallClock())
    do {
      return try state.log.append(header, batch: bytes, leaderEpoch: epoch, admitsStrangers: false, now: time)
    } catch {
      guard admitsStrangers, case .producer(.unknownProducer) = error,
        !state.sequenceGaps.mayClose(header.producerID, header.producerEpoch, now: now)
      else { throw error }
      return try state.log.append(header, batch: bytes, leaderEpoch: epoch, now: time)
    }
  }

  private static func tooFewReplicas(_ leader: Machine) -> String {
    "ISR size \(leader.inSyncReplicas.count) is below min.insync.replicas=\(leader.minInSyncReplicas)."
  }

  /// A write that was undone leaves the partition in service: room may come back. One that could not be undone does not.
  func noteAppendFailure(_ error: StorageError) {
    let isOnline = self.state.withLock { $0.log.state == .online } && !error.isDeviceFailureOnOpen
    if isOnline { self.events.record(.appendRefused(self.topicPartition, cause: error)) } else { self.fail(error) }
  }

  /// Somebody waits for what was written to be committed.
  var isAwaitingCommit: Bool { self.state.withLock { $0.role == .leader && $0.replica.leader.isAwaitingCommit } }

  /// Tells `waiter` when all up to `end` is committed, or that it may not be.
  func awaitCommit(_ waiter: Waiter<Env>, _ end: WrittenEnd) {
    self.step { state, effects in
      // Another has led meanwhile, and what is there now may be that one's.
      guard state.replica.followings == end.followings else { return effects.leader.append(.fail(waiter, .notLeaderOrFollower)) }
      self.handle(.awaitCommit(waiter, requiredOffset: end.offset), &state, &effects)
    }
  }

  func cancelCommit(_ waiter: Waiter<Env>) {
    self.step { state, effects in self.handle(.cancelCommit(waiter), &state, &effects) }
  }

  /// Fails every produce that waits for its commit.
  func failPendingCommits() { self.step { state, effects in state.replica.failPendingCommits(into: &effects.leader) } }

  // MARK: - Waiting fetches

  func awaitFetch(_ waiter: Waiter<Env>, from offset: Offset, isReadCommitted: Bool) {
    self.step { state, effects in
      switch state.role {
      case .follower:
        // A follower's reader of committed records waits for a marker, which comes with the watermark; unless more has become stable
        // since it read.
        var offset = offset
        if isReadCommitted, !state.attachment.isDetached, offset >= (try? Self.lastStableOffset(&state)) ?? offset {
          offset = max(offset, state.highWatermark)
        }
        self.handle(Follower.Input.awaitFetch(waiter, from: offset), &state, &effects)
      case .leader:
        if isReadCommitted { self.noteTransactions(&state, &effects) }
        self.handle(Machine.Input.awaitFetch(waiter, from: offset, seesUncommitted: !isReadCommitted), &state, &effects)
      }
    }
  }

  func cancelFetch(_ waiter: Waiter<Env>) {
    self.step { state, effects in
      // It may have begun to wait in the other role.
      self.handle(Follower.Input.cancelFetch(waiter), &state, &effects)
      self.handle(Machine.Input.cancelFetch(waiter), &state, &effects)
    }
  }
}
