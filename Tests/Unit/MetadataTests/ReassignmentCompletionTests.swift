import Base
import Model
import Testing

@testable import Metadata

/// Reassignments that end without an AlterPartition request from their leader.
@Suite struct ReassignmentCompletionTests {
  private func cluster() throws -> MachineHarness {
    var harness = MachineHarness()
    for id: Int32 in 1...4 { try harness.addBroker(id) }
    return harness
  }

  /// The only replica's broker is dead, and the target of the reassignment is elected.
  private func electTarget(_ harness: inout MachineHarness) throws -> TopicIDPartition {
    let id = try harness.createTopic("t", [1])
    try harness.fence(1)
    try harness.run(AlterPartitionReassignments([.init("t", PartitionID(0), nodes(2))]))
    let end = UncleanElections.LogEnd(NodeID(2), leaderEpoch: .unknown, endOffset: .zero, highWatermark: .zero, committedEpoch: .unknown)
    let epoch = try #require(harness.image.partition(id)).partitionEpoch
    try harness.run(ElectUncleanLeader(id, partitionEpoch: epoch, logEnds: [end], isForced: true))
    return id
  }

  private func runUpkeep(_ harness: inout MachineHarness) throws {
    var upkeep = ControllerUpkeep()
    upkeep.activate(now: .origin)
    for case .complete(let request) in upkeep.due(on: harness.machine, now: .origin + .seconds(60)) { try harness.run(request) }
  }

  @Test(arguments: [true, false]) func anUncleanElectionCompletesIt(keepsEligible: Bool) throws {
    var harness = try self.cluster()
    if !keepsEligible { harness.commit([.featureLevel(name: EligibleLeaderReplicasVersion.feature, level: 0)]) }
    let id = try self.electTarget(&harness)
    let partition = try #require(harness.image.partition(id))
    #expect(partition.assignedReplicas == nodes(2) && partition.leader == NodeID(2) && !partition.isReassigning)
    #expect(partition.reason == .uncleanElection && partition.eligibleLeaderReplicas.isEmpty)
  }

  #if APUS_MUTANTS
    @Test func oneThatAnOlderControllerLeftOpenIsCompleted() throws {
      var harness = try self.cluster()
      harness.machine.mutant = .electionLeavesReassignmentOpen
      let id = try self.electTarget(&harness)
      #expect(harness.machine.index.reassigning == [id])
      try self.runUpkeep(&harness)
      #expect(harness.image.partition(id)?.assignedReplicas == nodes(2) && harness.machine.index.reassigning == [])
    }
  #endif

  @Test func noCopyIsDroppedBeforeALowerMinimumIsStored() throws {
    var harness = try self.cluster()
    let id = try harness.createTopic("t", [1, 2, 3], minInSync: 3)
    try harness.run(AlterPartitionReassignments([.init("t", PartitionID(0), nodes(1, 2, 4))]))
    try harness.fence(2)
    try harness.fence(3)
    #expect(try harness.alter(id, [1, 4]) == .none)
    #expect(harness.image.partition(id)?.eligibleLeaderReplicas.isEmpty == false)
    try harness.run(IncrementalAlterConfigs([.init(.topic("t"), [.init("min.insync.replicas", .set, "2")])]))
    #expect(harness.image.partition(id)?.eligibleLeaderReplicas == [] && harness.machine.index.reassigning == [id])
    try self.runUpkeep(&harness)
    #expect(harness.image.partition(id)?.assignedReplicas == nodes(1, 2, 4))
  }

  @Test func aLowerMinimumCompletesIt() throws {
    var harness = try self.cluster()
    let id = try harness.createTopic("t", [1, 2, 3], minInSync: 3)
    try harness.run(AlterPartitionReassignments([.init("t", PartitionID(0), nodes(1, 2, 4))]))
    try harness.fence(2)
    #expect(try harness.alter(id, [1, 3, 4]) == .none)
    try self.runUpkeep(&harness)
    #expect(harness.machine.index.reassigning == [id])
    try harness.run(IncrementalAlterConfigs([.init(.topic("t"), [.init("min.insync.replicas", .set, "2")])]))
    try self.runUpkeep(&harness)
    #expect(harness.image.partition(id)?.assignedReplicas == nodes(1, 2, 4))
  }
}
