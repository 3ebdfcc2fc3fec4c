import Base
import Model
import Testing

@testable import Metadata

/// A failover can come between any two records of a change of `min.insync.replicas`.
@Suite("Changing the minimum")
struct MinimumChangeTests {
  private typealias Cluster = ChangeSafetyTests.Cluster

  /// Broker 1 leads alone, and broker 2 is in the ELR.
  private static func short(_ mutant: ControllerMutant? = nil) throws -> Cluster {
    var cluster = try Cluster(mutant)
    try cluster.fence(3, 2)
    return cluster
  }

  private static func minimum(_ value: Int) -> IncrementalAlterConfigs {
    IncrementalAlterConfigs([.init(.topic("t"), [.init("min.insync.replicas", .set, "\(value)")])])
  }

  private static func clearSuspects(_ upkeep: inout ControllerUpkeep, _ cluster: inout Cluster) throws {
    for case .clearSuspects(let request) in upkeep.due(on: cluster.harness.machine, now: .origin) { try cluster.harness.run(request) }
  }

  static func keepsHoldersUntilTheMinimumIsStored(_ mutant: ControllerMutant?) throws -> Bool {
    var cluster = try Self.short(mutant)
    let decision = try Self.minimum(1).decide(on: cluster.harness.machine, nextOffset: cluster.harness.image.offset + 1)
    cluster.harness.commit(cluster.harness.allRecords(of: decision).filter { if case .partitionChange = $0 { true } else { false } })
    var upkeep = ControllerUpkeep()
    upkeep.activate(now: .origin)
    try Self.clearSuspects(&upkeep, &cluster)
    try cluster.fence(1)
    try cluster.restart(1, 3)
    if cluster.compare([1: [0: 5], 3: [0: 5]]) != -1 { return false }
    try cluster.restart(2)
    return cluster.compare([1: [0: 5], 2: [0: 10], 3: [0: 5]]) == 2
  }

  @Test(arguments: [false, true]) func theSuspectsGoOnceItIsStored(hasNewController: Bool) throws {
    var cluster = try Self.short()
    var upkeep = ControllerUpkeep()
    upkeep.activate(now: .origin)
    try Self.clearSuspects(&upkeep, &cluster)
    try cluster.harness.run(Self.minimum(1))
    #expect(cluster.partition.suspectReplicas == nodes(2) && cluster.partition.eligibleLeaderReplicas == [])
    if hasNewController {
      upkeep.activate(now: .origin)
    } else {
      upkeep.changed(cluster.harness.delta, on: cluster.harness.machine, now: .origin)
    }
    try Self.clearSuspects(&upkeep, &cluster)
    #expect(cluster.partition.suspectReplicas == [])
  }

  @Test(arguments: [false, true]) func aChangeThatComesFirstClearsThemToo(isRaised: Bool) throws {
    var cluster = try Self.short()
    try cluster.harness.run(Self.minimum(1))
    if isRaised { try cluster.harness.run(Self.minimum(2)) }
    try cluster.fence(1)
    #expect(cluster.partition.suspectReplicas == [] && cluster.partition.eligibleLeaderReplicas == nodes(1))
  }

  @Test func aWaitingReassignmentCompletesAtOnce() throws {
    var cluster = try Cluster(minInSync: 3)
    #expect(try cluster.reassign([1, 2, 4]) == nil)
    try cluster.fence(2, 3)
    #expect(try cluster.harness.alter(cluster.id, [1, 4]) == .none)
    var upkeep = ControllerUpkeep()
    upkeep.activate(now: .origin)
    try cluster.harness.run(Self.minimum(2))
    upkeep.changed(cluster.harness.delta, on: cluster.harness.machine, now: .origin)
    for case .complete(let request) in upkeep.due(on: cluster.harness.machine, now: .origin) { try cluster.harness.run(request) }
    #expect(cluster.partition.assignedReplicas == nodes(1, 2, 4))
  }
}
