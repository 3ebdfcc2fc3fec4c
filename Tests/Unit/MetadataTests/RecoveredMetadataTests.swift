import ConfigCore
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
    var secondEpoch = PartitionChange()
    secondEpoch.leader = NodeID(1)
    old.commit([.partitionChange(id, secondEpoch)])
    var harness = MachineHarness()
    harness.commit(try #require(RecoveredMetadata.records(of: old.image)))
    return (harness, id)
  }

  private typealias Log = (epochs: KeyValuePairs<Int32, Int64>, start: Int64, committed: Int64)

  /// The partition after brokers 1, 2 and 3 have returned with these logs, each given as the ends of its leader epochs.
  private static func compared(_ logs: Log..., mutant: ControllerMutant? = nil) throws -> PartitionImage {
    var (harness, id) = try Self.recovered(replicas: [1, 2, 3])
    harness.machine.mutant = mutant
    _ = try harness.run(IncrementalAlterConfigs([.init(.topic("t"), [.init("min.insync.replicas", .set, "3")])]))
    var ends: [UncleanElections.LogEnd] = []
    for (node, log) in zip(Int32(1)..., logs) {
      var registration = MachineHarness.registration(node, incarnation: 2)
      registration.syncedEpoch = BrokerEpoch(1000)
      try harness.run(registration)
      try harness.unfence(node)
      let last = try #require(log.epochs.last)
      // An emptied log has no committed record to take an epoch from.
      let committedEpoch = log.committed > log.start ? log.epochs.first { $0.value >= log.committed }?.key : nil
      var end = UncleanElections.LogEnd(
        NodeID(node), leaderEpoch: LeaderEpoch(log.start == last.value ? -1 : last.key), endOffset: Offset(last.value),
        highWatermark: Offset(log.committed), committedEpoch: LeaderEpoch(committedEpoch ?? -1))
      for (epoch, offset) in log.epochs { end.epochEnds[LeaderEpoch(epoch)] = Offset(offset) }
      end.startOffset = Offset(log.start)
      ends.append(end)
    }
    _ = try? harness.run(ElectUncleanLeader(id, partitionEpoch: try #require(harness.image.partition(id)).partitionEpoch, logEnds: ends))
    return try #require(harness.image.partition(id))
  }

  static func electsTheCommittedBranch(_ mutant: ControllerMutant?) throws -> Bool {
    let older = try Self.compared(([0: 105], 0, 105), ([0: 105], 0, 100), ([0: 100, 1: 108], 0, 100), mutant: mutant)
    let newer = try Self.compared(([0: 105], 0, 100), ([0: 100, 1: 103], 0, 100), ([0: 100, 1: 108], 0, 101), mutant: mutant)
    let unknown = try Self.compared(([0: 105], 0, 100), ([0: 105], 0, 100), ([0: 100, 1: 108], 0, 100), mutant: mutant)
    return older.leader == NodeID(1) && newer.leader == NodeID(3) && !unknown.hasLeader
  }

  @Test func onlyReplicasWithTheLeadersLogStayEligible() throws {
    let partition = try Self.compared(([0: 100], 0, 100), ([0: 105], 0, 100), ([0: 105], 0, 100))
    #expect(partition.leader == NodeID(2) && partition.eligibleLeaderReplicas == nodes(3))
  }

  @Test func deletedRecordsStayDeleted() throws {
    let equal = try Self.compared(([0: 100], 0, 100), ([0: 100], 50, 100), ([0: 100], 50, 100))
    #expect(equal.leader == NodeID(2) && equal.eligibleLeaderReplicas == nodes(3))
    let longer = try Self.compared(([0: 105], 0, 100), ([0: 100], 50, 100), ([0: 100], 50, 100))
    #expect(longer.leader == NodeID(1) && longer.electedLogStart == Offset(50))
    #expect(try Self.compared(([0: 100], 0, 100), ([0: 105], 105, 105), ([0: 105], 105, 105)).leader == NodeID(2))
  }

  @Test func aLongerLogOfAnEarlierEpochDoesNotReplaceAnEmptiedOne() throws {
    #expect(try !Self.compared(([0: 105], 0, 100), ([1: 101], 101, 101), ([1: 101], 101, 101)).hasLeader)
  }

  @Test func anEmptiedLogOfALaterEpochHandsOverItsStart() throws {
    let partition = try Self.compared(([0: 105], 0, 100), ([1: 100], 100, 100), ([1: 100], 100, 100))
    #expect(partition.leader == NodeID(1) && partition.electedLogStart == Offset(100))
  }

  @Test func anEpochThatTheMetadataLacksMayHaveBegunWithAnUncleanElection() throws {
    #expect(try !Self.compared(([0: 105], 0, 105), ([0: 100, 2: 101], 0, 100), ([0: 100], 0, 100)).hasLeader)
  }

  @Test func aDeletionInAnotherHistoryDeletesNothing() throws {
    let partition = try Self.compared(([0: 200], 200, 200), ([0: 100, 1: 300], 0, 300), ([0: 100, 1: 300], 0, 300))
    #expect(partition.leader == NodeID(2) && partition.electedLogStart == .zero)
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
