import Base
import Model

/// What a follower takes from the configuration.
public struct FollowerSettings: Hashable, Sendable {
  public var flushPolicy: FlushPolicy
  /// `replica.fetch.backoff.ms`: the first wait after an error; doubled by each that follows, up to `backoffMax`.
  public var backoff: Duration
  public var backoffMax: Duration
  /// `unclean.leader.election.enable`: whoever set it has decided that committed records may be lost.
  public var allowsUncleanTruncation: Bool

  public init(
    flushPolicy: FlushPolicy, backoff: Duration = .milliseconds(50), backoffMax: Duration = .seconds(1),
    allowsUncleanTruncation: Bool = false
  ) {
    self.flushPolicy = flushPolicy
    self.backoff = backoff
    self.backoffMax = backoffMax
    self.allowsUncleanTruncation = allowsUncleanTruncation
  }
}

/// From where a follower asks next: one partition of a Fetch request.
public struct FetchPosition: Hashable, Sendable {
  public var currentLeaderEpoch: LeaderEpoch
  /// The end of what the follower holds durably.
  public var fetchOffset: Offset
  /// The epoch of the record before `fetchOffset`; `.unknown` where there is none.
  public var lastFetchedEpoch: LeaderEpoch
  public var logStartOffset: Offset
  /// With read-ahead: the follower has appended all that it was sent, and the leader is to go on after that.
  public var isContinuation: Bool = false
  /// The end of what the follower has synced, if that is below `fetchOffset`.
  public var syncedOffset: Offset?

  public init(currentLeaderEpoch: LeaderEpoch, fetchOffset: Offset, lastFetchedEpoch: LeaderEpoch, logStartOffset: Offset) {
    self.currentLeaderEpoch = currentLeaderEpoch
    self.fetchOffset = fetchOffset
    self.lastFetchedEpoch = lastFetchedEpoch
    self.logStartOffset = logStartOffset
  }
}

/// What a follower is about.
public enum FollowerPhase: Hashable, Sendable {
  /// There is no leader to follow.
  case idle
  case fetching
  case askingOffsets
  /// The leader's log contradicts what is committed here.
  case halted(truncationTo: Offset)
  case failed
}

/// A follower of one partition: what it asks the leader for, where its log parts from the leader's, and what it may show to consumers.
///
/// **The fetch offset is the durable end.** With `flush.policy=fsync` the offset that a follower names says what survives a loss of
/// power, in Kafka's own Fetch and to a leader of either make. The request that reports a flush is the one that asks on, so reading pauses
/// for the time of a flush, unless the leader reads ahead.
///
/// **Read-ahead** (`ReadAheadWindow`): the leader goes on after what it has sent, and each response says where its records begin and end.
/// The follower appends only a response that begins at its log end. After any other it waits until its log is durable, and names a
/// position that is no continuation.
///
/// **Truncation is by leader epoch** (KIP-101, KIP-279, in the way of KIP-595): each fetch names the epoch of its last record, a leader
/// whose log differs answers with the end of the newest epoch it shares, and the follower cuts and asks again until they agree. It never
/// cuts to its high watermark, which is only what it has heard, and never below it unless records were given up on purpose.
///
/// ```
/// idle -> fetching <-> asking for the leader's offsets
///          fetching -> halted (truncation refused) -> fetching (allowed, or a newer leader)
/// any -> idle (no leader, fenced), any -> failed (the disk)
/// logStartOffset <= highWatermark <= durable end <= logEndOffset   while following
/// ```
public struct FollowerMachine: Sendable {
  public enum Input: Sendable {
    /// The metadata log says something of this partition, whose leader is another broker or none. Older than what is known: ignored.
    case registrationChanged(PartitionRegistration)
    /// The leader answered a fetch.
    case answered(FetchAnswer)
    /// The records of `append` are in the log, the last of them from `lastEpoch`.
    case appended(endOffset: Offset, lastEpoch: LeaderEpoch)
    /// The records of `append` were refused, or a cut has failed; the log is as before.
    case appendFailed(ErrorCode)
    /// The disk was full and has room again.
    case thereIsRoom
    /// The log was cut as `truncate` said.
    case truncated(endOffset: Offset, lastEpoch: LeaderEpoch)
    /// The log was emptied as `restart` said.
    case restarted(at: Offset)
    /// The log has these records in the object store, and none on disk.
    case skippedRemoteLog(Range<Offset>, lastEpoch: LeaderEpoch)
    case flushBegan
    /// Everything below `offset` of the log as it is now was synced. A flush that began before a truncation says nothing of what came
    /// after.
    case flushed(upTo: Offset)
    /// Records below `offset` were deleted.
    case logStartAdvanced(to: Offset)
    /// The log starts at this offset or later, also after a crash.
    case logStartStored(Offset)
    /// The leader answered `askLeaderOffsets`.
    indirect case leaderOffsetsLearned(LeaderOffsets)
    case settingsChanged(FollowerSettings)
    /// The log has gaps from compaction, and may lack the records that replaced them. Comes before the news of an unclean election.
    case copyFoundIncomplete
    /// This broker is to lead, or the replica goes away, or its disk failed.
    case stopped(ErrorCode)
  }

  public enum Effect: Equatable, Sendable {
    /// Ask the leader from here, not before `notBefore`. Replaces an earlier position.
    case fetch(FetchPosition, notBefore: Instant?)
    /// Do not ask any more.
    case stopFetching
    /// Append the records of the answer just handled, then give `appended` or `appendFailed`.
    case append
    /// Cut the log to end at `offset`, then give `truncated`.
    case truncate(to: Offset)
    /// Remove all records and begin at `offset`, then give `restarted`.
    case restart(at: Offset)
    /// Remove all records and begin at the leader's local segments, then give `skippedRemoteLog`.
    indirect case skipRemoteLog(LocalLogStart)
    /// Delete records below `offset`, then give `logStartAdvanced`.
    case advanceLogStart(to: Offset)
    /// Ask the leader where its log begins and ends, not before `notBefore`.
    case askLeaderOffsets(LeaderEpoch, notBefore: Instant?)
    /// The log should be flushed soon. Given once for all appends before the next `flushBegan`.
    case requestFlush
    case highWatermarkAdvanced(to: Offset)
    case trace(ReplicationEvent)
  }

  public let node: NodeID
  public internal(set) var phase = FollowerPhase.idle
  public internal(set) var leader: NodeID
  public internal(set) var epoch: LeaderEpoch
  public internal(set) var partitionEpoch: PartitionEpoch
  public internal(set) var uncleanLeaderEpoch = LeaderEpoch.unknown
  public internal(set) var settings: FollowerSettings
  public internal(set) var log: LogPositions
  /// The epoch of the last record; `.unknown` if there is none.
  public internal(set) var lastEpoch: LeaderEpoch
  /// What the leader last said; ours is the smaller of it and what we hold.
  var leaderHighWatermark = Offset.unknown
  var leaderLogStartOffset = Offset.zero
  var flushIsRequested = false
  /// The leader waits for a sync that this replica's own flush policy does not ask for, up to this offset.
  var owedSyncEnd: Offset?
  /// The leader is told no later log start offset, because a crash would bring back the records above this one.
  var storedLogStartOffset: Offset
  var tombstones: MissedTombstoneRule = MissedTombstoneRule()
  public internal(set) var leaderCompaction: LeaderCompaction = LeaderCompaction()
  /// Where the leader reads on, if it reads ahead and no response was dropped. Beyond the log's end while an append is under way.
  var leaderReadOffset: Offset?
  /// The end of the first append in `lastEpoch`. Every offset from here on follows a record of that epoch.
  var lastEpochKnownFrom: Offset = .zero
  /// After the last error; nil if there was an answer without one since.
  var lastWait: Duration?
  /// The end of that wait, if the log was not durable when it began.
  var retryAt: Instant?
  /// Producers wait for this replica.
  var isInSync = false
  /// In the ISR or the ELR. The controller relies on its log end offset.
  public private(set) var isElectable: Bool = false
  /// The log is emptied before the next fetch, because the leader may never have had the records that would fill its gaps.
  var copiesAgain: Bool = false
  /// This leader has accepted a fetch position, and the log matches its own up to there.
  var isCompared: Bool = false
  /// A truncation or a restart is not done yet. Nothing is fetched or appended meanwhile, since it would be removed too.
  var isCutting: Bool = false
  var cutCause = ReplicationEvent.TruncationCause.beyondLeaderEnd
  #if APUS_MUTANTS
    public var mutant: Mutant?
  #else
    var mutant: Mutant? { nil }
  #endif

  /// A replica that follows nobody yet: `registrationChanged` comes next.
  ///
  /// - Parameter storedLogStartOffset: nil if the log stores each new start before it reports `logStartAdvanced`.
  public init(node: NodeID, settings: FollowerSettings, log: LogPositions, lastEpoch: LeaderEpoch, storedLogStartOffset: Offset? = nil) {
    self.storedLogStartOffset = storedLogStartOffset ?? Offset(.max)
    invariant(log.isOrdered, "a log out of order: \(log)")
    self.node = node
    self.settings = settings
    self.log = log
    self.lastEpoch = lastEpoch
    self.leader = .none
    self.epoch = .unknown
    self.partitionEpoch = PartitionEpoch(-1)
  }

  public mutating func handle(_ input: Input, now: Instant, into effects: inout [Effect]) {
    defer { invariant(self.log.isOrdered, "a log out of order: \(self.log)") }
    switch input {
    case .registrationChanged(let registration): self.change(to: registration, into: &effects)
    case .answered(let answer): self.conclude(answer, now, into: &effects)
    case .appended(let endOffset, let lastEpoch): self.append(to: endOffset, lastEpoch, into: &effects)
    case .appendFailed(let error):
      (self.leaderReadOffset, self.isCutting) = (nil, false)
      // The records came over the network for nothing, and will again. Where nobody waits for them there is time.
      self.backOff(error, waitMax: self.isInSync ? nil : max(self.settings.backoffMax, .seconds(30)), now, into: &effects)
    case .thereIsRoom:
      guard self.lastWait != nil else { break }
      self.lastWait = nil
      self.resume(into: &effects)
    case .truncated(let endOffset, let lastEpoch): self.truncate(to: endOffset, lastEpoch, into: &effects)
    case .restarted(let offset): self.restart(at: offset, logStartOffset: offset, .unknown, into: &effects)
    case .skippedRemoteLog(let offsets, let lastEpoch):
      self.restart(at: offsets.upperBound, logStartOffset: offsets.lowerBound, lastEpoch, into: &effects)
    case .flushBegan: self.flushIsRequested = false
    case .flushed(let offset): self.flush(upTo: offset, into: &effects)
    case .logStartAdvanced(let offset): self.advanceLogStart(to: offset, into: &effects)
    case .logStartStored(let offset):
      let reported: Offset = self.position.logStartOffset
      self.storedLogStartOffset = offset
      if self.position.logStartOffset > reported { self.resume(into: &effects) }
    case .leaderOffsetsLearned(let offsets): self.compare(offsets, now, into: &effects)
    case .settingsChanged(let settings):
      self.settings = settings
      self.requestFlushIfNeeded(into: &effects)
      self.advanceHighWatermark(into: &effects)
      if case .halted(let offset) = self.phase, settings.allowsUncleanTruncation {
        self.cut(to: offset, self.cutCause, isAllowed: true, into: &effects)
      } else {
        self.resume(into: &effects)
      }
    case .copyFoundIncomplete: self.copiesAgain = true
    case .stopped(let error): self.stop(error, into: &effects)
    }
  }

  // MARK: - Queries

  /// Up to where this replica holds the log in the sense of its flush policy.
  public var durableEnd: Offset { self.log.durableEnd(self.settings.flushPolicy.durability) }

  /// There is more to copy than what is produced now: it does not hold what the leader says is committed, or has not heard of it yet.
  public var isBehind: Bool { self.leaderHighWatermark == .unknown || self.log.logEndOffset < self.leaderHighWatermark }

  /// What `replication-offset-checkpoint` is to hold.
  public var checkpointedHighWatermark: Offset { self.log.highWatermark }

  /// Why a consumer's fetch at `offset` is not served here (KIP-392). A replica behind the leader does not know what is committed beyond
  /// its own watermark; the consumer asks again, or asks the leader. DeleteRecords may not have waited for a replica that is out of the
  /// ISR, and one without a lease cannot know whether it is.
  public func refusal(ofConsumerAt offset: Offset, currentLeaderEpoch: LeaderEpoch, hasLease: Bool = true) -> ErrorCode? {
    if self.phase == .idle || self.phase == .failed { return self.phase == .failed ? .kafkaStorageError : .notLeaderOrFollower }
    if currentLeaderEpoch != .unknown, currentLeaderEpoch != self.epoch {
      return currentLeaderEpoch < self.epoch ? .fencedLeaderEpoch : .unknownLeaderEpoch
    }
    guard self.isInSync, hasLease else { return .notLeaderOrFollower }
    if offset < self.log.logStartOffset || offset > self.log.logEndOffset { return .offsetOutOfRange }
    return offset > self.log.highWatermark ? .offsetNotAvailable : nil
  }

  // MARK: - Whom to follow

  private mutating func change(to registration: PartitionRegistration, into effects: inout [Effect]) {
    guard registration.isNewer(than: self.epoch, self.partitionEpoch), self.phase != .failed else { return }
    invariant(registration.leader != self.node, "node \(self.node) is to follow itself")
    let isNewLeader = registration.leaderEpoch > self.epoch
    self.partitionEpoch = registration.partitionEpoch
    self.uncleanLeaderEpoch = registration.uncleanLeaderEpoch
    self.isInSync = registration.inSyncReplicas.contains(self.node)
    self.isElectable = self.isInSync || registration.eligibleLeaderReplicas.contains(self.node)
    if self.isElectable || self.uncleanLeaderEpoch <= self.lastEpoch { self.copiesAgain = false }
    guard isNewLeader else { return }
    self.epoch = registration.leaderEpoch
    self.leader = registration.leader
    self.leaderHighWatermark = .unknown
    self.leaderReadOffset = nil
    (self.isCompared, self.isCutting) = (false, false)
    self.lastWait = nil
    guard registration.leader != .none else {
      self.phase = .idle
      return effects.append(.stopFetching)
    }
    let hint = LeaderHint(node: self.leader, epoch: self.epoch)
    effects.append(.trace(.following(hint, logEndOffset: self.log.logEndOffset, highWatermark: self.log.highWatermark)))
    self.phase = .fetching
    if self.copiesAgain || self.isEmptyAfterLoss && self.log.logEndOffset > .zero {
      self.phase = .askingOffsets
      effects.append(.stopFetching)
      return effects.append(.askLeaderOffsets(self.epoch, notBefore: nil))
    }
    if self.mutant == .truncatesToHighWatermark, self.log.highWatermark < self.log.logEndOffset {
      return effects.append(.truncate(to: self.log.highWatermark))
    }
    self.resume(into: &effects)
  }

  /// An empty log has no epoch to be compared by, and since an unclean election the leader may have written anew what lies before its
  /// start. Who has come into the ISR since then was compared, and has nothing left as retention has taken it.
  var isEmptyAfterLoss: Bool { self.lastEpoch == .unknown && self.uncleanLeaderEpoch != .unknown && !self.isElectable }

  private mutating func stop(_ error: ErrorCode, into effects: inout [Effect]) {
    self.phase = error == .kafkaStorageError ? .failed : .idle
    self.leaderReadOffset = nil
    effects.append(.stopFetching)
    effects.append(.trace(.stoppedFollowing(error)))
  }

  /// Asks for what comes next, once all before it counts as held.
  mutating func resume(into effects: inout [Effect]) {
    guard self.phase == .fetching, !self.isCutting else { return }
    // The outcome of the append resumes.
    if self.isAppending { return self.requestFlushIfNeeded(into: &effects) }
    if self.durableEnd < self.log.logEndOffset, self.mutant != .claimsUnflushed { return self.requestFlushIfNeeded(into: &effects) }
    var position = self.position
    position.isContinuation = self.leaderReadOffset != nil
    effects.append(.fetch(position, notBefore: self.lastWait == nil ? nil : self.retryAt))
    self.retryAt = nil
  }

  var isAppending: Bool { self.leaderReadOffset.map { $0 > self.log.logEndOffset } ?? false }

  /// Reports a sync that later appends have overtaken. Without read-ahead the leader would send those records again.
  func reportDurableEnd(into effects: inout [Effect]) {
    guard self.phase == .fetching, self.leaderReadOffset != nil, self.durableEnd >= self.lastEpochKnownFrom else { return }
    var position = self.position
    if self.mutant != .claimsReadAhead { position.fetchOffset = self.durableEnd }
    position.syncedOffset = nil
    position.isContinuation = true
    effects.append(.fetch(position, notBefore: nil))
  }

  var position: FetchPosition {
    var position: FetchPosition = .init(
      currentLeaderEpoch: self.epoch, fetchOffset: self.log.logEndOffset, lastFetchedEpoch: self.lastEpoch,
      logStartOffset: self.log.logStartOffset)
    if self.mutant != .reportsUnstoredLogStart { position.logStartOffset = min(position.logStartOffset, self.storedLogStartOffset) }
    if self.log.flushedOffset < self.log.logEndOffset, self.mutant != .claimsUnflushed { position.syncedOffset = self.log.flushedOffset }
    return position
  }
}
