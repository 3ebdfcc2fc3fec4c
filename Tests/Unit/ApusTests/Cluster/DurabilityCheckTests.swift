import CommandSupport
import KafkaClient
import Testing

@testable import ClusterAdmin

/// Which durability settings count as not in effect, and what `--apply` does about them.
@Suite struct DurabilityCheckTests {
  private static func file(_ value: String) -> LayeredConfig { LayeredConfig(value, source: .staticFile, staticValue: value) }

  /// Three combined nodes whose files ask for three replicas and a minimum of two, and have them.
  private static var settled: ClusterState {
    var state = ClusterStatusTests.healthy
    let configs: [String: LayeredConfig] = [
      "process.roles": Self.file("broker,controller"), "default.replication.factor": Self.file("3"),
      "min.insync.replicas": LayeredConfig("2", source: .clusterDefault, staticValue: "2"),
      "flush.policy": LayeredConfig("fsync", source: .defaultValue, staticValue: nil),
      "unclean.leader.election.enable": LayeredConfig("false", source: .defaultValue, staticValue: nil),
    ]
    for id: Int32 in 1...3 { state.inspections[id] = BrokerInspection(configs: configs) }
    return state
  }

  private func warnings(_ change: (inout ClusterState) -> Void) -> [Diagnosis] {
    var state = Self.settled
    change(&state)
    let health = ClusterHealth(state, lagMax: 2_000)
    #expect(health.verdict == .healthy)
    return health.warnings
  }

  /// One voter, the minimum of the first node, and a topic from that time.
  private static var grown: ClusterState {
    var state = Self.settled
    let replicas = (1...3).map { QuorumReplica(id: $0, directoryID: "d\($0)", logEndOffset: 9, lastFetch: 1_000, lastCaughtUp: 1_000) }
    state.quorum = .success(
      QuorumDescription(leader: 1, leaderEpoch: 1, highWatermark: 9, voters: [replicas[0]], observers: Array(replicas[1...])))
    state.controllerEndpoints = (1...3).map { QuorumEndpoint(node: $0, listener: "CONTROLLER", address: BrokerAddress(host: "h", port: 1)) }
    for id: Int32 in 1...3 { state.inspections[id]?.configs?["min.insync.replicas"]?.value = "1" }
    state.topics[0].partitions = [ClusterStatusTests.partition(0, leader: 1, [1])]
    state.minInSyncReplicas = ["orders": 1]
    return state
  }

  @Test func settingsInEffectNeedNothing() throws {
    #expect(self.warnings { _ in }.isEmpty)
    #expect(try DurabilityPlan(Self.settled, topics: .all).lines.isEmpty)
  }

  @Test func replicasComeBeforeTheMinimumAndOnlyOnRequest() throws {
    #expect(self.warnings { $0 = Self.grown }.map(\.kind) == [.notVoter, .replicationFactor, .minInSyncReplicas])
    let voters = ["make controller 2 a voter", "make controller 3 a voter"]
    let minimum = "set min.insync.replicas=2 for the cluster"
    #expect(try DurabilityPlan(Self.grown, topics: .named([])).lines == voters + [minimum])
    #expect(try DurabilityPlan(Self.grown, topics: .all).lines == voters + ["raise the replication factor of orders to 3", minimum])
    #expect(throws: CommandFailure.self) { try DurabilityPlan(Self.grown, topics: .named(["odrers"])) }
  }

  @Test func nothingIsPlannedWithoutEveryFile() {
    var (fenced, denied) = (Self.grown, Self.grown)
    fenced.cluster.brokers[2].isFenced = true
    denied.inspections[3]?.configs = nil
    for state in [fenced, denied] { #expect(throws: CommandFailure.self) { try DurabilityPlan(state, topics: .all) } }
  }

  @Test func conflictingMinimumsAreNotGuessed() throws {
    var state = Self.grown
    state.inspections[3]?.configs?["min.insync.replicas"]?.staticValue = "3"
    #expect(try !DurabilityPlan(state, topics: .all).lines.contains { $0.contains("min.insync.replicas") })
    #expect(DurabilityCheck(state).findings.contains { $0.problem.hasSuffix("min.insync.replicas: 2 on nodes 1,2; 3 on node 3") })
  }

  @Test func filesThatDisagree() {
    let flush = self.warnings { $0.inspections[2]?.configs?["flush.policy"] = Self.file("os") }
    #expect(flush.map(\.command) == ["apus broker config --default --set flush.policy=fsync"])
    let spelling = self.warnings { $0.inspections[2]?.configs?["unclean.leader.election.enable"] = Self.file(" FALSE") }
    #expect(spelling.isEmpty)
    let unset = self.warnings {
      $0.inspections[1]?.configs?["default.replication.factor"] = LayeredConfig("1", source: .defaultValue, staticValue: nil)
    }
    #expect(unset.count == 1 && unset[0].problem.contains("default.replication.factor: 1 on node 1; 3 on nodes 2,3"))
  }

  @Test func aDedicatedControllerIgnoresTheBrokersFiles() {
    let found = self.warnings { state in
      let voter = QuorumReplica(id: 9, logEndOffset: 1, lastFetch: 1, lastCaughtUp: 1)
      state.quorum = .success(QuorumDescription(leader: 9, leaderEpoch: 1, highWatermark: 1, voters: [voter]))
      state.controllerConfigs = ["default.replication.factor": String?.none]
      for id: Int32 in 1...3 { state.inspections[id]?.configs?["process.roles"] = Self.file("broker") }
    }
    #expect(found.map(\.kind) == [.singleVoter, .configMismatch])
    #expect(found.last?.problem.contains("3 on nodes 1,2,3; 1 on node 9") == true)
  }

  @Test func overridesAreReportedAndLeftAlone() throws {
    var state = Self.settled
    for id: Int32 in 1...3 {
      state.inspections[id]?.configs?["unclean.leader.election.enable"] = LayeredConfig(
        "true", source: .clusterDefault, staticValue: "false")
    }
    state.topicConfigs = ["orders": ["flush.policy": "os", "min.insync.replicas": "3"]]
    let commands = [
      "apus broker config --default --delete unclean.leader.election.enable", "apus topic alter orders --delete-config flush.policy",
    ]
    #expect(self.warnings { $0 = state }.compactMap(\.command) == commands)
    #expect(try DurabilityPlan(state, topics: .all).lines.isEmpty)
  }

  @Test func aMinimumAboveTheReplicaCount() {
    let single = self.warnings { $0.topics[0].partitions = [ClusterStatusTests.partition(0, leader: 1, [1])] }
    #expect(single.map(\.command) == ["apus cluster durability --apply --topic orders"])
    #expect(single.first?.problem.contains("fewer replicas than min.insync.replicas") == true)
    #expect(self.warnings { $0.minInSyncReplicas["orders"] = 4 }.map(\.advice) == ["add brokers first"])
  }

  @Test(arguments: [([0, 0, -600_000], [3]), ([90_000, 90_000, 90_000], []), ([0, 4_000, 0], [])] as [([Int64], [Int32])])
  func theMedianClockIsRight(offsets: [Int64], wrong: [Int32]) {
    let found = self.warnings { state in for id: Int32 in 1...3 { state.inspections[id]?.clockOffset = offsets[Int(id) - 1] } }
    #expect(found.compactMap(\.node) == wrong)
  }
}
