import Base
import Model
import TestSupport
import Testing

@testable import ConfigCore
@testable import Metadata

/// Decommissioned and cordoned brokers get no new replicas. The model also applies all checks of `ControllerModelTests`.
@Suite struct PlacementTests {
  static let mutants: [ControllerMutant] = [.placesOnBannedBroker, .assignsToBannedBroker]

  @Test(arguments: 0..<UInt64(Campaign.isLong ? 120 : 4)) func noReplicaGoesToABannedBroker(_ seed: UInt64) {
    #expect(Self.live(seed: seed, mutant: nil).violations == [])
  }

  #if APUS_MUTANTS
    @Test(arguments: Self.mutants) func mutantsAreFound(_ mutant: ControllerMutant) { #expect(Self.finds(mutant)) }
  #endif

  static func finds(_ mutant: ControllerMutant) -> Bool { (0..<20).contains { !Self.live(seed: $0, mutant: mutant).violations.isEmpty } }

  static func live(seed: UInt64, mutant: ControllerMutant?) -> ClusterWorld {
    var world = ClusterWorld(seed: seed, mutant: mutant)
    for id in ClusterWorld.ids {
      world.start(id)
      world.register(id)
      world.readMetadata(id)
      world.heartbeat(id)
      if id == ClusterWorld.ids[0] { world.createWithRetry(.offsets, factor: -1) }
    }
    for step in 0..<ControllerModelTests.steps where world.violations.isEmpty {
      if step % 20 == 0 { world.changeBan() }
      world.step()
    }
    if world.violations.isEmpty { world.settle() }
    return world
  }

  private func cluster(_ count: Int32) throws -> MachineHarness {
    var harness = MachineHarness()
    for id in 1...count { try harness.addBroker(id) }
    return harness
  }

  @Test func errorsNameTheBan() throws {
    var harness = try self.cluster(3)
    try harness.run(SetBrokerMode(.decommissioning, nodeID: NodeID(3), isEnabled: true))
    let topics: [CreateTopics.Topic] = [
      .init("a", replicationFactor: 3), .init("b", assignments: [.init(partition: PartitionID(0), replicas: nodes(1, 3))]),
    ]
    let results = try harness.run(CreateTopics(topics))
    #expect(results.map(\.code) == [.invalidReplicationFactor, .invalidReplicaAssignment])
    for result in results {
      let error = #expect(throws: ApiError.self) { try result.outcome.get() }
      #expect(error?.message?.contains("Broker 3 is being decommissioned") == true)
    }
  }

  @Test func existingReplicasCanBeReordered() throws {
    var harness = try self.cluster(3)
    _ = try harness.createTopic("t", [3, 1])
    try harness.run(SetBrokerMode(.decommissioning, nodeID: NodeID(3), isEnabled: true))
    #expect(try harness.run(AlterPartitionReassignments([.init("t", PartitionID(0), nodes(1, 3))]))[0].error == nil)
  }

  @Test func aSubstituteIsNeverBanned() throws {
    var harness = try self.cluster(4)
    let id = try harness.createTopic("t", [1])
    _ = try harness.createTopic("other", [3, 4])
    try harness.run(AlterPartitionReassignments([.init("t", PartitionID(0), nodes(2))]))
    try harness.run(SetBrokerMode(.decommissioning, nodeID: NodeID(3), isEnabled: true))
    try harness.fence(2)
    try harness.run(GiveUpReassignmentTargets(nodes(2)))
    #expect(harness.image.partition(id)?.addingReplicas == nodes(4))
  }

  @Test func aDecommissionOutlastsARestartAndEndsWithTheRegistration() throws {
    var harness = try self.cluster(2)
    try harness.run(SetBrokerMode(.decommissioning, nodeID: NodeID(2), isEnabled: true))
    try harness.fence(2)
    try harness.addBroker(2, incarnation: 2)
    #expect(harness.image.placementBan(of: NodeID(2)) == .decommissioning)
    try harness.fence(2)
    try harness.run(UnregisterBroker(nodeID: NodeID(2)))
    try harness.addBroker(2, incarnation: 3)
    #expect(harness.image.placementBan(of: NodeID(2)) == nil)
  }

  @Test func aBrokerIsCordonedWhenAllItsWorkingDirectoriesAre() throws {
    var harness = MachineHarness()
    var registration = MachineHarness.registration(1)
    let (first, second) = (MachineHarness.directory(1), MachineHarness.directory(2))
    registration.logDirectories = [first, second]
    let epoch = try harness.run(registration)
    func isCordoned(reporting cordoned: [KafkaUUID], isLoading: Bool = false, offline: [KafkaUUID] = []) throws -> Bool {
      var heartbeat = BrokerHeartbeat(
        nodeID: NodeID(1), epoch: epoch, metadataOffset: harness.image.offset, wantsFence: isLoading, offlineDirectories: offline)
      heartbeat.cordonedDirectories = cordoned
      try harness.run(heartbeat)
      return harness.image.isCordoned(NodeID(1))
    }
    #expect(try isCordoned(reporting: [second, first]))
    #expect(try isCordoned(reporting: [], isLoading: true))
    #expect(try !isCordoned(reporting: [first, MachineHarness.directory(9)]))
    #expect(try isCordoned(reporting: [first], offline: [second]))
    #expect(try !isCordoned(reporting: []))
  }

  @Test(
    arguments: [
      ("", []), ("*", ["/a", "/b"]), (" * ", ["/a", "/b"]), ("/b/", ["/b"]), ("/b, /a,/a,", ["/a", "/b"]), ("/c", nil), ("*,/a", nil),
      ("a", nil),
    ] as [(String, [String]?)])
  func staticValues(value: String, expected: [String]?) throws {
    let layers = BrokerConfigLayers(staticConfig: try StaticConfig(file: ("f", "log.dirs=/a,/b\ncordoned.log.dirs=\(value)")))
    #expect((try? BrokerConfig(layers)).map { CordonedLogDirectories.paths(layers, among: $0.logDirectories) } == expected)
  }

  @Test func aStoredPathThatWasRemovedBlocksNoChange() throws {
    try CordonedLogDirectories.check("/gone,/a", replacing: "/gone", among: ["/a"])
    #expect(throws: ConfigError.self) { try CordonedLogDirectories.check("/gone,/a", replacing: "/gone", among: nil) }
    #expect(throws: ConfigError.self) { try DynamicBrokerConfig.check(CordonedLogDirectories.key, "*", isPerBroker: false) }
  }
}

extension ClusterWorld {
  mutating func changeBan() {
    let (id, isEnabled) = (self.anyBroker(), self.chance(40))
    if self.chance(50) {
      guard case .success = self.run(SetBrokerMode(.decommissioning, nodeID: id, isEnabled: isEnabled)) else { return }
      if isEnabled { self.decommissioned.insert(id) } else { self.decommissioned.remove(id) }
    } else {
      let change = IncrementalAlterConfigs.Change(CordonedLogDirectories.key, .set, isEnabled ? "*" : "")
      guard case .success(let results) = self.run(IncrementalAlterConfigs([.init(.broker(id), [change])])), results[0].error == nil
      else { return }
      if isEnabled { self.cordoned.insert(id) } else { self.cordoned.remove(id) }
    }
  }

  mutating func checkPlacement() {
    for transition in self.harness.delta.transitions {
      for node in transition.after.assignedReplicas where transition.before?.isReplica(node) != true {
        if self.decommissioned.contains(node) || self.cordoned.contains(node) { self.fail("banned broker \(node) got \(transition)") }
      }
    }
    let image = self.image
    self.decommissioned = self.decommissioned.filter { image.broker($0) != nil }
  }
}
