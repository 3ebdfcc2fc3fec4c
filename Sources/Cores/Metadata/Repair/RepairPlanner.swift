import ConfigCore
import Model

/// Chooses the new replicas for one step of `ReplicaRepairer`. A repair is an ordinary reassignment, so the old replica stays until the
/// new one is in sync.
struct RepairPlanner {
  private struct Target {
    var node: NodeID
    var rack: String?
    var replicaCount: Int
    /// On its fullest disk, because the broker chooses the directory. Nil if it reports none.
    var room: Int64?
  }

  private(set) var records: [MetadataChange] = []
  /// How many more repairs may begin.
  private(set) var budget: Int
  private let state: ControllerMachine
  private var planner: PartitionPlanner
  private var targets: [Target] = []
  private var planned: Set<TopicIDPartition> = []
  private let avoided: [TopicIDPartition: [NodeID]]

  /// - Parameter avoided: the brokers that a partition did not fit on.
  init(_ state: ControllerMachine, _ settings: RepairSettings, disks: [NodeID: [DiskUsage]], avoided: [TopicIDPartition: [NodeID]]) {
    (self.state, self.planner, self.avoided) = (state, PartitionPlanner(state), avoided)
    self.budget = mutates(state.mutant, .repairsWithoutLimit) ? .max : settings.partitionsMax - state.image.repairs.count
    for broker in state.placementCandidates where broker.isActive && !state.image.restrictions[broker.nodeID].isInEffect {
      let room: Int64? = disks[broker.nodeID]?.map { $0.room(upTo: settings.targetPercent) }.min()
      guard room ?? 0 >= 0, !broker.logDirectories.contains(where: { state.sessions.isFull($0, of: broker.nodeID) }) else { continue }
      self.targets.append(
        Target(node: broker.nodeID, rack: broker.rack, replicaCount: state.index.assignedCount(broker.nodeID), room: room))
    }
  }

  /// Replaces all of the partition's replicas on `dead`. False if that is needed and impossible.
  mutating func rebuild(_ id: TopicIDPartition, dead: [NodeID]) -> Bool {
    guard let partition = self.state.image.partition(id), !self.planned.contains(id) else { return true }
    guard !partition.isReassigning || partition.hasCopiedRepair else { return true }
    let lost: [NodeID] = partition.assignedReplicas.filter { dead.contains($0) && !partition.removingReplicas.contains($0) }
    return lost.isEmpty || self.replace(lost, of: id, .deadBrokerRepair)
  }

  mutating func move(_ replica: DiskUsage.Replica, off node: NodeID) -> Bool {
    self.replace([node], of: replica.id, .fullDiskRepair, byteCount: replica.byteCount)
  }

  /// Moves one replica out of a rack that has at least two more than another.
  mutating func spread(_ id: TopicIDPartition) {
    guard let partition = self.state.image.partition(id), partition.inSyncReplicas.count == partition.assignedReplicas.count else { return }
    let racks: [String] = partition.assignedReplicas.compactMap { self.state.image.brokers.rack(of: $0) }
    guard racks.count == partition.assignedReplicas.count else { return }
    for (node, rack) in zip(partition.assignedReplicas, racks).reversed() where racks.count(where: { $0 == rack }) > 1 {
      if !self.state.image.restrictions[node].isInMaintenance, self.replace([node], of: id, .rackSpreadRepair) { return }
    }
  }

  private mutating func replace(_ sources: [NodeID], of id: TopicIDPartition, _ reason: PartitionChangeReason, byteCount: Int64? = nil)
    -> Bool
  {
    guard !self.planned.contains(id), var plan = self.planner.plan(id, reason), plan.mayLead(plan.partition.leader),
      plan.leaderRecoveryState == .recovered
    else { return false }
    // A repair that is extended already counts against the limit.
    let isExtension: Bool = plan.isReassigning
    guard isExtension ? reason == .deadBrokerRepair && plan.partition.hasCopiedRepair : self.budget > 0 else { return false }
    var replicas: [NodeID] = plan.assignedReplicas
    var chosen: [Int] = []
    let leaving: [NodeID] = plan.removingReplicas
    func staying(_ nodes: [NodeID]) -> [NodeID] { nodes.filter { !leaving.contains($0) } }
    for source in sources {
      let excluded: [NodeID] = plan.assignedReplicas + replicas + (self.avoided[id] ?? [])
      guard let place = replicas.firstIndex(of: source),
        let target = self.target(for: source, in: staying(replicas), excluding: excluded, reason, byteCount: byteCount)
      else { return false }
      replicas[place] = self.targets[target].node
      chosen.append(target)
    }
    let couldCommit: Bool = plan.canCommit
    plan.assignedReplicas = replicas
    if !mutates(self.state.mutant, .repairDropsCopyFirst) {
      // In this order, the preferred leader is the same after a cancellation.
      plan.assignedReplicas = zip(plan.partition.assignedReplicas, replicas).flatMap { $0 == $1 ? [$0] : [$0, $1] }
      plan.addingReplicas = (plan.addingReplicas + chosen.map { self.targets[$0].node }).sorted()
      plan.removingReplicas = (leaving + sources).sorted()
    }
    // Where min.insync.replicas exceeds the replication factor, one more replica would stop writes until it has caught up.
    let keepsRacks: Bool = plan.racks.isMet(by: staying(replicas)) || reason == .rackSpreadRepair
    guard plan.canCommit || !couldCommit, keepsRacks, let change = plan.change() else { return false }
    for target in chosen {
      self.targets[target].replicaCount += 1
      self.targets[target].room? -= byteCount ?? 0
    }
    self.records.append(.partitionChange(id, change))
    self.planned.insert(id)
    if !isExtension { self.budget -= 1 }
    return true
  }

  /// The index of the best target: in the source's rack, else in the rack with the fewest other replicas. Among those, one whose
  /// free space is known, and then the one with the fewest replicas.
  private func target(
    for source: NodeID, in replicas: [NodeID], excluding excluded: [NodeID], _ reason: PartitionChangeReason, byteCount: Int64?
  ) -> Int? {
    let own: String? = self.state.image.brokers.rack(of: source)
    let others: [String?] = replicas.filter { $0 != source }.map { self.state.image.brokers.rack(of: $0) }
    // Only a dead replica is worth less than one in a more crowded rack.
    let crowdMax: Int = reason == .deadBrokerRepair ? .max : others.count { $0 == own } - (reason == .rackSpreadRepair ? 1 : 0)
    var best: (index: Int, cost: (Int, Int, Int))?
    for (index, target) in self.targets.enumerated() {
      let crowd: Int = target.rack == nil && own != nil ? replicas.count : others.count { $0 == target.rack }
      guard crowd <= crowdMax, !excluded.contains(target.node), byteCount.map({ $0 <= target.room ?? -1 }) ?? true else { continue }
      let cost: (Int, Int, Int) = (target.rack == own ? -1 : crowd, target.room == nil ? 1 : 0, target.replicaCount)
      if best.map({ cost < $0.cost }) ?? true { best = (index, cost) }
    }
    return best?.index
  }
}

extension PartitionImage {
  /// A repair whose targets are in sync is still open, so it waits for a replica that stays.
  var hasCopiedRepair: Bool { self.repairReason != nil && self.addingReplicas.allSatisfy(self.inSyncReplicas.contains) }
}
