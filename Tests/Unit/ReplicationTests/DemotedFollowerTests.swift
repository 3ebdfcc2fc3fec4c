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

  @Test func asksAtOnceWhenTheDemotionEnds() {
    var leader = self.evicted()
    #expect(proposed(leader.does(.standingChanged(LeaderHarness.standing(3)))) == [1, 2, 3])
  }
}
