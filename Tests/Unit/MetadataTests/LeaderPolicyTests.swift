import Base
import Model
import Testing

@testable import Metadata

@Suite("The leader policy")
struct LeaderPolicyTests {
  /// Broker 1 is demoted.
  private func slowWorld(_ replicas: [Int32] = [1, 2, 3]) throws -> (PolicyWorld, TopicIDPartition) {
    var world = try PolicyWorld()
    let id = try world.add(replicas)
    world.latencies = [1: 500_000]
    try world.pass(8)
    try #require(world.demoted == [1] && world.leaders == [2])
    return (world, id)
  }

  @Test func aDemotedReplicaJoinsOnlyWhenNeeded() throws {
    var (world, id) = try self.slowWorld()
    #expect(try world.harness.alter(id, [2, 3, 1]) == .ineligibleReplica)
    try world.harness.alter(id, [2])
    #expect(try world.harness.alter(id, [2, 1]) == .none)
    try world.pass(3)
    #expect(world[id].inSyncReplicas == nodes(2, 3))
  }

  @Test func anOperatorCanElectADemotedLeader() throws {
    var (world, _) = try self.slowWorld([1, 2])
    try world.run(ElectLeaders(electionType: 0, nil))
    try world.pass(12)
    #expect(world.leaders == [1])
  }

  @Test func aReassignmentToADemotedBrokerCompletes() throws {
    var (world, _) = try self.slowWorld()
    let id = try world.add([2, 3])
    try world.run(AlterPartitionReassignments([.init("t1", PartitionID(0), nodes(2, 1))], allowsOtherFactor: true))
    try world.pass(2)
    #expect(world[id].assignedReplicas == nodes(2, 1))
  }

  @Test func turningDetectionOffEndsADemotionButSilenceDoesNot() throws {
    var (world, _) = try self.slowWorld()
    world.silent = [1]
    try world.pass(30)
    #expect(world.demoted == [1])
    var settings = world.policy.settings
    settings.detectsSlowBrokers = false
    world.policy.configure(settings, on: world.harness.machine, now: world.harness.now)
    world.silent = []
    try world.pass(10)
    #expect(world.leaders == [1] && world.policy.reportLevel == .load)
  }

  @Test func aSlowDirectoryAffectsOnlyItsPartitions() throws {
    var world = try PolicyWorld()
    let (first, second) = (try world.add([1, 2, 3]), try world.add([1, 2, 3]))
    let slow = MachineHarness.directory(11)
    var broker = try #require(world.harness.image.broker(NodeID(1)))
    broker.logDirectories.append(slow)
    var move = PartitionChange()
    move.directories = [slow, MachineHarness.directory(2), MachineHarness.directory(3)]
    world.harness.commit([.registerBroker(broker), .partitionChange(second, move)])
    world.editReport = { if $0 == 1 { $1.syncs.append(.init(directory: slow, micros: 500_000)) } }
    try world.pass(30)
    #expect(world.leaders == [1, 2] && world[first].inSyncReplicas == nodes(1, 2, 3) && world[second].inSyncReplicas == nodes(2, 3))
  }

  @Test func idleBrokersDoNotMakeBusyOnesSlow() throws {
    var world = try PolicyWorld(brokers: 6)
    try world.add([1, 2, 3], traffic: 200_000_000)
    world.latencies = [1: 50_000, 2: 50_000, 3: 50_000]
    try world.pass(20)
    #expect(world.demoted == [])
    world.latencies[2] = 550_000
    try world.pass(8)
    #expect(world.demoted == [2])
  }

  @Test func anotherLatencyNearItsLimitDoesNotPreventRecovery() throws {
    var (world, _) = try self.slowWorld()
    (world.signal, world.latencies) = (.request, [1: 20_000])
    try world.pass(20)
    #expect(world.demoted == [])
  }

  @Test func aBrokerThatNeverReportsIsRestored() throws {
    var (world, id) = try self.slowWorld()
    world.silent = [1]
    try world.replaceController()
    try world.pass(30)
    #expect(world.demoted == [1])
    try world.pass(40)
    #expect(world.demoted == [] && world[id].inSyncReplicas.count == 3)
  }

  @Test func aDemotedReplicaStaysInAnISRWithKafka() throws {
    var world = try PolicyWorld(brokers: 5)
    let (mixed, plain) = (try world.add([1, 2, 3]), try world.add([1, 3, 4]))
    var kafka = try #require(world.harness.image.broker(NodeID(2)))
    kafka.features = [.init(name: MetadataVersion.feature, versions: 7...29)]
    world.harness.commit([.registerBroker(kafka)])
    (world.silent, world.latencies) = ([2], [1: 500_000])
    try world.pass(10, rejoins: false)
    #expect(world.leaders == [2, 3])
    #expect(world[mixed].inSyncReplicas.count == 3 && world[plain].inSyncReplicas.count == 2)
  }

  @Test func aManualElectionDoesNotOutlastTheDemotion() throws {
    var (world, _) = try self.slowWorld([1, 2])
    try world.run(SetBrokerMode(.maintenance, nodeID: NodeID(3), isEnabled: true))
    try world.run(ElectLeaders(electionType: 0, nil))
    world.latencies = [:]
    try world.pass(20)
    world.latencies = [1: 500_000]
    try world.pass(10)
    #expect(world.leaders == [2])
  }

  @Test func aBusyBrokerIsNotSlow() throws {
    var world = try PolicyWorld()
    try world.add([1, 2, 3], traffic: 200_000_000)
    (world.signal, world.latencies) = (.request, [1: 100_000])
    try world.pass(20)
    #expect(world.demoted == [])
  }

  @Test(arguments: [Int64.min, -1, .max]) func absurdValuesAreDropped(value: Int64) throws {
    var world = try PolicyWorld(balancesLoad: true)
    try world.add([1, 2, 3])
    world.editReport = { id, report in
      if id == 1 { report.partitions[0].rates.requests = value }
      if id == 2 { report.total.bytesOut = value }
      if id == 3 { report.requestMicros = value }
    }
    try world.pass(2)
    for node in nodes(1, 2, 3) { #expect(world.policy.latestReport(of: node, now: world.harness.now) == nil) }
  }

  @Test func maintenanceKeepsLeadersAwayUnlessNobodyElseCanLead() throws {
    var world = try PolicyWorld()
    let id = try world.add([1, 2, 3])
    try world.add([1])
    try world.run(SetBrokerMode(.maintenance, nodeID: NodeID(1), isEnabled: true))
    try world.replaceController()
    try world.pass(30)
    try world.run(ElectLeaders(electionType: 0, nil))
    #expect(world.leaders == [2, 1] && world[id].inSyncReplicas == nodes(1, 2, 3))
    try world.harness.heartbeat(2, try #require(world.harness.image.broker(NodeID(2))).epoch, fence: true)
    #expect(world.leaders == [3, 1])
    try world.run(SetBrokerMode(.maintenance, nodeID: NodeID(1), isEnabled: false))
    try world.pass(1)
    #expect(world.leaders == [1, 1])
    #expect(throws: ApiError.self) { try world.run(SetBrokerMode(.maintenance, nodeID: NodeID(9), isEnabled: true)) }
  }

  @Test func manyPartitionsMoveInSlices() throws {
    var world = try PolicyWorld()
    let assignments: [CreateTopics.Topic.Assignment] = (0..<1_200).map { .init(partition: PartitionID($0), replicas: nodes(1, 2)) }
    try world.run(CreateTopics([.init("wide", assignments: assignments)], validateOnly: false))
    try world.run(SetBrokerMode(.maintenance, nodeID: NodeID(1), isEnabled: true))
    try world.pass(1)
    #expect(world.ledCounts == [0, 1_200, 0] && world.violations == [])
  }

  @Test func sixHotPartitionsSpreadOutAndStay() throws {
    var world = try PolicyWorld(balancesLoad: true)
    for _ in 0..<6 { try world.add([1, 2, 3], traffic: 1_000_000) }
    try world.pass(15)
    let traffic = exchange(&world.traffic, with: [:])
    try world.pass(30)
    #expect(world.moves.isEmpty, "a short burst")
    world.traffic = traffic
    try world.pass(60)
    try world.replaceController()
    try world.pass(400)
    #expect(world.ledCounts == [2, 2, 2] && world.moves.count == 4)
  }

  @Test(arguments: [(0, 0, 0), (200, 0, 2), (0, 5, 2)]) func aSlowControllerHandsOverWithBackoff(delay: Int, lag: Int, count: Int) throws {
    var world = try PolicyWorld()
    var detector = SlowControllerDetector()
    var handovers = 0
    for _ in 0..<150 {
      try world.pass(1)
      let sample = SlowControllerDetector.Sample(
        delay: .milliseconds(delay), highWatermark: Offset(9), flushedOffset: Offset(Int64(9 - lag)))
      _ = world.policy.step(on: world.harness.machine, now: world.harness.now)
      if detector.observe(sample, world.policy, on: world.harness.machine, now: world.harness.now) == nil { continue }
      detector.handedOver(now: world.harness.now)
      handovers += 1
    }
    #expect(handovers == count)
  }
}
