import Model
import Testing

@testable import Groups

@Suite struct RackLocalityTests {
  private let racks = ["a", "b", "c"]
  private let topics = [1, 2].map { GroupTopic(id: KafkaUUID(high: 1, low: $0), partitionCount: 12) }

  private func locality(_ members: [String?], copies: Int = 1) -> RackLocality? {
    RackLocality(members: members, topics: self.topics.map(\.id)) { _ in
      (0..<12).map { number in (0..<copies).map { self.racks[(number + $0) % 3] } }
    }
  }

  private func members(_ shares: [Set<TopicIDPartition>]) -> [Assignor.Member] {
    shares.enumerated().map { Assignor.Member(id: "m\($0)", instance: nil, reads: Set(self.topics.map(\.id)), partitions: $1) }
  }

  @Test(arguments: Assignor.allCases, [1, 2]) func everyPartitionIsLocalAndStays(assignor: Assignor, copies: Int) {
    let locality = self.locality(self.racks + self.racks, copies: copies)
    let shares = assignor.assign(self.topics, to: self.members(Array(repeating: [], count: 6)), near: locality)
    #expect(Set(shares.joined()).count == 24 && shares.allSatisfy { $0.count == 4 })
    for (member, share) in shares.enumerated() {
      #expect(share.allSatisfy { (member + 12 - Int($0.partition.rawValue)) % 3 < copies })
      if assignor == .range { #expect(Set(share.map(\.partition)).count == 2) }
    }
    #expect(assignor.assign(self.topics, to: self.members(shares), near: locality) == shares)
  }

  @Test func balanceComesFirst() {
    let shares = Assignor.uniform.assign(self.topics, to: self.members([[], [], [], []]), near: self.locality(["a", nil, "x", "b"]))
    #expect(shares.map(\.count) == [6, 6, 6, 6] && shares[0].allSatisfy { $0.partition.rawValue % 3 == 0 })
  }

  @Test(arguments: [3, 24]) func shareGroupsTradeToo(count: Int) {
    let shares = ShareAssignor.assign(
      [(self.topics[0].partitions, Array(0..<count))], current: Array(repeating: [], count: count),
      near: self.locality((0..<count).map { self.racks[($0 + 1) % 3] }))
    #expect(Set(shares.joined()).count == 12)
    for (member, share) in shares.enumerated() { #expect(Set(share.map { Int($0.partition.rawValue) % 3 }) == [(member + 1) % 3]) }
  }
}
