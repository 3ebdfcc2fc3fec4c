import Base
import Model

/// Detects a quorum that has lost its log or was recovered, and a leader that has this replica's node ID.
///
/// It returns what it finds. `RaftMachine` reports it and rejects the request.
struct ConflictDetector: Sendable {
  /// Responses that have named an impossible leader since a valid one was last heard.
  private struct Sighting: Sendable {
    var since: Instant
    var latest: Instant
    var isReported: Bool = false
  }

  private static let reportedNodesMax: Int = 64

  /// Everything below was committed before this process started.
  private var restoredCommit: LogIndex = .zero
  /// This process has caught up at least once, so the application has acted on the log.
  private var hasServed: Bool = false
  /// See `HardState.awaitsRecoveredLog`.
  private var hasSeenRecovery: Bool
  private var sighting: Sighting?
  /// The nodes that this replica, as a leader, has reported for having entries of another log.
  private var reportedNodes: [NodeID] = []

  init(_ stored: HardState) { self.hasSeenRecovery = stored.awaitsRecoveredLog }

  // MARK: Committed entries

  /// Takes the committed end of an earlier process. It is ignored if the log no longer has that entry.
  mutating func restoreCommit(_ end: LogEnd, in log: LogSummary) {
    if log.term(at: end.index - 1) == end.term { self.restoredCommit = end.index }
  }

  /// No leader may remove entries below it. Unlike the high watermark, it survives a restart.
  func committedEnd(highWatermark: LogIndex) -> LogIndex { max(highWatermark, self.restoredCommit) }

  mutating func noteCaughtUp() { self.hasServed = true }

  // MARK: Recovery

  func awaitsRecoveredLog(in term: Term, _ log: LogSummary) -> Bool { self.hasSeenRecovery && RecoveryGap.separates(log.lastTerm, term) }

  /// Call it before a term is taken from a response. Old voters could otherwise elect one of their own in a term beyond the recovery's.
  ///
  /// - Returns: whether a recovery lies between the terms.
  mutating func noteRecovery(between old: Term, _ new: Term) -> Bool {
    guard RecoveryGap.separates(old, new) else { return false }
    self.hasSeenRecovery = true
    return true
  }

  /// Notes in `state` whether the recovered log is still missing, and forgets a recovery whose log has arrived.
  mutating func updateRecovery(in state: inout HardState, _ log: LogSummary) {
    self.hasSeenRecovery = self.awaitsRecoveredLog(in: state.term, log)
    state.awaitsRecoveredLog = self.hasSeenRecovery
  }

  /// Whether `snapshot` comes from a recovery that this process has to restart for.
  func needsRestart(for snapshot: LogEnd, _ log: LogSummary) -> Bool {
    self.hasServed && RecoveryGap.separates(log.lastTerm, snapshot.term)
      && RecoveryGap.generation(of: snapshot.index) > RecoveryGap.generation(of: log.endIndex)
  }

  // MARK: Impossible leaders

  mutating func noteValidLeader() { self.sighting = nil }

  /// Takes a response from `source` whose leader this replica cannot follow, while it has no other. A deposed leader resigns within the
  /// check-quorum timeout, so one that stays belongs to another quorum.
  ///
  /// - Returns: `conflict` or `mustStop`, if there is something to report.
  mutating func noteImpossibleLeader(
    _ status: QuorumStatus, from source: NodeID?, _ state: HardState, _ log: LogSummary, _ config: RaftConfig, networkAllowance: Duration,
    now: Instant
  ) -> RaftTrace? {
    guard let leader = status.leader, config.leadership == .votes else { return nil }
    let isSuperseded: Bool = RecoveryGap.separates(status.term, log.lastTerm)
    if status.term < state.term, !isSuperseded, leader == source, leader == state.leader, log.voters.voters.count == 1 {
      // The only voter went back to an earlier term, which takes the loss of its disk.
      return .mustStop(.outdatedLeader(leader, status.term))
    }
    guard self.noteSighting(at: now, reportAfter: (config.checkQuorumTimeout + config.requestTimeout + networkAllowance) * 2) else {
      return nil
    }
    if isSuperseded { return .conflict(.supersededLeader(leader)) }
    if leader == config.local.node { return .conflict(.duplicateNodeID) }
    // A broker that keeps running would get its lease from that leader.
    if self.hasServed, status.term < log.lastTerm { return .mustStop(.outdatedLeader(leader, status.term)) }
    return .conflict(.outdatedLeader(leader, status.term))
  }

  /// True once for each series of sightings, when it has lasted for `timeout`.
  private mutating func noteSighting(at now: Instant, reportAfter timeout: Duration) -> Bool {
    var sighting = Sighting(since: now, latest: now)
    if let known = self.sighting, now < known.latest + timeout / 2 { sighting = known }
    sighting.latest = now
    let isDue: Bool = !sighting.isReported && now >= sighting.since + timeout
    if isDue { sighting.isReported = true }
    self.sighting = sighting
    return isDue
  }

  // MARK: At the leader

  /// Whether the fetching replica has entries that no leader of this log wrote.
  static func hasOtherEntries(_ fetch: FetchRequest, than log: LogSummary, in term: Term, comparesStamps: Bool) -> Bool {
    if fetch.position.term == term, fetch.position.index > log.endIndex { return true }
    guard comparesStamps, let stamp = fetch.lastTermStamp, let own = log.stamp(of: fetch.position.term) else { return false }
    return stamp != own
  }

  /// Whether to report that `node` has other entries: once for each node, for a bounded number of nodes.
  mutating func noteOtherEntries(of node: NodeID) -> Bool {
    guard node != .none, self.reportedNodes.count < Self.reportedNodesMax, !self.reportedNodes.contains(node) else { return false }
    self.reportedNodes.append(node)
    return true
  }
}
