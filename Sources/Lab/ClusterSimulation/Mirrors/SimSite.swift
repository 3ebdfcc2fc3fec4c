import Base
import Broker
import ConfigCore
import Controller
import Metadata
import Mirroring
import Mirrors
import Model
import NIOCore
import Peers
import Records
import Synchronization
import VirtualWorld
import Wire

/// Ends a drill unless `condition` holds.
func require(_ condition: Bool, _ complaint: @autoclosure () -> String) throws {
  if !condition { throw SimSite.Failure(text: complaint()) }
}

/// An operator's and an application's view of one cluster. Each call lets time pass until it has succeeded.
struct SimSite {
  struct Failure: Error { var text: String }

  /// The name of the mirror in both directions, and of the topic for `MirrorDrill`.
  static let name: String = "site"
  static let partition: TopicPartition = TopicPartition(Self.name, PartitionID(0))

  let cluster: SimCluster
  let client: SimClient

  init(_ cluster: SimCluster) { (self.cluster, self.client) = (cluster, cluster.client("operator", topic: Self.name)) }

  var world: World { self.cluster.world }
  var addresses: String { self.cluster.brokers.map { "\($0.host):\(NodeSettings.clientPort)" }.joined(separator: ",") }

  /// Repeats `attempt` until it returns a value.
  func eventually<Value>(_ complaint: @autoclosure () -> String, _ attempt: () throws -> Value?) throws -> Value {
    let end: Instant = self.world.now + self.cluster.plan.healing + .seconds(45)
    while self.world.now < end, !self.cluster.board.hasViolations {
      if let value = try attempt() { return value }
      self.world.run(for: .milliseconds(40))
    }
    throw Failure(text: complaint())
  }

  func wait(_ complaint: @autoclosure () -> String, until condition: () throws -> Bool) throws {
    try self.eventually(complaint()) { try condition() ? () : nil }
  }

  /// Lets time pass until `operation` has called back.
  func result<Value: Sendable>(of operation: (@escaping @Sendable (Value) -> Void) -> Void) -> Value {
    let result: Mutex<Value?> = Mutex(nil)
    operation { value in result.withLock { $0 = value } }
    while true {
      if let value = result.withLock({ $0 }) { return value }
      self.world.run(for: .milliseconds(2))
    }
  }

  /// Each time of the next broker.
  func askOnce<Request: ApiRequest>(_ request: Request, version: Int16 = .max) -> Request.Response? {
    try? self.result { self.client.anyPeer().call(request, notAbove: version, timeout: .seconds(2), $0) }.get()
  }

  @discardableResult
  func ask<Request: ApiRequest>(
    _ request: Request, version: Int16 = .max, expecting expected: [ErrorCode] = [.none], _ code: (Request.Response) -> ErrorCode?
  ) throws -> Request.Response {
    var last: Request.Response?
    return try self.eventually("\(Request.apiKey.name) did not end with \(expected): \(last.map { "\($0)".prefix(300) } ?? "no response")")
    {
      last = self.askOnce(request, version: version)
      return last.flatMap(code).map(expected.contains) == true ? last : nil
    }
  }

  // MARK: - Nodes and topics

  /// The newest metadata that a node has had.
  var image: MetadataImage? {
    self.cluster.metadataCheck.look()
    return self.cluster.metadataCheck.newest
  }

  func start() throws {
    for node in self.cluster.nodes { node.revive() }
    try self.wait("the nodes did not start") { self.cluster.nodes.allSatisfy { $0.servingBroker != nil } }
  }

  func create(_ name: String, partitionCount: Int32 = 1, configs: [String: String] = [:]) throws {
    let topic: CreateTopicsRequest.CreatableTopic = .init(
      name: name, numPartitions: partitionCount, replicationFactor: Int16(min(3, self.cluster.brokers.count)),
      configs: configs.keys.sorted().map { .init(name: $0, value: configs[$0]) })
    try self.ask(CreateTopicsRequest(topics: [topic], timeoutMs: 1_500), expecting: [.none, .topicAlreadyExists]) { $0.topics[0].errorCode }
  }

  func configure(_ name: String, as kind: ConfigResource.Kind = .topic, _ values: KeyValuePairs<String, String>) throws {
    let configs: [IncrementalAlterConfigsRequest.AlterableConfig] = values.map { .init(name: $0, value: $1) }
    let request: IncrementalAlterConfigsRequest = .init(resources: [
      .init(resourceType: kind.rawValue, resourceName: name, configs: configs)
    ])
    try self.ask(request) { $0.responses[0].errorCode }
  }

  // MARK: - The mirror

  /// The last one is in the failure.
  @discardableResult
  func status(_ goal: String, until condition: (MirrorStatus) throws -> Bool = { _ in true }) throws -> MirrorStatus {
    var last: MirrorStatus?
    var rows: [String] {
      (last?.topics ?? []).flatMap { topic in
        topic.partitions.map { "\(topic.name)-\($0.partitionIndex) at \($0.highWatermark) of \($0.sourceEnd) \($0.faultMessage)" }
      }
    }
    return try self.eventually("the mirror did not \(goal): \(last?.link.problems ?? []) \(rows)") {
      last = MirrorStatus.all(self.cluster.brokers.compactMap { _ in self.askOnce(DescribeMirrorsRequest()) }).first
      return try last.map(condition) == true ? last : nil
    }
  }

  func alter(
    _ operation: MirrorOperation, _ configs: KeyValuePairs<MirrorSettings.Key, String?> = [:], topics: [AlterMirrorRequest.Topic] = []
  ) throws {
    var request: AlterMirrorRequest = AlterMirrorRequest(operation, Self.name, topics: topics)
    request.configs = configs.map { .init(name: $0.rawValue, value: $1) }
    try self.ask(request, expecting: [.none, .duplicateResource]) { $0.errorCode }
    // Until all brokers have applied it.
    if operation == .alter { self.world.run(for: .milliseconds(600)) }
  }

  func expectRefusal(_ operation: MirrorOperation, _ topic: AlterMirrorRequest.Topic) throws {
    let request: AlterMirrorRequest = AlterMirrorRequest(operation, Self.name, topics: [topic])
    let response: AlterMirrorResponse = try self.ask(request, expecting: [.none, .policyViolation]) { $0.errorCode }
    try require(response.errorCode != .none, "the controller agreed to \(operation) a topic that the command had not prepared")
  }

  func mirror(_ source: SimSite, topics: [String], copiesAcls: Bool = false) throws {
    try self.alter(
      .create, [.source: source.addresses, .topics: topics.joined(separator: "|"), .interval: "700", .acls: copiesAcls ? "true" : nil])
  }

  /// Waits as `apus mirror promote` does.
  func awaitPromotion(_ initial: PromotionMachine) throws {
    var (machine, askedAt): (PromotionMachine, Instant) = (initial, self.world.now)
    try self.status("become ready") { status in
      defer { askedAt = self.world.now }
      return machine.obstacle(status.progress, status.rounds, askedAt: askedAt, now: self.world.now) == nil
    }
  }

  @discardableResult
  func promote(where isIncluded: (String) -> Bool = { _ in true }) throws -> MirrorStatus {
    try self.alter(.promote, topics: self.status("respond").topics.filter { isIncluded($0.name) }.map { .init(topicId: $0.topicId) })
    MirrorWorkload.disturb(self.cluster)
    return try self.status("finish the promotion") { $0.topics(in: .promoted).count == $0.topics.count { isIncluded($0.name) } }
  }

  // MARK: - Records and offsets

  /// Writes batches of one record, and returns the end offset.
  @discardableResult
  func write(
    _ count: Int, to topic: String = Self.name, as attributes: RecordBatchBuilder.Attributes = .init(), expecting code: ErrorCode = .none
  ) throws -> Int64 {
    var end: Int64 = 0
    for _ in 0..<count {
      var builder: RecordBatchBuilder = RecordBatchBuilder(attributes, capacity: 1_024)
      let value: ByteBuffer = ByteBuffer(string: "\(self.world.now.nanoseconds)" + String(repeating: ".", count: 400))
      try builder.append(timestamp: self.client.environment.wallClock(), key: nil, value: value)
      let data: ProduceRequest.PartitionProduceData = .init(
        index: 0, records: .bytes(try builder.finish(using: RecordWorkspace().compressor)))
      let request: ProduceRequest = ProduceRequest(
        transactionalId: attributes.isTransactional ? Self.name : nil, acks: -1, timeoutMs: 1_500,
        topicData: [.init(name: topic, partitionData: [data])])
      let response: ProduceResponse = try self.ask(request, version: 12, expecting: [code]) {
        $0.responses[0].partitionResponses[0].errorCode
      }
      end = response.responses[0].partitionResponses[0].baseOffset + 1
    }
    return end
  }

  func deleteRecords(before start: Int64, of topic: String = Self.name) throws {
    let request: DeleteRecordsRequest = .init(topics: [.init(name: topic, partitions: [.init(offset: start)])], timeoutMs: 1_500)
    try self.ask(request) { $0.topics[0].partitions[0].errorCode }
  }

  func offset(of name: TopicPartition, latest: Bool = true, stable: Bool = false) throws -> Int64 {
    let partition: ListOffsetsRequest.ListOffsetsPartition = .init(partitionIndex: name.partition.rawValue, timestamp: latest ? -1 : -2)
    let request: ListOffsetsRequest = .init(
      replicaId: -1, isolationLevel: stable ? 1 : 0, topics: [.init(name: name.topic, partitions: [partition])])
    return try self.ask(request) { $0.topics[0].partitions[0].errorCode }.topics[0].partitions[0].offset
  }

  /// Skips what retention deletes meanwhile.
  func batches(of name: TopicPartition, isReadCommitted: Bool = false) throws -> [SeenBatch] {
    var (batches, next, end): ([SeenBatch], Int64, Int64) = try ([], self.offset(of: name, latest: false), self.offset(of: name))
    while next < end {
      let partition: FetchRequest.FetchPartition = .init(partition: name.partition.rawValue, fetchOffset: next, partitionMaxBytes: 1 << 20)
      let request: FetchRequest = FetchRequest(
        maxWaitMs: 500, minBytes: 1, isolationLevel: isReadCommitted ? 1 : 0, topics: [.init(topic: name.topic, partitions: [partition])])
      let response: FetchResponse = try self.ask(request, version: 10, expecting: [.none, .offsetOutOfRange]) { response in
        let data: FetchResponse.PartitionData? = response.responses.first?.partitions.first
        return data?.errorCode == ErrorCode.none && SourceMessages.records(data).readableBytes == 0 ? nil : data?.errorCode
      }
      let found: [SeenBatch] = try SeenBatch.all(in: response.responses[0].partitions[0], isReadCommitted: isReadCommitted)
      batches += found
      (next, end) =
        try found.last.map { ($0.header.nextOffset.rawValue, end) } ?? (self.offset(of: name, latest: false), self.offset(of: name))
    }
    return batches
  }

  func commit(_ offset: Int64, group: String, topic: String = Self.name) throws {
    try self.ask(FindCoordinatorRequest(key: group), version: 3) { $0.errorCode }
    let request: OffsetCommitRequest = .init(groupId: group, topics: [.init(name: topic, partitions: [.init(committedOffset: offset)])])
    try self.ask(request, version: 8) { $0.topics[0].partitions[0].errorCode }
  }

  func committed(_ group: String, _ name: TopicPartition) throws -> Int64 {
    let request: OffsetFetchRequest = .init(groupId: group, topics: [.init(name: name.topic, partitionIndexes: [name.partition.rawValue])])
    return try self.ask(request, version: 7) { $0.errorCode }.topics[0].partitions[0].committedOffset
  }
}
