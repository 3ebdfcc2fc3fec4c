import Metadata
import Model
import Replication
import Testing
import VirtualWorld
import Wire

@testable import Broker

/// What a follower must learn although no record arrives.
@Suite struct IdleFollowerTests {
  /// A restarted follower opens its session before all its logs are loaded.
  @Test func aPartitionThatJoinsAFetchSessionGetsTheHighWatermark() throws {
    let cluster = try TestCluster([[:], [:]])
    let topic = try cluster.createTopic(partitions: 2, replicas: [1, 2])
    try #require(try cluster.produce(["a"])?.errorCode == ErrorCode.none)
    cluster.run(.milliseconds(100))
    cluster.kill(2)

    func fetch(
      _ partition: Int32, from offset: Int64, sessionID: Int32 = 0, sessionEpoch: Int32 = 0, start: Int64 = 0
    ) throws -> FetchResponse? {
      var request = fetchRequest(
        "t", partition: partition, from: offset, maxWaitMs: 500, topicID: topic, sessionID: sessionID, sessionEpoch: sessionEpoch,
        leaderEpoch: 0)
      request.topics[0].partitions[0].logStartOffset = start
      request.replicaState = .init(replicaId: 2, replicaEpoch: cluster[2].epoch.rawValue)
      return try cluster.wait(cluster[1].send(request))
    }
    let full = try #require(try fetch(1, from: 0))
    let joined = try fetch(0, from: 1, sessionID: full.sessionId, sessionEpoch: 1)?.onlyPartition
    #expect(joined?.partitionIndex == 0 && joined?.highWatermark == 1)
    // The follower drops a response that its next request has overtaken.
    let repeated = try fetch(0, from: 1, sessionID: full.sessionId, sessionEpoch: 2, start: 1)?.onlyPartition
    #expect(repeated?.partitionIndex == 0 && repeated?.highWatermark == 1)
  }

  /// An eligible replica that retention has emptied keeps its log end offset only if it knows that it is eligible.
  @Test func aReplicaLearnsTheEligibleLeaderReplicas() {
    var image = PartitionImage(assignedReplicas: [NodeID(1), NodeID(2)], inSyncReplicas: [NodeID(1)], leader: NodeID(1))
    image.eligibleLeaderReplicas = [NodeID(2)]
    #expect(PartitionRegistration(image).eligibleLeaderReplicas == [NodeID(2)])
  }
}
