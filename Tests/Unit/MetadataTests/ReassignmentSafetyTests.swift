import Base
import Model
import Testing

@testable import ConfigCore
@testable import Metadata

/// A reassignment drops no replica that may be needed. `ChangeSafetyTests.promises` runs the static functions.
@Suite("Reassignments during a failure")
struct ReassignmentSafetyTests {
  private typealias Cluster = ChangeSafetyTests.Cluster

  private static func halfMoved(_ mutant: ControllerMutant?, minInSync: Int) throws -> Cluster {
    var cluster = try Cluster(mutant, minInSync: minInSync)
    try cluster.fence(2, 3, 5)
    _ = try cluster.reassign([1, 4, 5])
    try cluster.harness.alter(cluster.id, [1, 4])
    return cluster
  }

  static func dropsOnlyTheAbsentTarget(_ mutant: ControllerMutant?) throws -> Bool {
    try [1, 2].allSatisfy { minimum in
      var cluster = try Self.halfMoved(mutant, minInSync: minimum)
      try cluster.harness.run(GiveUpReassignmentTargets(nodes(5)))
      return cluster.partition.assignedReplicas == nodes(1, 4, 2) && cluster.partition.inSyncReplicas == nodes(1, 4)
        && !cluster.partition.isReassigning
    }
  }

  /// Broker 3 has replaced broker 2, and broker 1 is down.
  private static func belowTheMinimum(_ mutant: ControllerMutant? = nil, keepsEligible: Bool) throws -> Cluster {
    var cluster = try Cluster(mutant, replicas: [2, 1])
    try cluster.setEligible(keepsEligible)
    try cluster.fence(1)
    _ = try cluster.reassign([3, 1])
    try cluster.harness.alter(cluster.id, [2, 3])
    return cluster
  }

  static func keepsTheSourceUntilTheTargetsCanCommit(_ mutant: ControllerMutant?) throws -> Bool {
    try [false, true].allSatisfy { keepsEligible in
      var cluster = try Self.belowTheMinimum(mutant, keepsEligible: keepsEligible)
      try cluster.fence(2)
      try cluster.restart(2)
      guard cluster.partition.isReplica(NodeID(2)) else { return false }
      try cluster.harness.unfence(1)
      try cluster.harness.alter(cluster.id, [3, 1])
      return cluster.partition.assignedReplicas == nodes(3, 1)
    }
  }

  @Test func aMoveDoesNotCompleteWithoutALeader() throws {
    var cluster = try Self.belowTheMinimum(keepsEligible: false)
    try cluster.fence(2, 3)
    #expect(try cluster.reassign([3]) == nil)
    #expect(cluster.partition.isReplica(NodeID(2)))
    try cluster.harness.unfence(3)
    #expect(cluster.partition.assignedReplicas == nodes(3))
  }

  @Test func aCancellationKeepsASuspectBesideALeader() throws {
    var cluster = try Cluster(replicas: [1, 2])
    #expect(try cluster.reassign([1, 2, 3, 4]) == nil)
    try cluster.harness.alter(cluster.id, [1, 2, 3])
    try cluster.fence(1, 3)
    try cluster.restart(3)
    #expect(cluster.partition.leader == NodeID(2) && cluster.partition.suspectReplicas == nodes(3))
    #expect(try cluster.reassign(nil) == .invalidReplicaAssignment)
    try cluster.fence(3, 4)
    try cluster.harness.run(GiveUpReassignmentTargets(nodes(3, 4)))
    #expect(cluster.partition.isReplica(NodeID(3)))
  }

  @Test func theElectedLogStartOutlastsACrashOfAnOnlyReplica() throws {
    var cluster = try Cluster()
    try cluster.fence(3)
    #expect(try cluster.reassign([3]) == nil)
    try cluster.fence(2, 1)
    try cluster.restart(1, 2, 3)
    #expect(cluster.compare([1: [0: 5], 2: [0: 5], 3: [0: 9]], starts: [1: 4, 2: 4]) == 3)
    try cluster.fence(3)
    try cluster.restart(3)
    #expect(cluster.partition.assignedReplicas == nodes(3) && cluster.partition.leader == NodeID(3))
    #expect(cluster.partition.electedLogStart == Offset(4))
  }

  @Test func withoutAnELRFollowersMayTruncateAfterTheOnlyReplicaCrashed() throws {
    var cluster = try Cluster(replicas: [1], minInSync: 1)
    try cluster.setEligible(false)
    try cluster.fence(1)
    try cluster.restart(1)
    #expect(cluster.partition.leader == NodeID(1) && cluster.partition.uncleanLeaderEpoch == cluster.partition.leaderEpoch)
  }

  /// Without the ELR, nothing else shows that broker 4 has the only other copy.
  static func keepsATargetThatHasLeftTheISR(_ mutant: ControllerMutant?) throws -> Bool {
    var cluster = try Self.halfMoved(mutant, minInSync: 2)
    try cluster.setEligible(false)
    try cluster.harness.alter(cluster.id, [1])
    var (cancelled, replaced, givenUp) = (cluster, cluster, cluster)
    _ = try (cancelled.reassign(nil), replaced.reassign([1, 2, 3]))
    try givenUp.harness.run(GiveUpReassignmentTargets(nodes(5)))
    return [cancelled, replaced, givenUp].allSatisfy { $0.partition.isReplica(NodeID(4)) }
  }

  @Test func aTargetThatWasAMemberCountsTowardTheMajority() {
    var partition = PartitionImage(assignedReplicas: nodes(3, 4, 1, 2), inSyncReplicas: [], leader: .none)
    partition.addingReplicas = nodes(3, 4)
    partition.eligibleLeaderReplicas = nodes(3, 1)
    #expect(partition.isMajority(nodes(1, 3)) && partition.isMajority(nodes(1, 2)) && !partition.isMajority(nodes(1, 4)))
  }

  @Test func aCancellationKeepsTheMinimum() throws {
    var (strict, lax) = (try Self.halfMoved(nil, minInSync: 2), try Self.halfMoved(nil, minInSync: 1))
    #expect(try strict.reassign(nil) == .invalidReplicaAssignment)
    #expect(try lax.reassign(nil) == nil)
  }

  @Test func anUnfinishedCopyOutlastsTheLastFormerMember() throws {
    var cluster = try Cluster(replicas: [1, 4], minInSync: 1)
    try cluster.fence(4)
    #expect(try cluster.reassign([2, 3]) == nil)
    try cluster.fence(3, 1)
    try cluster.harness.run(UnregisterBroker(nodeID: NodeID(1)))
    try cluster.harness.run(GiveUpReassignmentTargets(nodes(3)))
    #expect(cluster.partition.isReplica(NodeID(2)))
  }

  @Test func anOfflinePartitionKeepsItsUnfinishedCopies() throws {
    var cluster = try Cluster(replicas: [1], minInSync: 1)
    #expect(try cluster.reassign([2, 3]) == nil)
    try cluster.fence(3, 1)
    #expect(try cluster.reassign([4]) == .invalidReplicaAssignment)
    #expect(try cluster.reassign(nil) == .invalidReplicaAssignment)
    try cluster.harness.run(GiveUpReassignmentTargets(nodes(3)))
    try cluster.fence(2)
    try cluster.harness.run(GiveUpReassignmentTargets(nodes(2, 3)))
    #expect(cluster.partition.addingReplicas == nodes(2, 3))
    try cluster.harness.run(UnregisterBroker(nodeID: NodeID(3)))
    #expect(cluster.partition.isReplica(NodeID(2)) && cluster.partition.isReplica(NodeID(1)))
  }

  static func electsNoUnfinishedCopy(_ mutant: ControllerMutant?) throws -> Bool {
    var cluster = try Cluster(mutant, replicas: [1, 2], minInSync: 1, unclean: true)
    try cluster.fence(2)
    _ = try cluster.reassign([1, 3])
    try cluster.fence(1)
    guard cluster.compare([3: [0: 1]]) == -1 else { return false }
    try cluster.harness.unfence(1)
    _ = try cluster.reassign([1])
    return !cluster.partition.isReplica(NodeID(3))
  }
}
