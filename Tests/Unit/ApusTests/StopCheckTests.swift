import KafkaClient
import Testing

@testable import ClusterAdmin

@Suite struct StopCheckTests {
  /// Brokers 1 to 3 and controllers 7 to 9.
  private func check(
    _ node: Int32, down: [Int32] = [], hosted: [String] = ["orders"], observers: Set<Int32> = [],
    _ change: (inout ClusterState) -> Void = { _ in }
  ) -> StopCheck {
    let brokers = (1...3).map { BrokerDescription(id: Int32($0), address: BrokerAddress(host: "host", port: $0), isFenced: false) }
    let quorum = QuorumDescription(leader: 7, leaderEpoch: 1, highWatermark: 5, voters: [7, 8, 9].map { .init(id: $0, logEndOffset: 5) })
    let partition = PartitionDescription(partition: 0, leader: 1, leaderEpoch: 0, replicas: [1, 2, 3], inSyncReplicas: [1, 2, 3])
    var state = ClusterState(
      cluster: ClusterDescription(id: nil, controllerID: 7, brokers: brokers), quorum: .success(quorum),
      topics: [TopicDescription(name: "orders", id: nil, isInternal: false, partitions: [partition])], minInSyncReplicas: ["orders": 2],
      now: 0, source: brokers[0].address)
    change(&state)
    return StopCheck(.node(node), state, current: Set([1, 2, 3, 7, 8, 9]).subtracting(down), hosted: hosted, observers: observers)
  }

  @Test(arguments: [1, 3, 7, 9] as [Int32]) func anyNodeOfAHealthyClusterCanStop(node: Int32) { #expect(self.check(node).canStop) }

  @Test func theQuorumMustRemain() {
    let expected = "the quorum needs 2 of 3 voters; up-to-date voters left: node 7; down or behind: node 9"
    #expect(self.check(8, down: [9]).blockers == [expected])
    #expect(self.check(9, down: [9]).canStop)
    #expect(self.check(1, down: [9]).canStop)
  }

  @Test func aVoterWithAReplacedDiskDoesNotCount() {
    #expect(self.check(8, observers: [9]).blockers == ["the quorum needs 2 of 3 voters; up-to-date voters left: node 7"])
    #expect(self.check(2, observers: [1, 2, 3, 9]).canStop)
  }

  @Test func aNodeThatOthersCannotConnectToDoesNotCount() throws {
    #expect(
      self.check(2) { $0.unverifiedBrokers = [3] }.blockers == [
        "node 3 does not count until the others can connect to it", "orders-0: ISR size would be 1, below min.insync.replicas=2",
      ])
    #expect(self.check(3) { $0.unverifiedBrokers = [3] }.canStop)
    var quorum = QuorumDescription(leader: 7, leaderEpoch: 1, highWatermark: 5, voters: [7, 8, 9].map { .init(id: $0, logEndOffset: 5) })
    quorum.voters[2].isUnreachable = true
    let expected = "the quorum needs 2 of 3 voters; up-to-date voters left: node 8"
    #expect(self.check(7) { $0.quorum = .success(quorum) }.blockers.last == expected)
    #expect(self.check(1) { $0.quorum = .success(quorum) }.canStop)
  }

  @Test func onlyLiveInSyncReplicasCount() {
    let expected = ["orders-0: ISR size would be 1, below min.insync.replicas=2"]
    #expect(self.check(2, down: [3]).blockers == expected)
    #expect(self.check(2) { $0.cluster.brokers[2].isInControlledShutdown = true }.blockers == expected)
    #expect(self.check(2) { $0.topics[0].partitions[0].inSyncReplicas = [1, 2] }.blockers == expected)
    #expect(self.check(2) { $0.topics[0].partitions[0].inSyncReplicas = [1] }.blockers == expected)
    #expect(self.check(3) { $0.topics[0].partitions[0].inSyncReplicas = [1, 2] }.canStop)
  }

  @Test func whatCannotBeVerifiedBlocks() {
    let checks = [
      self.check(4), self.check(1, down: [1]), self.check(1, hosted: ["hidden"]), self.check(1) { $0.minInSyncReplicas = [:] },
      self.check(1) { $0.quorum = .failure(KafkaError(.timeout, "no response")) },
    ]
    for check in checks { #expect(!check.canStop && check.unknowns.count == 1) }
  }
}
