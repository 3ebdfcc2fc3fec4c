import Model
import Testing

@testable import Metadata

@Suite struct MissingReplicaTests {
  static let disk = MachineHarness.directory(1)
  static let blank = KafkaUUID(high: 8, low: 8)

  func cluster() throws -> MachineHarness {
    var harness = MachineHarness()
    for id in 1...3 as ClosedRange<Int32> { try harness.addBroker(id) }
    try self.report(7, of: Self.disk, &harness)
    return harness
  }

  func report(_ generation: Int64, of directory: KafkaUUID, _ harness: inout MachineHarness) throws {
    var request = AssignReplicasToDirectories(nodeID: NodeID(1), epoch: try #require(harness.image.broker(NodeID(1))).epoch, [])
    request.directoryGenerations = [DirectoryGeneration(directory, generation)]
    try harness.run(request)
  }

  /// Broker 1 starts with this directory. Returns the ID that it is registered with.
  @discardableResult
  func start(_ incarnation: UInt64, with directory: KafkaUUID, generation: Int64, _ harness: inout MachineHarness) throws -> KafkaUUID {
    var request = MachineHarness.registration(1, incarnation: incarnation)
    (request.logDirectories, request.directoryGenerations) = ([directory], [DirectoryGeneration(directory, generation)])
    try harness.run(request)
    try harness.unfence(1)
    return try #require(harness.image.broker(NodeID(1))?.logDirectories.first)
  }

  func verdict(_ id: TopicIDPartition, _ log: MissingReplicaRule.Log, _ harness: MachineHarness) throws -> MissingReplicaRule.Verdict {
    let (partition, broker) = (try #require(harness.image.partition(id)), try #require(harness.image.broker(NodeID(1))))
    return MissingReplicaRule.verdict(on: partition, of: NodeID(1), directories: broker.logDirectories, log: log, in: harness.image)
  }

  @Test func anOnlyReplicaWaitsForItsDirectory() throws {
    var harness = try self.cluster()
    let (only, replicated) = (try harness.createTopic("only", [1]), try harness.createTopic("replicated", [1, 2, 3]))
    try self.start(2, with: Self.blank, generation: 0, &harness)
    #expect(harness.image.partition(only)?.hasLeader == false)
    #expect(try self.verdict(only, .new, harness) == .hold)
    #expect(try self.verdict(replicated, .new, harness) == .open)
    try self.start(3, with: Self.disk, generation: 7, &harness)
    #expect(harness.image.partition(only)?.leader == NodeID(1))
    #expect(try self.verdict(only, .found, harness) == .open)
  }

  @Test func theLastLeaderIsNotRefilledUntilAnotherLeads() throws {
    var harness = try self.cluster()
    let id = try harness.createTopic("t", [1, 2, 3])
    try harness.alter(id, [1])
    try harness.fence(1)
    try self.start(2, with: Self.blank, generation: 0, &harness)
    #expect(try self.verdict(id, .new, harness) == .hold)
    let epoch = try #require(harness.image.partition(id)).partitionEpoch
    let end = UncleanElections.LogEnd(NodeID(2), leaderEpoch: LeaderEpoch(0), endOffset: Offset(5))
    try harness.run(ElectUncleanLeader(id, partitionEpoch: epoch, logEnds: [end], isForced: true))
    #expect(try self.verdict(id, .new, harness) == .open)
  }

  @Test func anEligibleReplicaIsRefilledOnlyAfterItsSourceHasSynced() throws {
    var harness = try self.cluster()
    let id = try harness.createTopic("t", [2, 1, 3], minInSync: 2)
    try harness.alter(id, [2, 1])
    try harness.fence(1)
    try self.start(2, with: Self.blank, generation: 0, &harness)
    #expect(try self.verdict(id, .new, harness) == .refill(from: NodeID(2)))
    try harness.alter(id, [2, 3])
    #expect(try self.verdict(id, .new, harness) == .open)
  }

  @Test func aLostLogIsReportedBeforeItCanBeElected() throws {
    var harness = try self.cluster()
    let id = try harness.createTopic("t", [1])
    #expect(try self.verdict(id, .new, harness) == .open)
    #expect(try self.verdict(id, .lost, harness) == .reportLost)
    let epoch = try #require(harness.image.broker(NodeID(1))).epoch
    try harness.run(AssignReplicasToDirectories(nodeID: NodeID(1), epoch: epoch, [.init(id, .lostDirectory)]))
    #expect(harness.image.partition(id)?.hasLeader == false)
    #expect(try self.verdict(id, .new, harness) == .hold)
    #expect(try self.verdict(id, .found, harness) == .open)
  }

  @Test func anOldCopyIsAnotherDirectory() throws {
    var harness = try self.cluster()
    let id = try harness.createTopic("t", [1])
    let copy = try self.start(2, with: Self.disk, generation: 6, &harness)
    #expect(copy != Self.disk && harness.image.partition(id)?.hasLeader == false)
    #expect(try self.verdict(id, .found, harness) == .hold)
    #expect(try self.start(2, with: Self.disk, generation: 6, &harness) == copy)
    // The generation of the original outlasts the runs without it.
    try self.report(9, of: copy, &harness)
    #expect(try self.start(3, with: copy, generation: 9, &harness) == copy)
    #expect(try self.start(4, with: Self.disk, generation: 5, &harness) != Self.disk)
    #expect(try self.start(5, with: Self.disk, generation: 8, &harness) == Self.disk)
    #expect(harness.image.partition(id)?.leader == NodeID(1))
  }

  @Test func aLateRegistrationOfTheSameProcessIsNoOldCopy() throws {
    var harness = try self.cluster()
    #expect(try self.start(1, with: Self.disk, generation: 6, &harness) == Self.disk)
  }

  @Test func aBrokerWithoutGenerationsIsTrusted() throws {
    var harness = try self.cluster()
    try harness.addBroker(1, incarnation: 2)
    #expect(harness.image.broker(NodeID(1))?.logDirectories == [Self.disk])
    #expect(harness.image.broker(NodeID(1))?.directoryGenerations == [])
  }

  @Test func generationsAreBoundedAndDisturbNoBroker() throws {
    var harness = try self.cluster()
    #expect(harness.delta.changedBrokers.isEmpty)
    let count = harness.log.count
    try self.report(6, of: Self.disk, &harness)
    try self.report(9, of: Self.blank, &harness)
    #expect(harness.log.count == count)
    for number in 2...40 as ClosedRange<UInt64> {
      let directory = try self.start(number, with: KafkaUUID(high: 5, low: number), generation: 0, &harness)
      try self.report(1, of: directory, &harness)
    }
    #expect(harness.image.broker(NodeID(1))?.directoryGenerations.count == 17)
  }
}
