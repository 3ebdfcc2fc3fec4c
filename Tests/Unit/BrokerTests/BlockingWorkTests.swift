import Base
import Broker
import Controller
import Environment
import Metadata
import Model
import NIOCore
import Synchronization
import Testing
import VirtualWorld
import Wire

/// Records the blocking calls of a disk.
private final class BlockingCalls: Sendable {
  private let calls = Mutex<[DiskProbe.Call]>([])

  /// - Parameter during: runs inside each call. If it takes a lock that the caller holds, the test traps.
  init(_ disk: FaultyDisk, during: @escaping @Sendable (DiskProbe.Call) -> Void = { _ in }) {
    disk.probe.observe { [weak self] call in
      self?.calls.withLock { $0.append(call) }
      during(call)
    }
  }

  var all: [DiskProbe.Call] { self.calls.withLock { $0 } }
  var outsideLanes: [DiskProbe.Call] { self.all.filter { $0.lane == nil } }
  var followerSyncs: [DiskProbe.Call] { self.all.filter(\.isFollowerSync) }
}

extension DiskProbe.Call {
  fileprivate var isFollowerSync: Bool { if case .follower? = self.lane { self.operation == .sync } else { false } }
}

@Suite("Blocking work runs on work lanes, without the partition lock")
struct BlockingWorkTests {
  private static let firstSegment = "/data/t-0/00000000000000000000"

  /// Also takes every partition's lock during each sync and uncached read.
  private func observe(_ node: TestNode) -> BlockingCalls {
    BlockingCalls(node.disk) { [weak broker = node.broker] call in
      if call.operation == .sync || call.operation == .uncachedRead { _ = broker?.partitionMeasures }
    }
  }

  private func observe(_ node: ClusterNode) -> BlockingCalls {
    BlockingCalls(node.environment.disk) { [weak node] call in
      if call.operation == .sync { _ = node?.broker.partitionMeasures }
    }
  }

  /// Topic "t" with the values 0 to 19 in several segments, each record 1 ms after the previous one.
  private func filledNode() throws -> TestNode {
    let node = try TestNode()
    try node.createTopic("t", configs: ["segment.bytes": "500", "index.interval.bytes": "100"])
    for index in 0..<20 as Range<Int32> {
      let records = try batch(["\(index)"], timestamp: 1_700_000_000_000 + Int64(index), producer: 5, epoch: 0, sequence: index)
      try #require(try node.ask(produceRequest("t", records), version: 12).responses[0].partitionResponses[0].errorCode == .none)
    }
    return node
  }

  private func search(_ timestamp: Int64) -> ListOffsetsRequest {
    ListOffsetsRequest(replicaId: -1, topics: [.init(name: "t", partitions: [.init(partitionIndex: 0, timestamp: timestamp)])])
  }

  // MARK: - Metadata changes

  @Test("The controller keeps committing while the creation of one partition waits for the disk")
  func creation() throws {
    let node = try TestNode()
    let calls = self.observe(node)
    node.environment.hold(.partitions)
    let pending = ["t", "u"].map { node.send(CreateTopicsRequest(topics: [.init(name: $0, numPartitions: 1, replicationFactor: 1)])) }
    #expect(node.broker.controller.image.partitionCount == 2)
    #expect(!pending[0].isAnswered && !node.disk.names(in: "/data").contains("t-0"))
    node.environment.release(.partitions)
    node.environment.settle()
    for each in pending { #expect(try each.response()?.topics.first?.errorCode == ErrorCode.none) }
    #expect(calls.all.filter { $0.operation == .createDirectory }.map(\.lane) == [.logWork, .logWork])
    #expect(try node.produce("t", ["a"]).errorCode == .none)
    try node.stop()
    #expect(calls.outsideLanes == [])
  }

  @Test("Deleting a topic puts no sync ahead of later leader changes, and a new topic of that name inherits no checkpoint")
  func deletion() throws {
    let node = try TestNode()
    try node.createTopic("t", partitions: 12)
    for partition in 0..<12 as Range<Int32> { #expect(try node.produce("t", partition: partition, ["a"]).errorCode == .none) }
    node.environment.advance(by: .seconds(70))
    func isCheckpointed() -> Bool {
      String(decoding: node.disk.durableContents(of: "/data/recovery-point-offset-checkpoint") ?? [], as: UTF8.self).contains("\nt 0 1")
    }
    try #require(isCheckpointed())
    let calls = self.observe(node)
    node.environment.hold(.background)
    #expect(try node.ask(DeleteTopicsRequest(topics: [.init(name: "t")], timeoutMs: 1_000)).responses.first?.errorCode == ErrorCode.none)
    #expect(calls.all.filter { $0.lane == .logWork }.map(\.operation) == Array(repeating: .rename, count: 12))
    try node.createTopic("t", partitions: 12)
    #expect(!isCheckpointed())
    #expect(calls.all.count { $0.lane == .logWork && $0.operation == .sync } <= 6, "five checkpoint files and their directory")
    node.environment.release(.background)
    node.environment.advance(by: .seconds(70))
    #expect(calls.all.contains { $0.operation == .remove })
    #expect(!calls.all.contains { $0.lane == .partitions })
    #expect(calls.outsideLanes == [])
  }

  // MARK: - Reads

  @Test("A fetch outside the page cache is read on a lane, and the next one directly", arguments: [".log", ".index"])
  func uncachedFetch(suffix: String) throws {
    let node = try self.filledNode()
    let calls = self.observe(node)
    node.disk.probe.evict(Self.firstSegment + suffix)
    #expect(try node.consume("t", from: 3) == (3..<20).map { "\($0)" })
    #expect(calls.all.map(\.operation) == [.uncachedRead])
    #expect(calls.outsideLanes == [])
    #expect(node.send(fetchRequest("t", from: 3), version: 12, settling: false).isAnswered)
  }

  @Test("A timestamp search runs on a lane, and a request for the latest offset does not")
  func timestampSearch() throws {
    let node = try self.filledNode()
    let calls = self.observe(node)
    node.disk.probe.evict(Self.firstSegment + ".log")
    #expect(try node.ask(self.search(1_700_000_000_002)).topics[0].partitions[0].offset == 2)
    #expect(calls.all.map(\.operation) == [.uncachedRead])
    #expect(calls.outsideLanes == [])
    #expect(!node.send(self.search(-3), settling: false).isAnswered)
    #expect(node.send(self.search(-1), settling: false).isAnswered)
  }

  @Test("A timestamp search does not return a record that was deleted while it ran")
  func deletionDuringSearch() throws {
    let node = try self.filledNode()
    let frame = TestNode.frame(DeleteRecordsRequest(topics: [.init(name: "t", partitions: [.init(partitionIndex: 0, offset: 4)])]))
    node.disk.probe.observe { [weak broker = node.broker, client = node.connect()] call in
      guard call.operation == .uncachedRead else { return }
      broker?.handle(frame, from: client.context, reply: Reply(sink: client.sink, slot: client.sink.open()))
    }
    node.disk.probe.evict(Self.firstSegment + ".log")
    #expect(try node.ask(self.search(1_700_000_000_002)).topics[0].partitions[0].offset == 4)
  }

  @Test("Producer state is loaded before the first produce after a restart")
  func producerState() throws {
    let node = try self.filledNode().restarted()
    let calls = self.observe(node)
    for name in node.disk.names(in: "/data/t-0") { node.disk.probe.evict("/data/t-0/" + name) }
    let duplicate = produceRequest("t", try batch(["19"], producer: 5, epoch: 0, sequence: 19))
    #expect(try node.ask(duplicate, version: 12).responses[0].partitionResponses[0].baseOffset == 19)
    #expect(calls.outsideLanes == [])
  }

  // MARK: - Followers

  /// Broker 1 has a record in each partition that the new leader 2 lacks. It truncates when the cluster runs next.
  private func divergedCluster(partitions: Int32, inSync: [Int32] = [2]) throws -> TestCluster {
    let cluster = try TestCluster()
    try cluster.createTopic(partitions: Int(partitions), replicas: [1, 2])
    cluster.run(.milliseconds(50))
    for partition in 0..<partitions { try #require(try cluster.produce(["a"], partition: partition)?.errorCode == ErrorCode.none) }
    cluster.setDeaf(1, true)
    for partition in 0..<partitions {
      try cluster.elect(2, inSync: inSync, partition: partition)
      try #require(try cluster.produce(["lost"], partition: partition, acks: 1)?.errorCode == ErrorCode.none)
      try #require(try cluster.produce(["b"], to: 2, partition: partition, acks: 1)?.errorCode == ErrorCode.none)
    }
    cluster.run(.milliseconds(50))
    cluster.setDeaf(1, false)
    return cluster
  }

  @Test("After a failover, truncating 12 partitions takes two syncs in series")
  func truncationsOverlap() throws {
    let cluster = try self.divergedCluster(partitions: 12)
    let calls = self.observe(cluster[1])
    cluster.run(.seconds(3))
    #expect(Dictionary(grouping: calls.followerSyncs, by: \.lane).values.map(\.count) == Array(repeating: 2, count: 12))
    #expect(calls.outsideLanes == [])
    for partition in 0..<12 as Range<Int32> { #expect(try cluster.consumeAll(from: 1, partition: partition) == ["a", "b"]) }
  }

  @Test("A fetch during a truncation gets a retriable error at once")
  func fetchDuringTruncation() throws {
    let cluster = try self.divergedCluster(partitions: 1, inSync: [2, 1])
    let errors = Mutex<[ErrorCode?]>([])
    cluster.disk(1).probe.observe { [weak node = cluster[1]] call in
      guard call.isFollowerSync else { return }
      let response = try? node?.send(fetchRequest("t", from: 0), version: 12).response()
      errors.withLock { $0.append(response?.onlyPartition?.errorCode) }
    }
    cluster.run(.seconds(3))
    #expect(errors.withLock { $0 } == [.offsetNotAvailable, .offsetNotAvailable])
    #expect(try cluster.consumeAll(from: 1) == ["a", "b"])
  }

  /// Lets `fill` write to broker 1 while broker 2 is down, then restarts broker 2 and records its calls while it catches up.
  private func catchUp(
    configs: [String: String] = [:], fault: DiskFault? = nil, after fill: (TestCluster) throws -> Void
  ) throws -> (TestCluster, BlockingCalls) {
    let cluster = try TestCluster()
    cluster[1].broker.startBackgroundWork()
    try cluster.createTopic(replicas: [1, 2], configs: configs.merging(["min.insync.replicas": "1"]) { $1 })
    cluster.run(.milliseconds(50))
    cluster.kill(2)
    try cluster.elect(1, inSync: [1])
    try fill(cluster)
    try cluster.restart(2)
    let calls = self.observe(cluster[2])
    if let fault { cluster.disk(2).inject(fault) }
    cluster.run(.seconds(5))
    #expect(cluster.inSync == [1, 2])
    #expect(calls.outsideLanes == [])
    return (cluster, calls)
  }

  @Test("A follower checkpoints the gaps of a compacted log on a lane, and retries if that fails", arguments: [false, true])
  func compactedLog(fails: Bool) throws {
    let configs = ["cleanup.policy": "compact", "segment.bytes": "500", "min.cleanable.dirty.ratio": "0.1"]
    let (cluster, calls) = try self.catchUp(configs: configs, fault: fails ? DiskFault(.rename, .noSpace) : nil) { cluster in
      for index in 0..<30 { try #require(try cluster.produce(["\(index)"])?.errorCode == ErrorCode.none) }
      cluster.run(.seconds(140))
      try #require(try !cluster.consume(from: 1).values.contains("1"))
    }
    #expect(calls.followerSyncs.contains { $0.path.contains("checkpoint") })
    #expect(cluster[2].events.contains { if case .appendRefused = $0 { true } else { false } } == fails)
    cluster.kill(1)
    cluster.kill(2, losingPower: true)
    try cluster.restart(2)
    try cluster.elect(2, inSync: [2])
    #expect(try cluster.consume(from: 2, offset: 29).values == ["29"])
  }

  @Test("A follower restarts its log on a lane when the leader's log starts inside a batch")
  func startInsideBatch() throws {
    let (cluster, calls) = try self.catchUp { cluster in
      try #require(try cluster.produce(["a", "b", "c"])?.errorCode == ErrorCode.none)
      cluster[1].send(DeleteRecordsRequest(topics: [.init(name: "t", partitions: [.init(partitionIndex: 0, offset: 2)])]))
    }
    #expect(!calls.followerSyncs.isEmpty)
    let (values, data) = try cluster.consume(from: 2, offset: 2)
    #expect(values.last == "c" && data.logStartOffset == 2)
  }
}
