import Model
import Testing

@testable import ConfigCore
@testable import Metadata

@Suite struct InternalTopicTests {
  private static let name = InternalTopic.transactions.rawValue

  private func singleBroker(_ settings: String = "") throws -> MachineHarness {
    var harness = MachineHarness(settings: settings)
    try harness.addBroker(1, rack: "a")
    #expect(try harness.create(.init(Self.name, numPartitions: 6)) == .none)
    return harness
  }

  private func replicas(_ harness: MachineHarness) -> [[NodeID]] {
    harness.image.topic(Self.name)?.partitions.map(\.assignedReplicas) ?? []
  }

  private func minimum(_ harness: MachineHarness) -> String? { harness.image.configs(of: .topic(Self.name))["min.insync.replicas"] }

  /// Grows the topic as far as it can, with followers that catch up at once.
  private func grow(_ harness: inout MachineHarness) throws {
    for _ in 0..<4 {
      try harness.run(GrowInternalTopics())
      for id in harness.machine.index.reassigning {
        let replicas = try #require(harness.image.partition(id)).assignedReplicas
        try harness.alter(id, replicas.map(\.rawValue))
      }
    }
  }

  /// This is what an older broker sends for a Metadata request.
  @Test(arguments: InternalTopic.allCases) func aPlainRequestGetsTheInternalSettings(_ kind: InternalTopic) throws {
    var harness = MachineHarness()
    for broker: Int32 in 1...4 { try harness.addBroker(broker) }
    let created = try harness.run(CreateTopics([.init(kind.rawValue)]))[0].outcome.get()
    #expect(created.numPartitions == 50 && created.replicationFactor == 3)
    let configs = harness.image.configs(of: .topic(kind.rawValue))
    #expect(configs["cleanup.policy"] == (kind == .shareState ? "delete" : "compact") && configs["segment.bytes"] == "104857600")
    #expect(configs["retention.ms"] == (kind == .shareState ? "-1" : nil))
    #expect(configs["min.insync.replicas"] == (kind == .offsets ? nil : "2"))
  }

  @Test func anExplicitFactorIsWaitedFor() throws {
    var harness = MachineHarness(settings: "transaction.state.log.replication.factor=2")
    try harness.addBroker(1)
    #expect(try harness.create(.init(Self.name)) == .invalidReplicationFactor)
    try harness.addBroker(2)
    #expect(try harness.create(.init(Self.name, numPartitions: 1)) == .none)
    try harness.addBroker(3)
    try self.grow(&harness)
    #expect(self.replicas(harness).map(\.count) == [2])
  }

  @Test func growthSpreadsRacksAndLeadersAndThenRaisesTheMinimum() throws {
    var harness = try self.singleBroker()
    try harness.addBroker(2, rack: "b")
    try self.grow(&harness)
    #expect(self.replicas(harness).allSatisfy { $0.count == 2 } && self.minimum(harness) == nil)
    try harness.addBroker(3, rack: "b")
    try harness.addBroker(4, rack: "c")
    try self.grow(&harness)
    #expect(self.replicas(harness).allSatisfy { $0.sorted() == nodes(1, 2, 4) })
    #expect(Set(self.replicas(harness).map { $0[0] }).count == 3)
    #expect(self.minimum(harness) == "2" && harness.machine.growingTopics.isEmpty)
  }

  @Test(arguments: ["1", "3"]) func anExplicitMinimumIsKept(_ value: String) throws {
    var harness = try self.singleBroker("transaction.state.log.min.isr=\(value)")
    for broker: Int32 in 2...3 { try harness.addBroker(broker) }
    try self.grow(&harness)
    #expect(self.replicas(harness).allSatisfy { $0.count == 3 } && self.minimum(harness) == value)
  }

  @Test func aFactorThatIsSetLaterLimitsGrowth() throws {
    var harness = try self.singleBroker()
    try harness.machine.settings.staticConfig.set("transaction.state.log.replication.factor", "1")
    try harness.addBroker(2)
    try self.grow(&harness)
    #expect(Set(self.replicas(harness)) == [nodes(1)])
  }

  @Test func aFailedTargetWithCommittedRecordsIsKept() throws {
    var harness = try self.singleBroker()
    for broker: Int32 in 2...3 { try harness.addBroker(broker) }
    let id = TopicIDPartition(try #require(harness.image.topicID(Self.name)), PartitionID(0))
    // A repair is replacing broker 1, and cannot end before broker 3 is in sync.
    var repair = PartitionChange()
    (repair.assignedReplicas, repair.addingReplicas, repair.removingReplicas) = (nodes(1, 2, 3), nodes(2, 3), nodes(1))
    (repair.inSyncReplicas, repair.directories) = (nodes(1, 2), [1, 2, 3].map(MachineHarness.directory))
    harness.commit([.config(.topic(Self.name), name: "min.insync.replicas", value: "2"), .partitionChange(id, repair)])
    try harness.fence(2)
    try harness.run(GrowInternalTopics())
    #expect(harness.image.partition(id)?.eligibleLeaderReplicas == nodes(2))
    #expect(self.replicas(harness)[0] == nodes(1, 2, 3))
  }

  @Test func aFailedTargetIsDroppedAndACancellationIsFinal() throws {
    var harness = try self.singleBroker()
    try harness.addBroker(2)
    try harness.run(GrowInternalTopics())
    try harness.run(AlterPartitionReassignments([.init(Self.name, PartitionID(0), nil)]))
    try harness.fence(2)
    try harness.run(GrowInternalTopics())
    #expect(Set(self.replicas(harness)) == [nodes(1)])
    try harness.unfence(2)
    try self.grow(&harness)
    #expect(self.replicas(harness).map(\.count) == [1, 2, 2, 2, 2, 2])
  }
}
