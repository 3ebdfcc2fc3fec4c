import Base
import ElectionLab
import Testing

@Suite struct SlowDiskElectionTests {
  private func run(_ algorithm: String, _ scenario: String, settings: LabSettings = LabSettings(memberCount: 3)) throws -> LabResult {
    try #require(Contender.named(algorithm)).run(try #require(Scenario.named(scenario)), settings, seed: 1)
  }

  /// The candidate and a voter each sync, which gives the lower bound.
  @Test(arguments: ["raft", "raft-no-pre-vote", "paxos", "zookeeper"], [("slow-disk", 100), ("very-slow-disk", 400)])
  func votesTakeAFewSyncs(algorithm: String, scenario: (name: String, syncMilliseconds: Int)) throws {
    let sync = Duration.milliseconds(scenario.syncMilliseconds)
    let result = try self.run(algorithm, scenario.name)
    let duration = try #require(result.takeovers.first?.duration)
    #expect(duration >= sync * 2 && duration <= .seconds(1) + sync * 20)
    #expect(result.hasRecovered && result.totals.needlessCount == 0)
  }

  @Test(arguments: ["bully", "ring"])
  func algorithmsWithoutStateAreNotDelayed(algorithm: String) throws {
    #expect(try #require(try self.run(algorithm, "very-slow-disk").takeovers.first?.duration) < .milliseconds(200))
  }

  @Test func aLeaseNeedsARequestTimeoutAboveTheSyncTime() throws {
    #expect(try !self.run("lease", "slow-disk").hasRecovered)
    var settings = LabSettings(memberCount: 3)
    settings.answerTimeout = .milliseconds(300)
    #expect(try self.run("lease", "slow-disk", settings: settings).hasRecovered)
  }
}
