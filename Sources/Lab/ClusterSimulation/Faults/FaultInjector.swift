import Base
import Environment
import Model
import VirtualWorld

/// Does to a cluster what its plan says, and puts it right again when the time has come.
struct FaultInjector: Sendable {
  let cluster: SimCluster

  private var world: World { self.cluster.world }
  private var board: Board { self.cluster.board }

  /// From now on, on the world's own time.
  func begin() {
    for event in self.cluster.plan.faults.events { self.world.after(event.time) { self.perform(event) } }
    self.cluster.plan.directories.schedule(in: self.cluster)
  }

  private func perform(_ event: FaultPlan.Event) {
    let nodes = self.cluster.nodes
    let node = nodes[Int(event.choice % UInt64(nodes.count))]
    self.board.record(.fault("\(event.kind.rawValue) of node \(node.id) for \(event.length.wholeMilliseconds) ms"), .plan)
    switch event.kind {
    case .kill:
      self.board.count(.kill)
      node.kill()
      self.beginAgain(node, after: event.length)
    case .power:
      self.board.count(.powerLoss)
      node.cutPower()
      self.beginAgain(node, after: event.length)
    case .crashAtWrite, .powerAtWrite:
      let count = Int(event.choice >> 16 % 40)
      node.fail(afterChanges: count, losingPower: event.kind == .powerAtWrite) { self.beginAgain(node, after: event.length) }
    case .restart:
      self.board.count(.restart)
      node.stop { self.beginAgain(node, after: event.length) }
    case .rolling:
      self.board.count(.rollingRestart)
      self.roll(from: 0, pause: event.length, before: self.world.now + (self.cluster.plan.trouble - event.time))
    case .pause:
      self.board.count(.pause)
      node.pause()
      self.world.after(event.length) { node.resume() }
    case .fullDisk:
      self.board.count(.fullDisk)
      node.setDiskRoom(Int(event.choice >> 16 % 20_000))
      self.world.after(event.length) { node.setDiskRoom(nil) }
    case .slowDisk:
      self.board.count(.slowDisk)
      node.setDiskLatency(.slow)
      self.world.after(event.length) { node.setDiskLatency(nil) }
    case .diskError:
      self.board.count(.diskError)
      node.inject(Self.diskFault(event.choice >> 16))
    case .isolate, .cut, .slowWire, .reset: self.troubleWires(of: node, event)
    case .blackout: self.cutAllPower(event.length)
    case .bitFlip:
      self.board.count(.bitFlip)
      node.cutPower(flippingBits: true)
      self.beginAgain(node, after: event.length)
    case .reassign: _ = self.reassign(event.choice >> 16)
    case .reassignKill:
      guard let target = self.reassign(event.choice >> 16).flatMap(self.cluster.node) else { return }
      self.world.after(.milliseconds(Int64(event.choice >> 40 % 500))) {
        self.board.count(.reassignKill)
        target.kill()
        self.beginAgain(target, after: event.length)
      }
    case .voters: self.cluster.admin.changeVoters(event.choice >> 16, among: node.settings.controllers)
    case .upgrade: self.cluster.admin.raiseQuorum(self.cluster.quorumCheck)
    case .rot:
      let first = self.cluster.plan.faults.events.first { $0.kind == .rot }!
      let brokers = self.cluster.brokers
      brokers[Int(first.choice % UInt64(brokers.count))].rot(event.choice >> 16, among: brokers)
    case .newDisk: self.replaceDisk(of: node, before: self.world.now + event.length)
    case .elect: self.cluster.admin.electPreferred()
    case .topics: self.cluster.admin.changeTopics(event.choice >> 16)
    case .lateMetadata: node.settings.disturbances.delayMetadata(of: node, for: event.length)
    case .refuse: node.settings.disturbances.refuseConnections(to: node, for: event.length, in: self.cluster)
    case .clockJump:
      let hours: Int64 = Int64(1 + event.choice >> 16 % 6) * (event.choice >> 32 % 3 == 0 ? -1 : 1)
      node.settings.disturbances.jumpClock(of: node, by: .seconds(hours * 3_600), for: event.length, in: self.cluster)
    case .clock, .unclean, .slowOpening, .upkeep, .drift: break
    }
  }

  /// Returns one of the new replicas.
  private func reassign(_ choice: UInt64) -> NodeID? { self.cluster.admin.reassign(choice, among: self.cluster.brokers.map(\.id)) }

  private func cutAllPower(_ length: Duration) {
    self.board.count(.blackout)
    for node in self.cluster.nodes {
      node.cutPower()
      // They do not come back at the same time.
      self.beginAgain(node, after: .milliseconds(self.world.draw(20...max(21, length.wholeMilliseconds))))
    }
  }

  /// As an operator would: not while anything else is missing, and one after the other.
  private func replaceDisk(of node: SimNode, before end: Instant) {
    // With its disk a voter of a dynamic quorum loses its vote (KIP-853), and somebody has to give it another.
    if self.world.now >= end || self.cluster.plan.isQuorumDynamic || self.cluster.plan.isRaised { return }
    guard self.cluster.isWhole else {
      return self.world.after(.milliseconds(100)) { self.replaceDisk(of: node, before: end) }
    }
    self.board.count(.newDisk)
    node.replaceDisk()
    self.beginAgain(node, after: .milliseconds(self.world.draw(20...500)))
  }

  private func beginAgain(_ node: SimNode, after delay: Duration) { self.world.after(delay) { node.begin() } }

  /// - Parameter end: of all trouble: no node is stopped after it.
  private func roll(from index: Int, pause: Duration, before end: Instant) {
    guard index < self.cluster.nodes.count, self.world.now < end else { return }
    let node = self.cluster.nodes[index]
    node.stop {
      self.world.after(.milliseconds(50)) {
        node.begin()
        self.world.after(pause) { self.roll(from: index + 1, pause: pause, before: end) }
      }
    }
  }

  private static func diskFault(_ choice: UInt64) -> DiskFault {
    let operations: [DiskFault.Operation] = [.sync, .write, .syncDirectory, .rename, .open]
    let operation = operations[Int(choice % UInt64(operations.count))]
    return DiskFault(operation, operation == .open ? .tooManyOpenFiles : .io, after: Int(choice >> 8 % 30))
  }

  // MARK: - Wires

  private func troubleWires(of node: SimNode, _ event: FaultPlan.Event) {
    let others = (self.cluster.nodes.map(\.machine) + self.cluster.clientMachines).filter { $0 != node.machine }
    let other = others[Int(event.choice >> 16 % UInt64(others.count))]
    let net = self.world.net
    switch event.kind {
    case .isolate:
      self.board.count(.isolation)
      // From the other nodes, or from everybody.
      let cut = event.choice >> 32 % 2 == 0 ? others : self.cluster.nodes.map(\.machine).filter { $0 != node.machine }
      self.setCut(true, node.machine, cut)
      self.world.after(event.length) { self.setCut(false, node.machine, cut) }
    case .cut:
      self.board.count(.cutWire)
      let (from, to) = event.choice >> 32 % 2 == 0 ? (node.machine, other) : (other, node.machine)
      net.cut(from: from, to: to)
      self.world.after(event.length) { net.mend(from: from, to: to, in: self.world) }
    case .slowWire:
      self.board.count(.slowWire)
      let range: ClosedRange<Duration> = .milliseconds(1)...(.milliseconds(Int64(5 + event.choice >> 32 % 400)))
      net.setLatency(from: node.machine, to: other, range)
      self.world.after(event.length) { net.setLatency(from: node.machine, to: other, nil) }
    default:
      self.board.count(.reset)
      net.reset(node.machine, other, in: self.world)
    }
  }

  private func setCut(_ isCut: Bool, _ machine: Int, _ others: [Int]) {
    for other in others {
      for (from, to) in [(machine, other), (other, machine)] {
        if isCut { self.world.net.cut(from: from, to: to) } else { self.world.net.mend(from: from, to: to, in: self.world) }
      }
    }
  }

  /// The end of all trouble: every wire mended, every disk well, every node running.
  func makeAllWell() {
    self.board.record(.fault("all is made well"), .plan)
    let machines = self.cluster.nodes.map(\.machine) + self.cluster.clientMachines
    for from in machines {
      for to in machines where from != to {
        self.world.net.mend(from: from, to: to, in: self.world)
        self.world.net.setLatency(from: from, to: to, nil)
      }
    }
    self.cluster.nodes.first?.settings.disturbances.end(in: self.cluster)
    for node in self.cluster.nodes {
      node.disk.makeWell()
      node.disk.keepPower()
      node.setDiskRoom(nil)
      node.setDiskLatency(nil)
      node.resume()
      node.begin()
    }
  }
}
