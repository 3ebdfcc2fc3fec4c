import Base
import Model
import Replication
import Testing

@Suite struct InSyncRackTests {
  static let mutant = Mutant.ignoresMinInSyncRacks

  private func leader(_ racks: [String?], inSync: [Int32] = [1, 2, 3], minimum: Int = 2) -> LeaderHarness {
    var leader = LeaderHarness(inSync: inSync, standings: racks.indices.map { LeaderHarness.standing(Int32($0 + 1), rack: racks[$0]) })
    _ = leader.does(.settingsChanged(LeaderSettings(flushPolicy: leader.machine.flushPolicy, minInSyncRacks: minimum)))
    return leader
  }

  private func losesThirdReplica(_ leader: inout LeaderHarness) -> [LeaderHarness.Machine.Effect] {
    _ = leader.does(.appended(endOffset: Offset(10)), .awaitCommit(1, requiredOffset: Offset(10)))
    _ = leader.fetch(2, 10)
    return leader.does(.registrationChanged(LeaderHarness.registration(version: 11, inSync: [1, 2])))
  }

  @Test(arguments: ["a", nil]) func nothingIsCommittedInOneRack(second: String?) {
    var leader = self.leader(["a", second, "b"])
    #expect(self.losesThirdReplica(&leader) == [.fail(1, .notEnoughReplicasAfterAppend)])
    #expect(leader.events.contains(.underMinInSyncRacks(count: 1, min: 2)))
    #expect(leader.machine.refusalOfProduce(needsAll: true, now: leader.now, lease: .unlimited) == .notEnoughReplicas)
    _ = leader.does(.standingChanged(LeaderHarness.standing(2, epoch: 71, rack: "c")), .leaseRenewed)
    #expect(leader.machine.highWatermark == .zero)
    _ = leader.fetch(3, 10)
    #expect(leader.agreed(12, inSync: [1, 2, 3]).contains(.highWatermarkAdvanced(to: Offset(10))))
  }

  #if APUS_MUTANTS
    @Test func theMutantAcknowledges() {
      var leader = self.leader(["a", "a", "b"])
      leader.machine.mutant = Self.mutant
      #expect(self.losesThirdReplica(&leader).contains(.acknowledge(1)))
    }
  #endif

  @Test(arguments: ["a", "c"]) func silenceDoesNotShrinkTheISRIntoOneRack(second: String) {
    var leader = self.leader(["a", second, "b"], minimum: 1)
    _ = leader.does(
      .silenceChanged(NodeID(2), isSilent: false), .silenceChanged(NodeID(3), isSilent: true), .appended(endOffset: Offset(1)))
    _ = leader.fetch(2, 1)
    _ = leader.passWithTimer(.seconds(5))
    #expect(leader.machine.hasProposed == (second == "c"))
  }
}
