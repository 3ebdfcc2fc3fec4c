import Base
import Model

/// Chooses the leader of a partition that has no clean candidate, from the log ends that its replicas reported.
///
/// A log that ends in a later epoch can lack committed records: those of an earlier epoch can be committed over it (figure 8 of the Raft
/// paper). So logs are ranked only among the former members of the ISR and ELR, which all matched the last leader's.
struct ReplicaComparison {
  private typealias LogEnd = UncleanElections.LogEnd

  private let request: ElectUncleanLeader
  private let partition: PartitionImage
  private let state: ControllerMachine
  private let mayLead: (NodeID) -> Bool
  /// Of the replicas that may lead, in the order of the assignment.
  private let ends: [LogEnd]

  init(_ request: ElectUncleanLeader, _ plan: PartitionPlan, on state: ControllerMachine) {
    self.request = request
    self.partition = plan.partition
    self.state = state
    self.mayLead = plan.mayLead
    let current: [LogEnd] = request.logEnds.filter { $0.brokerEpoch == nil || $0.brokerEpoch == state.image.broker($0.replica)?.epoch }
    self.ends = plan.assignedReplicas.filter(plan.mayLead).compactMap { replica in current.first { $0.replica == replica } }
  }

  /// The unconfirmed replica with the longest log. A majority must have responded, with every former member that runs, and none may
  /// know of a commit that it lacks. One damaged disk does not mislead this if another former member is among them.
  var confirmed: NodeID? {
    let unconfirmed: [LogEnd] = self.ends.filter { self.partition.unconfirmedReplicas.contains($0.replica) }
    guard !self.partition.isRecovered, self.partition.isMajority(self.ends.map(\.replica)),
      (self.partition.unconfirmedReplicas + self.partition.suspectReplicas).allSatisfy(self.isAccountedFor),
      let best = Self.best(unconfirmed), !self.ends.contains(where: { self.knowsCommit($0, missingFrom: best) })
    else { return nil }
    return Self.fullest(like: best, among: unconfirmed.filter { $0.startOffset >= best.deletedEnd }).replica
  }

  /// `laterStart`: the leader has missed a deletion up to there.
  /// `mayFollowLoss`: a forgotten election may have been unclean, and the `stale` replicas may have what it gave up.
  typealias Recovered = (leader: NodeID, laterStart: Offset?, stale: [NodeID], mayFollowLoss: Bool)

  /// The choice after a quorum recovery, once every replica has responded.
  var recovered: Recovered? {
    let awaited: [NodeID] = self.partition.awaitedReplicas
    guard !awaited.isEmpty, awaited.allSatisfy(self.hasReported) else { return nil }
    let ends: [LogEnd] = self.ends.filter { awaited.contains($0.replica) }
    let logs: RecoveryComparison = .init(
      ends: ends, lossEpoch: max(self.partition.uncleanLeaderEpoch, self.resyncEpoch),
      knownEpoch: self.partition.knownLeaderEpoch)
    let ranked: [LogEnd] = mutates(self.state.mutant, .recoveryRanksByEpoch) ? Self.best(ends).map { [$0] } ?? [] : logs.candidates
    guard let best = ranked.first(where: { log in !self.ends.contains { self.knowsCommit($0, missingFrom: log) } }) else { return nil }
    // If records were written after the metadata's last epoch, a forgotten election may have abandoned the pending deletion.
    let isPending: Bool = best.reachedEpoch <= logs.knownEpoch
    let start: Offset = max(logs.logStart(for: best), isPending ? self.pendingStart(in: best) : .zero)
    let stale: [NodeID] = logs.replicas(behind: best)
    return (best.replica, start > best.startOffset ? start : nil, stale, !stale.isEmpty && best.reachedEpoch > logs.knownEpoch)
  }

  /// `confirmed`, or a former member that has all of its records and has got further: it has more records, or has deleted more. If that
  /// one's disk is damaged or restored, those can be committed. Nil if a longer log may have lost its first segments, which it would
  /// delete everywhere.
  func election(after confirmed: NodeID) -> PartitionPlan.Election? {
    guard let own = self.ends.first(where: { $0.replica == confirmed }), !mutates(self.state.mutant, .cutsLongerSuspect) else {
      return .compared(confirmed)
    }
    let members: [NodeID] = self.partition.suspectReplicas + self.partition.unconfirmedReplicas
    let further: [LogEnd] = self.ends.filter {
      members.contains($0.replica) && (self.extends($0, own) || !$0.isStartInferred && self.hasDeletedMore($0, than: own))
    }
    guard var best = Self.best(further.ordered { $0.startOffset > $1.startOffset }) else { return .compared(confirmed) }
    best = Self.fullest(like: best, among: further)
    if best.isStartInferred, best.startOffset > own.startOffset { return nil }
    return self.logStart(for: best.replica) > best.startOffset ? .mostComplete(best.replica) : .compared(best.replica)
  }

  /// Whether the logs are the same except for their start.
  private func hasDeletedMore(_ log: LogEnd, than other: LogEnd) -> Bool {
    log.startOffset > other.startOffset && log.endOffset == other.endOffset && self.startApplies(of: log, to: other)
      && (log.leaderEpoch == other.leaderEpoch || Self.isEmptied(log))
  }

  /// A resync reuses offsets, so a former member's start may be that of records which `other` no longer has.
  private func startApplies(of member: LogEnd, to other: LogEnd) -> Bool {
    if member.leaderEpoch >= self.resyncEpoch { return true }
    guard self.isResyncApplied else { return false }
    return Self.isEmptied(member) || member.leaderEpoch == other.leaderEpoch
      || other.epochEnds[member.leaderEpoch] ?? .unknown >= member.startOffset
  }

  /// The replica that has the most of what was committed, if every former member may have lost unsynced records.
  var mostComplete: NodeID? {
    let reported: [NodeID] = self.ends.map(\.replica).filter(self.hasReported)
    guard ComparisonRule(self.state).canCompareSuspects(of: self.partition, among: reported),
      self.partition.assignedReplicas.allSatisfy(self.isAccountedFor),
      let member = Self.best(self.ends.filter { self.partition.formerMembers.contains($0.replica) })
    else { return nil }
    var best: LogEnd = member
    // Each step moves to a later epoch or a longer log, and may make another replica's log an extension.
    for _ in self.ends.indices {
      let better: [LogEnd] = self.ends.filter { self.knowsCommit($0, missingFrom: best) || self.extends($0, best) }
      guard let next = Self.best(better) else { break }
      best = next
    }
    // If two logs continue the member's in different ways, either may be the one that was committed. An operator has to choose.
    let isAmbiguous: Bool = self.ends.contains { other in
      self.mayExtend(other, member) && (other.leaderEpoch, other.endOffset) != (best.leaderEpoch, best.endOffset)
        && !self.extends(best, other) && !self.knowsCommit(best, missingFrom: other)
    }
    if isAmbiguous || self.ends.contains(where: { self.knowsCommit($0, missingFrom: best) }) { return nil }
    return Self.fullest(like: best, among: self.ends.filter { self.partition.formerMembers.contains($0.replica) }).replica
  }

  /// A log that has lost its first segments would delete their records everywhere, so a former member that has them leads instead.
  private static func fullest(like log: LogEnd, among members: [LogEnd]) -> LogEnd {
    let fuller: [LogEnd] = members.filter {
      log.isStartInferred && $0.startOffset < log.startOffset && ($0.leaderEpoch, $0.endOffset) == (log.leaderEpoch, log.endOffset)
    }
    return fuller.min { $0.startOffset < $1.startOffset } ?? log
  }

  /// Where `leader` has to start its log, so that what the former members have deleted stays deleted. Its own start may be higher,
  /// but the object store's log can still replace it.
  func logStart(for leader: NodeID) -> Offset {
    guard let own = self.ends.first(where: { $0.replica == leader }), !mutates(self.state.mutant, .revivesDeletedRecords) else {
      return .zero
    }
    // That member's start may be of an abandoned history.
    if self.partition.isUncleanChoice { return self.pendingStart(in: own) }
    let members: [LogEnd] = self.ends.filter { self.partition.formerMembers.contains($0.replica) && self.startApplies(of: $0, to: own) }
    return min(members.map(\.deletedEnd).reduce(self.pendingStart(in: own), max), own.endOffset)
  }

  /// What the last election handed to its leader. The replicas that knew of the deletion may have been removed since.
  /// It ends before the records that were written after that election: the log may have begun anew.
  private func pendingStart(in log: LogEnd) -> Offset {
    guard self.partition.uncleanLeaderEpoch > self.resyncEpoch else { return .zero }
    let since: LeaderEpoch = self.partition.electedLogStartEpoch
    guard since != .unknown, log.leaderEpoch >= since else { return min(self.partition.electedLogStart, log.endOffset) }
    // The same in any order.
    return min(self.partition.electedLogStart, log.epochEnds.filter { $0.key < since }.values.max() ?? .zero)
  }

  /// The choice of an unclean election. Only an operator can choose a copy that a reassignment has not finished.
  var longest: NodeID? {
    let mayBeUnfinished: Bool = self.request.isForced || mutates(self.state.mutant, .electsUnfinishedCopy)
    let candidates: [LogEnd] = self.ends.filter { mayBeUnfinished || !self.partition.isUnfinishedCopy($0.replica) }
    if mutates(self.state.mutant, .uncleanTakesTheFirst) { return candidates.first?.replica }
    guard let best = Self.best(candidates) else { return nil }
    // Electing a shorter log would cut that copy.
    if self.ends.contains(where: { ($0.leaderEpoch, $0.endOffset) > (best.leaderEpoch, best.endOffset) }) { return nil }
    // An emptied log has no last record to be ranked by.
    let emptied: [LogEnd] = candidates.filter { $0.leaderEpoch == .unknown && self.outranks(emptied: $0, best) }
    if self.partition.isRecovered { return (emptied.max { Self.position($0) < Self.position($1) } ?? best).replica }
    return (Self.best(emptied) ?? best).replica
  }

  /// After a recovery, only epochs show whether `log` was written after an unclean election that gave up the deletion.
  private func outranks(emptied: LogEnd, _ log: LogEnd) -> Bool {
    guard self.partition.isRecovered else { return self.knowsCommit(emptied, missingFrom: log) }
    if Self.isEmptied(emptied), min(emptied.reachedEpoch, log.reachedEpoch) != .unknown {
      return Self.position(emptied) > Self.position(log)
    }
    let lossEpoch: LeaderEpoch = self.partition.uncleanLeaderEpoch
    let mayFollowLoss: Bool = log.leaderEpoch > self.partition.knownLeaderEpoch || (lossEpoch != .unknown && log.leaderEpoch >= lossEpoch)
    return !mayFollowLoss && self.knowsCommit(emptied, missingFrom: log)
  }

  private static func position(_ log: LogEnd) -> (LeaderEpoch, Offset) { (log.reachedEpoch, log.endOffset) }

  /// Of equal logs, the first.
  private static func best(_ ends: [LogEnd]) -> LogEnd? {
    ends.max { ($0.leaderEpoch, $0.endOffset) < ($1.leaderEpoch, $1.endOffset) }
  }

  private func hasReported(_ node: NodeID) -> Bool { self.ends.contains { $0.replica == node && $0.endOffset != .unknown } }

  /// It has responded, or cannot be asked.
  private func isAccountedFor(_ node: NodeID) -> Bool {
    !self.mayLead(node) || self.request.withoutLog.contains(node) || self.ends.contains { $0.replica == node }
  }

  private var resyncEpoch: LeaderEpoch {
    self.state.image.mirrors[self.request.partition.topicID]?[self.request.partition.partition].truncationEpoch ?? .unknown
  }

  /// Whether every former member has carried out the last resync. A leader reports its end only then.
  private var isResyncApplied: Bool {
    let id: TopicIDPartition = self.request.partition
    if self.resyncEpoch == .unknown { return true }
    return self.state.image.mirrors[id.topicID]?[id.partition].isTruncating == false && !self.partition.isRecovered
  }

  /// Records that an unclean election or a resync gave up do not count. An emptied log has no epoch, and its end all the same.
  private func knowsCommit(_ witness: LogEnd, missingFrom other: LogEnd) -> Bool {
    var lossEpoch: LeaderEpoch = self.partition.uncleanLeaderEpoch
    if !mutates(self.state.mutant, .awaitsResyncedRecords) { lossEpoch = max(lossEpoch, self.resyncEpoch) }
    // A former member has followed the last unclean election, but may not have applied a resync. After a recovery, none is known.
    let isMember: Bool =
      self.partition.awaitedReplicas.isEmpty
      ? self.partition.formerMembers.contains(witness.replica) : witness.reachedEpoch >= lossEpoch || witness.reachedEpoch == .unknown
    let isCurrent: Bool = witness.leaderEpoch == .unknown && self.isResyncApplied && isMember
    if witness.committedEpoch < lossEpoch, !isCurrent { return false }
    return witness.highWatermark > other.endOffset || (witness.committedEpoch > other.leaderEpoch && other.leaderEpoch != .unknown)
  }

  /// Whether `longer` has all of `other`, and more.
  private func extends(_ longer: LogEnd, _ other: LogEnd) -> Bool {
    guard self.mayExtend(longer, other), !Self.omitsEpoch(longer, of: other) else { return false }
    // An emptied log has no record left to show whether the longer one has parted from it.
    return !Self.isEmptied(other) || self.partition.formerMembers.contains(longer.replica) || longer.highWatermark >= other.endOffset
  }

  /// A replica reports only its latest epochs, so it may have the other's last one all the same.
  private static func omitsEpoch(_ longer: LogEnd, of other: LogEnd) -> Bool {
    other.leaderEpoch != .unknown && longer.epochEnds.count >= UncleanElections.epochEndsMax
      && longer.epochEnds.keys.allSatisfy { $0 > other.leaderEpoch }
  }

  private static func isEmptied(_ log: LogEnd) -> Bool { log.leaderEpoch == .unknown && log.endOffset > .zero }

  /// Whether nothing shows that `longer` has parted from `other`.
  private func mayExtend(_ longer: LogEnd, _ other: LogEnd) -> Bool {
    guard longer.endOffset > other.endOffset, longer.leaderEpoch >= max(other.leaderEpoch, self.resyncEpoch) else { return false }
    if Self.isEmptied(other), longer.leaderEpoch != .unknown, !self.partition.formerMembers.contains(longer.replica) {
      // A later leader has given up what it has beyond the other.
      if longer.leaderEpoch < other.epochEnds.keys.reduce(self.partition.uncleanChoiceEpoch, max) { return false }
    }
    if other.leaderEpoch == .unknown || other.leaderEpoch == longer.leaderEpoch { return true }
    return longer.epochEnds[other.leaderEpoch].map { $0 >= other.endOffset } ?? Self.omitsEpoch(longer, of: other)
  }
}

extension PartitionImage {
  /// Whether these are more than half of the replicas. Those that a reassignment adds may have nothing yet, and can bear no witness, unless
  /// there are no others any more, or they are former members.
  func isMajority(_ replicas: [NodeID]) -> Bool {
    let original: [NodeID] = self.assignedReplicas.filter { !self.addingReplicas.contains($0) }
    let choices: [[NodeID]] =
      original.isEmpty ? [self.assignedReplicas] : [original, original + self.addingReplicas.filter(self.formerMembers.contains)]
    return choices.contains { witnesses in replicas.count(where: witnesses.contains) * 2 > witnesses.count }
  }

  /// The replicas that had every committed record when they last ran. One can be listed twice.
  var formerMembers: [NodeID] {
    self.inSyncReplicas + self.eligibleLeaderReplicas + self.suspectReplicas + self.lastKnownEligibleLeaderReplicas
  }

  fileprivate func isUnfinishedCopy(_ node: NodeID) -> Bool {
    self.addingReplicas.contains(node) && !self.formerMembers.contains(node) && self.addingReplicas.count < self.assignedReplicas.count
  }
}
