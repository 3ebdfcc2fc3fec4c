import Base
import Model
import Replication

/// What this broker does for a partition.
enum PartitionRole: Hashable, Sendable {
  /// The `LeaderMachine` decides. The role stays after it has resigned because the disk failed or the replica is going away.
  case leader
  /// Another broker leads, or none does, and a `FollowerMachine` decides.
  case follower
}

/// The role of one replica and the machines that play it. They also hold the requests that wait, each named by a `Token`.
///
/// ```
/// follower -> leader     becomeLeader
/// leader -> follower     becomeFollower, after the leader has resigned
/// ```
/// A replica starts as a follower. `leader` exists in both roles: a follower's has resigned, rejects requests and knows who leads instead.
struct ReplicaState<Token: Equatable & Sendable>: Sendable {
  // Not the payloads of an enum: each use would copy a machine.
  private(set) var role: PartitionRole = .follower
  /// Stopped and unused while the replica leads.
  private var following: FollowerMachine
  /// What a lane is to cut off a follower's log.
  private var pendingCut: LogCut?
  private(set) var leader: LeaderMachine<Token>
  /// How often the replica has gone from leader to follower. What it wrote as a leader before may be gone since.
  private(set) var followings: UInt64 = 0
  /// The log is being closed, or is closed. The replica never leads again.
  private(set) var isClosing: Bool = false
  /// Set once the replica's service has ended.
  private(set) var ending: PartitionEnding?
  /// How the replica ended whose log this one has reopened.
  private(set) var predecessor: PartitionEnding?
  /// The controller counted the replica as in sync when it last told it to follow.
  private(set) var isInSync: Bool = false
  /// The controller counts all replicas as in sync.
  private(set) var areAllInSync: Bool = false

  init(follower: FollowerMachine, resignedLeader: LeaderMachine<Token>) {
    invariant(resignedLeader.resignation != nil, "a follower's leader machine has not resigned")
    self.following = follower
    self.leader = resignedLeader
  }

  // MARK: Queries

  // Those that every request uses are inlined: a call may copy both machines.

  /// Nil in any other role. A copy that is held while the follower handles an input makes it copy its waiters.
  @inline(__always)
  var follower: FollowerMachine? { self.role == .follower ? self.following : nil }

  @inline(__always)
  var followerPhase: FollowerPhase { self.role == .follower ? self.following.phase : .idle }

  /// Leads, and has not resigned.
  @inline(__always)
  var isActiveLeader: Bool { self.role == .leader && self.leader.resignation == nil }

  /// Up to where this replica may show the log to consumers.
  @inline(__always)
  var highWatermark: Offset { self.role == .leader ? self.leader.highWatermark : self.following.log.highWatermark }

  @inline(__always)
  var epoch: LeaderEpoch { self.role == .leader ? self.leader.epoch : self.following.epoch }

  /// Who leads instead of this broker, as far as the replica has heard (KIP-951).
  var successor: LeaderHint? {
    if self.role == .leader { return self.leader.successor }
    return self.following.leader == .none ? nil : LeaderHint(node: self.following.leader, epoch: self.following.epoch)
  }

  /// The log's disk failed: there is no way back into service.
  @inline(__always)
  var hasFailed: Bool { self.leader.resignation == .kafkaStorageError || self.followerPhase == .failed }

  // MARK: Changing the role

  /// Drops the follower, which the caller has stopped, and any cut that it asked for.
  mutating func becomeLeader(_ leader: LeaderMachine<Token>) {
    invariant(self.role == .follower && !self.isClosing, "only an open follower becomes the leader")
    (self.role, self.leader, self.pendingCut) = (.leader, leader, nil)
  }

  /// Comes before the replica's first role.
  mutating func succeed(_ ending: PartitionEnding) { self.predecessor = ending }

  mutating func becomeFollower(_ follower: FollowerMachine) {
    invariant(self.role == .leader && self.leader.resignation != nil, "only a leader that has resigned becomes a follower")
    (self.role, self.following) = (.follower, follower)
    self.followings += 1
  }

  /// The controller says that another broker leads, or none. Comes before the follower hears of it.
  mutating func follow(_ registration: PartitionRegistration) {
    self.isInSync = registration.inSyncReplicas.contains(self.leader.node)
    // A new leader says again what is to be cut.
    if registration.leaderEpoch > self.following.epoch { self.pendingCut = nil }
  }

  mutating func noteReplicas(areAllInSync: Bool) { self.areAllInSync = areAllInSync }
  mutating func beginClosing() { self.isClosing = true }

  /// The replica's service ends. Comes before the machines hear of it, since the leader then drops its proposal.
  mutating func end(proposalLifetime: Duration, now: @autoclosure () -> Instant) {
    self.pendingCut = nil
    let proposalEnd = self.leader.hasProposed ? now() + proposalLifetime : self.ending?.proposalEnd
    let proposed: [NodeID] = self.leader.hasProposed ? self.leader.joiningReplicas : self.ending?.proposedReplicas ?? []
    self.ending = PartitionEnding(partitionEpoch: self.leader.partitionEpoch, proposalEnd: proposalEnd, proposedReplicas: proposed)
  }

  // MARK: The machines

  mutating func handle(
    _ input: LeaderMachine<Token>.Input, now: Instant, lease: BrokerLease, into effects: inout [LeaderMachine<Token>.Effect]
  ) {
    self.leader.handle(input, now: now, lease: lease, into: &effects)
  }

  mutating func failPendingCommits(into effects: inout [LeaderMachine<Token>.Effect]) { self.leader.failPendingCommits(into: &effects) }

  /// Does nothing in any other role.
  mutating func handle(_ input: FollowerMachine.Input, now: Instant, into effects: inout [FollowerMachine.Effect]) {
    if self.role == .follower { self.following.handle(input, now: now, into: &effects) }
  }

  /// Replaces an earlier cut that no lane has taken.
  mutating func requestCut(_ cut: LogCut) { if self.role == .follower { self.pendingCut = cut } }

  mutating func takeCut() -> LogCut? { self.pendingCut.take() }
}
