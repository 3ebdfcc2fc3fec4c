import Base
import Broker
import Controller
import Metadata
import Model
import Raft
import VirtualWorld

/// The `new-addresses` condition. During the faults, every restarted node is unreachable for a while. After them, each node in turn
/// restarts at a new address. It must not lead while it is unreachable, and writes must go on, even if the active controller dies.
struct NewAddressCheck {
  static var staleTimeMax: Duration { .seconds(30) }

  private let simulation: Simulation
  /// When the probe sent the writes that it waits for.
  private var writtenAt: Instant = .origin
  /// Nil if the cluster cannot spare a node, so that writes may pause.
  private var pauseMax: Duration?
  /// The node that must not lead now.
  private var unreachable: SimNode?

  init(simulation: Simulation) { self.simulation = simulation }

  private var cluster: SimCluster { self.simulation.cluster }
  private var image: MetadataImage? { self.cluster.metadataCheck.newest }
  private var partitions: [PartitionImage] { self.image?.topicsByName.flatMap { $0.partitions } ?? [] }
  private var activeController: SimNode? { self.cluster.nodes.first { $0.servingBroker?.controller.isActive == true } }

  private var voters: [SimNode] {
    self.activeController?.servingBroker?.controller.quorum.machine.log.voters.voters.compactMap { self.cluster.node($0.key.node) } ?? []
  }

  private var isWhole: Bool {
    self.cluster.nodes.allSatisfy { $0.servingBroker != nil } && self.activeController != nil
      && self.partitions.allSatisfy { $0.inSyncReplicas.count == $0.assignedReplicas.count }
  }

  private var isAnyBrokerReported: Bool { self.image?.restrictions.all.contains { $0.isUnreachable } ?? true }

  static func noteRestart(of node: SimNode) {
    let (plan, world) = (node.settings.plan, node.world)
    guard plan.changesAddresses, world.now - .origin < plan.calm + plan.trouble else { return }
    let span: Duration = .milliseconds(world.draw(100...max(100, Self.staleTimeMax.wholeMilliseconds >> world.draw(0...4))))
    node.board.count(.newAddress)
    node.board.record(.fault("node \(node.id) is unreachable for \(span.wholeMilliseconds) ms"), .plan)
    world.net.dropConnections(to: node.machine, until: world.now + span)
  }

  mutating func run() {
    guard self.cluster.plan.changesAddresses, !self.cluster.board.hasViolations else { return }
    for node in self.cluster.nodes { self.setReachable(node, true) }
    self.cluster.probe.connect()
    guard self.wait("the brokers were not reachable again", until: { !$0.isAnyBrokerReported && $0.isWhole }), self.voters.count >= 3,
      self.simulation.probeWrites("before the rolling restart")
    else { return }
    let minimum: Int = self.cluster.plan.topics.map(\.minInSyncReplicas).max() ?? 1
    if self.partitions.allSatisfy({ $0.assignedReplicas.count > minimum }) { self.pauseMax = self.cluster.plan.delays.failoverLimit }
    for node in self.cluster.nodes { guard self.restart(node) else { return } }
    self.pauseMax = nil
    // A handover during the faults would still be backing off.
    if self.cluster.plan.faults.kinds.isEmpty, !self.blockActiveController() { return }
    _ = self.simulation.probeWrites("after the rolling restart")
  }

  private mutating func restart(_ node: SimNode) -> Bool {
    // A restart that outlasts the repair delay can leave two replicas in one rack. `apus cluster can-stop` would refuse the next.
    if let racks = RackDrill(simulation: self.simulation), !racks.isSpread {
      guard self.wait("the replicas did not spread over the racks again", until: { racks.isSpread && $0.isWhole }) else { return false }
    }
    node.stop {}
    guard self.wait("node \(node.id) did not stop", until: { _ in node.life == nil }), self.pass(.milliseconds(300)) else { return false }
    self.setReachable(node, false)
    node.begin()
    guard self.wait("node \(node.id) did not rejoin the ISRs", until: { $0.isWhole }), self.pass(self.cluster.plan.delays.failoverLimit)
    else { return false }
    self.unreachable = node
    self.cluster.admin.electPreferred()
    guard self.pass(.seconds(1)), self.killActiveController(besides: node) else { return false }
    self.unreachable = nil
    self.setReachable(node, true)
    guard self.wait("node \(node.id) stayed unreachable", until: { !$0.isAnyBrokerReported && $0.isWhole }) else { return false }
    self.cluster.admin.electPreferred()
    if self.pauseMax != nil { self.cluster.board.count(.timedRestart) }
    // The quorum's own attempts may hang for longer than the brokers'.
    return self.pass(.seconds(2))
  }

  /// Of three voters, the one that is left needs the vote and the confirmations of a voter that it cannot connect to.
  private mutating func killActiveController(besides node: SimNode) -> Bool {
    // A voter with a longer log than the others is the only one that can win.
    func hasEqualLogs(_ check: Self) -> Bool { Set(check.voters.map { $0.servingBroker?.controller.quorum.machine.log.end }).count == 1 }
    guard self.wait("the voters' logs did not converge", until: hasEqualLogs), let victim = self.activeController else { return false }
    if self.voters.count == 3, self.voters.contains(where: { $0.id == node.id }) { self.cluster.board.count(.unreachableVoterNeeded) }
    self.cluster.board.record(.fault("kill of node \(victim.id), the active controller"), .plan)
    let limit: Duration? = self.pauseMax
    // The votes take two more round trips, and wait for the unreachable voter's next request.
    self.pauseMax = limit.map { $0 * 2 }
    victim.kill()
    guard self.wait("the killed controller was not replaced", until: { $0.activeController != nil }),
      self.pass(self.cluster.plan.delays.failoverLimit * 3)
    else { return false }
    self.pauseMax = limit
    victim.begin()
    return self.wait("node \(victim.id) did not restart", until: { _ in victim.servingBroker != nil })
  }

  /// A running node becomes unreachable, and only one voter loses its connections to it.
  private mutating func blockActiveController() -> Bool {
    guard let node = self.activeController, let other = self.voters.first(where: { $0.id != node.id }) else { return true }
    self.setReachable(node, false)
    self.cluster.world.net.reset(node.machine, other.machine, in: self.cluster.world)
    func hasMoved(_ check: Self) -> Bool {
      check.activeController.map { $0.id != node.id } == true
        && !check.partitions.contains { $0.leader == node.id && $0.assignedReplicas.contains(other.id) }
    }
    guard self.wait("node \(node.id) kept its leaderships", until: hasMoved) else { return false }
    self.setReachable(node, true)
    return self.wait("node \(node.id) stayed unreachable", until: { !$0.isAnyBrokerReported && $0.isWhole })
  }

  /// Clients are exempt, so that a pause is the cluster's and not that of a client's own connection attempts.
  private func setReachable(_ node: SimNode, _ isReachable: Bool) {
    self.cluster.board.record(.fault("node \(node.id) is \(isReachable ? "reachable" : "unreachable")"), .plan)
    self.cluster.world.net.dropConnections(
      to: node.machine, until: isReachable ? .origin : .distantFuture, exceptFrom: self.cluster.clientMachines)
  }

  private mutating func pass(_ span: Duration) -> Bool {
    let end: Instant = self.cluster.world.now + span
    while self.cluster.world.now < end { guard self.step() else { return false } }
    return true
  }

  private mutating func wait(_ complaint: String, until condition: (Self) -> Bool) -> Bool {
    let end: Instant = self.cluster.world.now + self.cluster.plan.healing
    while !condition(self) {
      if self.cluster.world.now >= end { self.cluster.board.violate(.healing, "\(complaint) within \(self.cluster.plan.healing)") }
      guard self.step() else { return false }
    }
    return true
  }

  /// Keeps one write to every partition in flight. Returns false after a violation.
  private mutating func step() -> Bool {
    let (board, now) = (self.cluster.board, self.cluster.world.now)
    if self.cluster.probe.openCount == 0 {
      self.writtenAt = now
      if self.pauseMax != nil { self.cluster.probe.writeToEveryPartition() }
    } else if let limit = self.pauseMax, now - self.writtenAt > limit {
      board.violate(.progress, "\(self.cluster.probe.openCount) partitions paused for more than \(limit) during a rolling restart")
    }
    if let node = self.unreachable {
      if node.servingBroker?.controller.quorumLeader.node == node.id {
        board.violate(.progress, "unreachable node \(node.id) leads the quorum")
      }
      if self.partitions.contains(where: { $0.leader == node.id && $0.inSyncReplicas.count > 1 }) {
        board.violate(.progress, "unreachable node \(node.id) leads a partition that another replica could lead")
      }
    }
    return self.simulation.advance(by: .milliseconds(100))
  }
}
