import Base
import Model

/// One change of one partition, worked out from what shall be: the ISR, the ELR and the leader follow by Kafka's rules
/// (KIP-841, KIP-966, KIP-455, KIP-704). Set what shall be different, then ask for the `change`.
///
/// - The leader is one of the ISR; where the ISR is empty, one of the ELR, which then is the ISR. Any other replica leads only if the
///   caller chose it by its log. Where logs cannot be compared, the last known leader does, as in Kafka.
/// - The ELR holds those that left an ISR smaller than `min.insync.replicas`: while it is smaller nothing more is committed, so that they
///   have every committed record. The same holds below `min.insync.racks`. A replica whose log may have lost its end is not among them.
/// - Naming a leader begins a leader epoch. That happens when the leader is another, and when a replica leaves the assignment, since
///   what it still fetches must be refused.
struct PartitionPlan {
  enum Election: Equatable {
    /// Keep a leader that may lead, else elect one.
    case online
    /// The first of `leaderOrder`, if it may lead.
    case preferred
    /// This member of the ISR, if it may lead.
    case chosen(NodeID)
    /// As `online`, and if that finds nobody this member of the ELR, or suspect: a comparison found its log complete.
    case compared(NodeID)
    /// As `online`, and if that finds nobody this one: every former member may have lost records, and its log has the most.
    case mostComplete(NodeID)
    /// As `online`, and if that finds nobody this one: it may lack records that were acknowledged.
    case unclean(NodeID)
  }

  let partition: PartitionImage
  let reason: PartitionChangeReason
  /// Whether the broker is there, may lead, and has the disk the partition is on.
  let mayLead: (NodeID) -> Bool
  /// `min.insync.replicas` as it will be with this change.
  let minInSyncReplicas: Int
  let keepsEligible: Bool
  /// The highest one that a replica's broker applies. Known only during a reassignment; see `BrokerMinimums`.
  var highestMinimum: Int
  /// The directory of a replica that is new.
  let newDirectory: (NodeID) -> KafkaUUID
  var mutant: ControllerMutant?
  /// Whether the replicas can be asked for their logs before one that may have lost records leads.
  var comparesLogs: Bool = false
  var restrictions: LeaderRestrictions = LeaderRestrictions()
  var racks: RackRules = RackRules()
  var number: PartitionID = PartitionID(0)

  var election = Election.online
  var inSyncReplicas: [NodeID]
  var assignedReplicas: [NodeID]
  var addingReplicas: [NodeID]
  var removingReplicas: [NodeID]
  var targetReplicationFactor: Int16
  var leaderRecoveryState: PartitionImage.LeaderRecoveryState
  /// A replica whose log may have lost its end: neither in the ISR nor in the ELR, and no leader.
  var uncleanReplica: NodeID?
  /// A replica that is to lead only after its log was compared: see `PartitionImage.unconfirmedReplicas`.
  var unconfirmedReplica: NodeID?
  /// A replica whose disk is gone, and with it all it had: what is true of an unclean one, and that it led last counts for nothing.
  var emptiedReplica: NodeID? { didSet { self.uncleanReplica = self.emptiedReplica } }
  /// The emptied replica's broker was only unregistered, so its log may still be the only complete one.
  var mayKeepLog: Bool = false
  /// Another former member had synced all that the emptied replica had, so a comparison can do without it.
  var isRefill: Bool = false
  /// A comparison after a quorum recovery has shown that these are no former members.
  var staleReplicas: [NodeID] = []
  var directories: [(node: NodeID, directory: KafkaUUID)] = []

  private var eligible: [NodeID] = []
  private var lastKnown: [NodeID] = []
  private var suspects: [NodeID] = []

  init(
    _ partition: PartitionImage, reason: PartitionChangeReason, minInSyncReplicas: Int, keepsEligible: Bool,
    mayLead: @escaping (NodeID) -> Bool, newDirectory: @escaping (NodeID) -> KafkaUUID
  ) {
    self.partition = partition
    self.reason = reason
    self.minInSyncReplicas = minInSyncReplicas
    self.highestMinimum = minInSyncReplicas
    self.keepsEligible = keepsEligible
    self.mayLead = mayLead
    self.newDirectory = newDirectory
    self.inSyncReplicas = partition.inSyncReplicas
    self.assignedReplicas = partition.assignedReplicas
    self.addingReplicas = partition.addingReplicas
    self.removingReplicas = partition.removingReplicas
    self.targetReplicationFactor = partition.targetReplicationFactor
    self.leaderRecoveryState = partition.leaderRecoveryState
  }

  /// Nil: nothing is to be changed.
  consuming func change() -> PartitionChange? { self.build() }

  private mutating func build() -> PartitionChange? {
    var change = PartitionChange()
    change.reason = self.reason
    // One that only puts the replicas in another order has nothing to wait for.
    let onlyReorders =
      self.reason == .reassignmentStarted && !self.partition.isReassigning && self.addingReplicas.isEmpty && self.removingReplicas.isEmpty
    // A move that ends because a target was dropped has not brought what was asked for.
    let dropsTarget: Bool =
      self.reason != .reassignmentStarted && !self.partition.addingReplicas.allSatisfy(self.assignedReplicas.contains)
    // Without an ELR, an offline partition keeps its last ISR, whose members may have lost records since.
    if (self.partition.hasLeader && self.completesReassignment()) || onlyReorders {
      change.reason = dropsTarget ? .reassignmentCancelled : .reassignmentCompleted
    }
    self.inSyncReplicas.removeAll { !self.assignedReplicas.contains($0) }
    self.planSuspects()
    self.followFeatureSwitch()
    // A member that is back without its disk could otherwise count with a new log, while the controller still credits the old one.
    // A suspect would lose its suspicion without a comparison.
    if !self.partition.hasLeader, self.inSyncReplicas.contains(where: self.isClean) {
      self.inSyncReplicas = self.inSyncReplicas.filter(self.isClean)
    }
    self.planEligible()
    let planned = self.inSyncReplicas
    let leader = self.elect(&change)
    // A leader from outside the ISR may be the last replica that a reassignment waits for. No ISR change would follow to complete it.
    let isFromOutside = leader != .none && !(planned.contains(leader) && self.partition.hasLeader)
    if isFromOutside, !self.isMutated(.electionLeavesReassignmentOpen), self.completesReassignment(keeping: leader) {
      self.eligible = self.eligible.filter { self.assignedReplicas.contains($0) }
    }
    if leader != self.partition.leader || self.replicasLeave { change.leader = leader }
    if self.isMutated(.leaderEpochIsKept), change.leader == self.partition.leader { change.leader = nil }
    // A leader that still recovers may not have read the election that gave it this offset.
    if change.leader != nil, leader != .none, self.partition.leaderRecoveryState == .recovering, change.reason != .uncleanElection {
      change.electedLogStart = self.partition.electedLogStart
    }
    self.settleEligible(leader)
    self.settleSuspects(leader)
    if self.keepsEligible || leader == .none { self.settleDeparture(leader) }
    if self.keepsEligible, leader == .none { self.settleRecovery() }
    self.checkInvariants(leader)
    if self.suspects != self.partition.suspectReplicas { change.suspectReplicas = self.suspects }
    if self.inSyncReplicas != self.partition.inSyncReplicas { change.inSyncReplicas = self.inSyncReplicas }
    if self.eligible != self.partition.eligibleLeaderReplicas { change.eligibleLeaderReplicas = self.eligible }
    if self.lastKnown != self.partition.lastKnownEligibleLeaderReplicas { change.lastKnownEligibleLeaderReplicas = self.lastKnown }
    let unconfirmed = self.eligible.filter { self.isUnconfirmed($0) }
    if unconfirmed != self.partition.unconfirmedReplicas { change.unconfirmedReplicas = unconfirmed }
    if self.leaderRecoveryState != self.partition.leaderRecoveryState { change.leaderRecoveryState = self.leaderRecoveryState }
    self.setAssignment(&change)
    return change.isEmpty ? nil : change
  }

  // MARK: Reassignment (KIP-455)

  /// A reassignment is complete once every replica that was added is in sync, or every one that stays where more go than come. One that was
  /// there before and is down does not hold it up, unless without those that go there would be too few in sync. Until then the old replicas
  /// serve on.
  ///
  /// - Parameter elected: a leader that this change has elected. A later change moves it, if it is to be removed.
  private mutating func completesReassignment(keeping elected: NodeID = .none) -> Bool {
    if !self.isReassigning || self.removingReplicas.contains(elected) { return false }
    let target = self.assignedReplicas.filter { !self.removingReplicas.contains($0) }
    let inSync = self.inSyncReplicas.filter { !self.removingReplicas.contains($0) }
    // Nobody has asked for a repair, so it must not cost a copy. Without the ELR, an operator's move waits as in Kafka.
    let needsAll: Bool =
      self.partition.repairReason != nil ? inSync.count < self.inSyncReplicas.count : !self.keepsEligible && !self.removingReplicas.isEmpty
    let awaited = self.removingReplicas.count > self.addingReplicas.count || needsAll ? target : self.addingReplicas
    // A replica that has left the ISR and the ELR can still have the only other copy.
    let isEnough =
      self.removingReplicas.isEmpty || (self.isMutated(.completesBelowMinimum) && self.holders.allSatisfy(inSync.contains))
      || (inSync.count >= min(self.highestMinimum, target.count) && self.racks.span(inSync) >= self.racks.span(self.assignedReplicas))
    let isDone = self.isMutated(.reassignmentEndsEarly) || (isEnough && awaited.allSatisfy { inSync.contains($0) })
    guard !target.isEmpty, !inSync.isEmpty, isDone else { return false }
    // A leader that the reassignment removes stays until a reachable replica can succeed it.
    let leader = self.partition.leader
    if self.isClean(leader), self.restrictions.wouldLoseReachability(from: leader, to: inSync) { return false }
    self.assignedReplicas = target
    self.inSyncReplicas = inSync
    self.addingReplicas = []
    self.removingReplicas = []
    return true
  }

  private var replicasLeave: Bool { !self.partition.assignedReplicas.allSatisfy { self.assignedReplicas.contains($0) } }

  private func setAssignment(_ change: inout PartitionChange) {
    if self.assignedReplicas != self.partition.assignedReplicas { change.assignedReplicas = self.assignedReplicas }
    if self.addingReplicas != self.partition.addingReplicas { change.addingReplicas = self.addingReplicas }
    if self.removingReplicas != self.partition.removingReplicas { change.removingReplicas = self.removingReplicas }
    if self.targetReplicationFactor != self.partition.targetReplicationFactor {
      change.targetReplicationFactor = self.targetReplicationFactor
    }
    if change.assignedReplicas == nil, self.directories.isEmpty, self.partition.directories.count == self.assignedReplicas.count { return }
    let directories = self.assignedReplicas.map { node -> KafkaUUID in
      if let given = self.directories.first(where: { $0.node == node }) { return given.directory }
      return self.partition.isReplica(node) ? self.partition.directory(of: node) : self.newDirectory(node)
    }
    if directories != self.partition.directories { change.directories = directories }
  }

  // MARK: Eligible leader replicas (KIP-966)

  /// A partition can be offline while the ELR is turned on or off. Its electable replicas then move to the list that is in use.
  private mutating func followFeatureSwitch() {
    guard !self.partition.hasLeader else { return }
    if self.keepsEligible {
      if self.assignedReplicas.count > 1, !self.inSyncReplicas.contains(where: self.isClean) { self.inSyncReplicas = [] }
    } else if self.partition.inSyncReplicas.isEmpty {
      self.inSyncReplicas = self.partition.eligibleLeaderReplicas.filter { self.assignedReplicas.contains($0) && $0 != self.emptiedReplica }
      self.suspects += self.inSyncReplicas.filter { self.isUnconfirmed($0) && !self.suspects.contains($0) }
    }
  }

  private mutating func planEligible() {
    self.lastKnown = self.keepsEligible ? self.partition.lastKnownEligibleLeaderReplicas : []
    if !self.keepsEligible || self.canCommit {
      self.eligible = []
      return
    }
    var candidates = self.partition.eligibleLeaderReplicas
    for node in self.partition.inSyncReplicas where !candidates.contains(node) { candidates.append(node) }
    self.eligible = candidates.filter { node in
      self.assignedReplicas.contains(node)
        && (!self.inSyncReplicas.contains(node) || self.isMutated(.eligibleOverlapsInSync))
        && ((node != self.uncleanReplica && !self.suspects.contains(node)) || self.isMutated(.uncleanReplicaStaysEligible))
    }
  }

  /// Whether a leader commits records with the planned ISR.
  var canCommit: Bool { self.meetsMinimums(self.inSyncReplicas, of: self.assignedReplicas) }

  /// No more is asked for than there are replicas, as at the leader.
  private func meetsMinimums(_ inSync: [NodeID], of replicas: [NodeID]) -> Bool {
    inSync.count >= min(self.minInSyncReplicas, replicas.count) && (self.racks.isMet(by: inSync) || self.isMutated(.eligibleIgnoresRacks))
  }

  /// After the election. Without a leader the one who led last is remembered, with a leader it is no longer of interest.
  private mutating func settleEligible(_ leader: NodeID) {
    if !self.keepsEligible { return }
    // A new leader alone may satisfy the minimum: then it can commit without the others.
    if self.canCommit && !self.isMutated(.eligibleSurvivesTheMinimum) { self.eligible = [] }
    if leader != .none {
      self.lastKnown = []
    } else if self.inSyncReplicas.isEmpty && self.partition.hasLeader {
      self.lastKnown = [self.partition.leader]
    } else if self.inSyncReplicas.isEmpty && self.partition.inSyncReplicas.count == 1 && self.lastKnown.isEmpty {
      // An only replica can lose its leadership while its broker starts, and leave the ISR later.
      self.lastKnown = self.partition.inSyncReplicas
    }
    self.lastKnown = self.lastKnown.filter { self.assignedReplicas.contains($0) && $0 != self.emptiedReplica }
  }

  private mutating func planSuspects() {
    self.suspects = self.partition.suspectReplicas
    // A minimum was lowered, and this change has come before `ClearOutdatedSuspects`.
    if !self.suspects.isEmpty, self.partition.hasLeader,
      self.meetsMinimums(self.partition.inSyncReplicas, of: self.partition.assignedReplicas)
    {
      self.suspects = []
    }
    if let node = self.uncleanReplica, !self.suspects.contains(node), self.assignedReplicas.count > 1 || !self.keepsEligible,
      self.partition.inSyncReplicas.contains(node) || self.partition.eligibleLeaderReplicas.contains(node)
    {
      self.suspects.append(node)
    }
    if !self.suspects.isEmpty { self.suspects = self.suspects.filter { $0 != self.emptiedReplica && self.assignedReplicas.contains($0) } }
  }

  private mutating func settleSuspects(_ leader: NodeID) {
    if self.suspects.isEmpty || leader == .none { return }
    // Without the ELR, a leader can have a lower minimum than the controller. A diverged suspect could then outrank what it commits.
    let mayCommit: Bool = self.canCommit || !self.keepsEligible
    self.suspects = mayCommit ? [] : self.suspects.filter { !self.inSyncReplicas.contains($0) && self.assignedReplicas.contains($0) }
  }

  /// Whether an unregistered broker has to stay in the assignment, so that an election still finds its log.
  func awaitsDeparted(_ node: NodeID) -> Bool {
    guard self.mayKeepLog, self.comparesLogs else { return false }
    // Without the ELR, an offline partition keeps an ISR that meets the minimums.
    let goesOn: Bool = self.partition.hasLeader && self.canCommit
    if self.partition.isRecovered || (self.partition.formerMembers.contains(node) && !goesOn) { return true }
    let isUnfinished: Bool = self.addingReplicas.contains(node) && !self.partition.joinedTargets.contains(node)
    return !isUnfinished && !self.holders.contains(where: self.mayLead)
  }

  /// If a former member goes and no holder is left, no comparison can show that a log is complete. Otherwise a comparison has to wait for
  /// an unregistered one, because the other holders may have crashed too.
  private mutating func settleDeparture(_ leader: NodeID) {
    guard let node = self.emptiedReplica, self.partition.formerMembers.contains(node), self.comparesLogs else { return }
    if leader != .none, self.canCommit { return }
    if self.inSyncReplicas.isEmpty, self.eligible.isEmpty, !self.isRefill {
      (self.suspects, self.lastKnown) = ([], [])
    } else if self.mayKeepLog, self.assignedReplicas.contains(node), !self.eligible.contains(node) {
      self.suspects.append(node)
    }
  }

  /// After a quorum recovery, the ELR names all replicas, and none is known to be complete. So the comparison waits for every one of them.
  /// If one has lost its log, only an operator can elect.
  private mutating func settleRecovery() {
    let awaited: [NodeID] = self.partition.awaitedReplicas
    if awaited.isEmpty { return }
    if awaited.allSatisfy({ self.assignedReplicas.contains($0) && ($0 != self.emptiedReplica || self.mayKeepLog) }) {
      self.lastKnown = awaited
    } else {
      (self.eligible, self.suspects, self.lastKnown) = ([], [], [])
    }
  }

  /// See Docs/internals/safety.md.
  private func checkInvariants(_ leader: NodeID) {
    guard self.mutant == nil else { return }
    invariant(leader == .none || self.inSyncReplicas.contains(leader), "leader \(leader) is not in the ISR \(self.inSyncReplicas)")
    invariant(self.eligible.isEmpty || !self.canCommit, "ISR \(self.inSyncReplicas) can commit without the ELR \(self.eligible)")
    invariant(
      self.eligible.allSatisfy { !self.inSyncReplicas.contains($0) && !self.suspects.contains($0) },
      "the ELR \(self.eligible) overlaps the ISR \(self.inSyncReplicas) or the suspect replicas \(self.suspects)")
  }

  // MARK: Election

  /// Who leads after the change; `.none` if nobody may.
  private mutating func elect(_ change: inout PartitionChange) -> NodeID {
    if let leader = self.cleanLeader() {
      if leader != self.partition.leader { change.cause = self.racks.cause(ofLeader: leader) }
      if !self.inSyncReplicas.contains(leader) {
        self.inSyncReplicas = [leader]
        self.eligible.removeAll { $0 == leader }
      }
      // It could not be compared. Its followers may know of commits that it lost, and must be allowed to truncate.
      if self.suspects.contains(leader), leader != self.partition.leader {
        self.become(leader)
        change.reason = .lastKnownLeaderElection
      }
      return leader
    }
    if case .compared(let chosen) = self.election, self.inSyncReplicas.isEmpty, self.acceptable(chosen),
      self.eligible.contains(chosen) || self.suspects.contains(chosen)
    {
      self.inSyncReplicas = [chosen]
      let stale: [NodeID] = self.staleReplicas
      self.eligible.removeAll { $0 == chosen || stale.contains($0) }
      self.suspects.removeAll(where: stale.contains)
      change.reason = .logsCompared
      return chosen
    }
    if case .mostComplete(let chosen) = self.election, self.assignedReplicas.contains(chosen), self.acceptable(chosen) {
      self.become(chosen)
      change.reason = self.partition.lastKnownEligibleLeaderReplicas == [chosen] ? .lastKnownLeaderElection : .mostCompleteLog
      return chosen
    }
    if self.keepsEligible, self.inSyncReplicas.isEmpty, !self.awaitsComparison,
      self.partition.lastKnownEligibleLeaderReplicas.count == 1, let last = self.partition.lastKnownEligibleLeaderReplicas.first,
      self.eligible.allSatisfy({ $0 == last }), self.assignedReplicas.contains(last), self.acceptable(last)
    {
      self.become(last)
      change.reason = .lastKnownLeaderElection
      return last
    }
    if case .unclean(let chosen) = self.election, self.assignedReplicas.contains(chosen), self.acceptable(chosen) {
      self.become(chosen)
      change.reason = .uncleanElection
      return chosen
    }
    // Without the ELR, only the last ISR remembers the holders. One leaves it with its disk, or as a suspect unless it is the last.
    if !self.keepsEligible, !self.partition.inSyncReplicas.isEmpty {
      let former: [NodeID] = self.partition.inSyncReplicas.filter { self.assignedReplicas.contains($0) && $0 != self.emptiedReplica }
      let holders: [NodeID] = former.filter { $0 != self.uncleanReplica }
      if self.isMutated(.offlineIsrForgetsHolders), !self.inSyncReplicas.isEmpty { return .none }
      self.inSyncReplicas = holders.isEmpty ? former : holders
    }
    return .none
  }

  private mutating func become(_ leader: NodeID) {
    self.inSyncReplicas = [leader]
    self.eligible = []
    self.suspects = []
    self.leaderRecoveryState = .recovering
  }

  /// Nobody else has anything that an only replica could be compared with.
  private var awaitsComparison: Bool { self.comparesLogs && self.assignedReplicas.count > 1 }

  private func cleanLeader() -> NodeID? {
    if self.election == .preferred, let preferred = self.leaderOrder.first, self.isClean(preferred) { return preferred }
    if case .chosen(let node) = self.election, self.isClean(node) { return node }
    if self.isClean(self.partition.leader) && !self.isMutated(.leaderIsNotKept) { return self.partition.leader }
    let order: [NodeID] = self.isMutated(.failoverIgnoresRacks) ? self.assignedReplicas : self.leaderOrder
    if self.restrictions.all.isEmpty { return order.first { self.isClean($0) } }
    return order.filter { self.isClean($0) }.min { self.penalty($0) < self.penalty($1) }
  }

  /// The assignment, in the order of `leader.racks` if the topic has that.
  var leaderOrder: [NodeID] { self.racks.leaderOrder(self.assignedReplicas, of: self.number) }

  func penalty(_ node: NodeID) -> Int { self.restrictions.penalty(of: node, for: self.partition) }

  private func isClean(_ node: NodeID) -> Bool {
    let isIn =
      self.inSyncReplicas.contains(node)
      || (self.inSyncReplicas.isEmpty && self.eligible.contains(node) && (!self.isUnconfirmed(node) || self.isMutated(.unconfirmedLeads)))
    if self.isMutated(.anyReplicaIsElected) { return self.assignedReplicas.contains(node) && self.acceptable(node) }
    return isIn && self.acceptable(node) && !(self.awaitsComparison && self.suspects.contains(node))
  }

  private func isUnconfirmed(_ node: NodeID) -> Bool {
    // Nobody else has anything that an only replica could be compared with.
    self.assignedReplicas.count > 1 && (node == self.unconfirmedReplica || self.partition.unconfirmedReplicas.contains(node))
  }

  private func acceptable(_ node: NodeID) -> Bool {
    self.isMutated(.fencedLeaderIsElected) || (node != self.uncleanReplica && self.mayLead(node))
  }

  private func isMutated(_ mutant: ControllerMutant) -> Bool { mutates(self.mutant, mutant) }
}
