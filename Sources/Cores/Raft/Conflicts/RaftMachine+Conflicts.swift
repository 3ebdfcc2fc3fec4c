import Base
import Model

/// What a replica keeps to detect a `QuorumConflict`.
struct ConflictWatch: Sendable {
  /// Responses that have named an impossible leader since a valid one was last heard.
  struct Sighting: Sendable {
    var since: Instant
    var latest: Instant
    var isReported: Bool = false
  }

  /// Everything below was committed before this process started.
  var restoredCommit: LogIndex = .zero
  /// This process has caught up at least once, so the application has acted on the log.
  var hasServed: Bool = false
  /// See `HardState.awaitsRecoveredLog`.
  var hasSeenRecovery: Bool = false
  var sighting: Sighting?
  /// The nodes that this replica, as a leader, has reported for having entries of another log.
  var reportedNodes: [NodeID] = []
}

// Detects a quorum that has lost its log or was recovered, and a node ID that is used twice.
extension RaftMachine {
  /// No leader may remove entries below it. Unlike the high watermark, it survives a restart.
  var committedEnd: LogIndex { max(self.highWatermark, self.watch.restoredCommit) }

  /// The end of the entries that are both committed and on this replica's disk.
  public var durableCommit: LogEnd? {
    let index: LogIndex = min(self.committedEnd, self.log.durableEnd)
    return self.log.term(at: index - 1).map { LogEnd(term: $0, index: index) }
  }

  /// Takes the `durableCommit` of an earlier process. It is ignored if the log no longer has that entry.
  public mutating func restoreCommit(_ end: LogEnd) {
    guard self.log.term(at: end.index - 1) == end.term, !self.isMutated(.forgetsCommitAtRestart) else { return }
    self.watch.restoredCommit = end.index
  }

  /// Takes the timestamp that the driver gave to the first entry of this leader's term.
  public mutating func stampOwnTerm(_ stamp: TermStamp) { self.log.add(stamp) }

  /// The state to store when stopping for a conflict. Without the wrong leader and its term, the right leader is accepted later.
  public var hardStateAfterConflict: HardState {
    var state: HardState = self.hardState
    state.leader = nil
    if !self.isVoter, state.votedFor == nil { state.term = self.log.lastTerm }
    return state
  }

  /// Appointed leaders are expected to contradict each other.
  mutating func stop(for conflict: QuorumConflict) {
    if self.config.leadership == .votes { self.trace(.mustStop(conflict)) }
  }

  // MARK: Recovery

  var awaitsRecoveredLog: Bool { self.watch.hasSeenRecovery && RecoveryGap.separates(self.log.lastTerm, self.term) }

  /// Call it before a term is taken from a response. Old voters could otherwise elect one of their own in a term beyond the recovery's.
  mutating func noteRecovery(before term: Term) {
    guard RecoveryGap.separates(self.term, term), !self.isMutated(.supersededVoterStands) else { return }
    self.watch.hasSeenRecovery = true
    if self.isVoter, self.log.endIndex > .zero { self.trace(.conflict(.superseded)) }
  }

  /// Whether `snapshot` comes from a recovery that this process has to restart for.
  func needsRestart(for snapshot: LogEnd) -> Bool {
    self.watch.hasServed && RecoveryGap.separates(self.log.lastTerm, snapshot.term)
      && RecoveryGap.generation(of: snapshot.index) > RecoveryGap.generation(of: self.log.endIndex)
  }

  // MARK: Impossible leaders

  /// Takes a response whose leader this replica cannot follow. A deposed leader resigns within the check-quorum timeout, so one that
  /// stays belongs to another quorum.
  mutating func noteImpossibleLeader(_ status: QuorumStatus, _ call: PendingCall) {
    guard let leader = status.leader, self.config.leadership == .votes, self.status.leader == nil else { return }
    let isSuperseded: Bool = RecoveryGap.separates(status.term, self.log.lastTerm)
    if status.term < self.term, !isSuperseded, leader == call.node, leader == self.hardState.leader, self.log.voters.voters.count == 1 {
      // The only voter went back to an earlier term, which takes the loss of its disk.
      return self.stop(for: .outdatedLeader(leader, status.term))
    }
    let timeout: Duration = (self.config.checkQuorumTimeout + self.config.requestTimeout + self.networkAllowance) * 2
    var sighting = ConflictWatch.Sighting(since: self.now, latest: self.now)
    if let known = self.watch.sighting, self.now < known.latest + timeout / 2 { sighting = known }
    sighting.latest = self.now
    let isDue: Bool = !sighting.isReported && self.now >= sighting.since + timeout
    if isDue { sighting.isReported = true }
    self.watch.sighting = sighting
    guard isDue else { return }
    if isSuperseded {
      self.trace(.conflict(.supersededLeader(leader)))
    } else if leader == self.config.local.node {
      self.trace(.conflict(.duplicateNodeID))
    } else if self.watch.hasServed, status.term < self.log.lastTerm {
      // A broker that keeps running would get its lease from that leader.
      self.stop(for: .outdatedLeader(leader, status.term))
    } else {
      self.trace(.conflict(.outdatedLeader(leader, status.term)))
    }
  }

  // MARK: At the leader

  /// Whether the replica has entries that no leader of this log wrote.
  func hasOtherEntries(_ fetch: FetchRequest) -> Bool {
    if fetch.position.term == self.term, fetch.position.index > self.log.endIndex { return true }
    guard let stamp = fetch.lastTermStamp, let own = self.log.stamp(of: fetch.position.term) else { return false }
    return stamp != own && !self.isMutated(.ignoresTermStamps)
  }

  /// Reports each node once, for a bounded number of nodes.
  mutating func reportOtherEntries(of node: NodeID) {
    guard node != .none, self.watch.reportedNodes.count < 64, !self.watch.reportedNodes.contains(node) else { return }
    self.watch.reportedNodes.append(node)
    self.trace(.conflict(.replicaHasOtherEntries(node)))
  }

  /// A static quorum knows its voters by node ID. When a second directory fetches under one ID, the process at the voter's address
  /// decides: it accepts a BeginQuorumEpoch only for its own directory.
  ///
  /// - Returns: the error for a replica that must not count as the voter.
  mutating func challenge(_ replica: ReplicaKey) -> ErrorCode? {
    guard let voter = self.runningVoter(rivaledBy: replica) else { return nil }
    if voter.rejectedDirectory == replica.directory { return .duplicateVoter }
    let isAsked: Bool = self.calls.contains { if case .identify = $0.purpose { $0.node == replica.node } else { false } }
    if !isAsked, let destination = self.destination(ofVoter: replica) {
      _ = self.call(destination, .identify(replica), .beginQuorum(self.beginQuorum(replica)))
    }
    return .requestTimedOut
  }

  /// The static voter that fetches under the node ID of `replica` from another directory.
  func runningVoter(rivaledBy replica: ReplicaKey) -> ReplicaProgress? {
    guard self.isStatic, replica.directory != .zero, !self.isMutated(.countsDuplicateVoter) else { return nil }
    return self.leading.voters.first { voter in
      voter.replica.node == replica.node && voter.directory != .zero && voter.directory != replica.directory && self.isRunning(voter)
    }
  }

  mutating func handleIdentified(_ response: IncomingAnswer, _ replica: ReplicaKey) {
    guard let place = self.leading.voters.firstIndex(where: { $0.replica.node == replica.node }) else { return }
    if response.status.error == .invalidVoterKey { self.leading.voters[place].rejectedDirectory = replica.directory }
    guard response.status.error == .none else { return }
    self.leading.voters[place].directory = replica.directory
    self.leading.voters[place].endIndex = nil
  }

  /// Whether a voter of a dynamic quorum and an observer with its node ID both run. With auto-join, they would keep replacing each other.
  func hasRunningRival(_ replica: ReplicaKey) -> Bool {
    guard let voter = self.leading.voters.first(where: { $0.replica == replica }), voter.hasFetched, self.isRunning(voter) else {
      return false
    }
    return !self.isMutated(.countsDuplicateVoter)
      && self.leading.observers.contains { $0.replica.node == replica.node && $0.firstHeard < voter.lastHeard && self.isRunning($0) }
  }

  private func isRunning(_ replica: ReplicaProgress) -> Bool {
    self.now < replica.lastHeard + self.config.checkQuorumTimeout + self.networkAllowance
  }
}
