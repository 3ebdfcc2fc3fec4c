import Metadata
import Model
import Raft
import Synchronization
import Testing
import VirtualWorld

@testable import Controller

@Suite struct DistantReplicaTests {
  /// Asking a replica for its log end offset takes three round trips, here 600 ms. On a local network the timeout is 500 ms.
  @Test func logComparisonsAllowForARoundTripThatGrewAfterTheElection() throws {
    let cluster = try Cluster(seed: 1, voters: 3) { ($0.raft.fetchTimeout, $0.raft.fetchWaitMax) = (.milliseconds(350), .milliseconds(70)) }
    let active = try cluster.waitForActive()
    let distant = try #require(cluster.voters.last { $0 != active.id })
    let leader = try cluster.start(NodeID(4)).id
    let epoch = try cluster.addBroker(leader)
    try cluster.addBroker(distant)
    try cluster.ask(CreateTopics([.init("t", assignments: [.init(partition: PartitionID(0), replicas: [leader, distant])])]))
    let topic = try #require(active.image.topic("t"))
    let (id, partition) = (TopicIDPartition(topic.id, PartitionID(0)), topic.partitions[0])
    try cluster.ask(
      AlterPartition(
        nodeID: leader, epoch: epoch,
        [.init(id, leaderEpoch: partition.leaderEpoch, partitionEpoch: partition.partitionEpoch, inSyncReplicas: [.init(leader, epoch)])]
      ))
    cluster.nodes[distant]?.logEnds.withLock { $0[id] = (epoch: 0, end: 100) }

    try #require(active.controller.quorum.networkAllowance == .zero)
    let (near, far, oneWay) = (cluster.machine(active.id), cluster.machine(distant), Duration.milliseconds(100))
    for (from, to) in [(near, far), (far, near)] { cluster.world.net.setLatency(from: from, to: to, oneWay...oneWay) }
    try cluster.wait(.seconds(5), for: "the round trip's measurement") { active.controller.quorum.networkAllowance > .milliseconds(300) }

    cluster.kill(leader)
    active.controller.brokerConnectionLost(leader)
    try cluster.wait(.seconds(1), for: "the fencing") { active.image.partition(id)?.hasLeader == false }
    active.controller.elect(ElectLeaders(electionType: ElectLeaders.ElectionType.unclean.rawValue, nil)) { _ in }
    cluster.world.run(for: .seconds(1))
    #expect(active.image.partition(id)?.leader == distant)
  }
}
