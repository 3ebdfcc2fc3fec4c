import Base
import Testing

@testable import ClusterAdmin

/// A random cluster, and the rules that a plan for it must keep.
private struct BalanceCase {
  var brokers: [BalancePlanner.Broker] = []
  var partitions: [BalancePlanner.Partition] = []
  /// Racks, full disks, and brokers and partitions that cannot take part: a balance may not exist.
  let isConstrained: Bool

  init(seed: UInt64) {
    var random = SeededGenerator(seed: seed)
    func draw(_ range: ClosedRange<Int>) -> Int { Int.random(in: range, using: &random) }
    self.isConstrained = seed % 4 != 0
    let (count, rackCount) = (draw(5...7), draw(1...4))
    for id in 0..<Int32(count) {
      let spare = draw(0...3) == 0 ? Int64(draw(0...200)) << 20 : .max
      self.brokers.append(
        self.isConstrained ? .init(id: id, rack: "r\(draw(1...rackCount))", isEligible: draw(0...7) > 0, spareBytes: spare) : .init(id: id))
    }
    for _ in 0..<(self.isConstrained ? draw(0...30) : 100) {
      // The last broker is new, and the first has the hot partitions.
      let replicas = Array(Array(0..<Int32(count - 1)).shuffled(using: &random).prefix(draw(1...3)))
      self.partitions.append(
        .init(
          replicas: replicas, byteCount: Int64(draw(0...100)) << 20, bytesPerSecond: Double(draw(0...(replicas.contains(0) ? 9 : 1)) << 20),
          isPinned: self.isConstrained && draw(0...9) == 0))
    }
  }

  func violations(_ mutant: BalancePlanner.Mutant?) -> Set<String> {
    let plan = BalancePlanner.plan(self.partitions, on: self.brokers, tolerance: 0.1, mutant: mutant)
    let pairs = Array(zip(self.partitions, plan))
    var found: Set<String> = []
    func require(_ rule: String, _ holds: Bool) { if !holds { found.insert(rule) } }
    func racks(_ replicas: [Int32]) -> Int { Set(replicas.map { self.brokers[Int($0)].rack }).count }
    for (old, new) in pairs {
      require("replication factor", new.count == old.replicas.count && Set(new).count == new.count)
      require("racks", racks(new) >= racks(old.replicas))
      require("pinned", !old.isPinned || new == old.replicas)
      require("eligible", Set(new).symmetricDifference(old.replicas).allSatisfy { self.brokers[Int($0)].isEligible })
    }
    let held = self.brokers.map { broker in pairs.filter { $1.contains(broker.id) }.map(\.0) }
    for (broker, held) in zip(self.brokers, held) {
      require("free space", held.filter { !$0.replicas.contains(broker.id) }.map(\.byteCount).reduce(0, +) <= broker.spareBytes)
    }
    if !self.isConstrained {
      require("even disks", Self.isEven(held.map { Double($0.map(\.byteCount).reduce(0, +)) }))
      require("even load", Self.isEven(held.map { $0.map(\.bytesPerSecond).reduce(0, +) }))
    }
    // A second plan may use the space that the first one freed.
    if self.brokers.allSatisfy({ $0.spareBytes == .max }) {
      var moved = self.partitions
      for index in moved.indices { moved[index].replicas = plan[index] }
      require("stable", BalancePlanner.plan(moved, on: self.brokers, tolerance: 0.1, mutant: mutant) == plan)
    }
    return found
  }

  private static func isEven(_ loads: [Double]) -> Bool {
    let mean = loads.reduce(0, +) / Double(loads.count)
    return loads.allSatisfy { abs($0 / mean - 1) <= 0.2 }
  }
}

@Suite struct BalancePlannerTests {
  private func plan(_ replicas: [[Int32]], racks: [String?], bytes: Int64 = 1 << 30) -> [[Int32]] {
    BalancePlanner.plan(
      replicas.map { .init(replicas: $0, byteCount: bytes, bytesPerSecond: 0) },
      on: racks.enumerated().map { .init(id: Int32($0), rack: $1) }, tolerance: 0.1)
  }

  private func counts(_ plan: [[Int32]], _ brokers: Int32) -> [Int] { (0..<brokers).map { id in plan.count { $0.contains(id) } } }

  @Test func randomClustersKeepEveryRule() {
    for seed: UInt64 in 0..<120 { #expect(BalanceCase(seed: seed).violations(nil) == [], "seed \(seed)") }
  }

  @Test(arguments: zip(BalancePlanner.Mutant.allCases, ["racks", "free space", "even load", "stable"]))
  func theCheckerFindsEachMutant(mutant: BalancePlanner.Mutant, rule: String) {
    #expect((0..<120).contains { BalanceCase(seed: $0).violations(mutant).contains(rule) })
  }

  @Test(arguments: [0, 1 << 30] as [Int64]) func aNewBrokerGetsItsShare(bytes: Int64) {
    let plan = self.plan(Array(repeating: [0, 1, 2], count: 12), racks: [nil, nil, nil, nil], bytes: bytes)
    #expect(self.counts(plan, 4) == [9, 9, 9, 9])
    #expect(self.counts(plan.map { [$0[0]] }, 4) == [3, 3, 3, 3])
  }

  @Test func aNewBrokerSharesTheLoadOfItsRack() {
    #expect(self.counts(self.plan(Array(repeating: [0, 1, 2], count: 12), racks: ["a", "b", "c", "c"]), 4) == [12, 12, 6, 6])
  }

  @Test func replicasInOneRackAreSpread() {
    let plan = self.plan([[0, 1], [2, 3]], racks: ["a", "a", "b", "b"])
    #expect(plan.map { $0.count { $0 < 2 } } == [1, 1])
    #expect(self.counts(plan, 4) == [1, 1, 1, 1])
  }

  @Test func hotAndColdPartitionsOfOneSizeAreExchanged() {
    let partitions = (0..<12).map { BalancePlanner.Partition(replicas: [$0 / 6], byteCount: 1 << 30, bytesPerSecond: $0 < 6 ? 1e6 : 0) }
    let plan = BalancePlanner.plan(partitions, on: [.init(id: 0), .init(id: 1)], tolerance: 0.1)
    #expect(self.counts(Array(plan[..<6]), 2) == [3, 3])
    #expect(self.counts(plan, 2) == [6, 6])
  }

  @Test func uselessAndImpossibleMovesAreNotPlanned() {
    #expect(self.plan([[0], [0], [1]], racks: [nil, nil]) == [[0], [0], [1]])
    #expect(self.plan([[7], [7], []], racks: []) == [[7], [7], []])
  }

  @Test func theWriteRateSurvivesRetention() {
    let first = PartitionMeasures(start: 0, end: 100, byteCount: 1000)
    #expect(BalanceSurvey.bytesWritten(first, PartitionMeasures(start: 0, end: 110, byteCount: 1500)) == 500)
    #expect(BalanceSurvey.bytesWritten(first, PartitionMeasures(start: 90, end: 110, byteCount: 200)) == 100)
    #expect(BalanceSurvey.bytesWritten(first, first) == 0)
  }
}
