import Base
import ElectionLab
import TestSupport
import Testing

/// What the algorithms promise they keep in every scenario, and what they do not promise is seen to break: a laboratory that could not see
/// two leaders would prove nothing.
@Suite struct PromiseTests {
  private static let byMajority = ["paxos", "raft", "raft-no-pre-vote", "zookeeper"]
  private static let trusting = ["bully", "ring", "lease", "lease-quorum"]
  private static let fenced = ["lease-fenced", "lease-quorum-fenced"]

  private func row(_ algorithm: String, _ scenario: String, nodes: Int = 5, seeds: ClosedRange<UInt64> = 1...2) throws -> ComparisonRow {
    let contender = try #require(Contender.named(algorithm))
    let script = try #require(Scenario.named(scenario))
    var row = ComparisonRow(algorithm: algorithm, scenario: scenario, memberCount: nodes)
    for seed in seeds { row.add(contender.run(script, LabSettings(memberCount: nodes), seed: seed), seed: seed) }
    return row
  }

  @Test(arguments: Self.byMajority, Scenario.all.map(\.name))
  func onlyOneLeaderIsServed(algorithm: String, scenario: String) throws {
    // `Tests/Elections` has more seeds, and `make elections` many more, in release builds.
    let row = try self.row(algorithm, scenario, nodes: algorithm.hasPrefix("raft") ? 3 : 5)
    #expect(row.totals.twoWrite == .zero)
    #expect(row.breaches.isEmpty, "\(row.breaches)")
    #expect(row.recoveredCount == row.runCount, "nobody leads at the end of \(row.runCount - row.recoveredCount) runs")
  }

  @Test(arguments: Self.trusting) func twoLeadersAreSeen(algorithm: String) throws {
    // A paused leader goes on as one for a moment; a cut makes two where nobody asks a majority or a store.
    #expect(try self.row(algorithm, "leader-paused").totals.twoWrite > .zero)
    let slow = try self.row(algorithm, "slow-clock")
    #expect(slow.perRun(slow.totals.twoWrite) > .milliseconds(20))
  }

  @Test(arguments: ["bully", "ring"]) func partsHaveLeadersOfTheirOwn(algorithm: String) throws {
    for scenario in ["leader-isolated", "halves"] {
      let row = try self.row(algorithm, scenario)
      #expect(row.perRun(row.totals.twoWrite) > .seconds(1), "\(scenario)")
    }
  }

  /// The same leases with the same faults: two believe as long, and one of them is refused.
  @Test(arguments: Self.fenced) func tokensKeepTheOldLeaderOut(algorithm: String) throws {
    let row = try self.row(algorithm, "slow-clock")
    #expect(row.perRun(row.totals.twoBelieve) > .milliseconds(20))
    #expect(row.totals.twoWrite == .zero)
  }

  /// What the fallback buys, and what it costs.
  @Test func bullyActsWithoutAMajority() throws {
    #expect(try self.row("raft", "majority-lost").missedCount == 2)
    let fallback = try self.row("raft-bully", "majority-lost")
    #expect(fallback.missedCount == 0)
    #expect(try #require(fallback.percentile(1)) < .seconds(2))
    #expect(fallback.recoveredCount == 2)
    #expect(try self.row("raft-bully", "leader-isolated").totals.twoWrite > .seconds(1))
    #expect(try self.row("raft", "leader-isolated").totals.twoWrite == .zero)
  }

  /// KIP-996 and Raft's section 9.6: a node that comes back from behind a cut disturbs nobody.
  @Test func preVoteSparesElections() throws {
    let (with, without) = (try self.row("raft", "flapping-link"), try self.row("raft-no-pre-vote", "flapping-link"))
    #expect(with.totals.needlessCount * 4 < without.totals.needlessCount)
  }

  @Test func oneSeedIsOneElection() throws {
    let scenario = try #require(Scenario.named("repeated-crashes"))
    for contender in Contender.all {
      let runs = (0..<2).map { _ in contender.run(scenario, LabSettings(memberCount: 3), seed: 42, keepsStory: true) }
      #expect(runs[0].totals == runs[1].totals, "\(contender.name)")
      #expect(runs[0].story?.entries == runs[1].story?.entries, "\(contender.name)")
      let other = contender.run(scenario, LabSettings(memberCount: 3), seed: 43, keepsStory: true)
      #expect(runs[0].story?.entries != other.story?.entries, "\(contender.name)")
    }
  }

  @Test(arguments: Campaign.isLong ? [2, 7, 25] : [2, 7]) func anyNumberOfNodes(count: Int) throws {
    // A quorum's lease is slow in debug builds.
    for contender in Contender.all where count < 10 || !contender.name.hasPrefix("lease-quorum") {
      let row = try self.row(contender.name, "leader-crash", nodes: count, seeds: 1...1)
      // Of two nodes the one that is left is no majority.
      let canGoOn = count > 2 || !(Self.byMajority + ["lease-quorum", "lease-quorum-fenced"]).contains(contender.name)
      #expect((row.missedCount == 0) == canGoOn, "\(contender.name)")
    }
  }
}
