import Model
import Raft
import Testing

struct StaticVoterChangeTests {
  private static func change(_ former: [Int32], _ voters: [Int32], on node: Int32 = 1) -> StaticVoterChange {
    StaticVoterChange(from: former.map { NodeID($0) }, to: voters.map { NodeID($0) }, on: NodeID(node))
  }

  @Test func aVoterWithPeersKeepsItsList() {
    #expect(Self.change([1, 2, 3], [1, 2, 3]) == .harmless)
    for voters: [Int32] in [[1], [1, 2], [1, 2, 4], [1, 4, 5], [1, 2, 3, 4], [1, 2, 3, 4, 5]] {
      #expect(Self.change([1, 2, 3], voters) == .unsafe)
    }
    #expect(Self.change([1, 2, 3, 4, 5], [1, 2, 3, 4]) == .unsafe)
  }

  @Test func anOnlyVoterMayBeJoined() {
    #expect(Self.change([1], [1, 2, 3]) == .harmless)
    #expect(Self.change([1], [1, 2, 3], on: 2) == .becomesNewcomer)
  }

  @Test func brokersCannotReplaceTheVoters() {
    #expect(Self.change([1], [2, 3, 4], on: 2) == .unsafe && Self.change([1, 2, 3], [4], on: 4) == .unsafe)
    #expect(Self.change([], [2], on: 2) == .unsafe && Self.change([], [2, 3], on: 2) == .unsafe)
    #expect(Self.change([1], [2, 3, 4], on: 5) == .harmless)
  }
}
