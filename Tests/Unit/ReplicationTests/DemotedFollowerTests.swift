import Base
import Model
import Replication
import Testing

@Suite("A leader with a demoted follower")
struct DemotedFollowerTests {
  private func evicted() -> LeaderHarness {
    var leader = LeaderHarness()
    var standing = LeaderHarness.standing(3)
    standing.isDemoted = true
    _ = leader.fetch(2, 0)
    _ = leader.does(.standingChanged(standing))
    _ = leader.agreed(11, inSync: [1, 2])
    #expect(proposed(leader.fetch(3, 0)) == nil)
    return leader
  }

  @Test func asksRarely() {
    var leader = self.evicted()
    for _ in 0..<2 {
      #expect(proposed(leader.passWithTimer(.seconds(14))) == nil)
      #expect(proposed(leader.passWithTimer(.seconds(1))) == [1, 2, 3])
      _ = leader.does(refused(.ineligibleReplica, basis: 11))
    }
  }

  @Test func asksAtOnceWhenItIsNeeded() {
    var leader = self.evicted()
    #expect(proposed(leader.agreed(12, inSync: [1]) + leader.passWithTimer(.zero)) == [1, 3])
  }

  @Test(arguments: [true, false]) func theHighWatermarkWaitsBrieflyForANeededFollower(catchesUp: Bool) {
    var leader = self.evicted()
    _ = leader.does(.appended(endOffset: Offset(10)))
    _ = leader.fetch(2, 10)
    _ = leader.does(.standingChanged(LeaderHarness.standing(2, isFenced: true)))
    _ = leader.agreed(12, inSync: [1])
    _ = leader.fetch(3, 5)
    _ = leader.does(.appended(endOffset: Offset(20)))
    #expect(leader.machine.highWatermark == Offset(10))
    if catchesUp {
      #expect(proposed(leader.fetch(3, 10)) == [1, 3])
    } else {
      _ = leader.passWithTimer(.seconds(5))
      #expect(leader.machine.highWatermark == Offset(20))
    }
  }

  @Test func asksAtOnceWhenTheDemotionEnds() {
    var leader = self.evicted()
    #expect(proposed(leader.does(.standingChanged(LeaderHarness.standing(3)))) == [1, 2, 3])
  }
}
