import Base
import ConfigCore
import Model

@testable import Metadata

/// A controller with a repairer, whose brokers are numbered from 1 and have one letter of `racks` each.
struct RackWorld {
  var harness = MachineHarness()
  var repairer = ReplicaRepairer()
  var disks: [NodeID: [DiskUsage]] = [:]

  /// Each holds without its mutant, and not with it.
  static let promises: [ControllerMutant: @Sendable (ControllerMutant?) throws -> Bool] = [
    .eligibleIgnoresRacks: { mutant in
      var world = try RackWorld("aab", ["min.insync.racks": "2"], mutant)
      let id = try world.add([1, 2, 3])
      try world.fence(3, 1, 2)
      try world.harness.unfence(3)
      return world[id].leader == NodeID(3) && world[id].leaderRecoveryState == .recovered
    },
    .failoverIgnoresRacks: { mutant in
      var world = try RackWorld("abc", ["leader.racks": "a,c"], mutant)
      let id = try world.add([1, 2, 3])
      try world.fence(1)
      return world[id].leader == NodeID(3) && world.harness.delta.transitions[0].cause?.measured == 2
    },
    .demotionGivesUpRack: { mutant in
      var world = try RackWorld("aab", [:], mutant)
      let id = try world.add([1, 2, 3])
      var restriction = LeaderRestriction(nodeID: NodeID(3))
      restriction.demotion = MoveCause(nodeID: NodeID(3), signal: .sync, measured: 9, reference: 1)
      world.harness.commit([.leaderRestriction(restriction)])
      var enforcer = RestrictionEnforcer()
      let evictions = enforcer.step(on: world.harness.machine, LeaderPolicy.Settings(), now: .origin)
      try world.harness.alter(id, [1, 2])
      return try evictions.isEmpty && world.harness.alter(id, [1, 2, 3]) == .none
    },
    .repairDropsCopyFirst: { mutant in
      var world = try RackWorld("abcab", [:], mutant)
      let id = try world.add([1, 2, 3])
      try world.fence(2)
      world.pass(12)
      return world[id].assignedReplicas == nodes(1, 2, 5, 3)
    },
    .repairsDuringOutage: { mutant in
      var world = try RackWorld("abcab", [:], mutant)
      _ = try world.add([1, 2, 3])
      try world.fence(2, 3)
      world.pass(30)
      return world.harness.image.repairs.isEmpty && world.repairer.obstacle?.hasPrefix("brokers 2, 3 are down") == true
    },
    .admitsAnyRack: { mutant in
      var world = try RackWorld("ab", ["min.insync.racks": "2"], mutant)
      func admits(_ id: Int32, _ rack: String) -> Bool { (try? world.harness.addBroker(id, rack: rack)) != nil }
      guard !admits(3, "A"), admits(3, "c") else { return false }
      _ = try world.add([1, 2])
      guard !admits(4, "aa"), admits(4, "a"), try world.set("cluster.racks", "a,b,d") != nil else { return false }
      return try world.set("cluster.racks", "a, b,c,d") == nil && !admits(5, "e") && admits(5, "d")
    },
    .repairsWithoutLimit: { mutant in
      var world = try RackWorld("abca", [:], mutant)
      for _ in 0..<30 { _ = try world.add([1, 2, 3]) }
      try world.fence(1)
      world.pass(30)
      return world.harness.image.repairs.count == 10
    },
  ]

  init(_ racks: String, _ defaults: [String: String] = [:], _ mutant: ControllerMutant? = nil) throws {
    for (index, rack) in racks.enumerated() { try self.harness.addBroker(Int32(index + 1), rack: rack == "-" ? nil : "\(rack)") }
    self.harness.machine.mutant = mutant
    for (name, value) in defaults { if let error = try self.set(name, value) { throw error } }
    var settings = RepairSettings()
    settings.delay = .seconds(10)
    self.repairer.configure(settings)
  }

  subscript(id: TopicIDPartition) -> PartitionImage { self.harness.image.partition(id)! }

  mutating func add(_ replicas: [Int32], minInSync: Int = 1) throws -> TopicIDPartition {
    try self.harness.createTopic("t\(self.harness.image.topicCount)", replicas, minInSync: minInSync)
  }

  mutating func set(_ name: String, _ value: String?, on resource: ConfigResource = .defaultBroker) throws -> ApiError? {
    try self.harness.run(IncrementalAlterConfigs([.init(resource, [.init(name, value == nil ? .delete : .set, value)])]))[0].error
  }

  mutating func reassign(_ replicas: [NodeID]?) throws -> ApiError? {
    defer { self.observe() }
    return try self.harness.run(AlterPartitionReassignments([.init("t0", PartitionID(0), replicas)]))[0].error
  }

  mutating func fence(_ ids: Int32...) throws { for id in ids { try self.harness.fence(id) } }

  /// Of 100 bytes.
  mutating func fill(_ id: Int32, _ used: Int64, _ replicas: [DiskUsage.Replica] = []) {
    let directory = MachineHarness.directory(id)
    self.disks[NodeID(id)] = [DiskUsage(directory: directory, totalByteCount: 100, usableByteCount: 100 - used, replicas: replicas)]
  }

  mutating func observe() { self.repairer.changed(self.harness.delta, on: self.harness.machine, now: self.harness.now) }

  mutating func pass(_ seconds: Int) {
    for _ in 0..<seconds {
      self.harness.commit(self.repairer.step(on: self.harness.machine, disks: self.disks, now: self.harness.now))
      self.observe()
      self.harness.now = self.harness.now + .seconds(1)
    }
  }
}
