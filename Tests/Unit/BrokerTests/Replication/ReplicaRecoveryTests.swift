import Base
import Controller
import Environment
import Metadata
import Model
import Replication
import Testing
import VirtualWorld
import Wire

@testable import Broker

@Suite("Replicas during and after a fault")
struct ReplicaRecoveryTests {
  private func cluster() throws -> TestCluster {
    let cluster = try TestCluster()
    for node in cluster.nodes { node.broker.startBackgroundWork() }
    try cluster.createTopic(configs: ["min.insync.replicas": "1"])
    cluster.run(.milliseconds(50))
    #expect(try cluster.produce(["a"])?.errorCode == ErrorCode.none)
    return cluster
  }

  @Test("A new leader whose high watermark may be stale serves no consumer without a lease")
  func staleWatermarkNeedsALease() throws {
    let cluster = try self.cluster()
    cluster.kill(3)
    #expect(try cluster.produce(["b"], acks: 1)?.errorCode == ErrorCode.none)
    try cluster.elect(1)
    #expect(try cluster.consume(from: 1).values == ["a"])
    cluster[1].broker.lease.update { $0.revoke() }
    #expect(try cluster.consume(from: 1).data.errorCode == .notLeaderOrFollower)
  }

  @Test("A broker whose metadata log failed stops leading, because it would not learn of a successor")
  func failedMetadataLogEndsLeadership() throws {
    let node = try TestNode()
    try node.createTopic("t")
    #expect(try node.produce("t", ["a"]).errorCode == .none)
    node.disk.inject(DiskFault(.write, .noSpace, pathSuffix: "__cluster_metadata-0/00000000000000000000.log"))
    node.send(CreateTopicsRequest(topics: [.init(name: "u", numPartitions: 1, replicationFactor: 1)]), from: node.connect())
    try #require(node.events.contains { if case .controller(.failed) = $0 { true } else { false } })
    #expect(try node.produce("t", ["b"], acks: 1).errorCode == .notLeaderOrFollower)
  }

  @Test("A follower that runs out of file descriptors during a truncation reopens its log")
  func interruptedTruncationReopensTheLog() throws {
    let cluster = try self.cluster()
    for machine in [1, 2] { cluster.world.net.cut(from: 0, to: machine) }
    #expect(try cluster.produce(["lost"], acks: 1)?.errorCode == ErrorCode.none)
    cluster.run(.milliseconds(50))
    try cluster.elect(2, inSync: [2, 3])
    #expect(try cluster.produce(["b"], to: 2)?.errorCode == ErrorCode.none)
    cluster.disk(1).inject(DiskFault(.syncDirectory, .tooManyOpenFiles, pathSuffix: "/t-0"))
    for machine in [1, 2] { cluster.world.net.mend(from: 0, to: machine, in: cluster.world) }
    cluster.run(.seconds(5))
    #expect(cluster[1].events.contains { if case .partitionOffline = $0 { true } else { false } })
    #expect(cluster.inSync.contains(1))
    #expect(try cluster.consume(from: 1).values == ["a", "b"])
  }

  @Test("A follower whose disk was full ends its backoff as soon as there is free space")
  func freeSpaceEndsTheBackoff() throws {
    let cluster = try self.cluster()
    cluster.disk(3).setCapacity(1)
    #expect(try cluster.produce(["b"], acks: 1)?.errorCode == ErrorCode.none)
    try cluster.elect(1, inSync: [1, 2])
    cluster.run(.seconds(35))
    #expect(cluster[3].events.contains { if case .replica(_, .fetchFailed(_, .seconds(30))) = $0 { true } else { false } })
    #expect(cluster.inSync == [1, 2])
    cluster.disk(3).makeWell()
    cluster.run(.seconds(3))
    #expect(cluster.inSync == [1, 2, 3], "\(cluster[3].events.all.suffix(4))")
    // The full disk has also failed the metadata log, which ends the lease that a follower needs to serve consumers.
    cluster[3].broker.lease.update { $0 = .unlimited }
    #expect(try cluster.consume(from: 3).values == ["a", "b"])
  }

  @Test("A fetch position that was rejected before the broker knew that it leads counts in the session's next fetch")
  func rejectedPositionCountsLater() throws {
    let cluster = try TestCluster()
    let topic = try cluster.createTopic(replicas: [3, 1, 2])
    for id: Int32 in [2, 3] { cluster.kill(id) }
    cluster.setDeaf(1, true)
    try cluster.elect(1, inSync: [1])
    var request = fetchRequest("t", from: 0, topicID: topic, sessionEpoch: 0, leaderEpoch: 1)
    request.replicaState = .init(replicaId: 2, replicaEpoch: cluster[2].epoch.rawValue)
    let rejected = try #require(try cluster.wait(cluster[1].send(request)))
    #expect(try #require(rejected.onlyPartition).errorCode != .none)
    cluster.setDeaf(1, false)
    // An incremental fetch omits a partition whose position has not changed.
    (request.sessionId, request.sessionEpoch, request.topics) = (rejected.sessionId, 1, [])
    #expect(try cluster.wait(cluster[1].send(request))?.errorCode == ErrorCode.none)
    cluster.run(.milliseconds(100))
    #expect(cluster.inSync == [1, 2])
  }
}
