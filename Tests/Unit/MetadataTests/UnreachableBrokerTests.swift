import Base
import Model
import Testing

@testable import Metadata

@Suite struct UnreachableBrokerTests {
  private func report(_ reporter: Int32, _ unreachable: [Int32], in world: inout PolicyWorld) throws {
    let epoch = try #require(world.harness.image.broker(NodeID(reporter))).epoch
    try world.run(ReportUnreachableBrokers(nodeID: NodeID(reporter), epoch: epoch, unreachable: unreachable.map { NodeID($0) }))
  }

  private func reporters(of id: Int32, in world: PolicyWorld) -> [NodeID] { world.harness.image.restrictions[NodeID(id)].unreachableFrom }

  @Test func noPathElectsItWhileAnotherReplicaCanLead() throws {
    var world = try PolicyWorld()
    for replicas: [Int32] in [[1, 2, 3], [2, 1, 3], [1]] { try world.add(replicas) }
    try self.report(3, [1], in: &world)
    try world.add([1, 3, 2])
    try world.replaceController()
    try world.pass(30)
    try world.run(ElectLeaders(electionType: 0, nil))
    #expect(world.leaders == [2, 2, 1, 3] && world[world.partitions[0]].reason == .unreachableLeader)
    try world.harness.heartbeat(2, try #require(world.harness.image.broker(NodeID(2))).epoch, shutdown: true)
    #expect(world.leaders == [3, 3, 1, 3])
    try self.report(3, [], in: &world)
    try world.pass(1)
    #expect(world.leaders == [1, 3, 1, 1])
  }

  @Test func aReassignmentWaitsForAReachableSuccessor() throws {
    var world = try PolicyWorld()
    let id = try world.add([2])
    try self.report(3, [1], in: &world)
    try world.run(AlterPartitionReassignments([.init("t0", PartitionID(0), nodes(1))]))
    try world.harness.alter(id, [2, 1])
    #expect(world[id].isReassigning && world.leaders == [2])
    try self.report(3, [], in: &world)
    var upkeep = ControllerUpkeep()
    upkeep.activate(now: .origin)
    upkeep.changed(world.harness.delta, on: world.harness.machine, now: .origin)
    for case .complete(let request) in upkeep.due(on: world.harness.machine, now: .origin) { try world.run(request) }
    #expect(world[id].assignedReplicas == nodes(1) && world.leaders == [1])
  }

  @Test func aFullDiskKeepsAPartitionThatOnlyAnUnreachableBrokerCouldTake() throws {
    var world = try PolicyWorld()
    try world.add([2, 1])
    try world.add([2, 3])
    try self.report(3, [1], in: &world)
    try world.harness.heartbeat(2, try #require(world.harness.image.broker(NodeID(2))).epoch, full: [MachineHarness.directory(2)])
    #expect(world.leaders == [2, 3])
  }

  @Test func everyReporterMustReachItOrBeFenced() throws {
    var world = try PolicyWorld(brokers: 4)
    for reporter: Int32 in [4, 2, 3] { try self.report(reporter, [1, reporter, 99], in: &world) }
    #expect(self.reporters(of: 1, in: world) == nodes(2, 3, 4) && world.harness.image.restrictions.all.count == 1)
    try world.harness.heartbeat(4, try #require(world.harness.image.broker(NodeID(4))).epoch, fence: true)
    try self.report(2, [], in: &world)
    #expect(self.reporters(of: 1, in: world) == nodes(3))
    try self.report(3, [], in: &world)
    #expect(world.harness.image.restrictions.all.isEmpty)
  }

  @Test func aBrokerThatReachesNobodyIsBelievedOnlyWithAWitness() throws {
    var world = try PolicyWorld()
    try self.report(3, [1, 2], in: &world)
    #expect(world.harness.image.restrictions.all.isEmpty)
    try self.report(1, [2], in: &world)
    try self.report(3, [1, 2], in: &world)
    #expect(self.reporters(of: 1, in: world) == nodes(3) && self.reporters(of: 2, in: world) == nodes(1, 3))
  }

  @Test func aBrokerWithoutHeartbeatsIsLeftToFencing() throws {
    var world = try PolicyWorld()
    world.harness.outlive(2, 3)
    try self.report(3, [1], in: &world)
    #expect(world.harness.image.restrictions.all.isEmpty)
  }
}
