import Base
import Broker
import ConfigCore
import Controller
import Metadata
import Model
import Raft
import VirtualWorld

/// The `racks` condition. After the faults, leaders must return to their rack and a dead broker's replicas must be rebuilt. Then the
/// preferred rack is lost with its disks. The audit wants every acknowledged record.
struct RackDrill {
  private let simulation: Simulation
  private let plan: RackPlan
  private var cluster: SimCluster { self.simulation.cluster }

  init?(simulation: Simulation) {
    guard let plan = simulation.cluster.plan.racks else { return nil }
    (self.simulation, self.plan) = (simulation, plan)
  }

  /// Those with `min.insync.racks=2`.
  private var partitions: [PartitionImage] {
    guard let image = self.cluster.metadataCheck.newest else { return [] }
    return self.cluster.plan.clientTopics.filter { !$0.ignoresRacks }.flatMap { image.topic($0.name).map { Array($0.partitions) } ?? [] }
  }

  func look() {
    guard let count = self.cluster.metadataCheck.newest?.repairs.count, count > RackPlan.repairsMax else { return }
    self.cluster.board.violate(.progress, "\(count) partitions are being repaired at once")
  }

  func run() {
    guard !self.cluster.board.hasViolations, self.resumeRepairs(), self.settle(), self.loseBroker(), self.settle() else { return }
    self.loseRack()
  }

  private func wait(_ complaint: String, until condition: () -> Bool) -> Bool {
    self.simulation.wait(self.cluster.plan.healing + .seconds(20), complaint, until: condition)
  }

  /// An operator's cancellation has paused the repairs.
  private var isPaused: Bool { self.cluster.nodes.contains { $0.servingBroker?.controller.repairObstacle?.contains("cancelled") == true } }

  /// Each partition is in all three racks, unless no repair may bring it there.
  var isSpread: Bool { self.isPaused || self.partitions.allSatisfy { RackPlan.span($0.assignedReplicas) == 3 } }

  private func resumeRepairs() -> Bool {
    guard self.isPaused else { return true }
    self.cluster.admin.resumeRepairs()
    return self.wait("the repairs did not resume") { !self.isPaused }
  }

  /// After this, a partition keeps two racks when it loses any one replica.
  func waitForSpread() -> Bool {
    self.wait("the replicas did not spread over the racks") { self.cluster.metadataCheck.newest?.repairs.isEmpty == true && self.isSpread }
  }

  private func settle() -> Bool {
    self.wait("the replicas did not spread over the racks, or the leaders did not return to theirs") {
      self.cluster.metadataCheck.newest?.repairs.isEmpty == true && self.isSpread
        && self.partitions.allSatisfy { $0.inSyncReplicas.count == $0.assignedReplicas.count && self.plan.hasBestLeader($0) }
    } && self.simulation.waitForRecovery()
  }

  private func keepsQuorum(without lost: [SimNode]) -> Bool {
    guard let broker = self.cluster.nodes.lazy.compactMap({ $0.servingBroker }).first else { return false }
    let voters: [NodeID] = broker.controller.quorum.machine.log.voters.voters.map { $0.key.node }
    return voters.count { id in !lost.contains { $0.id == id } } * 2 > voters.count
  }

  private func loseBroker() -> Bool {
    let victim: SimNode = self.cluster.brokers[Int(self.cluster.seed % UInt64(self.cluster.brokers.count))]
    guard self.cluster.brokers.count > 3, self.keepsQuorum(without: [victim]) else { return true }
    victim.retire()
    defer { victim.revive() }
    return self.wait("the replicas of broker \(victim.id) were not rebuilt") {
      self.partitions.allSatisfy {
        !$0.isReplica(victim.id) || $0.assignedReplicas.count == self.cluster.brokers.count && !$0.isReassigning
      }
    }
  }

  private func loseRack() {
    let rack: String = self.plan.preferred[0]
    let lost: [SimNode] = self.cluster.nodes.filter { RackPlan.rack(of: $0.id) == rack }
    guard self.keepsQuorum(without: lost) else { return }
    // Where the quorum allows it, the ISR first shrinks into the rack.
    let others: [SimNode] = self.cluster.brokers.filter { RackPlan.rack(of: $0.id) != rack }
    let frozen: [SimNode] = self.keepsQuorum(without: others) ? others : []
    for node in frozen { node.pause() }
    guard frozen.isEmpty || self.simulation.advance(by: .seconds(4)) else { return }
    self.cluster.board.record(.fault("rack \(rack) is lost"), .plan)
    self.cluster.board.count(.rackLost)
    // A voter of a dynamic quorum would lose its vote with its disk, and a topic that ignores racks may have no other copy.
    let hasStaticVoters: Bool = !self.cluster.plan.isQuorumDynamic && !self.cluster.plan.isRaised
    let hasCopies: Bool = self.cluster.plan.topics.allSatisfy { $0.replicationFactor > 1 }
    for node in lost {
      node.retire()
      if hasCopies, hasStaticVoters || !node.settings.controllers.contains(node.id) { node.replaceDisk() }
    }
    for node in frozen { node.resume() }
    let hasFailedOver: Bool = self.wait("no clean election replaced the leaders in rack \(rack)") {
      self.partitions.allSatisfy { $0.hasLeader && RackPlan.rack(of: $0.leader) != rack }
    }
    guard hasFailedOver, self.simulation.advance(by: .seconds(2)) else { return }
    for node in lost { node.revive() }
    _ = self.settle()
  }
}
