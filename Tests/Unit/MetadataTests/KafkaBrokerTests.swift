import Base
import Model
import Testing

@testable import Metadata

/// An Apus controller with the Apus brokers 1 and 2, and the Kafka broker 3.
@Suite struct KafkaBrokerTests {
  private func cluster(hasKafkaVoters: Bool = false) throws -> MachineHarness {
    var harness = MachineHarness()
    for id in [1, 2, 3] as [Int32] { _ = try harness.addBroker(id) }
    var kafka = try #require(harness.image.broker(NodeID(3)))
    kafka.features = [.init(name: MetadataVersion.feature, versions: 7...29)]
    harness.commit([.registerBroker(kafka)])
    harness.machine.sessions.rule = LeaseRule(session: .milliseconds(700), deposedMax: .zero)
    harness.machine.sessions.hasKafkaVoters = hasKafkaVoters
    harness.activate()
    return harness
  }

  @Test(arguments: [true, false]) func sessions(_ hasKafkaVoters: Bool) throws {
    var harness = try self.cluster(hasKafkaVoters: hasKafkaVoters)
    func live(after milliseconds: Int) -> [NodeID] {
      for _ in 0..<milliseconds / 100 { _ = harness.session(.timeAdvanced, after: .milliseconds(100)) }
      return harness.image.brokers.filter { harness.machine.sessions.isLive($0.nodeID, $0.epoch) }.map(\.nodeID)
    }
    let expected: [NodeID] = hasKafkaVoters ? nodes(1, 2, 3) : nodes(3)
    #expect(live(after: 700) == expected)
    for broker in harness.image.brokers { try harness.heartbeat(broker.nodeID.rawValue, broker.epoch) }
    #expect(live(after: 8900) == expected)
    #expect(live(after: 100) == [])
  }

  @Test func aCrashEndsEligibilityAndAKafkaReplicaIsElectedWithoutAQuery() throws {
    var harness = try self.cluster()
    let id = try harness.createTopic("t", [1, 2, 3], minInSync: 2, unclean: true)
    #expect(try harness.alter(id, [1, 2]) == .none)
    _ = harness.session(.timeAdvanced, after: .milliseconds(700))
    try harness.fence(1)
    #expect(harness.image.partition(id)?.eligibleLeaderReplicas == nodes(1, 2))
    var registration = MachineHarness.registration(2, incarnation: 2)
    registration.syncedEpoch = try #require(harness.image.broker(NodeID(2))).epoch
    try harness.run(registration)
    #expect(harness.image.partition(id)?.eligibleLeaderReplicas == nodes(1))

    let question = try #require(harness.machine.uncleanQuestions(countMax: 1).first)
    var (elections, effects) = (UncleanElections(), [UncleanElections.Effect]())
    elections.handle(.begin(question, isForced: false), now: .origin, into: &effects)
    guard case .elect(let election)? = effects.first else { throw ApiError(.none, "no election in \(effects)") }
    #expect(try harness.run(election) == NodeID(3))
  }
}
