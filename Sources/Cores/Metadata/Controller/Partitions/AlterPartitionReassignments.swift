import Model

/// Moves partitions to other replicas, or takes a move back (KIP-455). The new replicas are added to the old, and when all are in sync
/// those that are not wanted any more go.
public struct AlterPartitionReassignments: RetriableRequest {
  public struct Partition: Sendable, Hashable {
    public var topic: String
    public var partition: PartitionID
    /// Nil: cancel.
    public var replicas: [NodeID]?
    public init(_ topic: String, _ partition: PartitionID, _ replicas: [NodeID]?) {
      (self.topic, self.partition, self.replicas) = (topic, partition, replicas)
    }
  }
  public struct PartitionResult: Sendable, Hashable {
    public var topic: String
    public var partition: PartitionID
    /// Nil: it is under way, or done where there was nothing to wait for.
    public var error: ApiError?
  }

  public var partitions: [Partition]
  /// Whether a partition may get another number of replicas (KIP-860).
  public var allowsOtherFactor: Bool
  public init(_ partitions: [Partition], allowsOtherFactor: Bool = true) {
    (self.partitions, self.allowsOtherFactor) = (partitions, allowsOtherFactor)
  }

  /// In the order of the request.
  public typealias Response = [PartitionResult]

  public func appliedItems(in response: [PartitionResult]) -> [RequestReceipt.Item] {
    response.filter { $0.error == nil }.map { .init(name: $0.topic, number: $0.partition.rawValue) }
  }

  public func decide(
    on state: ControllerMachine, nextOffset: Offset, applied: [RequestReceipt.Item]
  ) throws(ApiError) -> Decision<[PartitionResult]> {
    var earlier = Set(applied)
    var planner = PartitionPlanner(state)
    var records = BoundedRecords()
    var results: [PartitionResult] = []
    var changed: Set<TopicIDPartition> = []
    for request in self.partitions {
      var result = PartitionResult(topic: request.topic, partition: request.partition, error: nil)
      if earlier.remove(.init(name: request.topic, number: request.partition.rawValue)) != nil {
        if let topicID = state.image.topicID(request.topic) { changed.insert(TopicIDPartition(topicID, request.partition)) }
        results.append(result)
        continue
      }
      do throws(ApiError) {
        guard let topicID = state.image.topicID(request.topic) else {
          throw ApiError(.unknownTopicOrPartition, "Topic '\(request.topic)' does not exist.")
        }
        let id = TopicIDPartition(topicID, request.partition)
        guard var plan = planner.plan(id, request.replicas == nil ? .reassignmentCancelled : .reassignmentStarted) else {
          throw ApiError(.unknownTopicOrPartition, "Partition \(request.topic)-\(request.partition) does not exist.")
        }
        if !changed.insert(id).inserted { throw ApiError(.invalidRequest, "Duplicate partition in the request.") }
        if let replicas = request.replicas {
          try state.checkAcceptsReplicas(replicas.filter { !plan.partition.isReplica($0) })
          try self.begin(replicas, state.image, &plan)
          if plan.racks.span(replicas) < plan.racks.span(plan.partition.assignedReplicas) {
            try plan.racks.require(replicas, of: "the new assignment", else: .invalidReplicaAssignment)
          }
        } else {
          if !plan.partition.isReassigning { throw ApiError(.noReassignmentInProgress) }
          try self.cancel(&plan, allowsUnclean: planner.rules(topicID)?.allowsUnclean ?? false)
        }
        if !mutates(state.mutant, .growthOverridesOperator) { plan.targetReplicationFactor = 0 }
        if let change = plan.change() { try records.append(.partitionChange(id, change)) }
      } catch {
        if error == BoundedRecords.tooMany { throw error }
        result.error = error
      }
      results.append(result)
    }
    return Decision(records.records, results)
  }

  private func cancel(_ plan: inout PartitionPlan, allowsUnclean: Bool) throws(ApiError) {
    if plan.partition.assignedReplicas.allSatisfy({ plan.partition.addingReplicas.contains($0) }) {
      throw ApiError(.invalidReplicaAssignment, "The reassignment cannot be cancelled: no original replica remains.")
    }
    if plan.revertLosesRack {
      throw ApiError(
        .invalidReplicaAssignment,
        "The reassignment cannot be cancelled: without its new replicas, committed records would be in fewer racks than min.insync.racks.")
    }
    let minimum: Int = plan.highestMinimum
    if !allowsUnclean, plan.revertKeepsFewer(than: minimum), plan.holders.contains(where: plan.original.contains) {
      if minimum == BrokerMinimums.unknown {
        throw ApiError(
          .invalidReplicaAssignment,
          "The reassignment cannot be cancelled: that would delete an up-to-date replica, and a broker has not reported its "
            + "min.insync.replicas. Set that key for the topic or the cluster, or reassign the partition.")
      }
      throw ApiError(
        .invalidReplicaAssignment,
        "The reassignment cannot be cancelled: without its new replicas, committed records would be on fewer than min.insync.replicas="
          + "\(minimum) replicas. "
          + (plan.original.count < minimum
            ? "Reassign the partition to the replicas that it should keep."
            : "Wait for the original replicas to catch up, or reassign the partition to them."))
    }
    // A replica that leads now would go: somebody has to be there whose log can be the longest.
    let leavesNobody = plan.partition.hasLeader && !plan.original.contains(where: plan.mayLead)
    let copies: [NodeID] = plan.addingReplicas.filter {
      plan.mayLead($0) || plan.partition.formerMembers.contains($0) || plan.partition.isRecovered
    }
    let survivor: NodeID? = plan.partition.hasLeader ? nil : copies.first
    if plan.revert() || (allowsUnclean && !leavesNobody) {
      guard let survivor else { return }
      throw ApiError(
        .invalidReplicaAssignment,
        "The reassignment cannot be cancelled: the partition has no leader, and the copy on broker \(survivor) may be all that is left "
          + "of it. Wait until it has a leader, or elect one.")
    }
    throw ApiError(
      .invalidReplicaAssignment,
      "The reassignment cannot be cancelled: no original replica is in the ISR, and unclean.leader.election.enable is false. "
        + "Bring back an original replica first.")
  }

  private func begin(_ replicas: [NodeID], _ image: MetadataImage, _ plan: inout PartitionPlan) throws(ApiError) {
    try validateAssignment(replicas, replicationFactor: nil, in: image)
    let current = plan.partition.assignedReplicas
    if !self.allowsOtherFactor {
      let factor = current.count { !plan.partition.removingReplicas.contains($0) }
      if replicas.count != factor {
        throw ApiError(.invalidReplicationFactor, "This request may not change the replication factor from \(factor) to \(replicas.count).")
      }
    }
    // An unfinished copy that is no longer wanted goes at once. As a removing replica, it would pass for an original one.
    // After a quorum recovery, every replica is listed as a former member.
    let members: [NodeID] = plan.partition.isRecovered ? [] : plan.partition.formerMembers
    let former: [NodeID] = members.isEmpty ? plan.original : members + plan.neededReplicas
    let unfinished: [NodeID] = former.isEmpty ? [] : plan.partition.addingReplicas.filter { !former.contains($0) }
    if !plan.partition.hasLeader, let copy = unfinished.first(where: { !replicas.contains($0) }) {
      throw ApiError(
        .invalidReplicaAssignment,
        "The partition has no leader, and the unfinished copy on broker \(copy) may be all that is left of it. Elect a leader first, or "
          + "keep that broker in the assignment.")
    }
    plan.removingReplicas = current.filter { !replicas.contains($0) && !unfinished.contains($0) }.sorted()
    plan.addingReplicas = replicas.filter { !current.contains($0) }.sorted()
    // A replica that a move under way adds is still being added, also if it is in sync by now: taken back, the move takes it along.
    for node in plan.partition.addingReplicas where replicas.contains(node) && !plan.addingReplicas.contains(node) {
      plan.addingReplicas.append(node)
    }
    plan.assignedReplicas = replicas + plan.removingReplicas
  }
}

/// Which partitions are being moved (KIP-455). Reads only.
public struct ListPartitionReassignments: Sendable {
  public struct Topic: Sendable, Hashable {
    public var name: String
    public var partitions: [PartitionID]
    public init(_ name: String, _ partitions: [PartitionID]) { (self.name, self.partitions) = (name, partitions) }
  }
  public struct Ongoing: Sendable, Hashable {
    public var topic: String
    public var partition: PartitionID
    public var replicas: [NodeID]
    public var addingReplicas: [NodeID]
    public var removingReplicas: [NodeID]
  }

  /// Nil: all. What does not exist or is not moved is left out of the answer.
  public var topics: [Topic]?
  public init(_ topics: [Topic]?) { self.topics = topics }

  public func answer(from state: ControllerMachine) -> [Ongoing] {
    guard let topics = self.topics else {
      let all = state.index.reassigning.compactMap { self.ongoing($0, state.image) }
      return all.sorted { ($0.topic, $0.partition) < ($1.topic, $1.partition) }
    }
    return topics.flatMap { topic -> [Ongoing] in
      guard let id = state.image.topicID(topic.name) else { return [] }
      return topic.partitions.compactMap { self.ongoing(TopicIDPartition(id, $0), state.image) }
    }
  }

  private func ongoing(_ id: TopicIDPartition, _ image: MetadataImage) -> Ongoing? {
    guard let topic = image.topic(id.topicID), let partition = topic[id.partition], partition.isReassigning else { return nil }
    return Ongoing(
      topic: topic.name, partition: id.partition, replicas: partition.assignedReplicas, addingReplicas: partition.addingReplicas,
      removingReplicas: partition.removingReplicas)
  }
}

extension PartitionPlan {
  /// The replicas from before the reassignment.
  var original: [NodeID] { self.partition.assignedReplicas.filter { !self.partition.addingReplicas.contains($0) } }

  /// The replicas that are known to have every committed record.
  var holders: [NodeID] { self.inSyncReplicas + self.partition.eligibleLeaderReplicas.filter { $0 != self.uncleanReplica } }

  /// The holders, and the replicas that can have the most complete log if the holders lose power or their disks too. Those are the
  /// suspects and, while the holders are below the minimums, every replica that has been in the ISR.
  var neededReplicas: [NodeID] {
    let holders: [NodeID] = self.holders
    let isShort: Bool = holders.count < min(self.highestMinimum, self.assignedReplicas.count) || !self.racks.isMet(by: holders)
    let lapsed: [NodeID] = isShort && !mutates(self.mutant, .dropsLapsedTarget) ? self.original + self.partition.joinedTargets : []
    let suspects: [NodeID] = self.partition.suspectReplicas
    return holders + (suspects + lapsed.filter { !suspects.contains($0) }).filter { $0 != self.uncleanReplica && !holders.contains($0) }
  }

  /// A member of the ELR cannot stand in for a rack, because it may be down after a power loss.
  var revertLosesRack: Bool {
    !self.holders.allSatisfy(self.original.contains)
      && self.racks.span(self.inSyncReplicas.filter(self.original.contains)) < self.racks.span(self.holders)
  }

  /// Whether going back would drop a needed replica that is no holder, or drop a holder and leave fewer than `count` in the ISR. A member
  /// of the ELR does not count, because it may be down after a power loss.
  func revertKeepsFewer(than count: Int) -> Bool {
    let dropped: [NodeID] = self.neededReplicas.filter { !self.original.contains($0) }
    if dropped.isEmpty || mutates(self.mutant, .revertDropsCopies) { return false }
    return !dropped.allSatisfy(self.holders.contains) || self.inSyncReplicas.count(where: self.original.contains) < count
  }

  /// Whether the controller may go back by itself. It drops a holder only if the original replicas are all in sync, and meet the minimum.
  /// Without the ELR it drops none, because a leader may have had a higher minimum than it has now.
  var revertKeepsCopies: Bool { !self.revertKeepsFewer(than: self.keepsEligible ? max(self.original.count, self.minInSyncReplicas) : .max) }

  /// Takes the reassignment back: what was to be added goes, what was to be removed stays.
  ///
  /// - Returns: false if none of the replicas that stay is in sync or eligible, or none such is there to take over from a leader that goes:
  ///   only an unclean election would give a leader.
  mutating func revert() -> Bool {
    let original = self.original
    // Everything was to be replaced by what the log knows nothing else of: there is nothing to go back to.
    if original.isEmpty { return false }
    let inSync = self.inSyncReplicas.filter { original.contains($0) }
    let eligible = self.partition.eligibleLeaderReplicas.filter {
      original.contains($0) && !self.partition.unconfirmedReplicas.contains($0)
    }
    // Where nobody leads, it is whoever of these comes back first.
    let heirs = (self.inSyncReplicas + self.partition.eligibleLeaderReplicas).filter { $0 != self.uncleanReplica }
    let leaderGoes = (self.partition.hasLeader ? [self.partition.leader] : heirs).contains { !original.contains($0) }
    let isClean = !self.revertLosesRack && (inSync + eligible).contains { !leaderGoes || self.mayLead($0) }
    self.assignedReplicas = original
    self.addingReplicas = []
    self.removingReplicas = []
    self.inSyncReplicas = inSync
    return isClean
  }

  /// No longer waits for replicas that will not come. If a move was to bring some of them the move is taken back, since without them there
  /// would be fewer replicas than were asked for. Where going back would lose records or copies of them, it goes on without those targets,
  /// and keeps an old replica in place of each.
  mutating func giveUp(_ gone: [NodeID]) {
    let gone: [NodeID] = gone.filter { !self.neededReplicas.contains($0) || mutates(self.mutant, .revertDropsCopies) }
    if self.addingReplicas.contains(where: { gone.contains($0) }) {
      // While nobody leads, the unfinished copy of any target may be all that is left. Only an unregistered broker's is given up.
      if !self.partition.hasLeader, self.uncleanReplica == nil || !self.addingReplicas.allSatisfy(gone.contains) {
        if self.uncleanReplica != nil { self.dropTargets(gone) }
        return
      }
      var reverted = self
      let isClean: Bool = reverted.revert() && self.revertKeepsCopies
      if isClean || (self.hasNothingElsewhere(than: reverted.assignedReplicas) && !reverted.isReassigning) {
        self = reverted
      } else if self.isAwaitingOriginal || (!self.partition.hasLeader && self.uncleanReplica == nil) {
        // One of the old replicas has everything or will have: with it the move can be taken back. Or nobody leads, and it may be the
        // new ones that have everything. This is asked for again until then; who is unregistered by hand does not come back.
        return
      } else {
        self.dropTargets(gone)
      }
    }
    // A move with targets can still be taken back, and would then have one replica fewer.
    if self.addingReplicas.isEmpty, self.removingReplicas.contains(where: { gone.contains($0) }) {
      self.assignedReplicas.removeAll { gone.contains($0) && self.removingReplicas.contains($0) }
      self.removingReplicas.removeAll { gone.contains($0) }
    }
  }

  private mutating func dropTargets(_ gone: [NodeID]) {
    let rest = self.assignedReplicas.filter { !gone.contains($0) || !self.addingReplicas.contains($0) }
    // If nobody would be left, then nobody goes.
    if !rest.isEmpty { self.assignedReplicas = rest }
    for _ in self.addingReplicas.filter(gone.contains) { self.keepRemovingReplica() }
    self.addingReplicas.removeAll { gone.contains($0) }
    if self.assignedReplicas.allSatisfy({ self.removingReplicas.contains($0) }) { self.removingReplicas = [] }
  }

  /// Even one that is down keeps the replication factor, and can return or be repaired.
  private mutating func keepRemovingReplica() {
    var candidates: [NodeID] = self.removingReplicas.filter { $0 != self.uncleanReplica }
    // In too few racks, the move could never complete.
    let target: [NodeID] = self.assignedReplicas.filter { !self.removingReplicas.contains($0) }
    let racks: RackRules = self.racks
    let spanMax: Int = candidates.map { node in racks.span(target + [node]) }.max() ?? 0
    candidates.removeAll { node in racks.span(target + [node]) < spanMax }
    let kept: NodeID? = candidates.first(where: self.holders.contains) ?? candidates.first(where: self.mayLead) ?? candidates.first
    self.removingReplicas.removeAll { $0 == kept }
  }

  private var isAwaitingOriginal: Bool {
    let original = self.original
    // It is catching up.
    if self.partition.hasLeader, original.contains(where: { self.mayLead($0) && !self.inSyncReplicas.contains($0) }) { return true }
    if self.partition.hasLeader, original.contains(where: self.inSyncReplicas.contains) { return false }
    return self.partition.eligibleLeaderReplicas.contains {
      original.contains($0) && !self.partition.unconfirmedReplicas.contains($0) && !self.mayLead($0)
    }
  }

  var isReassigning: Bool { !self.addingReplicas.isEmpty || !self.removingReplicas.isEmpty }

  /// Whether none of the other replicas is known to hold anything.
  private func hasNothingElsewhere(than replicas: [NodeID]) -> Bool {
    (self.inSyncReplicas + self.partition.eligibleLeaderReplicas + self.partition.lastKnownEligibleLeaderReplicas
      + self.partition.suspectReplicas + self.neededReplicas)
      .allSatisfy { replicas.contains($0) }
  }
}
