import Base
import Environment
import Metadata
import Model
import Synchronization
import Testing
import VirtualWorld
import Wire

@testable import Broker

@Suite("Leader changes overtake the creation, deletion and loading of logs")
struct LogWorkTests {
  /// Topic "t" with one record on three brokers. From now on each batch of their log work takes 5 s.
  private func slowCluster(prepare: (TestCluster) throws -> Void = { _ in }) throws -> TestCluster {
    let cluster = try TestCluster()
    try cluster.createTopic()
    try prepare(cluster)
    cluster.run(.milliseconds(50))
    try #require(try cluster.produce(["before"])?.errorCode == ErrorCode.none)
    for node in cluster.nodes { node.slowLogWork(seconds: 5) }
    return cluster
  }

  /// Kills the leader of "t", and expects its successor to acknowledge a record within 100 ms.
  private func expectFailover(_ cluster: TestCluster, sourceLocation: SourceLocation = #_sourceLocation) throws {
    cluster.kill(1)
    try cluster.elect(2, inSync: [2, 3])
    let response = try cluster.produce(["after"], to: 2, patience: .milliseconds(100))
    #expect(response?.errorCode == ErrorCode.none && response?.baseOffset == 1, sourceLocation: sourceLocation)
  }

  private func logCount(of topic: String, on disk: FaultyDisk) -> Int {
    disk.names(in: "/data").count { $0.hasPrefix("\(topic)-") && !$0.contains(".") }
  }

  private func assign(_ replicas: [Int32], partitions: Range<Int32>, in cluster: TestCluster) throws {
    var change = PartitionChange()
    change.assignedReplicas = replicas.map { NodeID($0) }
    change.directories = replicas.map { _ in .zero }
    change.inSyncReplicas = [NodeID(replicas[0])]
    change.leader = NodeID(replicas[0])
    try cluster.commit(partitions.map { .partitionChange(TopicIDPartition(TestCluster.topicID(2), PartitionID($0)), change) })
  }

  // MARK: - Failover

  @Test("During a creation; the new partitions get the leaders and the configuration that came meanwhile")
  func creation() throws {
    let cluster = try self.slowCluster()
    try cluster.createTopic("big", number: 2, partitions: 40)
    try self.expectFailover(cluster)
    try cluster.elect(3, inSync: [2, 3], partition: 39, number: 2)
    try cluster.commit([.config(.topic("big"), name: "min.insync.replicas", value: "3")])
    #expect(self.logCount(of: "big", on: cluster.disk(2)) == 0 && cluster[2].broker.measures.pendingLogCount == 40)
    #expect(try cluster.produce(["early"], to: 3, topic: "big", partition: 39)?.errorCode == .notLeaderOrFollower)
    #expect(try cluster.consume(from: 3, topic: "big", partition: 39).data.errorCode == .notLeaderOrFollower)
    #expect(cluster[3].broker.measures.offlineCount == 0)
    cluster.run(.seconds(12))
    #expect(self.logCount(of: "big", on: cluster.disk(2)) == 40 && cluster[2].broker.measures.pendingLogCount == 0)
    #expect(try cluster.produce(["a"], to: 3, topic: "big", partition: 39)?.errorCode == .notEnoughReplicas)
    #expect(try cluster.produce(["a"], to: 3, topic: "big", partition: 39, acks: 1)?.errorCode == ErrorCode.none)
  }

  @Test("During a deletion; the deleted partitions stop at once")
  func deletion() throws {
    let cluster = try self.slowCluster { try $0.createTopic("big", number: 2, partitions: 40, replicas: [2, 3]) }
    let waiting = cluster[2].send(fetchRequest("big", from: 0, maxWaitMs: 30_000), version: 12)
    try cluster.commit([.removeTopic(id: TestCluster.topicID(2))])
    try self.expectFailover(cluster)
    #expect(self.logCount(of: "big", on: cluster.disk(2)) == 40)
    #expect(try waiting.response()?.onlyPartition?.errorCode == .unknownTopicOrPartition)
    cluster.run(.seconds(11))
    #expect(self.logCount(of: "big", on: cluster.disk(2)) == 0)
  }

  @Test("During a reassignment; a removed leader acknowledges nothing, although its log is still there")
  func reassignment() throws {
    let cluster = try self.slowCluster { try $0.createTopic("big", number: 2, partitions: 20, replicas: [2, 1]) }
    cluster.kill(1)
    let waiting = cluster[2].send(produceRequest("big", try batch(["a"])), version: 12)
    try self.assign([1, 3], partitions: 0..<20, in: cluster)
    #expect(try waiting.response()?.responses[0].partitionResponses[0].errorCode == .notLeaderOrFollower)
    try cluster.elect(2, inSync: [2, 3])
    #expect(try cluster.produce(["after"], to: 2, patience: .milliseconds(100))?.errorCode == ErrorCode.none)
    #expect([2, 3].map { self.logCount(of: "big", on: cluster.disk($0)) } == [20, 0])
    cluster.run(.seconds(6))
    #expect([2, 3].map { self.logCount(of: "big", on: cluster.disk($0)) } == [0, 20])
  }

  @Test("While a coordinator loads")
  func coordinatorLoading() throws {
    let cluster = try self.slowCluster { try $0.createTopic("__consumer_offsets", number: 2) }
    try cluster.elect(2, inSync: [2, 3], number: 2)
    try self.expectFailover(cluster)
    func error() throws -> ErrorCode? {
      try cluster.wait(cluster[2].send(OffsetFetchRequest(groups: [.init(groupId: "g", topics: nil)]), version: 8))?.groups[0].errorCode
    }
    #expect(try error() == .coordinatorLoadInProgress)
    cluster.run(.seconds(6))
    #expect(try error() == ErrorCode.none)
  }

  // MARK: - Order and bounds

  @Test("A topic that is deleted and created again and again queues one deletion and one creation, and starts empty")
  func recreation() throws {
    let cluster = try self.slowCluster()
    for number in 1..<50 as Range<UInt64> {
      try cluster.commit([.removeTopic(id: TestCluster.topicID(number))])
      try cluster.createTopic(number: number + 1)
      #expect(cluster[1].broker.measures.pendingLogCount == 2)
    }
    cluster.run(.seconds(12))
    #expect(try cluster.produce(["new"])?.baseOffset == 0)
    #expect(try cluster.consume(from: 1).values == ["new"])
    #expect(cluster.disk(1).names(in: "/data").filter { $0.hasPrefix("t-0.") }.map { $0.hasSuffix("-delete") } == [true])
  }

  @Test("A replica that is removed and added again before its log is deleted copies the leader's log")
  func awayAndBack() throws {
    let cluster = try self.slowCluster { try $0.createTopic("big", number: 2, replicas: [1, 2]) }
    try #require(try cluster.produce(["a"], topic: "big")?.errorCode == ErrorCode.none)
    try self.assign([1], partitions: 0..<1, in: cluster)
    try self.assign([1, 2], partitions: 0..<1, in: cluster)
    cluster.run(.seconds(12))
    #expect(cluster.partition(number: 2)?.inSyncReplicas == [NodeID(1), NodeID(2)])
    #expect(try cluster.consume(from: 2, topic: "big").values == ["a"])
    #expect(!cluster.disk(2).names(in: "/data").contains { $0.hasSuffix("-stray") })
  }

  /// Deletes and creates topic "t" inside the first disk call that `isMoment` accepts, as other threads could.
  private func recreate(on node: TestNode, at isMoment: @escaping @Sendable (DiskProbe.Call) -> Bool) {
    let frames = [
      TestNode.frame(DeleteTopicsRequest(topics: [.init(name: "t")])),
      TestNode.frame(CreateTopicsRequest(topics: [.init(name: "t", numPartitions: 1, replicationFactor: 1)])),
    ]
    let hasRun = Atomic(false)
    node.disk.probe.observe { [weak broker = node.broker, weak environment = node.environment, client = node.connect()] call in
      guard isMoment(call), let broker, let environment, !hasRun.exchange(true, ordering: .relaxed), let lane = call.lane else { return }
      environment.hold(lane)
      let before = broker.catalog.image.topicID("t")
      for frame in frames {
        broker.handle(frame, from: client.context, reply: Reply(sink: client.sink, slot: client.sink.open()))
        environment.settle()
      }
      #expect(![before, nil].contains(broker.catalog.image.topicID("t")))
      environment.release(lane)
    }
  }

  @Test("A log whose topic is deleted while it is created leaves no stray")
  func deletedDuringCreation() throws {
    let node = try TestNode()
    self.recreate(on: node) { $0.operation == .createDirectory }
    try node.createTopic("t")
    node.environment.settle()
    #expect(try node.produce("t", ["new"]).errorCode == .none)
    #expect(node.disk.names(in: "/data").filter { $0.hasPrefix("t-0.") }.map { $0.hasSuffix("-delete") } == [true])
    #expect(try node.killedAndRestarted().consume("t") == ["new"])
  }

  @Test("The metadata changes while a replica moves to another log directory")
  func deletedDuringMove() throws {
    let settings = ["log.dirs": "/one,/two"]
    let node = try TestNode(settings: settings)
    try node.createTopic("t")
    try #require(try node.produce("t", ["old"]).errorCode == .none && node.disk.names(in: "/one").contains("t-0"))
    self.recreate(on: node) { $0.operation == .rename && $0.lane == .background && $0.path.hasPrefix("/one/t-0") }
    _ = try node.ask(AlterReplicaLogDirsRequest(dirs: [.init(path: "/two", topics: [.init(name: "t", partitions: [0])])]))
    node.environment.advance(by: .seconds(5))
    #expect(try node.produce("t", ["new"]).baseOffset == 0)
    let names = node.disk.names(in: "/one") + node.disk.names(in: "/two")
    #expect(names.count { $0 == "t-0" } == 1 && !names.contains { $0.hasSuffix("-stray") })
    #expect(try node.killedAndRestarted(settings: settings).consume("t") == ["new"])
  }

  @Test("A move that ends between the deletion of its topic and that of its log reports no error")
  func deletedBeforeTheEndOfAMove() throws {
    let node = try TestNode(settings: ["log.dirs": "/one,/two"])
    try node.createTopic("t")
    try #require(try node.produce("t", ["old"]).errorCode == .none)
    let copying = WorkLane.rewriting(worker: 1_000)
    node.environment.hold(copying)
    _ = try node.ask(AlterReplicaLogDirsRequest(dirs: [.init(path: "/two", topics: [.init(name: "t", partitions: [0])])]))
    node.environment.advance(by: .seconds(2))
    node.environment.hold(.background)
    node.environment.hold(.logWork)
    node.environment.release(copying)
    node.environment.advance(by: .seconds(2))
    try #require(node.disk.names(in: "/two").contains { $0.hasPrefix("t-0.") })
    _ = node.send(DeleteTopicsRequest(topics: [.init(name: "t")], timeoutMs: 1_000))
    for lane in [WorkLane.background, .logWork] {
      node.environment.advance(by: .seconds(1))
      node.environment.release(lane)
    }
    node.environment.advance(by: .seconds(1))
    #expect(!node.events.contains { if case .backgroundWorkFailed = $0 { true } else { false } })
    #expect(!node.disk.names(in: "/two").contains { $0.hasPrefix("t-0") })
  }

  // MARK: - Responses, shutdown and crashes

  @Test("CreateTopics responds when the logs exist, and a later request that creates none does not wait for them")
  func responses() throws {
    let node = try TestNode()
    try node.createTopic("t")
    node.environment.hold(.logWork)
    let created = node.send(CreateTopicsRequest(topics: [.init(name: "u", numPartitions: 70, replicationFactor: 1)]))
    let election = ElectLeadersRequest(electionType: 0, topicPartitions: [.init(topic: "t", partitions: [0])], timeoutMs: 1_000)
    #expect(node.send(election, from: node.connect()).isAnswered)
    node.environment.release(.logWork)
    while !created.isAnswered, node.environment.step() {}
    #expect(try created.response()?.topics.first?.errorCode == ErrorCode.none)
    #expect(node.broker.partitionMeasures.count == 71)
  }

  @Test("A shutdown finishes the deletions, so that they leave no strays")
  func shutdown() throws {
    let node = try TestNode()
    try node.createTopic("t", partitions: 40)
    node.environment.hold(.logWork)
    node.send(DeleteTopicsRequest(topics: [.init(name: "t")]))
    let isDone = Mutex(false)
    node.broker.shutDown { isDone.withLock { $0 = true } }
    node.environment.settle()
    #expect(!isDone.withLock { $0 })
    node.environment.release(.logWork)
    node.environment.settle()
    #expect(isDone.withLock { $0 })
    let next = try node.killedAndRestarted()
    #expect(next.events.contains { if case .logDirectoryOpened(_, 0, true) = $0 { true } else { false } })
    #expect(!next.disk.names(in: "/data").contains { $0.hasPrefix("t-") })
  }

  @Test("After a crash at any step of a deletion and re-creation, the new topic is online and empty", arguments: 0..<3, [false, true])
  func crash(steps: Int, losingPower: Bool) throws {
    let node = try TestNode()
    try node.createTopic("t")
    try #require(try node.produce("t", ["old"]).errorCode == .none)
    // So that the checkpoint files list the old log.
    node.environment.advance(by: .seconds(70))
    for lane in [.logWork, .background] as [WorkLane] { node.environment.hold(lane) }
    node.send(DeleteTopicsRequest(topics: [.init(name: "t")]))
    node.send(CreateTopicsRequest(topics: [.init(name: "t", numPartitions: 1, replicationFactor: 1)]))
    node.environment.release(.logWork)
    for _ in 0..<steps { try #require(node.environment.step()) }
    let next = try node.killedAndRestarted(losingPower: losingPower)
    #expect(try next.produce("t", ["new"]).baseOffset == 0)
    #expect(try next.consume("t") == ["new"])
  }
}
