import Base
import Metadata
import Model
import Testing
import VirtualWorld

@testable import ClusterSimulation

extension SimCluster {
  /// Nothing is started, and no fault is injected: `faults` only tells the checkers what to expect.
  convenience init(roles: NodeRoles = .combined, faults: Set<FaultKind> = [], load: ClientLoad = .busy) {
    var options = SimulationOptions(nodeCount: 3, duration: .seconds(20), faults: faults, load: load, traceCapacity: 1)
    options.roles = roles
    self.init(seed: 1, options: options)
  }

  func advance(sourceLocation: SourceLocation = #_sourceLocation, until isDone: () -> Bool) throws {
    let deadline = self.world.now + .seconds(20)
    while !isDone() {
      try #require(self.world.now < deadline, sourceLocation: sourceLocation)
      self.world.run(for: .milliseconds(10))
      self.metadataCheck.look()
    }
  }

  /// Starts every node with these additional settings, and waits until all serve.
  func startNodes(settings: [String] = []) throws {
    for node in self.nodes {
      node.reconfigure(settings, isMistaken: false)
      node.begin()
    }
    try self.advance { self.nodes.allSatisfy { $0.servingBroker != nil } }
  }

  /// Starts the nodes and creates one partition with three replicas and small segments.
  func startWithOnePartition() throws -> (name: TopicPartition, leader: NodeID) {
    let topic = SimulationPlan.Topic(
      name: "t", partitionCount: 1, replicationFactor: 3, minInSyncReplicas: 1, flushPolicy: "fsync", segmentBytes: 8_192)
    let admin = SimAdmin(self.admin.client, [topic], beginsStatic: false, self.metadataCheck, self.remoteCheck)
    for node in self.nodes { node.begin() }
    admin.start()
    try self.advance { admin.isReady && self.isWhole }
    return (topic.partitions[0], try #require(self.metadataCheck.newest?.topic("t")?.partitions.first).leader)
  }

  /// A producer without idempotence that has its metadata and writes only when asked to.
  func connectProducer(to partition: TopicPartition) throws -> SimProducer {
    let plan = SimulationPlan.Producer(
      number: 1, acks: -1, isIdempotent: false, inFlightMax: 5, interval: 1...1, batchesPerRound: 1...1, recordsPerBatch: 50...50,
      valueBytesMax: 0, partitions: [partition], requestTimeout: .seconds(4))
    let producer = SimProducer(plan, self.client("producer", topic: partition.topic), self.ledger, seed: 1)
    producer.connect()
    try self.advance { producer.client.view[partition] != nil }
    return producer
  }
}

extension MetadataImage {
  /// An image with only this partition, which must be its topic's first.
  init(_ name: TopicPartition, _ partition: PartitionImage, configs: KeyValuePairs<String, String> = [:]) throws {
    let id = KafkaUUID(high: 1, low: 1)
    var records: [MetadataChange] = [.topic(name: name.topic, id: id), .partition(TopicIDPartition(id, name.partition), partition)]
    records += configs.map { .config(.topic(name.topic), name: $0.key, value: $0.value) }
    try self.init(clusterID: "simulated", snapshot: records, offset: Offset(9))
  }
}
