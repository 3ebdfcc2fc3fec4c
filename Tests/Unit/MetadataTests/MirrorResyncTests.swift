import ConfigCore
import Model
import Testing

@testable import Metadata

@Suite struct MirrorResyncTests {
  /// - Parameter keepsEpoch: every request names the leader epoch from before the first.
  static func accepts(
    _ operations: [ChangeMirroredTopics.Operation], policy: String = "delete", isPrepared: Bool = false, keepsEpoch: Bool = false,
    mutant: ControllerMutant? = nil
  ) throws -> Bool {
    var harness = MachineHarness()
    harness.machine.mutant = mutant
    try harness.addBroker(1)
    let id = try harness.createTopic("t", [1])
    let link = MirrorLink(id: id.topicID, name: "m", sourceClusterID: "source", configs: [:], credentials: [])
    var mirrored = MirroredTopic(topicID: id.topicID, linkID: link.id, sourceTopicID: .zero)
    mirrored.sourceConfigs = ["cleanup.policy": policy]
    harness.commit([.mirror(.link(link)), .mirror(.topic(mirrored))])
    let first = harness.image
    for operation in operations {
      let partition = try #require((keepsEpoch ? first : harness.image).partition(id))
      var topic = ChangeMirroredTopics.Topic(id: id.topicID)
      topic.partitions = [(id.partition, partition.leaderEpoch, MirroredPartition(divergingOffset: Offset(5)))]
      topic.isPrepared = isPrepared
      let request = ChangeMirroredTopics(operation, mirror: "m", topics: [topic])
      guard let decision = try? request.decide(on: harness.machine, nextOffset: harness.nextOffset, applied: []) else { return false }
      #expect(decision.response == [nil])
      harness.commit(decision.records)
    }
    return true
  }

  @Test(arguments: ["delete", "compact", "compact,delete"]) func onlyACompactedTopicMustBeSaved(policy: String) throws {
    #expect(try Self.accepts([.resync], policy: policy) == (policy == "delete"))
    #expect(try Self.accepts([.resync], policy: policy, isPrepared: true))
  }

  @Test func groupsMustBeCheckedUntilAResyncHasCaughtUp() throws {
    #expect(try Self.accepts([.promote]))
    #expect(try !Self.accepts([.resync, .report(.copying), .promote]))
    #expect(try !Self.accepts([.resync, .reportCaughtUp, .promote], keepsEpoch: true))
    #expect(try Self.accepts([.resync, .reportCaughtUp, .promote]))
    #expect(try Self.accepts([.resync, .promote], isPrepared: true))
  }
}
