import Base
import Environment
import Metadata
import Model
import Replication
import Testing
import VirtualWorld
import Wire

@testable import Broker

@Suite("A coordinator that cannot serve returns only errors that clients retry")
struct CoordinatorErrorTests {
  private let heartbeat = HeartbeatRequest(groupId: "g", generationId: 1, memberId: "m")
  private let fetch = OffsetFetchRequest(groups: [.init(groupId: "g", topics: nil)])

  /// Broker 1 coordinates all groups.
  private func cluster() throws -> TestCluster {
    let cluster = try TestCluster()
    try cluster.createTopic()
    try cluster.createTopic("__consumer_offsets", number: 2, configs: ["min.insync.replicas": "2"])
    cluster.run(.milliseconds(50))
    return cluster
  }

  /// Broker 2 has just become the coordinator, and loads for 5 s.
  private func loadingCluster() throws -> TestCluster {
    let cluster = try self.cluster()
    for node in cluster.nodes { node.slowLogWork(seconds: 5) }
    try cluster.elect(2, inSync: [2, 3], number: 2)
    cluster.run(.milliseconds(50))
    try #require(try cluster.wait(cluster[2].send(self.fetch, version: 8))?.groups[0].errorCode == .coordinatorLoadInProgress)
    return cluster
  }

  @Test("A heartbeat succeeds during the loading, and is checked after it")
  func heartbeatWhileLoading() throws {
    let cluster = try self.loadingCluster()
    #expect(try cluster.wait(cluster[2].send(self.heartbeat))?.errorCode == ErrorCode.none)
    cluster.run(.seconds(6))
    #expect(try cluster.wait(cluster[2].send(self.heartbeat))?.errorCode == .unknownMemberId)
  }

  @Test("A heartbeat fails during the loading if another broker may coordinate by now")
  func heartbeatWithoutLease() throws {
    let cluster = try self.loadingCluster()
    cluster[2].broker.lease.update { $0.revoke() }
    #expect(try cluster.wait(cluster[2].send(self.heartbeat))?.errorCode == .notCoordinator)
  }

  @Test("SyncGroup during the loading makes the member join again")
  func syncWhileLoading() throws {
    let cluster = try self.loadingCluster()
    let sync = SyncGroupRequest(groupId: "g", generationId: 1, memberId: "m", protocolType: "consumer", protocolName: "range")
    #expect(try cluster.wait(cluster[2].send(sync))?.errorCode == .rebalanceInProgress)
  }

  @Test("OffsetFetch behind a commit that lacks replicas makes the client look for the coordinator")
  func fetchWithoutReplicas() throws {
    let cluster = try self.cluster()
    cluster.kill(2)
    cluster.kill(3)
    let request = OffsetCommitRequest(
      groupId: "g", generationIdOrMemberEpoch: -1, topics: [.init(name: "t", partitions: [.init(partitionIndex: 0, committedOffset: 7)])])
    let commit = cluster[1].send(request, version: 9)
    cluster.run(.milliseconds(10))
    try #require(!commit.isAnswered)
    try cluster.elect(1, inSync: [1], number: 2)
    #expect(try cluster.wait(commit)?.topics[0].partitions[0].errorCode == .coordinatorNotAvailable)
    #expect(try cluster.wait(cluster[1].send(self.fetch, version: 8))?.groups[0].errorCode == .notCoordinator)
  }

  @Test("TxnOffsetCommit before version 2 is not told that the coordinator loads")
  func transactionalCommitWhileLoading() throws {
    let cluster = try self.loadingCluster()
    func error(_ version: Int16) throws -> ErrorCode? {
      let request = TxnOffsetCommitRequest(
        transactionalId: "tx", groupId: "g", producerId: 1, producerEpoch: 0,
        topics: [.init(name: "t", partitions: [.init(partitionIndex: 0, committedOffset: 7)])])
      return try cluster.wait(cluster[2].send(request, version: version))?.topics[0].partitions[0].errorCode
    }
    #expect(try error(1) == .coordinatorNotAvailable)
    #expect(try error(2) == .coordinatorLoadInProgress)
  }
}
