import Base
import Broker
import ConfigCore
import Controller
import Metadata
import Model
import Peers
import Raft
import VirtualWorld
import Wire

/// A leader freezes. Clients with default timeouts must resume within 3 s and keep their order, and a bystander must notice nothing.
struct SilentHostCheck {
  private static let limit: Duration = .seconds(3)

  let simulation: Simulation

  private var cluster: SimCluster { self.simulation.cluster }

  func run() {
    // The loss of the active controller would end the leases, which causes errors of its own.
    guard self.cluster.plan.hasSilentHost, self.cluster.brokers.count >= 3, self.simulation.waitForRecovery(), let victim = self.victim()
    else { return }
    let ids: [Int32] = [victim.id.rawValue] + self.cluster.brokers.filter { $0.id != victim.id }.prefix(2).map { $0.id.rawValue }
    let shared: [[Int32]] = (0..<3).map { Array(ids[$0...] + ids[..<$0]) }
    guard self.create("shared", shared), self.create("apart", [shared[1]]) else { return }
    let producer = SimDefaultClient(.producer, self.cluster.client("default-producer", topic: "shared"), topic: "shared", partitionCount: 3)
    let consumer = SimDefaultClient(.consumer, self.cluster.client("default-consumer", topic: "shared"), topic: "shared", partitionCount: 3)
    let bystander = SimDefaultClient(.producer, self.cluster.client("bystander", topic: "apart"), topic: "apart", partitionCount: 1)
    let clients: [SimDefaultClient] = [producer, consumer, bystander]
    for client in clients { client.start() }
    self.simulation.advance(by: .seconds(2))
    // What is left of the faults can still move a leader.
    if clients.allSatisfy({ $0.failureCount == 0 && $0.disordered.isEmpty }), victim.servingBroker?.controller.isActive == false {
      self.freeze(victim, producer: producer, consumer: consumer, bystander: bystander)
    }
    for client in clients { client.stop() }
    victim.resume()
    _ = self.simulation.waitForRecovery()
  }

  private func freeze(_ victim: SimNode, producer: SimDefaultClient, consumer: SimDefaultClient, bystander: SimDefaultClient) {
    let board: Board = self.cluster.board
    board.record(.fault("node \(victim.id) falls silent"), .plan)
    victim.pause()
    // Responses that were on their way do not count.
    let frozen: Instant = producer.client.environment.now() + .milliseconds(300)
    guard self.simulation.advance(by: Self.limit) else { return }
    board.count(.silentHost)
    for client in [producer, consumer] where !client.hasProgressed(since: frozen) {
      board.violate(.progress, "\(client.client.name) did not resume within \(Self.limit) after node \(victim.id) fell silent")
    }
    if !producer.disordered.subtracting([0]).isEmpty {
      board.violate(.progress, "a prompt duplicated or reordered records of a partition whose leader stayed")
    }
    if bystander.failureCount > 0 { board.violate(.progress, "a client that uses no topic of node \(victim.id) was prompted") }
  }

  /// A broker without which the quorum keeps its leader and its majority.
  private func victim() -> SimNode? {
    guard let active = self.cluster.nodes.first(where: { $0.servingBroker?.controller.isActive == true }),
      let voters = active.servingBroker?.controller.quorum.machine.log.voters, voters.voters.count > voters.majority
    else { return nil }
    return self.cluster.brokers.first { $0.id != active.id }
  }

  private func create(_ name: String, _ replicas: [[Int32]]) -> Bool {
    var topic = CreateTopicsRequest.CreatableTopic(name: name, numPartitions: -1, replicationFactor: -1)
    topic.assignments = replicas.enumerated().map { .init(partitionIndex: Int32($0), brokerIds: $1) }
    // Only a survivor that leads one of a client's partitions can prompt it.
    if self.cluster.plan.racks != nil { topic.configs = [.init(name: Keys.topic.leaderRacks.name, value: "")] }
    let client: SimClient = self.cluster.client("creator", topic: name)
    return self.simulation.wait(self.cluster.plan.healing, "topic \(name) was not created") {
      if self.cluster.nodes.allSatisfy({ $0.servingBroker?.controller.image.topic(name) != nil }) { return true }
      client.anyPeer().call(CreateTopicsRequest(topics: [topic], timeoutMs: 2_000), timeout: .seconds(4)) { _ in }
      return false
    } && self.simulation.advance(by: .seconds(1))
  }
}
