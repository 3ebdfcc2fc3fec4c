import Model
import Raft
import Testing

struct StaticVoterChangeTests {
  private static func change(_ former: [Int32], _ voters: [Int32]) -> StaticVoterChange {
    StaticVoterChange(from: former.map { NodeID($0) }, to: voters.map { NodeID($0) })
  }

  @Test func everyElectionMustMeetEveryFormerMajority() {
    #expect(Self.change([], [1, 2, 3]) == .becomesNewcomer)
    for voters: [Int32] in [[1, 2, 3], [1, 2], [1, 2, 3, 4]] { #expect(Self.change([1, 2, 3], voters) == .harmless) }
    #expect(Self.change([1], [1, 2, 3]) == .harmless)
    #expect(Self.change([1, 2, 3], [1]) == .unsafe && Self.change([1, 2, 3], [1, 4, 5]) == .unsafe)
    #expect(Self.change([1, 2, 3, 4, 5], [1, 2, 3]) == .unsafe)
  }

  @Test func aFormerMajorityMustMeetEveryNewOne() {
    #expect(Self.change([1, 2, 3], [1, 2, 4]) == .unsafe && Self.change([1, 2, 3], [1, 2, 3, 4, 5]) == .unsafe)
  }
}
