import Base
import Broker
import ConfigCore
import Controller
import Metadata
import Model
import Raft
import Synchronization
import Takeover
import VirtualWorld

/// After the faults, every floating address must be with its owner. Then a broker is lost, and its heir too if the quorum can spare it.
struct TakeoverDrill {
  private let simulation: Simulation
  private let subnet: SimSubnet
  private var cluster: SimCluster { self.simulation.cluster }

  init?(simulation: Simulation) {
    guard let subnet = simulation.cluster.nodes.first?.settings.subnet else { return nil }
    (self.simulation, self.subnet) = (simulation, subnet)
  }

  func look() {
    guard let image = self.cluster.metadataCheck.newest, let broker = self.cluster.nodes.lazy.compactMap({ $0.life?.broker }).first else {
      return
    }
    self.subnet.look(at: image, session: broker.config.cluster.session)
  }

  func run() {
    guard !self.cluster.board.hasViolations, self.awaitOwners() else { return }
    let victim: SimNode = self.cluster.brokers[Int(self.cluster.seed / 2 % UInt64(self.cluster.brokers.count))]
    guard let broker = victim.servingBroker, self.canSpare([victim]) else { return }
    let closed: [ClientContext] = self.connect(1..<150, to: broker)
    self.simulation.advance(by: .seconds(3))
    let open: [ClientContext] = self.connect(150..<300, to: broker)
    for client in closed { broker.disconnected(client) }
    // What is left of the faults can still end a process.
    guard self.simulation.advance(by: .seconds(1)), victim.servingBroker === broker, self.canSpare([victim]) else { return }
    var lost: [SimNode] = [victim]
    while self.lose(lost, ports: Set(open.map { $0.port })), lost.count == 1,
      let heir = self.subnet.address(of: victim.id).route.flatMap(self.cluster.node), self.canSpare(lost + [heir])
    {
      lost.append(heir)
      self.cluster.board.count(.lostHeir)
    }
    for node in lost { node.resume() }
    _ = self.awaitOwners()
  }

  private func lose(_ lost: [SimNode], ports: Set<Int>) -> Bool {
    let (owner, node): (NodeID, SimNode) = (lost[0].id, lost[lost.count - 1])
    self.cluster.board.record(.fault("node \(node.id) freezes with the address of broker \(owner)"), .plan)
    self.subnet.addresses.withLock { $0[owner]?.reset = [] }
    node.pause()
    // A lost broker's command can undo its heir's, until that is repeated.
    let limit: Duration = .seconds(self.subnet.usesCommand ? 10 : 3)
    return self.simulation.wait(limit, "the open connections of broker \(owner), and no others, were not reset") {
      let address: SimSubnet.Address = self.subnet.address(of: owner)
      return Set(address.reset.map { Int($0.clientPort) }) == ports && !lost.contains { $0.id == address.route }
    }
  }

  private func connect(_ ports: Range<UInt16>, to broker: Broker) -> [ClientContext] {
    let ip: IPAddress = IPAddress(high: 0xFD00 << 48, low: 1)
    return ports.map { port in
      let connection: AcceptedConnection = .init(client: ip, clientPort: port, listenerPort: SimSubnet.port)
      self.subnet.addresses.withLock { _ = $0[broker.config.nodeID]?.accepted.insert(connection) }
      let client: ClientContext = .init(connectionID: UInt64(port) << 40, listener: SimSubnet.listener, host: "\(ip)", port: Int(port))
      broker.connected(client)
      return client
    }
  }

  private func canSpare(_ lost: [SimNode]) -> Bool {
    let others: [SimNode] = self.cluster.nodes.filter { node in !lost.contains { $0 === node } }
    guard others.allSatisfy({ $0.servingBroker != nil }), let broker = others.first(where: \.settings.isBroker)?.servingBroker else {
      return false
    }
    let voters: [NodeID] = broker.controller.quorum.machine.log.voters.voters.map { $0.key.node }
    return others.count { voters.contains($0.id) } * 2 > voters.count
  }

  private func awaitOwners() -> Bool {
    var astray: [NodeID] {
      self.cluster.brokers.map { $0.id }.filter { id in
        let address: SimSubnet.Address = self.subnet.address(of: id)
        let hosts: [NodeID] = address.expiries.filter { $0.value > self.cluster.world.now }.map { $0.key }
        return address.route != id || hosts != [id] || self.cluster.metadataCheck.newest?.isActive(id) != true
      }
    }
    return self.simulation.wait(self.cluster.plan.healing, "the addresses of \(astray) did not return") { astray.isEmpty }
      && self.simulation.waitForRecovery()
  }
}
