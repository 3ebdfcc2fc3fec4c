import Base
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
}

/// One replica of a partition: its log, the machine of its role and who waits, behind one lock.
///
/// While this broker leads the partition its `LeaderMachine` decides. While another does, or nobody, a `FollowerMachine` does, and the
/// leader's machine is one that has resigned: it refuses, and knows who leads instead. Positions are carried from the one to the other.
///
/// Whoever holds a request steps the state inline; effects run after unlocking, on the same thread. Calls do not block but for the page
/// cache, except those that say so.
final class Partition<Env: Environment>: Sendable {
  typealias Machine = LeaderMachine<Waiter<Env>>
  typealias Follower = FollowerMachine<Waiter<Env>>
  typealias File = Env.Disk.File

  struct State: Sendable {
    var log: PartitionLog<Env.Disk>
    var leader: Machine
    /// Nil while this broker leads.
    var follower: Follower?
    /// Counts how often this replica began to follow: what it wrote as a leader before may be gone since.
    var followings: UInt64 = 0
    /// What the follower is to cut off its log, on a lane.
    var pendingCut: LogCut?
    /// Set while a lane changes the log's files without the lock. `log` is a stale copy then: see `withDetachedLog`.
    var detachment: LogDetachment?
    /// The log is being closed, or is: this replica never leads again.
    var isClosing = false
    /// Fetched records that wait for a sync on a lane.
    var deferredAppend: DeferredAppend?
    /// Effects of the follower's that are to be carried out, in their order: two threads must not swap "fetch" and "stop fetching".
    var outbox: [Follower.Effect] = []
    var isDelivering = false
    /// How it was left, once it is over.
    var ending: PartitionEnding?
    /// When the leader's timer is set for.
    var armedFor: Instant?
    var settings: PartitionSettings
    var sampler: CommitSampler
    /// Counts since the last load report.
    var traffic: LoadReport.Rates = LoadReport.Rates()
    /// The replication quotas hold for this replica, as a leader and as a follower, while it or the follower is not in sync.
    var isThrottledLeader = false
    var isThrottledFollower = false
    /// So the controller says of all replicas.
    var areAllInSync = false
    /// The controller counts this follower as in sync.
    var isInSync = false
    var isFlushScheduled = false
    var sequenceGaps = SequenceGaps()
    var verifications = TransactionVerifications()
    /// The last append was refused by the disk; said once until one succeeds.
    var isRefusingAppends = false
    /// The last read found no descriptor for its file; said once until one succeeds.
    var isRefusingReads = false
    /// The last flush had to be put off; said once until one succeeds.
    var isFlushDeferred = false
    /// A timer is set that asks for the flush that was put off.
    var isFlushRetryScheduled = false
    /// The recovery point is about to be moved behind what was synced in the background.
    var isCheckpointScheduled = false

    /// Up to where this replica may show the log to consumers.
    var highWatermark: Offset { self.follower?.log.highWatermark ?? self.leader.highWatermark }
    /// Whether this broker leads or follows: while it does, nothing ends that waits here.
    var isInService: Bool { self.log.state == .online && !self.hasFailed && (self.follower != nil || self.leader.resignation == nil) }
    /// What is copied here counts against the quota.
    var isHeldToQuota: Bool { self.isThrottledFollower && !self.isInSync && self.follower?.isBehind == true }
    /// The log's disk failed: there is no way back into service.
    var hasFailed: Bool { self.leader.resignation == .kafkaStorageError || self.follower?.phase == .failed }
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
    let follower = Follower(node: surroundings.node, settings: settings.follower, log: positions, lastEpoch: Self.lastEpoch(log))
    let sampler = CommitSampler(surroundings.directory.commitLatencies)
    self.state = Mutex(State(log: log, leader: leader, follower: follower, settings: settings, sampler: sampler))
    self.state.withLock { self.throttle(&$0) }
    #if APUS_MUTANTS
      let mutant = surroundings.environment.mutant.flatMap { Mutant(rawValue: $0) }
      self.state.withLock { state in (state.leader.mutant, state.follower!.mutant) = (mutant, mutant) }
    #endif
  }

  /// A changed configuration takes effect with the next append.
  func configure(_ settings: PartitionSettings) {
    let (isThrottled, isReleased) = self.step { state, effects -> (Bool?, Bool) in
      let old = state.settings
      state.settings = settings
      state.log.config = settings.log
      if state.follower != nil {
        if old.follower != settings.follower { self.handle(.settingsChanged(settings.follower), &state, &effects) }
      } else if old.leader != settings.leader {
        self.handle(.settingsChanged(settings.leader), &state, &effects)
      }
      let (wasThrottled, wasThrottledLeader) = (state.isHeldToQuota, state.isThrottledLeader)
      self.throttle(&state)
      return (state.isHeldToQuota == wasThrottled ? nil : state.isHeldToQuota, wasThrottledLeader && !state.isThrottledLeader)
    }
    if isReleased { self.surroundings.leaderThrottle.release() }
    if let isThrottled { self.surroundings.fetchers.throttle(self, isThrottled) }
  }

  private func throttle(_ state: inout State) {
    let id = self.topicPartition.partition
    state.isThrottledLeader = state.settings.throttledLeaders.contains(id, on: self.node)
    state.isThrottledFollower = state.settings.throttledFollowers.contains(id, on: self.node)
  }

  /// Whether a read's failure is worth telling: one for want of a descriptor is, once.
  static func isNews(_ error: StorageError, _ state: inout State) -> Bool {
    guard error.isTransient else { return true }
    defer { state.isRefusingReads = true }
    return !state.isRefusingReads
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
      if !effects.follower.isEmpty { state.outbox += effects.follower }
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
    state.leader.handle(input, now: now, lease: self.surroundings.lease.current, into: &effects.leader)
    if state.sampler.isSampling {
      state.sampler.observe(input, highWatermark: state.leader.resignation == nil ? state.leader.highWatermark : nil, now: now)
    }
    if state.log.hasRecentEnds { self.noteTransactions(&state, &effects) }
    if let deadline = state.leader.nextDeadline { self.arm(deadline, &state) }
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

  var ending: PartitionEnding? { self.state.withLock { $0.ending } }
  var hasProposed: Bool { self.state.withLock { $0.leader.hasProposed } }

  private func end(_ code: ErrorCode, _ state: inout State, _ effects: inout Effects) {
    state.pendingCut = nil
    let proposalEnd = state.leader.hasProposed ? self.environment.now() + state.settings.leader.proposalLifetime : state.ending?.proposalEnd
    state.ending = PartitionEnding(partitionEpoch: state.leader.partitionEpoch, proposalEnd: proposalEnd)
    if state.follower != nil { self.handle(.stopped(code), &state, &effects) }
    self.handle(.resigned(code), &state, &effects)
    self.surroundings.proposals.withdraw(self.key)
  }

  // MARK: - Produce

  /// Where something ended that this replica wrote as the leader.
  struct WrittenEnd: Sendable {
    var offset: Offset
    fileprivate var followings: UInt64
    init(_ offset: Offset, _ state: State) { (self.offset, self.followings) = (offset, state.followings) }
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
      if let refusal = state.leader.refusalOfProduce(needsAll: needsAll, now: now, lease: lease) {
        return .failure(ApiError(refusal, refusal == .notEnoughReplicas ? Self.tooFewReplicas(state.leader) : nil))
      }
      do throws(StorageError) {
        if header.attributes.isTransactional, let refusal = try self.refusal(of: header, proof, &state) { return .failure(refusal) }
        let appended = try self.write(header, batch.bytes, &state, admitsStrangers: admitsStrangers, now: now)
        state.isRefusingAppends = false
        state.traffic.bytesIn &+= Int64(batch.bytes.readableBytes)
        state.traffic.requests &+= 1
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
            isCommitted: required <= state.leader.highWatermark, isDuplicate: appended.isDuplicate))
      } catch {
        if error.isDeviceFailureOnOpen { state.log.takeOffline(error.description) }
        if case .disk = error, !state.isRefusingAppends || state.log.state != .online {
          state.isRefusingAppends = true
          failure = error
        }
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
    let (epoch, time) = (state.leader.epoch, self.environment.wallClock())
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
  var isAwaitingCommit: Bool { self.state.withLock { $0.follower == nil && $0.leader.isAwaitingCommit } }

  /// Tells `waiter` when all up to `end` is committed, or that it may not be.
  func awaitCommit(_ waiter: Waiter<Env>, _ end: WrittenEnd) {
    self.step { state, effects in
      // Another has led meanwhile, and what is there now may be that one's.
      guard state.followings == end.followings else { return effects.leader.append(.fail(waiter, .notLeaderOrFollower)) }
      self.handle(.awaitCommit(waiter, requiredOffset: end.offset), &state, &effects)
    }
  }

  func cancelCommit(_ waiter: Waiter<Env>) {
    self.step { state, effects in self.handle(.cancelCommit(waiter), &state, &effects) }
  }

  // MARK: - Waiting fetches

  func awaitFetch(_ waiter: Waiter<Env>, from offset: Offset, isReadCommitted: Bool) {
    self.step { state, effects in
      if state.follower != nil {
        // A follower's reader of committed records waits for a marker, which comes with the watermark; unless more has become stable
        // since it read.
        var offset = offset
        if isReadCommitted, state.detachment == nil, offset >= (try? Self.lastStableOffset(&state)) ?? offset {
          offset = max(offset, state.highWatermark)
        }
        self.handle(Follower.Input.awaitFetch(waiter, from: offset), &state, &effects)
      } else {
        if isReadCommitted { self.noteTransactions(&state, &effects) }
        self.handle(Machine.Input.awaitFetch(waiter, from: offset, seesUncommitted: !isReadCommitted), &state, &effects)
      }
    }
  }

  func cancelFetch(_ waiter: Waiter<Env>) {
    self.step { state, effects in
      // It may have begun to wait in the other role.
      if state.follower != nil { self.handle(Follower.Input.cancelFetch(waiter), &state, &effects) }
      self.handle(Machine.Input.cancelFetch(waiter), &state, &effects)
    }
  }
}
