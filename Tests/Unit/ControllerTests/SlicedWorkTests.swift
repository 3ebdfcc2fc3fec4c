import Base
import Metadata
import Model
import Synchronization
import Testing
import VirtualWorld

@testable import Controller

/// Large changes in a quorum of three, with slices of two partitions.
@Suite struct SlicedWorkTests {
  private static let victim: NodeID = NodeID(9)

  /// Brokers 1 to 3 are the voters. Broker 9 is a replica of all 120 partitions and leads a quarter of them.
  private func cluster(seed: UInt64) throws -> Cluster {
    let cluster = try Cluster(seed: seed, voters: 3) { setup in
      setup.settings.sliceSize = 2
      setup.upkeep.balanceInterval = nil
    }
    try cluster.start(Self.victim)
    for id in cluster.voters + [Self.victim] { try cluster.addBroker(id) }
    try cluster.ask(CreateTopics([.init("t", numPartitions: 120, replicationFactor: 4)]))
    try cluster.expectAgreement()
    return cluster
  }

  private func inSyncCount(_ image: MetadataImage) -> Int {
    image.topic("t")?.partitions.count { $0.inSyncReplicas.contains(Self.victim) } ?? 0
  }

  /// Kills the broker, and returns the active controller once the first slice is committed.
  private func beginFencing(_ cluster: Cluster) throws -> ClusterNode {
    let active = try cluster.waitForActive()
    cluster.kill(Self.victim)
    for node in cluster.nodes.values { node.controller.brokerConnectionLost(Self.victim) }
    try cluster.wait(for: "the first slice") { self.inSyncCount(active.image) < 120 }
    try #require(self.inSyncCount(active.image) > 60)
    return active
  }

  private func expectFenced(_ cluster: Cluster) throws {
    try cluster.wait(for: "the fencing") { cluster.nodes.values.allSatisfy { $0.image.broker(Self.victim)?.isFenced == true } }
    try cluster.expectAgreement()
    for image in cluster.nodes.values.flatMap({ $0.journal.published }) where image.broker(Self.victim)?.isFenced == true {
      #expect(self.inSyncCount(image) == 0)
    }
  }

  @Test func heartbeatsOfOthersAreAnsweredBetweenSlices() throws {
    let cluster = try self.cluster(seed: 1)
    let active = try self.beginFencing(cluster)
    let answers = try [NodeID(1), Self.victim].map { id in
      let (answer, epoch) = (Answer<Bool?>(), try #require(active.image.broker(id)?.epoch))
      active.controller.heartbeat(BrokerHeartbeat(nodeID: id, epoch: epoch, metadataOffset: active.image.offset)) {
        answer.put(try? $0.get().answer.isFenced)
      }
      return answer
    }
    try cluster.wait { answers[0].value != nil }
    #expect(answers[0].value == false && answers[1].value == nil && self.inSyncCount(active.image) > 0)
    try cluster.wait { answers[1].value != nil }
    #expect(answers[1].value == true)
  }

  @Test(arguments: 1...3 as ClosedRange<UInt64>) func theNextControllerFinishesAFencing(_ seed: UInt64) throws {
    let cluster = try self.cluster(seed: seed)
    let old = try self.beginFencing(cluster)
    cluster.kill(old.id)
    try self.expectFenced(cluster)
  }

  @Test func aDeposedControllerDropsItsUncommittedSlices() throws {
    let cluster = try self.cluster(seed: 4)
    let old = try self.beginFencing(cluster)
    cluster.isolate(old.id)
    let queued = old.run(CreateTopics([.init("late")]))
    try cluster.wait(for: "the old one to step down") { queued.value != nil }
    #expect(throws: ApiError.self) { try queued.value?.get() }
    cluster.reconnect(old.id)
    try self.expectFenced(cluster)
    #expect(old.controller.state.withLock { ($0.standby ?? $0.active?.machine)?.index.inSyncCount(Self.victim) } == 0)
  }

  @Test func aStandbyPublishesALargeBatchWhole() throws {
    let cluster = try self.cluster(seed: 5)
    let standby = try #require(cluster.nodes[Self.victim])
    _ = try cluster.waitForActive().run(CreateTopics([.init("large", numPartitions: 100)]))
    try cluster.wait(for: "a part of the batch") { standby.controller.state.withLock { $0.standby?.image.topic("large") != nil } }
    #expect(standby.image.topic("large") == nil)
    try cluster.wait(for: "the topic") { standby.image.topic("large") != nil }
    #expect(Set(standby.journal.published.compactMap { $0.topic("large")?.partitions.count }) == [100])
  }

  @Test func aFencingOvertakesQueuedCreations() throws {
    let cluster = try self.cluster(seed: 6)
    let active = try cluster.waitForActive()
    let creations = (0..<40).map { active.run(CreateTopics([.init("new-\($0)", numPartitions: 5)])) }
    _ = try self.beginFencing(cluster)
    let early = active.image.topicCount
    try cluster.wait(for: "the fencing") { active.image.broker(Self.victim)?.isFenced == true }
    let fenced = try #require(active.journal.published.first { $0.topic("t") != nil && $0.broker(Self.victim)?.isFenced == true })
    #expect(early < 40 && fenced.topicCount == early)
    try cluster.wait(for: "the creations") { creations.allSatisfy { $0.value != nil } }
    #expect(creations.allSatisfy { $0.count == 1 } && active.image.topicCount == 41)
  }
}
