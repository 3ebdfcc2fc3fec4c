import Base
import Model
import Testing

@testable import Metadata

// How a broker comes to its epoch.
extension BrokerLifecycleTests {
  @Test func aSecondProcessIsRefusedWhileTheFirstMayLive() throws {
    var (harness, epochs) = try self.cluster(1)
    let request = MachineHarness.registration(1, incarnation: 2)
    let error = try #require(throws: ApiError.self) { try harness.run(request) }
    #expect(error.code == .duplicateBrokerRegistration)
    #expect(harness.session(.duplicateRegistered(NodeID(1))).count == 1)
    // The first is dead: now the second is taken, even before the fencing.
    _ = harness.session(.probeFailed(NodeID(1), epochs[1]!, .refused))
    let second = try harness.run(request)
    #expect(second > epochs[1]!)
    #expect(harness.image.broker(NodeID(1))?.isFenced == true)
    #expect(throws: ApiError.self) { try harness.run(MachineHarness.registration(1, incarnation: 3)) }
    _ = harness.session(.timeAdvanced, after: .seconds(9))
    try harness.run(MachineHarness.registration(1, incarnation: 3))
  }

  @Test func aFeatureThatIsOffCannotBeNeeded() throws {
    var harness = MachineHarness()
    var request = MachineHarness.registration(1)
    request.features.append(.init(name: "other", versions: 1...2))
    let error = try #require(throws: ApiError.self) { try harness.run(request) }
    #expect(error.code == .unsupportedVersion)
    request.features[request.features.count - 1] = .init(name: "other", versions: 0...2)
    try harness.run(request)
  }

  @Test func anUncleanRestartLeavesTheEligible() throws {
    var (harness, epochs) = try self.cluster(3)
    let id = try harness.createTopic("t", [1, 2, 3], minInSync: 3)
    harness.outlive(1)
    try harness.fence(2)
    #expect(harness.image.partition(id)?.inSyncReplicas == nodes(1))
    #expect(harness.image.partition(id)?.eligibleLeaderReplicas == nodes(2, 3))
    // With the epoch of its last registration a broker has nothing to fear.
    try harness.run(MachineHarness.registration(2, incarnation: 2, previousEpoch: epochs[2]!))
    #expect(harness.image.partition(id)?.eligibleLeaderReplicas == nodes(2, 3))
    try harness.run(MachineHarness.registration(3, incarnation: 2, previousEpoch: epochs[2]!))
    let partition = try #require(harness.image.partition(id))
    #expect(partition.eligibleLeaderReplicas == nodes(2))
    #expect(partition.reason == .uncleanShutdown)
  }

  /// What counts with `flush.policy=fsync` is on the disk: a loss of power takes none of it.
  @Test(arguments: [nil, "topic", "broker", "cluster"]) func whatIsSyncedOutlivesACrash(unsynced: String?) throws {
    var (harness, epochs) = try self.cluster(3)
    let id = try harness.createTopic("t", [1, 2, 3], minInSync: 2)
    let resource: ConfigResource? =
      switch unsynced {
      case "topic": .topic("t")
      case "broker": .broker(NodeID(2))
      case "cluster": .defaultBroker
      default: nil
      }
    if let resource { _ = try harness.run(IncrementalAlterConfigs([.init(resource, [.init("flush.policy", .set, "os")])])) }
    _ = harness.session(.timeAdvanced, after: .seconds(9))
    // All are gone, and go together.
    try harness.fence(1)
    #expect(harness.image.brokers.filter { !$0.isFenced }.isEmpty)
    #expect(harness.image.partition(id)?.eligibleLeaderReplicas == nodes(1, 2, 3))
    // The epoch of another life proves nothing.
    var registration = MachineHarness.registration(3, incarnation: 2)
    registration.syncedEpoch = epochs[2]!
    try harness.run(registration)
    #expect(harness.image.partition(id)?.eligibleLeaderReplicas == nodes(1, 2))
    registration = MachineHarness.registration(2, incarnation: 2)
    registration.syncedEpoch = epochs[2]!
    try harness.run(registration)
    #expect(harness.image.partition(id)?.eligibleLeaderReplicas == (unsynced == nil ? nodes(1, 2) : nodes(1)))
    try harness.unfence(2)
    // Alone it could be an old copy of its disk.
    #expect(harness.image.partition(id)?.hasLeader == false && harness.machine.uncleanQuestions(countMax: 9) == [])
    try harness.unfence(3)
    #expect(harness.image.partition(id)?.hasLeader == false)
    #expect(harness.machine.uncleanQuestions(countMax: 9).map(\.partition) == (unsynced == nil ? [id] : []))
    let partitionEpoch = harness.image.partition(id)!.partitionEpoch
    func elect(_ other: UncleanElections.LogEnd...) throws -> NodeID {
      let own = UncleanElections.LogEnd(NodeID(2), leaderEpoch: LeaderEpoch(3), endOffset: Offset(100), highWatermark: Offset(90))
      return try harness.run(ElectUncleanLeader(id, partitionEpoch: partitionEpoch, logEnds: [own] + other))
    }
    func other(_ epoch: Int32, _ end: Int64, _ highWatermark: Int64) -> UncleanElections.LogEnd {
      .init(
        NodeID(3), leaderEpoch: LeaderEpoch(epoch), endOffset: Offset(end), highWatermark: Offset(highWatermark),
        committedEpoch: LeaderEpoch(epoch))
    }
    #expect(throws: ApiError.self) { try elect() }
    #expect(throws: ApiError.self) { try elect(other(3, 101, 101)) }
    #expect(throws: ApiError.self) { try elect(other(4, 50, 50)) }
    if unsynced != nil {
      #expect(throws: ApiError.self) { try elect(other(3, 99, 99)) }
      return
    }
    #expect(try elect(other(3, 100, 100)) == NodeID(2))
    let partition = try #require(harness.image.partition(id))
    #expect(partition.reason == .logsCompared && partition.leaderRecoveryState == .recovered && partition.unconfirmedReplicas == [])
    #expect(partition.inSyncReplicas == nodes(2) && partition.eligibleLeaderReplicas == nodes(1))
  }

  /// Found by reading: the others were a majority and whole, and waited for ever for one whose disk had failed it.
  @Test func aReplicaWithoutItsLogHoldsUpNoComparison() throws {
    var (harness, epochs) = try self.cluster(3)
    let id = try harness.createTopic("t", [1, 2, 3], minInSync: 2)
    try harness.losePower(syncedEpochs: epochs)
    let before = try #require(harness.image.partition(id))
    #expect(!before.hasLeader && before.unconfirmedReplicas.count == 3)
    let ends = [1, 2].map { UncleanElections.LogEnd(NodeID($0), leaderEpoch: LeaderEpoch(0), endOffset: Offset(9)) }
    var request = ElectUncleanLeader(id, partitionEpoch: before.partitionEpoch, logEnds: ends)
    #expect(throws: ApiError.self) { try harness.run(request) }
    request.withoutLog = nodes(3)
    #expect(try harness.run(request) == NodeID(1))
  }

  /// Nobody else has anything that its log could be compared with, whoever is there.
  @Test func theOnlyOneInSyncLeadsAgainAfterACrash() throws {
    var (harness, epochs) = try self.cluster(3)
    let id = try harness.createTopic("t", [1, 2, 3])
    harness.outlive(1)
    try harness.fence(2)
    #expect(harness.image.partition(id)?.inSyncReplicas == nodes(1))
    harness.outlive()
    var registration = MachineHarness.registration(1, incarnation: 2)
    registration.syncedEpoch = epochs[1]!
    try harness.run(registration)
    try harness.unfence(1)
    harness.compareEqualLogs()
    let partition = try #require(harness.image.partition(id))
    #expect(partition.leader == NodeID(1) && partition.inSyncReplicas == nodes(1) && partition.reason == .lastKnownLeaderElection)
  }

  @Test func aRestartThatWasNotNoticedLeavesTheISR() throws {
    var (harness, epochs) = try self.cluster(2)
    let id = try harness.createTopic("t", [1, 2], minInSync: 2)
    _ = harness.session(.timeAdvanced, after: .seconds(9))
    try harness.run(MachineHarness.registration(1, incarnation: 2, previousEpoch: epochs[1]!))
    let partition = try #require(harness.image.partition(id))
    #expect(partition.leader == NodeID(2) && partition.inSyncReplicas == nodes(2) && partition.eligibleLeaderReplicas == nodes(1))
    #expect(partition.reason == .brokerRestarted)
    // The registration is the last record: a part of the rest never counts as the whole.
    guard case .registerBroker = harness.log.last else { throw ApiError(.none, "the registration is not last") }
  }
}
