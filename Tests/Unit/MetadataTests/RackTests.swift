import Base
import ConfigCore
import Model
import Testing

@testable import Metadata

@Suite struct RackTests {
  private let key = "min.insync.racks"

  @Test func promisesHold() throws {
    for (mutant, holds) in RackWorld.promises { #expect(try holds(nil), "\(mutant)") }
  }

  @Test func aMinimumThatCannotBeMetIsRefused() throws {
    var world = try RackWorld("aab-")
    _ = try world.add([1, 2, 4])
    #expect(try world.set(self.key, "3")?.message?.hasSuffix("The racks are: a, b.") == true)
    #expect(try world.set(self.key, "2")?.message?.contains("t0-0 are on broker 1 in rack a, broker 2 in rack a, broker 4 without") == true)
    #expect(try world.set(self.key, "2", on: .topic("t0"))?.code == .invalidConfig)
    #expect(try world.set(self.key, "1", on: .broker(NodeID(1))) != nil)
    #expect(try world.set(self.key, "1", on: .topic("t0")) == nil)
    #expect(world.harness.image.featureLevel(RacksVersion.feature) == nil)
    #expect(try world.set(self.key, "2") == nil)
    #expect(world.harness.image.featureLevel(RacksVersion.feature) == 1)
    #expect(try world.set(self.key, nil, on: .topic("t0"))?.code == .invalidConfig)
    #expect(try world.harness.create(.init("single", numPartitions: 1, replicationFactor: 1)) == .invalidReplicationFactor)
    #expect(try world.harness.create(.init("pairs", numPartitions: 12, replicationFactor: 2)) == .none)
    #expect(try world.harness.run(CreatePartitions([.init("pairs", count: 13, assignments: [nodes(1, 2)])]))[0].error != nil)
  }

  @Test(arguments: ["A", nil]) func aBrokerWithReplicasKeepsItsRack(other: String?) throws {
    var world = try RackWorld("abb", [self.key: "2"])
    _ = try world.add([1, 2])
    try world.fence(1, 3)
    #expect(try world.set("cluster.racks", "a,b,A") == nil)
    #expect(throws: ApiError.self) { try world.harness.addBroker(1, incarnation: 2, rack: other) }
    try world.harness.addBroker(3, incarnation: 2, rack: other)
    try world.harness.run(UnregisterBroker(nodeID: NodeID(1)))
    try world.harness.addBroker(1, incarnation: 2, rack: other)
  }

  @Test func aLowerMinimumEndsEligibility() throws {
    var world = try RackWorld("aab", [self.key: "2"])
    let id = try world.add([1, 2, 3])
    try world.fence(3)
    #expect(world[id].eligibleLeaderReplicas == nodes(3))
    #expect(try world.set(self.key, nil) == nil)
    #expect(world[id].eligibleLeaderReplicas == [])
  }

  @Test func aReassignmentKeepsRecordsInTwoRacks() throws {
    var world = try RackWorld("abcaa", [self.key: "2"])
    let id = try world.add([1, 2, 3])
    #expect(try world.reassign(nodes(1, 4, 5))?.code == .invalidReplicaAssignment)
    try world.fence(3)
    #expect(try world.reassign(nodes(1, 4, 3)) == nil)
    try world.harness.alter(id, [1, 2, 4])
    #expect(world[id].isReassigning)
  }

  @Test func aCancellationKeepsRecordsInTwoRacks() throws {
    var world = try RackWorld("abbc", [self.key: "2"])
    let id = try world.add([1, 2])
    #expect(try world.reassign(nodes(1, 3, 4)) == nil)
    try world.harness.alter(id, [1, 3])
    #expect(try world.reassign(nil)?.message?.contains("fewer racks") == true)
  }

  @Test func anAdoptedClusterStoresNoKey() throws {
    var world = try RackWorld("ab")
    world.harness.commit([.kafkaOrigin])
    for (name, value) in [(self.key, "2"), ("leader.racks", "a"), ("replica.repair.delay.ms", "1")] {
      #expect(try world.set(name, value) != nil)
    }
  }

  @Test func newLeadersAndTheirSuccessorsSpreadWithinTheRack() throws {
    var world = try RackWorld("abcabcabc", ["leader.racks": "b,c"])
    #expect(try world.set("leader.racks", "b,d")?.message?.contains("'d'") == true)
    #expect(try world.harness.create(.init("t", numPartitions: 18, replicationFactor: 2)) == .none)
    #expect(nodes(2, 5, 8).map(world.harness.machine.index.ledCount) == [6, 6, 6])
    try world.fence(2, 5, 8)
    #expect(nodes(3, 6, 9).map(world.harness.machine.index.ledCount) == [6, 6, 6])
  }

  @Test(arguments: [1, 2, 3] as [Int32]) func replicasOfOneRackTakeTurns(step: Int32) throws {
    let preference = try #require(RackPreference(" a ,", topic: "t"))
    let leaders = (0..<60).map { preference.order(nodes(3, 1, 2), of: PartitionID($0 * step)) { $0 == NodeID(3) ? "b" : "a" }[0] }
    #expect(Set(leaders) == Set(nodes(1, 2)) && (27...33).contains(leaders.count { $0 == NodeID(1) }))
  }

  @Test func loadBalancingStaysInTheRack() throws {
    var world = try PolicyWorld(balancesLoad: true)
    for (id, rack) in [(1, "a"), (2, "b"), (3, "a")] { try world.run(MachineHarness.registration(Int32(id), rack: rack)) }
    try world.run(IncrementalAlterConfigs([.init(.defaultBroker, [.init("leader.racks", .set, "a")])]))
    for _ in 0..<6 { try world.add([1, 2, 3], traffic: 1 << 20) }
    try world.pass(120)
    #expect(world.ledCounts == [3, 0, 3])
  }
}
