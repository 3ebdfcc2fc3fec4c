import Base
import Environment
import Metadata
import Model
import Raft
import Synchronization
import Testing
import VirtualWorld

@testable import Controller

@Suite struct SlowMetadataDiskTests {
  private func stallDisks(of cluster: Cluster) {
    for node in cluster.nodes.values { node.environment.setLatency(WorkLatency(5_000_000_000...5_000_000_000)) }
  }

  private func heartbeat(_ epoch: BrokerEpoch, to node: ClusterNode) -> Answer<Bool?> {
    let isFenced = Answer<Bool?>()
    node.controller.heartbeat(BrokerHeartbeat(nodeID: NodeID(1), epoch: epoch, metadataOffset: node.image.offset)) {
      isFenced.put(try? $0.get().answer.isFenced)
    }
    return isFenced
  }

  @Test func aSuddenStallOfAllDisksStopsNeitherTheControllerNorHeartbeats() throws {
    let cluster = try Cluster(seed: 1, voters: 3)
    let epoch = try cluster.addBroker(NodeID(1))
    let active = try cluster.waitForActive()
    let leader = active.controller.quorumLeader
    self.stallDisks(of: cluster)
    let created = active.run(CreateTopics([.init("a")]))
    for _ in 0..<8 {
      let isFenced = self.heartbeat(epoch, to: active)
      cluster.world.run(for: .milliseconds(500))
      #expect(isFenced.value == false && created.value == nil)
    }
    try cluster.wait { active.image.topic("a") != nil }
    #expect(cluster.nodes.values.allSatisfy { $0.controller.quorumLeader == leader })
  }

  @Test func noLeaseIsGrantedBeforeTheUnfencingIsCommitted() throws {
    let cluster = try Cluster(seed: 2, voters: 3)
    let epoch = try cluster.ask(registration(node: 1, incarnation: 1))
    let active = try cluster.waitForActive()
    self.stallDisks(of: cluster)
    let responses = [self.heartbeat(epoch, to: active), self.heartbeat(epoch, to: active)]
    cluster.world.run(for: .seconds(4))
    #expect(responses.map(\.count) == [0, 0])
    try cluster.wait { responses.allSatisfy { $0.value == false } }
  }

  @Test func aVoterAcknowledgesCommitsWhileItDecodesItsSnapshot() throws {
    let cluster = try Cluster(seed: 4, voters: 3) { $0.snapshots.bytes = 1 }
    try cluster.addBroker(NodeID(1))
    try cluster.ask(CreateTopics([.init("a")]))
    cluster.world.run(for: .milliseconds(200))
    let active = try cluster.waitForActive()
    let followers = cluster.voters.filter { $0 != active.id }
    cluster.kill(followers[0])
    let restarted = try cluster.start(followers[0])
    restarted.environment.setOpeningLatency(WorkLatency(5_000_000_000...5_000_000_000))
    cluster.world.run(for: .milliseconds(200))
    cluster.kill(followers[1])
    let end = active.controller.quorum.logEndOffset
    _ = active.run(registration(node: 7, incarnation: 1))
    try cluster.wait(.seconds(1)) { active.image.offset >= end }
    #expect(restarted.loaded.value == nil)
    try cluster.wait { restarted.image.offset >= end }
    #expect(restarted.image.topic("a") != nil)
  }

  /// With one topic the deposed controller truncates its log. With 150 it needs a snapshot.
  @Test(arguments: [1, 150]) func catchingUpBlocksOnlyWorkLanes(topics: Int) throws {
    let cluster = try Cluster(seed: 3, voters: 3) { setup in
      setup.snapshots.bytes = 4_000
      setup.history = MetadataHistory(bytes: 0)
    }
    try cluster.addBroker(NodeID(1))
    let old = try cluster.waitForActive()
    cluster.isolate(old.id)
    _ = old.run(CreateTopics([.init("lost")]))
    try cluster.wait { !old.controller.isActive }
    for number in 0..<topics { try cluster.ask(CreateTopics([.init("t\(number)")])) }
    cluster.world.run(for: .seconds(1))
    let calls = Mutex<[DiskProbe.Call]>([])
    cluster.disk(old.id).probe.observe { call in
      // Takes the quorum's lock, as a vote on another thread would.
      if call.operation == .sync { _ = old.controller.quorum.logEndOffset }
      calls.withLock { $0.append(call) }
    }
    cluster.reconnect(old.id)
    try cluster.expectAgreement()
    #expect(old.image.topicCount == topics)
    #expect(old.journal.entries.contains { $0.hasPrefix("snapshot loaded") } == (topics > 1))
    let seen = calls.withLock { $0 }
    #expect(!seen.isEmpty && seen.filter { $0.lane == nil } == [])
  }
}
