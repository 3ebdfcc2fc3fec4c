import Base
import Model

/// Takes leaderships from restricted brokers, and demoted replicas out of the ISR, one slice of partitions at a time.
struct RestrictionEnforcer: Sendable {
  static var sliceCount: Int { 500 }
  /// Covers changes that write no record, such as a disk that has free space again.
  private static var rescanInterval: Duration { .seconds(5) }

  private var brokers: [NodeID] = []
  /// What is left of one broker's partitions.
  private var partitions: PartitionScan = PartitionScan()
  private var scanAt: Instant = .origin
  /// The partitions for which an operator has elected a demoted leader, with that leader. An entry ends with the demotion.
  private var pinned: [TopicIDPartition: NodeID] = [:]

  var isScanning: Bool { !self.brokers.isEmpty || !self.partitions.isFinished }
  func isDone(now: Instant) -> Bool { !self.isScanning && now < self.scanAt }

  mutating func changed(_ delta: MetadataDelta, _ restrictions: LeaderRestrictions) {
    guard restrictions.all.contains(where: { $0.isInEffect }) else {
      self = RestrictionEnforcer()
      return
    }
    if !delta.changedBrokers.isEmpty || !delta.changedConfigs.isEmpty { self.scanAt = .origin }
    if !delta.changedBrokers.isEmpty { self.pinned = self.pinned.filter { restrictions[$0.value].demotion != nil } }  // in any order
    for transition in delta.transitions {
      let partition = transition.after
      if partition.inSyncReplicas.contains(where: { restrictions[$0].isInEffect }) { self.scanAt = .origin }
      guard transition.leaderChanged else { continue }
      if transition.reason == .preferredElection, restrictions[partition.leader].demotes(partition) {
        self.pinned[transition.partition] = partition.leader
      } else {
        self.pinned[transition.partition] = nil
      }
    }
  }

  mutating func step(on state: ControllerMachine, _ settings: LeaderPolicy.Settings, now: Instant) -> [MetadataChange] {
    let restrictions = state.image.restrictions
    if !self.isScanning, self.scanAt <= now {
      self.scanAt = now + Self.rescanInterval
      self.brokers = restrictions.all.filter { $0.isInEffect }.map { $0.nodeID }
    }
    if self.partitions.isFinished, let node = self.brokers.popLast() {
      self.partitions = PartitionScan(restrictions[node].demotion == nil ? [state.index.led(node)] : state.index.leadersFirst([node]))
    }
    if self.partitions.isFinished { return [] }
    var planner = PartitionPlanner(state)
    let slice = self.partitions.next(Self.sliceCount)
    return slice.compactMap { id in self.change(id, &planner, state, settings).map { .partitionChange(id, $0) } }
  }

  private func change(
    _ id: TopicIDPartition, _ planner: inout PartitionPlanner, _ state: ControllerMachine, _ settings: LeaderPolicy.Settings
  ) -> PartitionChange? {
    guard var plan = planner.plan(id, .slowBroker), plan.partition.hasLeader else { return nil }
    let (partition, restrictions) = (plan.partition, state.image.restrictions)
    let old = restrictions[partition.leader]
    if !old.isInMaintenance, !old.isUnreachable, self.pinned[id] != nil { return nil }
    if settings.mutates(.movesLeaderOutOfISR) { plan.inSyncReplicas = partition.assignedReplicas }
    // In the order of the assignment, where `apus cluster drain --leaders-only` puts a broker last.
    var leader = partition.leader
    for node in plan.leaderOrder
    where plan.penalty(node) < plan.penalty(leader) && plan.inSyncReplicas.contains(node) && plan.mayLead(node)
      && state.hasRoom(partition, on: node)
    {
      leader = node
    }
    let evicted = partition.inSyncReplicas.filter {
      $0 != leader && restrictions[$0].demotes(partition)
        && (state.canSpareDemoted($0, of: partition, members: partition.inSyncReplicas, plan.minInSyncReplicas)
          || settings.mutates(.evictsNeededReplica))
    }
    if leader == partition.leader, evicted.isEmpty { return nil }
    plan.election = .chosen(leader)
    plan.inSyncReplicas.removeAll { evicted.contains($0) }
    guard var change = plan.change() else { return nil }
    if old.isUnreachable, !restrictions[leader].isUnreachable {
      change.reason = .unreachableLeader
    } else if leader != partition.leader, old.isInMaintenance {
      change.reason = .maintenance
    } else {
      change.cause = leader == partition.leader ? restrictions[evicted[0]].demotion : old.demotion
    }
    return change
  }
}

extension ControllerMachine {
  /// Whether the unrestricted `members` satisfy `min.insync.replicas`, are a majority of the replicas, and keep the rack of `node`.
  ///
  /// Never during a reassignment, which may be waiting for the demoted replica. A broker in maintenance does not count: it may stop.
  func canSpareDemoted(_ node: NodeID, of partition: PartitionImage, members: [NodeID], _ minInSyncReplicas: Int) -> Bool {
    // As the leader, Kafka would repeat the rejected AlterPartition request after every fetch.
    if members.contains(where: { self.image.broker($0)?.isKafka == true }) { return false }
    let healthy: [NodeID] = members.filter {
      self.image.restrictions.penalty(of: $0, for: partition) == 0 && self.image.isActive($0) && self.hasRoom(partition, on: $0)
    }
    if let rack = self.image.brokers.rack(of: node), !mutates(self.mutant, .demotionGivesUpRack) {
      guard healthy.contains(where: { self.image.brokers.rack(of: $0) == rack }) else { return false }
    }
    return !partition.isReassigning && healthy.count >= max(minInSyncReplicas, partition.assignedReplicas.count / 2 + 1)
  }
}
