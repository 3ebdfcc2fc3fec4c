import KafkaClient
import Model
import NIOCore
import Records
import Subjects
import Wire

/// The requests with which a registry uses `_schemas`, as a client with the node's credentials.
struct SchemaTopic: Sendable {
  typealias Head = RegistryLog.Head

  static let name: String = TopicName.schemas

  let admin: KafkaAdmin

  private var cluster: ClusterClient { self.admin.cluster }

  private static func check(_ code: ErrorCode, _ message: String? = nil) throws(KafkaError) {
    if code != .none { throw KafkaError(code, message, about: "topic \(Self.name)") }
  }

  private func metadata(_ topics: Set<String>) async throws(KafkaError) -> ClusterMetadata {
    try await self.cluster.onLoop { self.cluster.refreshMetadata(topics: topics).map { self.cluster.metadata } }
  }

  func ask(_ query: RegistryLog.Query) async throws(KafkaError) -> RegistryLog.Reply {
    switch query {
    case .head: return .head(try await self.head())
    case .exists: return .exists(try await self.exists())
    case .start(let head): return .start(head, try await self.offset(-2, at: head.leader))
    case .batches(let head, let offset, let epoch):
      guard let bytes = try await self.read(from: offset, lastEpoch: epoch, head) else { return .batches(head, nil) }
      do { return .batches(head, try Self.batches(in: bytes)) } catch { throw KafkaError(.malformed, "\(Self.name) is corrupt: \(error)") }
    }
  }

  /// Stops early if they decompress to much. The rest is fetched again.
  static func batches(in bytes: ByteBuffer) throws(RecordError) -> [RegistryLog.Batch] {
    var (sequence, batches, byteCount): (BatchSequence, [RegistryLog.Batch], Int) = (BatchSequence(bytes), [], 0)
    let workspace: RecordWorkspace = RecordWorkspace()
    while byteCount < 16 << 20, let view = try sequence.next() {
      var records: RecordIterator = try view.records(using: workspace.decompressor)
      var batch: RegistryLog.Batch = .init(
        baseOffset: view.header.baseOffset.rawValue, nextOffset: view.header.nextOffset.rawValue,
        epoch: view.header.partitionLeaderEpoch.rawValue)
      while !view.header.attributes.isControl, let each = try records.next() {
        let record: RegistryRecord = RegistryRecord(
          key: each.key.map(Array.init(buffer:)) ?? [], value: each.value.map(Array.init(buffer:)))
        batch.records.append((each.offset.rawValue, record))
        byteCount += 64 + record.key.count + (record.value?.count ?? 0)
      }
      batches.append(batch)
    }
    return batches
  }

  private func head() async throws(KafkaError) -> Head? {
    guard let topic = try await self.metadata([Self.name]).topics[Self.name], topic.errorCode != .unknownTopicOrPartition else {
      return nil
    }
    try Self.check(topic.errorCode)
    guard case let partition?? = topic.partitions.first, partition.leader >= 0 else {
      throw KafkaError(.leaderNotAvailable, about: "topic \(Self.name)")
    }
    return Head(id: topic.id, leader: partition.leader, epoch: partition.leaderEpoch, end: try await self.offset(-1, at: partition.leader))
  }

  private func offset(_ timestamp: Int64, at leader: Int32) async throws(KafkaError) -> Int64 {
    let request: ListOffsetsRequest = .init(replicaId: -1, topics: [.init(name: Self.name, partitions: [.init(timestamp: timestamp)])])
    let found: ListOffsetsResponse.ListOffsetsPartitionResponse? = try await self.cluster.send(request, to: .node(leader)).topics.first?
      .partitions.first
    try Self.check(found?.errorCode ?? .unknownTopicOrPartition)
    return found?.offset ?? 0
  }

  private func exists() async throws(KafkaError) -> Bool {
    do {
      _ = try await self.admin.createTopics([NewTopic(Self.name, partitions: 1, replicationFactor: 1)], validateOnly: true)[0].get()
    } catch {
      if error.code == .topicAlreadyExists { return true }
      // The name is checked first. One replica is too few for min.insync.racks.
      if error.code == .invalidReplicationFactor { return false }
      throw error
    }
    return false
  }

  /// Nil if the log no longer continues what was read before `offset`.
  private func read(from offset: Int64, lastEpoch: Int32, _ head: Head) async throws(KafkaError) -> ByteBuffer? {
    let wanted: FetchRequest.FetchPartition = .init(fetchOffset: offset, lastFetchedEpoch: lastEpoch, partitionMaxBytes: 1 << 20)
    let request: FetchRequest = FetchRequest(maxWaitMs: 0, topics: [.init(topic: Self.name, topicId: head.id, partitions: [wanted])])
    let data: FetchResponse.PartitionData? = try await self.cluster.send(request, to: .node(head.leader)).responses.first?.partitions.first
    if let data, data.errorCode == .offsetOutOfRange || data.divergingEpoch.endOffset >= 0 { return nil }
    try Self.check(data?.errorCode ?? .requestTimedOut)
    return if case .bytes(let bytes)? = data?.records { bytes } else { ByteBuffer() }
  }

  /// Confluent's registry and Karapace elect their writer in a group. A new writer first appends a record and reads up to it, so it
  /// either sees our conditional append or makes it fail.
  func reasonNotToWrite() async throws(KafkaError) -> String? {
    let policy: String? = try await self.admin.describeConfigs(.topic(Self.name), names: ["cleanup.policy"]).first?.value
    guard policy == "compact" else { return "Retention would delete schemas: set cleanup.policy=compact on topic \(Self.name)." }
    let metadata: ClusterMetadata = try await self.metadata(["__consumer_offsets", Self.name])
    if metadata.topics[Self.name]?.partitions.count ?? 1 > 1 {
      return "Topic \(Self.name) must have one partition. Back it up, recreate it and restore it."
    }
    return try await self.otherRegistry(in: metadata).map {
      "Another schema registry is active in group '\($0)'. This one is read-only until that one has stopped."
    }
  }

  func hasOtherRegistry() async throws(KafkaError) -> Bool {
    try await self.otherRegistry(in: self.metadata(["__consumer_offsets"])) != nil
  }

  /// Its election group.
  private func otherRegistry(in metadata: ClusterMetadata) async throws(KafkaError) -> String? {
    let coordinators: [Int32] = metadata.topics["__consumer_offsets"]?.partitions.map { $0?.leader ?? -1 } ?? []
    if coordinators.contains(-1) { throw KafkaError(.coordinatorNotAvailable, about: "the groups of other registries") }
    for node in Set(coordinators).sorted() {
      let request: ListGroupsRequest = .init(
        statesFilter: ["Stable", "PreparingRebalance", "CompletingRebalance"], typesFilter: ["classic"])
      let response: ListGroupsResponse = try await self.cluster.send(request, to: .node(node))
      try Self.check(response.errorCode)
      if let group = response.groups.first(where: { $0.protocolType == "sr" }) { return group.groupId }
    }
    return nil
  }

  /// Throws OFFSET_OUT_OF_RANGE if the log does not end at `offset`.
  func append(_ records: [RegistryRecord], at offset: Int64, _ head: Head) async throws {
    var builder: RecordBatchBuilder = RecordBatchBuilder()
    for record in records {
      try builder.append(
        timestamp: Timestamp(WallClock.milliseconds()), key: ByteBuffer(bytes: record.key),
        value: record.value.map { ByteBuffer(bytes: $0) })
    }
    let data: ProduceRequest.PartitionProduceData = .init(
      records: .bytes(try builder.finish(using: RecordWorkspace().compressor)), expectedOffset: offset)
    let request: ProduceRequest = .init(
      acks: -1, timeoutMs: 4_000, topicData: [.init(name: Self.name, topicId: head.id, partitionData: [data])])
    let result: ProduceResponse.PartitionProduceResponse? = try await self.cluster.send(request, to: .node(head.leader)).responses.first?
      .partitionResponses.first
    try Self.check(result?.errorCode ?? .requestTimedOut, result?.errorMessage)
  }
}
