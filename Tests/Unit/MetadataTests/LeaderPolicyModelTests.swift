import Base
import Model
import Testing

@testable import Metadata

@Suite("The leader policy with modeled brokers")
struct LeaderPolicyModelTests {
  private static func slowBrokers(seed: UInt64, _ mutant: LeaderPolicyMutant?) throws -> [String] {
    let count = Int32(3 + seed % 4)
    var world = try PolicyWorld(brokers: count, seed: seed, mutant: mutant)
    world.signal = [.sync, .request, .replication][Int(seed % 3)]
    for first in 1...count { try world.add([first, first % count + 1, (first + 1) % count + 1]) }
    try world.add([1, 2])
    try world.add([1, 3, 2], minInSync: 3)
    let lagging = try world.add([1, 2, 3])
    let original = world.leaders
    func expectCalm(_ name: String, _ seconds: Int, _ latencies: [Int32: Int64], silent: Set<Int32> = []) throws {
      (world.latencies, world.silent) = (latencies, silent)
      try world.pass(seconds)
      (world.latencies, world.silent) = ([:], [])
      try world.pass(8)
      world.require(world.moves.isEmpty && world.demoted.isEmpty, "\(name) moved leaders")
    }
    try expectCalm("nothing", 3, [:])
    try expectCalm("a spike", 4, [1: 5_000_000])
    try expectCalm("equal slowness", 15, Dictionary(uniqueKeysWithValues: (1...count).map { ($0, 500_000) }))
    try expectCalm("a small latency", 15, [1: 15_000])
    try expectCalm("an absurd report", 15, [1: 1 << 50])
    try expectCalm("missing reports", 15, [:], silent: [1])
    try expectCalm("stale reports", 15, [1: 500_000], silent: Set(2...count))

    var recoveries: [Int] = []
    for round in 0..<3 {
      try world.harness.alter(lagging, [1, 3])
      world.latencies = [1: 500_000]
      try world.pass(8, rejoins: false)
      world.require(world.demoted == [1] && !world.leaders.contains(1), "broker 1 was not relieved")
      if round == 1 { try world.replaceController() }
      let moves = world.moves.count
      try world.pass(15)
      world.require(world.moves.count == moves && !world[lagging].inSyncReplicas.contains(NodeID(1)), "the demotion did not hold")
      world.latencies = [:]
      var seconds = 0
      while world.leaders != original, seconds < 60 {
        try world.pass(1)
        seconds += 1
      }
      recoveries.append(seconds)
    }
    world.require(world.leaders == original, "the leaders did not return")
    world.require(recoveries[1] > recoveries[0] + 5 && recoveries[2] > recoveries[1] + 5, "no backoff: \(recoveries)")

    // The fault wanders faster than brokers recover.
    for id in 1...count {
      world.latencies = [id: 500_000]
      try world.pass(8)
    }
    return world.violations
  }

  private static func load(seed: UInt64, _ mutant: LeaderPolicyMutant?) throws -> [String] {
    var world = try PolicyWorld(seed: seed, balancesLoad: true, mutant: mutant)
    for _ in 0..<13 {
      let traffic = Int64.random(in: 800_000...1_200_000, using: &world.generator)
      try world.add([1, 2, 3], traffic: traffic)
    }
    try world.pass(240, rejoins: false)
    world.require(world.ledCounts.allSatisfy { (3...5).contains($0) }, "unbalanced: \(world.ledCounts)")
    let moves = world.moves.count
    try world.pass(360, rejoins: false)
    world.require(world.moves.count <= moves + 1 && moves <= 10, "no convergence: \(moves), then \(world.moves.count) moves")
    return world.violations
  }

  @Test(arguments: UInt64(0)..<6) func invariantsHold(seed: UInt64) throws {
    #expect(try Self.slowBrokers(seed: seed, nil) == [])
    #expect(try Self.load(seed: seed, nil) == [])
  }

  #if APUS_MUTANTS
    @Test(arguments: LeaderPolicyMutant.allCases) func mutantsAreFound(_ mutant: LeaderPolicyMutant) throws {
      let violations = try Self.slowBrokers(seed: 0, mutant) + Self.load(seed: 0, mutant)
      #expect(!violations.isEmpty)
    }
  #endif
}
