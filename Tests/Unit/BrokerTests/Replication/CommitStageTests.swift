import Base
import Model
import Replication
import Testing
import Wire

@testable import Broker

@Suite struct CommitStageTests {
  @Test(arguments: ["fsync", "os"]) func everySixteenthBatchIsTimedOnItsLeader(policy: String) throws {
    let cluster = try TestCluster()
    try cluster.createTopic(configs: ["flush.policy": policy])
    cluster.run(.milliseconds(50))
    for _ in 0..<17 { #expect(try cluster.produce(["v"])?.errorCode == ErrorCode.none) }
    var expected: [CommitStage: Int] = [.append: 2, .fetch: 4, .followerSync: 4, .total: 2]
    if policy == "fsync" { (expected[.queue], expected[.sync]) = (2, 2) }
    #expect(cluster[1].broker.measures.directories[0].commitLatencies.mapValues { $0.count } == expected)
    #expect(cluster[2].broker.measures.directories[0].commitLatencies.isEmpty)
  }

  @Test(arguments: [false, true]) func stagesHaveTheirOwnDurations(resigns: Bool) {
    let latencies = CommitLatencies()
    var sampler = CommitSampler(latencies)
    func at(_ milliseconds: Int) -> Instant { Instant.origin + .milliseconds(milliseconds) }
    func observe(_ input: LeaderMachine<Int>.Input, _ time: Int, highWatermark: Offset? = .zero) {
      sampler.observe(input, highWatermark: highWatermark, now: at(time))
    }
    sampler.appended(endOffset: Offset(10), startedAt: at(0), now: at(1))
    // The sync and the fetch of earlier batches.
    observe(.flushed(upTo: Offset(5)), 2)
    sampler.read(for: NodeID(2), from: Offset(0), to: Offset(5), now: at(2))
    observe(.flushBegan, 3)
    observe(.flushed(upTo: Offset(10)), 7)
    sampler.read(for: NodeID(2), from: Offset(5), to: Offset(10), now: at(9))
    sampler.read(for: NodeID(2), from: Offset(5), to: Offset(10), now: at(10))
    if resigns { observe(.resigned(.notLeaderOrFollower), 10, highWatermark: nil) }
    let fetch = FollowerFetch(
      node: NodeID(2), brokerEpoch: .unknown, fetchOffset: Offset(10), logStartOffset: .zero, currentLeaderEpoch: .unknown)
    observe(.followerFetched(fetch), 25, highWatermark: Offset(10))
    var expected: [CommitStage: Int64] = [.append: 1, .queue: 2, .sync: 4]
    if !resigns { (expected[.fetch], expected[.followerSync], expected[.total]) = (8, 16, 25) }
    #expect(latencies.histograms.mapValues { $0.sum.wholeMilliseconds } == expected)
    #expect(!sampler.isSampling)
  }
}
