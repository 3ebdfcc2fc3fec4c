import Base
import Metadata
import Model
import Testing
import VirtualWorld

@testable import ClusterSimulation

@Suite("Simulated clients, operators and faults ask nothing impossible of a cluster")
struct WorkloadTests {
  @Test("A producer stays within five batches of one that waits at a former leader")
  func producerKeepsItsWindow() throws {
    let cluster = SimCluster()
    defer { cluster.end() }
    let (partition, leader) = try cluster.startWithOnePartition()
    let producer = try cluster.connectProducer(to: partition)
    let former = try #require(cluster.nodes.first { $0.id != leader })
    cluster.world.net.cut(from: producer.client.environment.machine, to: former.machine)
    try #require(producer.client.follow(leader: former.id.rawValue, epoch: 8, of: partition))
    producer.writeToEveryPartition()
    try #require(producer.client.follow(leader: leader.rawValue, epoch: 9, of: partition))
    for _ in 0..<10 { producer.writeToEveryPartition() }
    cluster.world.run(for: .milliseconds(300))
    #expect(cluster.board.coverage[.acknowledged] == 4)
  }

  @Test("A writer that begins a transaction before it knows the topic's ID finishes it")
  func writerWaitsForTheTopicID() throws {
    let cluster = SimCluster(load: .transactions)
    defer { cluster.end() }
    for node in cluster.nodes { node.begin() }
    try cluster.advance { cluster.nodes.allSatisfy { $0.servingBroker != nil } }
    let writer = cluster.writers[0]
    writer.start()
    cluster.world.run(for: .seconds(3))
    writer.stop()
    try #require(!writer.isIdle)
    cluster.admin.start()
    try cluster.advance { writer.isIdle }
    #expect(cluster.board.coverage[.transactionCommitted] + cluster.board.coverage[.transactionAborted] == 1)
  }

  @Test(
    "The operator requests an unclean election only where the topic's settings allow that no replica is eligible",
    arguments: [("1", "fsync", true), ("2", "os", true), ("2", "fsync", false)])
  func operatorElectsForOrphans(minInSync: String, flushPolicy: String, elects: Bool) throws {
    let cluster = SimCluster()
    defer { cluster.end() }
    let image = try MetadataImage(
      TopicPartition("t", PartitionID(0)), PartitionImage(assignedReplicas: cluster.nodes.map(\.id), inSyncReplicas: [], leader: .none),
      configs: ["min.insync.replicas": minInSync, "flush.policy": flushPolicy])
    cluster.admin.electForOrphans(in: image) { _, _ in false }
    #expect(cluster.board.traceLines.contains { $0.contains("asks for an unclean election") } == elects)
  }

  @Test("Only records that another replica has may rot")
  func rotSparesTheOnlyCopy() throws {
    let cluster = SimCluster()
    defer { cluster.end() }
    let producer = try cluster.connectProducer(to: try cluster.startWithOnePartition().name)
    for _ in 0..<10 { producer.writeToEveryPartition() }
    let node = cluster.nodes[0]
    try cluster.advance { node.disk.names(in: "data/t-0").contains { $0.hasSuffix(".log.zst") } }
    cluster.nodes[1].disk.erase()
    node.rot(0, among: [node, cluster.nodes[1]])
    #expect(!node.hasRotted)
    node.rot(0, among: cluster.nodes)
    #expect(node.hasRotted)
  }
}
