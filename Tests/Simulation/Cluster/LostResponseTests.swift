import Base
import Broker
import Controller
import Environment
import Metadata
import Model
import Peers
import Raft
import Synchronization
import Testing
import VirtualWorld
import Wire

@testable import ClusterSimulation

/// A broker forwards a request, the controller commits it, and the response never reaches the broker.
@Suite struct LostResponseTests {
  enum Fault: CaseIterable { case connectionReset, controllerKilled }

  private let cluster: SimCluster
  private var broker: SimNode { self.cluster.brokers[0] }
  private var active: SimNode? { self.cluster.nodes.first { $0.life?.broker?.controller.isActive == true } }

  init() throws {
    var options = SimulationOptions(nodeCount: 3, duration: .seconds(20), faults: [], load: .busy, traceCapacity: 1)
    options.roles = .separate
    self.cluster = SimCluster(seed: 1, options: options)
    for node in self.cluster.nodes { node.begin() }
  }

  private func run(until condition: () -> Bool) throws {
    let deadline = self.cluster.world.now + .seconds(60)
    while !condition() {
      try #require(self.cluster.world.now < deadline)
      self.cluster.world.run(for: .milliseconds(5))
    }
  }

  private func ask<Request: ApiRequest>(_ request: Request, meanwhile: () throws -> Void = {}) throws -> Request.Response {
    try self.run { self.active != nil && self.cluster.nodes.allSatisfy { $0.servingBroker != nil } }
    let result = Mutex<Result<Request.Response, PeerError>?>(nil)
    self.cluster.admin.client.peer(at: NodeAddress(host: self.broker.host, port: NodeSettings.clientPort))
      .call(request, timeout: .seconds(50)) { outcome in result.withLock { $0 = outcome } }
    try meanwhile()
    try self.run { result.withLock { $0 != nil } }
    let outcome = result.withLock { $0 }
    return try #require(outcome).get()
  }

  private func ask<Request: ApiRequest>(
    _ request: Request, _ fault: Fault, once isApplied: (ControllerDriver) -> Bool
  ) throws -> Request.Response {
    // Opens the connection for forwarded requests.
    _ = try self.ask(ListPartitionReassignmentsRequest())
    let (node, world) = (try #require(self.active), self.cluster.world)
    let controller = try #require(node.life?.broker?.controller)
    world.net.cut(from: node.machine, to: self.broker.machine)
    return try self.ask(request) {
      try self.run { isApplied(controller) }
      world.run(for: .milliseconds(100))
      world.net.reset(node.machine, self.broker.machine, in: world)
      if fault == .controllerKilled { node.kill() }
      world.net.mend(from: node.machine, to: self.broker.machine, in: world)
      world.run(for: .milliseconds(500))
      if fault == .controllerKilled { node.begin() }
    }
  }

  @Test(arguments: Fault.allCases) func topics(_ fault: Fault) throws {
    defer { self.cluster.end() }
    let topics = ["old", "new"].map { CreateTopicsRequest.CreatableTopic(name: $0, numPartitions: 1, replicationFactor: 1) }
    _ = try self.ask(CreateTopicsRequest(topics: [topics[0]]))
    let created = try self.ask(CreateTopicsRequest(topics: topics), fault) { $0.image.topic("new") != nil }
    #expect(created.topics.map(\.errorCode) == [.topicAlreadyExists, .none])
    let growth = CreatePartitionsRequest(topics: [.init(name: "new", count: 2, assignments: nil)], timeoutMs: 30_000)
    let grown = try self.ask(growth, fault) { $0.image.topic("new")?.partitions.count == 2 }
    #expect(grown.results.map(\.errorCode) == [.none])
    let deletion = DeleteTopicsRequest(topics: [.init(name: "new"), .init(name: "missing")], timeoutMs: 30_000)
    let deleted = try self.ask(deletion, fault) { $0.image.topic("new") == nil }
    #expect(deleted.responses.map(\.errorCode) == [.none, .unknownTopicOrPartition])
    #expect(deleted.responses[0].topicId == created.topics[1].topicId)
    #expect(try self.ask(deletion).responses[0].errorCode == .unknownTopicOrPartition)
  }

  @Test(arguments: Fault.allCases) func voters(_ fault: Fault) throws {
    defer { self.cluster.end() }
    let upgrade = UpdateFeaturesRequest(featureUpdates: [.init(feature: "kraft.version", maxVersionLevel: 1, upgradeType: 1)])
    try #require(try self.ask(upgrade).errorCode == .none)
    let query = DescribeQuorumRequest(topics: [.init(topicName: TopicName.clusterMetadata, partitions: [.init(partitionIndex: 0)])])
    let quorum = try self.ask(query).topics[0].partitions[0]
    let voter = try #require(quorum.currentVoters.first { $0.replicaId != quorum.leaderId })
    let id = NodeID(voter.replicaId)

    let removal = RemoveRaftVoterRequest(clusterId: nil, voterId: voter.replicaId, voterDirectoryId: voter.replicaDirectoryId)
    let removed = try self.ask(removal, fault) { !$0.quorum.machine.log.voters.contains(node: id) }
    #expect(removed.errorCode == .none)
    #expect(try self.ask(removal).errorCode == .voterNotFound)

    // The former voter must catch up with the current leader first.
    self.cluster.world.run(for: .seconds(2))
    let addition = AddRaftVoterRequest(
      clusterId: nil, timeoutMs: 30_000, voterId: voter.replicaId, voterDirectoryId: voter.replicaDirectoryId,
      listeners: [.init(name: "CONTROLLER", host: NodeSettings.host(id), port: NodeSettings.controllerPort)])
    let added = try self.ask(addition, fault) { $0.quorum.machine.log.voters.contains(node: id) }
    #expect(added.errorCode == .none)
    #expect(try self.ask(addition).errorCode == .duplicateVoter)
  }
}
