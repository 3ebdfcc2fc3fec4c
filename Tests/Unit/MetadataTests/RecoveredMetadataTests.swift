import Model
import Testing

@testable import Metadata

@Suite struct RecoveredMetadataTests {
  /// Three brokers and a partition whose ISR was only broker 1, after a recovery.
  private static func recovered(replicas: [Int32]) throws -> (harness: MachineHarness, id: TopicIDPartition) {
    var old = MachineHarness()
    for node in [1, 2, 3] as [Int32] { try old.addBroker(node) }
    let id = try old.createTopic("t", replicas)
    try old.alter(id, [1])
    var harness = MachineHarness()
    harness.commit(try #require(RecoveredMetadata.records(of: old.image)))
    return (harness, id)
  }

  @Test func nothingIsHandedOutTwice() throws {
    var (harness, id) = try Self.recovered(replicas: [1])
    #expect(harness.image.brokers.allSatisfy { $0.isFenced } && harness.image.partition(id)?.hasLeader == false)
    let epoch = try harness.addBroker(1, incarnation: 2)
    let partition = try #require(harness.image.partition(id))
    #expect(partition.leader == NodeID(1) && partition.leaderEpoch.rawValue > RecoveredMetadata.epochGap)
    let block = try harness.run(AllocateProducerIDs(nodeID: NodeID(1), epoch: epoch))
    #expect(block.first.rawValue == RecoveredMetadata.producerIDGap + 1000)
  }

  @Test(arguments: [false, true]) func theLongestOfAllReplicasLeads(hasSynced: Bool) throws {
    var (harness, id) = try Self.recovered(replicas: [1, 2, 3])
    func rejoin(_ node: Int32) throws {
      var registration = MachineHarness.registration(node, incarnation: 2)
      if hasSynced { registration.syncedEpoch = BrokerEpoch(1000) }
      try harness.run(registration)
      try harness.unfence(node)
    }
    func elect(_ ends: [Int64]) throws -> NodeID {
      let logEnds = ends.enumerated().map {
        UncleanElections.LogEnd(NodeID(Int32($0 + 1)), leaderEpoch: LeaderEpoch(4), endOffset: Offset($1))
      }
      let epoch = try #require(harness.image.partition(id)).partitionEpoch
      return try harness.run(ElectUncleanLeader(id, partitionEpoch: epoch, logEnds: logEnds))
    }
    try rejoin(1)
    try rejoin(2)
    // A majority is not enough: the lost metadata may have left only broker 3 in the ISR.
    #expect(harness.image.partition(id)?.hasLeader == false && harness.machine.uncleanQuestions(countMax: 9).isEmpty)
    #expect(throws: ApiError.self) { try elect([10, 10]) }
    try rejoin(3)
    #expect(harness.machine.uncleanQuestions(countMax: 9).map(\.partition) == [id])
    #expect(try elect([10, 10, 20]) == NodeID(3))
    #expect(harness.image.partition(id)?.awaitedReplicas == [])
  }
}
