import Base
import ConfigCore
import Model
import Testing

@testable import Metadata

@Suite struct ReplicaRepairTests {
  @Test func aReplicaLeavesItsRackAndReturns() throws {
    var world = try RackWorld("abca")
    let id = try world.add([1, 2, 3])
    try world.fence(2)
    world.pass(10)
    #expect(!world[id].isReassigning)
    world.pass(1)
    let image = world.harness.image
    let loaded = try MetadataImage(clusterID: image.clusterID, snapshot: MetadataSnapshot(image), offset: image.offset)
    #expect(image.repairs == [id] && image == loaded)
    try world.harness.alter(id, [1, 3, 4])
    #expect(world[id].assignedReplicas == nodes(1, 4, 3) && world.harness.image.repairs.isEmpty)
    try world.harness.unfence(2)
    world.pass(12)
    #expect(world[id].repairReason == .rackSpreadRepair && world[id].addingReplicas == nodes(2))
  }

  @Test(arguments: [1, 4] as [Int32]) func maintenanceIsLeftAlone(node: Int32) throws {
    var world = try RackWorld("abca")
    let id = try world.add([1, 2, 3])
    try world.harness.run(SetBrokerMode(.maintenance, nodeID: NodeID(node), isEnabled: true))
    try world.fence(1)
    world.pass(30)
    #expect(!world[id].isReassigning && (world.repairer.obstacle != nil) == (node == 4))
  }

  @Test func anOnlyCopyAndARequiredRackAreKept() throws {
    var world = try RackWorld("aba")
    _ = try (world.add([1, 2]), world.add([2]))
    #expect(try world.set("min.insync.racks", "2", on: .topic("t0")) == nil)
    try world.fence(2)
    world.pass(30)
    #expect(world.harness.image.repairs.isEmpty && world.repairer.obstacle?.hasPrefix("2 of the partitions of broker 2") == true)
  }

  @Test func theDelayBeginsAgainAfterAnOutage() throws {
    var world = try RackWorld("abca")
    let id = try world.add([1, 2, 3])
    try world.fence(1, 2)
    world.pass(30)
    try world.harness.unfence(2)
    world.observe()
    world.pass(9)
    #expect(!world[id].isReassigning)
    world.pass(2)
    #expect(world[id].isReassigning)
  }

  @Test func repairsThatFillTheLimitStillReplaceASecondDeadBroker() throws {
    var world = try RackWorld("aaaaa")
    var settings = RepairSettings()
    settings.delay = .seconds(10)
    settings.partitionsMax = 1
    settings.failedBrokersMax = 2
    world.repairer.configure(settings)
    let id = try world.add([1, 2, 3], minInSync: 3)
    try world.fence(3)
    world.pass(12)
    try world.fence(2)
    try world.harness.alter(id, [1, 4])
    world.pass(12)
    #expect(world[id].addingReplicas == nodes(4, 5) && world[id].removingReplicas == nodes(2, 3))
  }

  @Test func aRepairWithoutTheELREndsOnceItMeetsTheMinimum() throws {
    var world = try RackWorld("aaaa")
    try world.harness.run(UpdateFeatures([.init(EligibleLeaderReplicasVersion.feature, 0, 2)]))
    let id = try world.add([1, 2, 3], minInSync: 2)
    try world.fence(3)
    world.pass(12)
    try world.harness.alter(id, [1, 4])
    #expect(world[id].assignedReplicas == nodes(1, 2, 4))
  }

  @Test func aCancellationPauses() throws {
    var world = try RackWorld("abca")
    let id = try world.add([1, 2, 3])
    try world.fence(1)
    world.pass(12)
    #expect(try world.reassign(nil) == nil)
    world.pass(3_590)
    #expect(!world[id].isReassigning)
    world.pass(20)
    #expect(world[id].isReassigning)
  }

  @Test func aFullDiskGivesAwayWhatFitsAndNoMore() throws {
    var world = try RackWorld("abab")
    let ids = try (0..<3).map { _ in try world.add([1, 2]) }
    world.fill(1, 90, zip(ids, [40, 15, 10]).map { .init($0, byteCount: $1) })
    world.fill(4, 0)
    world.pass(1)
    #expect(world.repairer.obstacle?.hasPrefix("a disk of broker 1") == true)
    world.fill(3, 50)
    world.pass(5)
    #expect(world.harness.image.repairs == [ids[1]] && world[ids[1]].addingReplicas == nodes(3))
    try world.harness.alter(ids[1], [1, 2, 3])
    world.observe()
    world.pass(60)
    #expect(world.harness.image.repairs.isEmpty)
  }

  @Test func aRepairThatFillsItsTargetGoesElsewhere() throws {
    var world = try RackWorld("abaa")
    let id = try world.add([1, 2])
    try world.fence(1)
    world.pass(12)
    world.fill(3, 90)
    world.pass(1)
    #expect(world[id].reason == .repairAbandoned)
    world.fill(3, 10)
    world.pass(6)
    #expect(world[id].addingReplicas == nodes(4))
  }

  @Test func anOfflinePartitionKeepsTheCopyThatFillsItsTarget() throws {
    var world = try RackWorld("abaa")
    let id = try world.add([1, 2])
    try world.fence(1)
    world.pass(12)
    try world.fence(2)
    world.fill(3, 90)
    world.pass(1)
    #expect(!world[id].hasLeader && world[id].addingReplicas == nodes(3))
  }

  @Test func aRepairNeverStopsWrites() throws {
    var world = try RackWorld("aab")
    let (strict, plain) = try (world.add([1, 2], minInSync: 3), world.add([1, 2]))
    world.pass(30)
    #expect(!world[strict].isReassigning && world[plain].isReassigning)
  }
}
