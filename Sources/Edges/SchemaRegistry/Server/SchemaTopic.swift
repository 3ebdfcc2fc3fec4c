import KafkaClient
import Model
import NIOCore
import Records
import Subjects
import Wire

/// The requests with which a registry uses `_schemas`, as a client with the node's credentials.
struct SchemaTopic: Sendable {
  /// The partition as its leader reports it under a lease, so that `end` covers every acknowledged record.
  struct Head: Sendable, Equatable {
    var id: KafkaUUID
    var leader: Int32
    var epoch: Int32
    var end: Int64
  }

  static let name: String = TopicName.schemas

  let admin: KafkaAdmin

  private var cluster: ClusterClient { self.admin.cluster }

  private static func check(_ code: ErrorCode, _ message: String? = nil) throws(KafkaError) {
    if code != .none { throw KafkaError(code, message, about: "topic \(Self.name)") }
  }

  private func metadata(_ topics: Set<String>) async throws(KafkaError) -> ClusterMetadata {
    try await self.cluster.onLoop { self.cluster.refreshMetadata(topics: topics).map { self.cluster.metadata } }
  }

  /// Nil if one broker does not know the topic.
  func head() async throws(KafkaError) -> Head? {
    guard let topic = try await self.metadata([Self.name]).topics[Self.name], topic.errorCode != .unknownTopicOrPartition else {
      return nil
    }
    try Self.check(topic.errorCode)
    guard case let partition?? = topic.partitions.first, partition.leader >= 0 else {
      throw KafkaError(.leaderNotAvailable, about: "topic \(Self.name)")
    }
    return Head(id: topic.id, leader: partition.leader, epoch: partition.leaderEpoch, end: try await self.offset(-1, at: partition.leader))
  }

  func offset(_ timestamp: Int64, at leader: Int32) async throws(KafkaError) -> Int64 {
    let request: ListOffsetsRequest = .init(replicaId: -1, topics: [.init(name: Self.name, partitions: [.init(timestamp: timestamp)])])
    let found: ListOffsetsResponse.ListOffsetsPartitionResponse? = try await self.cluster.send(request, to: .node(leader)).topics.first?
      .partitions.first
    try Self.check(found?.errorCode ?? .unknownTopicOrPartition)
    return found?.offset ?? 0
  }

  /// Asks the controller, whose answer is never out of date.
  func exists() async throws(KafkaError) -> Bool {
    do {
      _ = try await self.admin.createTopics([NewTopic(Self.name, partitions: 1, replicationFactor: 1)], validateOnly: true)[0].get()
    } catch {
      if error.code == .topicAlreadyExists { return true }
      throw error
    }
    return false
  }

  /// Nil if the log no longer continues what was read before `offset`.
  func read(from offset: Int64, lastEpoch: Int32, _ head: Head) async throws(KafkaError) -> ByteBuffer? {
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
    let coordinators: [Int32] = metadata.topics["__consumer_offsets"]?.partitions.map { $0?.leader ?? -1 } ?? []
    if coordinators.contains(-1) { throw KafkaError(.coordinatorNotAvailable, about: "the groups of other registries") }
    for node in Set(coordinators).sorted() {
      let request: ListGroupsRequest = .init(
        statesFilter: ["Stable", "PreparingRebalance", "CompletingRebalance"], typesFilter: ["classic"])
      let response: ListGroupsResponse = try await self.cluster.send(request, to: .node(node))
      try Self.check(response.errorCode)
      if let group = response.groups.first(where: { $0.protocolType == "sr" }) {
        return "Another schema registry is active in group '\(group.groupId)'. This one is read-only until that one has stopped."
      }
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
