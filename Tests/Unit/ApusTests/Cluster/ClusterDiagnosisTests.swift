import KafkaClient
import Testing

@testable import ClusterAdmin

/// How probe results and internal topic settings become findings.
@Suite struct ClusterDiagnosisTests {
  /// - Parameter fetches: each voter's last fetch time in successive DescribeQuorum responses. Voter 1 is the leader.
  private func liveness(responding: Set<Int32>, fetches: [[Int64]]) -> ClusterLiveness {
    let cluster = ClusterStatusTests.healthy.cluster
    var liveness = ClusterLiveness(bootstrap: cluster.brokers.map(\.address))
    for (index, broker) in cluster.brokers.enumerated() {
      let isUp = responding.contains(broker.id)
      liveness.record(cluster: isUp ? .success(cluster) : .failure(KafkaError(.connection, "refused")), probe: index, latency: .zero)
      for times in fetches where isUp {
        let voters = times.enumerated().map { QuorumReplica(id: Int32($0 + 1), logEndOffset: 9, lastFetch: $1, lastCaughtUp: $1) }
        liveness.record(quorum: .success(QuorumDescription(leader: 1, leaderEpoch: 7, highWatermark: 9, voters: voters)), probe: index)
      }
    }
    return liveness
  }

  private func report(_ liveness: ClusterLiveness) -> ClusterStatusReport {
    var state = ClusterStatusTests.healthy
    state.quorum = liveness.confirmedQuorum
    state.add(liveness)
    return ClusterStatusReport(state, lagMax: 2_000)
  }

  @Test func leaderWithoutAMajorityIsALostQuorum() {
    let liveness = self.liveness(responding: [1], fetches: [[100, 99, 99], [300, 100, 99]])
    let report = self.report(liveness)
    #expect(!liveness.isConclusive && report.state.isStale && report.health.verdict == .unavailable)
    #expect(report.health.reasons == ["controller quorum lost: 2 of 3 voters do not respond (2,3)", "unreachable: brokers 2,3"])
  }

  @Test func healthyClusterNeedsOneRound() {
    let liveness = self.liveness(responding: [1, 2, 3], fetches: [[100, 99, 99]])
    #expect(liveness.isConclusive && self.report(liveness).health.verdict == .healthy)
  }

  @Test func brokerThatStillFetchesIsAlive() {
    let liveness = self.liveness(responding: [1], fetches: [[100, 99, 99], [300, 250, 250]])
    let report = self.report(liveness)
    #expect(liveness.isConclusive && report.health.verdict == .healthy)
    #expect(report.lines.contains("broker 2 is running, but this machine cannot reach it at h2:9092"))
  }

  @Test func deadBrokerMakesItsPartitionsUnavailable() {
    let leader = self.report(self.liveness(responding: [1, 3], fetches: [[100, 99, 99]]))
    #expect(leader.health.verdict == .unavailable && !leader.state.isStale)
    #expect(self.report(self.liveness(responding: [1, 2], fetches: [[100, 99, 99]])).health.reasons == ["unreachable: broker 3"])
  }

  private func problems(replicas: [Int32], brokers: Int, explicitFactor: Int? = nil) -> [String] {
    let name = "__transaction_state"
    let source: ConfigEntry.Source = explicitFactor == nil ? .defaultValue : .staticFile
    let check = InternalTopicCheck(
      topicConfigs: [name: ["cleanup.policy": "compact", "min.insync.replicas": "1"]],
      brokerConfigs: [
        ConfigEntry(name: "transaction.state.log.replication.factor", value: "\(explicitFactor ?? 3)", source: source),
        ConfigEntry(name: "transaction.state.log.min.isr", value: "2", source: .defaultValue),
      ])
    let topic = TopicDescription(name: name, id: nil, isInternal: true, partitions: [ClusterStatusTests.partition(0, leader: 1, replicas)])
    return check.repairs(for: [topic], brokerCount: brokers, bootstrap: nil).map(\.problem)
  }

  @Test func smallClustersAndExplicitFactorsAreNotDamage() {
    #expect(self.problems(replicas: [1], brokers: 1).isEmpty)
    #expect(self.problems(replicas: [1, 2], brokers: 2).isEmpty)
    #expect(self.problems(replicas: [1], brokers: 3, explicitFactor: 1).isEmpty)
  }

  @Test func replicasAreRepairedBeforeMinISR() throws {
    let problems = self.problems(replicas: [1], brokers: 5)
    try #require(problems.count == 2)
    #expect(problems[0].contains("factor 1 instead of 3") && problems[1].contains("min.insync.replicas=1 instead of 2"))
    #expect(self.problems(replicas: [1], brokers: 1, explicitFactor: 3).first?.contains("add brokers") == true)
  }

  @Test func growingKeepsReplicasAndSpreadsRacks() throws {
    let (narrow, wide) = (TopicPartition(topic: "t", partition: 0), TopicPartition(topic: "t", partition: 1))
    let brokers: [ReassignmentPlanner.Broker] = [.init(1, rack: "a"), .init(2, rack: "a"), .init(3, rack: "b")]
    let plan = try ReassignmentPlanner.growing([narrow: [2], wide: [3, 2, 1]], to: 2, targets: brokers)
    #expect(plan == [narrow: [2, 3], wide: [3, 2, 1]])
    #expect(throws: ReassignmentPlanner.Failure.self) { try ReassignmentPlanner.growing(plan, to: 4, targets: brokers) }
  }
}
