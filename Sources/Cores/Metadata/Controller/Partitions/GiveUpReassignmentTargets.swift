import Model

/// Goes on with reassignments whose targets have been gone, or without a disk to write to, for `reassignment.target.timeout.ms`.
///
/// A move goes to another broker in place of each that is gone. Where there is none, it is taken back (`PartitionPlan.giveUp`).
public struct GiveUpReassignmentTargets: ControllerRequest {
  public var brokers: [NodeID]
  public init(_ brokers: [NodeID]) { self.brokers = brokers }
  public typealias Response = Void

  public func decide(on state: ControllerMachine, nextOffset: Offset) throws(ApiError) -> Decision<Void> {
    Decision(PartitionSweep([state.index.reassigning]) { self.records(for: $0, on: $1) }, (), on: state)
  }

  private func records(for partitions: [TopicIDPartition], on state: ControllerMachine) -> [MetadataChange] {
    var planner = PartitionPlanner(state)
    var substitutes = Substitutes(state)
    var records: [MetadataChange] = []
    for id in partitions {
      guard let partition = state.image.partition(id) else { continue }
      let gone = self.brokers.filter { !state.canTake(partition, $0) }
      let lost = partition.addingReplicas.filter { gone.contains($0) }
      if lost.isEmpty { continue }
      let chosen = substitutes.choose(for: lost, in: partition)
      guard var plan = planner.plan(id, chosen == nil ? .reassignmentCancelled : .reassignmentReplanned) else { continue }
      if let chosen { plan.replaceTargets(chosen) } else { plan.giveUp(gone) }
      if let change = plan.change() { records.append(.partitionChange(id, change)) }
    }
    return records
  }
}

extension ControllerMachine {
  /// Whether the broker is there and, if it has yet to copy the partition, has a disk that works and has room.
  func canTake(_ partition: PartitionImage, _ node: NodeID) -> Bool {
    guard self.image.isActive(node) else { return false }
    guard partition.addingReplicas.contains(node), !partition.inSyncReplicas.contains(node) else { return true }
    return self.image.hasOnline(partition.directory(of: node), node) && self.hasRoom(partition, on: node)
  }
}

extension PartitionPlan {
  /// A target that may have every committed record stays until its substitute has them too.
  mutating func replaceTargets(_ substitutes: [NodeID: NodeID]) {
    let kept: [NodeID] = self.neededReplicas.filter { substitutes[$0] != nil && !mutates(self.mutant, .revertDropsCopies) }
    self.assignedReplicas = self.assignedReplicas.map { substitutes[$0] ?? $0 } + kept
    self.removingReplicas += kept
    self.addingReplicas = self.addingReplicas.map { substitutes[$0] ?? $0 }
  }
}

/// The brokers that may be given what was meant for another.
///
/// The controller does not know what an operator wanted of a plan, so it undoes nothing that a plan may be for: a broker that is empty, or
/// gives replicas away, may be about to be switched off, and racks stay as they were planned.
struct Substitutes {
  private let image: MetadataImage
  private var replicaCounts: [NodeID: Int] = [:]

  init(_ state: ControllerMachine) {
    self.image = state.image
    for broker in state.placementCandidates where broker.isActive && !state.index.losesReplicas(broker.nodeID) {
      let count = state.index.assignedCount(broker.nodeID)
      let hasRoom = broker.logDirectories.contains { !state.sessions.isFull($0, of: broker.nodeID) }
      if count > 0, hasRoom { self.replicaCounts[broker.nodeID] = count }
    }
  }

  /// For each of `lost` the broker of its rack that has the fewest replicas; nil unless there is one for each.
  mutating func choose(for lost: [NodeID], in partition: PartitionImage) -> [NodeID: NodeID]? {
    // Unless somebody else leads, one of them may be the only one that has every record.
    guard partition.hasLeader, !lost.contains(partition.leader) else { return nil }
    var chosen: [NodeID: NodeID] = [:]
    for node in lost {
      let rack = self.image.broker(node)?.rack
      // The same in any order: of equals the lowest id is taken.
      let free = self.replicaCounts.filter { other, _ in
        !partition.isReplica(other) && !chosen.values.contains(other) && self.image.broker(other)?.rack == rack
      }
      guard let least = free.min(by: { ($0.value, $0.key) < ($1.value, $1.key) }) else { return nil }
      chosen[node] = least.key
    }
    // Counted in any order.
    for node in chosen.values { self.replicaCounts[node, default: 0] += 1 }
    return chosen
  }
}
