import ConfigCore
import Model
import Testing

@testable import Metadata

@Suite struct MirrorResyncTests {
  /// - Parameter keepsEpoch: every request names the leader epoch from before the first.
  static func accepts(
    _ operations: [ChangeMirroredTopics.Operation], policy: String = "delete", isPrepared: Bool = false, keepsEpoch: Bool = false,
    electedLogStart: Int64? = nil, mutant: ControllerMutant? = nil
  ) throws -> Bool {
    var harness = MachineHarness()
    harness.machine.mutant = mutant
    try harness.addBroker(1)
    let id = try harness.createTopic("t", [1])
    let link = MirrorLink(id: id.topicID, name: "m", sourceClusterID: "source", configs: [:], credentials: [])
    var mirrored = MirroredTopic(topicID: id.topicID, linkID: link.id, sourceTopicID: .zero)
    mirrored.sourceConfigs = ["cleanup.policy": policy]
    harness.commit([.mirror(.link(link)), .mirror(.topic(mirrored))])
    if let electedLogStart {
      var election = PartitionChange()
      (election.leader, election.leaderRecoveryState, election.electedLogStart) = (NodeID(1), .recovering, Offset(electedLogStart))
      harness.commit([.partitionChange(id, election)])
    }
    let first = harness.image
    for operation in operations {
      let partition = try #require((keepsEpoch ? first : harness.image).partition(id))
      var topic = ChangeMirroredTopics.Topic(id: id.topicID)
      topic.partitions = [(id.partition, partition.leaderEpoch, MirroredPartition(divergingOffset: Offset(5)))]
      topic.isPrepared = isPrepared
      let request = ChangeMirroredTopics(operation, mirror: "m", topics: [topic])
      guard let decision = try? request.decide(on: harness.machine, nextOffset: harness.nextOffset, applied: []) else { return false }
      if electedLogStart != nil, decision.response != [nil], decision.records.isEmpty { return false }
      #expect(decision.response == [nil])
      harness.commit(decision.records)
    }
    return true
  }

  @Test(arguments: ["delete", "compact", "compact,delete"]) func onlyACompactedTopicMustBeSaved(policy: String) throws {
    #expect(try Self.accepts([.resync], policy: policy) == (policy == "delete"))
    #expect(try Self.accepts([.resync], policy: policy, isPrepared: true))
  }

  @Test func aResyncWaitsForAHandedOverLogStart() throws {
    #expect(try Self.accepts([.resync], electedLogStart: 0))
    #expect(try !Self.accepts([.resync], electedLogStart: 3))
  }

  /// All replicas return from a power loss. Broker 3 has a longer log of epoch 4, and knows that it was committed.
  static func leader(afterResyncIn epoch: Int32, mutant: ControllerMutant? = nil) throws -> NodeID? {
    var (harness, epochs) = try BrokerLifecycleTests().cluster(3)
    let id = try harness.createTopic("t", [1, 2, 3], minInSync: 2)
    var mirrored = MirroredTopic(topicID: id.topicID, linkID: .zero, sourceTopicID: .zero)
    mirrored[id.partition].truncationEpoch = LeaderEpoch(epoch)
    harness.commit([.mirror(.topic(mirrored))])
    try harness.losePower(syncedEpochs: epochs)
    let ends = ([(1, 5, 80), (2, 5, 70), (3, 4, 187)] as [(Int32, Int32, Int64)]).map { node, epoch, end in
      UncleanElections.LogEnd(
        NodeID(node), leaderEpoch: LeaderEpoch(epoch), endOffset: Offset(end), highWatermark: Offset(end),
        committedEpoch: LeaderEpoch(epoch))
    }
    harness.machine.mutant = mutant
    let partitionEpoch = try #require(harness.image.partition(id)).partitionEpoch
    return try? harness.run(ElectUncleanLeader(id, partitionEpoch: partitionEpoch, logEnds: ends))
  }

  @Test func onlyRecordsCommittedSinceAResyncHoldUpAnElection() throws {
    #expect(try Self.leader(afterResyncIn: 5) == NodeID(1))
    #expect(try Self.leader(afterResyncIn: 4) == nil)
    #expect(try Self.leader(afterResyncIn: -1) == nil)
  }

  /// Both replicas crashed under `flush.policy=os`, and only broker 2 has stored a deletion. The resync was in epoch 5.
  @Test(arguments: [false, true], [false, true])
  func aDeletionHoldsOnceTheResyncIsApplied(isTruncating: Bool, isEmptied: Bool) throws {
    var harness = try BrokerLifecycleTests().cluster(2).0
    let id = try harness.createTopic("t", [1, 2], minInSync: 2)
    var mirrored = MirroredTopic(topicID: id.topicID, linkID: .zero, sourceTopicID: .zero)
    (mirrored[id.partition].truncationEpoch, mirrored[id.partition].isTruncating) = (LeaderEpoch(5), isTruncating)
    harness.commit([.mirror(.topic(mirrored))])
    try harness.losePower(syncedEpochs: [1: .unknown, 2: .unknown])
    let whole = UncleanElections.LogEnd(NodeID(1), leaderEpoch: LeaderEpoch(4), endOffset: Offset(100))
    var trimmed = UncleanElections.LogEnd(NodeID(2), leaderEpoch: LeaderEpoch(isEmptied ? -1 : 4), endOffset: Offset(100))
    trimmed.startOffset = Offset(isEmptied ? 100 : 50)
    let partitionEpoch = try #require(harness.image.partition(id)).partitionEpoch
    #expect(try harness.run(ElectUncleanLeader(id, partitionEpoch: partitionEpoch, logEnds: [whole, trimmed])) == NodeID(1))
    #expect(harness.image.partition(id)?.electedLogStart == (isTruncating ? .zero : trimmed.startOffset))
  }

  @Test func groupsMustBeCheckedUntilAResyncHasCaughtUp() throws {
    #expect(try Self.accepts([.promote]))
    #expect(try !Self.accepts([.resync, .report(.copying), .promote]))
    #expect(try !Self.accepts([.resync, .reportCaughtUp, .promote], keepsEpoch: true))
    #expect(try Self.accepts([.resync, .reportCaughtUp, .promote]))
    #expect(try Self.accepts([.resync, .promote], isPrepared: true))
  }
}
