import Base
import Broker
import ConfigCore
import Controller
import Metadata
import Model
import Raft
import VirtualWorld

/// The `leader-policy` condition. After the faults, with clients still running, it slows brokers down and checks what moves.
/// The other checkers verify that the moves lose nothing.
struct LeaderPolicyCheck {
  /// What is slow on a node.
  enum Fault: CaseIterable {
    case disk, link, cpu
  }

  let simulation: Simulation

  private var cluster: SimCluster { self.simulation.cluster }
  private var restrictions: [LeaderRestriction] { self.cluster.metadataCheck.newest?.restrictions.all ?? [] }
  private var troubled: SimNode { self.cluster.brokers[Int(self.cluster.seed % UInt64(self.cluster.brokers.count))] }
  private var hasDemoted: Bool { self.restrictions.contains { $0.demotion != nil } }
  private var partitions: [PartitionImage] { self.cluster.metadataCheck.newest?.topicsByName.flatMap { $0.partitions } ?? [] }

  /// Slows one broker's disk during the random faults, so that they hit a cluster with a demoted broker.
  func beginTrouble() {
    guard self.cluster.plan.runsLeaderPolicy else { return }
    self.slow(self.troubled, .disk, for: self.cluster.plan.trouble)
  }

  func checkInvariants(_ image: MetadataImage) {
    let demoted = image.restrictions.all.count { $0.demotion != nil }
    if demoted > 0, demoted * 2 >= image.brokers.count { self.fail("\(demoted) of \(image.brokers.count) brokers are demoted") }
  }

  func run() {
    let (cluster, simulation) = (self.cluster, self.simulation)
    guard cluster.plan.runsLeaderPolicy, cluster.brokers.count >= 3, !cluster.board.hasViolations,
      self.settle(within: cluster.plan.healing),
      // Clients write to this topic. An idle disk shows no latency.
      let victim = cluster.metadataCheck.newest?.topic(cluster.plan.topics[0].name)?.partitions.first.flatMap({ cluster.node($0.leader) })
    else { return }
    var fault = Fault.allCases[Int(cluster.seed % 3)]
    // With `flush.policy=os`, no write waits for the disk.
    if fault == .disk, cluster.plan.topics[0].flushPolicy == "os" { fault = .link }
    // An intermittent fault adds up, so the evidence of the first one has to fade before this counts as a spike.
    if victim.id == self.troubled.id, fault == .disk {
      guard simulation.advance(by: .seconds(5)), self.settle(within: cluster.plan.healing) else { return }
    }
    self.slow(victim, fault, for: .seconds(2))
    guard self.expectNoMoves(for: .seconds(8), "a spike of 2 s") else { return }
    for node in cluster.nodes { self.slow(node, .disk, for: .seconds(10)) }
    guard self.expectNoMoves(for: .seconds(13), "equally slow disks"), self.settle(within: cluster.plan.healing) else { return }

    let end = cluster.world.now + .seconds(16)
    self.slow(victim, fault, for: .seconds(16))
    // A slow disk shows with the first write, and some seeds write rarely.
    if !cluster.plan.directories.hasSeveral { cluster.probe.connect() }
    cluster.probe.writeToEveryPartition()
    guard simulation.wait(.seconds(10), "node \(victim.id) (slow \(fault)) was not relieved", until: { self.isRelieved(victim.id) }),
      simulation.wait(.seconds(5), "the slow controller did not hand over", until: { self.hasHandedOver(victim) }),
      simulation.advance(by: end - cluster.world.now)
    else { return }
    let count = self.restrictions.first { $0.nodeID == victim.id }?.demotionCount ?? 1
    guard self.settle(within: .seconds(20 + 6 << Int(count))) else { return }
    _ = self.expectNoMoves(for: .seconds(10), "a healthy cluster")
  }

  private func slow(_ node: SimNode, _ fault: Fault, for span: Duration) {
    let world = self.cluster.world
    self.cluster.board.record(.fault("slow \(fault) on node \(node.id) for \(span)"), .plan)
    switch fault {
    case .disk:
      node.setDiskLatency(WorkLatency(80_000_000...120_000_000))
      world.after(span) { node.setDiskLatency(nil) }
    case .link:
      for other in self.cluster.nodes {
        world.net.setLatency(from: other.machine, to: node.machine, .milliseconds(20)...(.milliseconds(150)))
        world.after(span) { world.net.setLatency(from: other.machine, to: node.machine, nil) }
      }
    case .cpu:
      for period in 0..<span.wholeMilliseconds / 200 {
        world.after(.milliseconds(period * 200)) { node.pause() }
        world.after(.milliseconds(period * 200 + 180)) { node.resume() }
      }
    }
  }

  private func isRelieved(_ node: NodeID) -> Bool {
    self.restrictions.contains { $0.nodeID == node && $0.demotion != nil }
      && self.partitions.allSatisfy { partition in
        let count = partition.assignedReplicas.count
        return (partition.leader != node || count == 1) && (!partition.inSyncReplicas.contains(node) || self.isNeeded(node, partition))
      }
  }

  /// Whether a majority or `min.insync.replicas` may require all replicas, or the node is alone in its rack.
  private func isNeeded(_ node: NodeID, _ partition: PartitionImage) -> Bool {
    if self.cluster.plan.racks != nil,
      RackPlan.span(partition.inSyncReplicas.filter { $0 != node }) < RackPlan.span(partition.inSyncReplicas)
    {
      return true
    }
    return partition.assignedReplicas.count <= max(2, self.cluster.plan.topics.map { $0.minInSyncReplicas }.max() ?? 0)
  }

  /// A node that handed over during the faults may still be backing off.
  private func hasHandedOver(_ node: SimNode) -> Bool {
    guard let controller = node.servingBroker?.controller, controller.isActive else { return true }
    return controller.quorum.machine.log.voters.voters.count < 3 || self.cluster.board.coverage[.controllerHandover] > 0
  }

  /// Waits until nobody is demoted, all ISRs are complete and, unless leaders follow the load, the preferred replicas lead.
  private func settle(within limit: Duration) -> Bool {
    self.simulation.wait(limit, "the leaders did not return") {
      !self.hasDemoted
        && self.partitions.allSatisfy {
          $0.inSyncReplicas.count == $0.assignedReplicas.count
            && self.cluster.plan.racks?.hasBestLeader($0) != false
            && ($0.hasPreferredLeader || self.cluster.plan.balancesLoad || self.cluster.plan.racks?.outranksFirstReplica($0) == true)
        }
    }
  }

  private func expectNoMoves(for span: Duration, _ cause: String) -> Bool {
    let before = self.cluster.board.coverage
    guard self.simulation.advance(by: span) else { return false }
    let after = self.cluster.board.coverage
    for mark in [Coverage.Mark.demoted, .slowBrokerMove, .controllerHandover] where after[mark] > before[mark] {
      self.fail("\(cause) caused \(mark.name)")
    }
    let moves = after[.loadMove] - before[.loadMove]
    if moves > Self.movesPerMinute { self.fail("\(moves) leaders moved for load within \(span)") }
    return !self.cluster.board.hasViolations
  }

  private func fail(_ text: String) { self.cluster.board.violate(.progress, text) }

  static var movesPerMinute: UInt64 { 2 }

  /// Without the condition the policy is off, so that pinned seeds keep their behavior.
  static func settings(_ plan: SimulationPlan) -> [String] {
    if plan.runsLeaderPolicy {
      let mode = plan.balancesLoad ? "load" : "count"
      return [Keys.leaderPolicy.balanceMode.line(mode), Keys.leaderPolicy.balanceMaxMovesPerMinute.line(Self.movesPerMinute)]
    }
    // The reports also say how full the disks are.
    let keys: LeaderPolicyKeys = Keys.leaderPolicy
    return [plan.hasChanges ? keys.slowBrokerDetectionEnable.line(false) : keys.brokerLoadReportEnable.line(false)]
      + (plan.faults.kinds.contains(.upkeep) ? [] : [Keys.cluster.leaderImbalanceCheckIntervalSeconds.line(300)])
  }
}
