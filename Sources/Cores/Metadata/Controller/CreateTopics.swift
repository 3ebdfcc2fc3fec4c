import Base
import ConfigCore
import Model

/// Creates topics, each independently of the others' fate, all that succeed in one batch.
public struct CreateTopics: RetriableRequest {
  public struct Topic: Sendable, Hashable {
    public struct Assignment: Sendable, Hashable {
      public var partition: PartitionID
      public var replicas: [NodeID]
      public init(partition: PartitionID, replicas: [NodeID]) { (self.partition, self.replicas) = (partition, replicas) }
    }
    public struct Config: Sendable, Hashable {
      public var name: String
      public var value: String?
      public init(name: String, value: String?) { (self.name, self.value) = (name, value) }
    }
    public var name: String
    /// -1: the controller's default.
    public var numPartitions: Int32
    /// -1: the controller's default.
    public var replicationFactor: Int16
    /// If there are any, both counts must be -1.
    public var assignments: [Assignment]
    public var configs: [Config]

    public init(
      _ name: String, numPartitions: Int32 = -1, replicationFactor: Int16 = -1, assignments: [Assignment] = [], configs: [Config] = []
    ) {
      self.name = name
      self.numPartitions = numPartitions
      self.replicationFactor = replicationFactor
      self.assignments = assignments
      self.configs = configs
    }
  }

  public struct Created: Sendable, Hashable {
    public var topicID: KafkaUUID
    public var numPartitions: Int32
    public var replicationFactor: Int16
    /// The configs that count for the topic, in the order of their names.
    public var configs: [ConfigDescription]
  }
  public struct TopicResult: Sendable {
    public var name: String
    public var outcome: Result<Created, ApiError>
  }

  public var topics: [Topic]
  /// Answer as if, and write nothing.
  public var validateOnly: Bool
  /// The request fails with BROKER_NOT_AVAILABLE while a broker may have a deleted topic of one of these names.
  public var awaitsDeletions: Bool = false
  public init(_ topics: [Topic], validateOnly: Bool = false) { (self.topics, self.validateOnly) = (topics, validateOnly) }

  /// In the order of the request; a name that comes twice is answered once.
  public typealias Response = [TopicResult]

  public func appliedItems(in response: [TopicResult]) -> [RequestReceipt.Item] {
    response.compactMap { result in
      (try? result.outcome.get()).map { .init(name: result.name, number: $0.numPartitions, topicID: $0.topicID) }
    }
  }

  public func decide(
    on state: ControllerMachine, nextOffset: Offset, applied: [RequestReceipt.Item]
  ) throws(ApiError) -> Decision<[TopicResult]> {
    let earlier = Dictionary(applied.map { ($0.name, $0) }) { first, _ in first }
    try self.checkPartitionTotal(state)
    if self.awaitsDeletions, !self.validateOnly {
      for topic in self.topics where earlier[topic.name] == nil { try state.deletedTopics.checkIsKnown(topic.name, on: state) }
    }
    var generator = state.generator(at: nextOffset)
    var records = BoundedRecords()
    var results: [TopicResult] = []
    var counts: [String: Int] = [:]
    for topic in self.topics { counts[topic.name, default: 0] += 1 }
    var answered: Set<String> = []
    /// Names with `.` or `_` that this request creates, by their unified form.
    var unified: [String: String] = [:]
    for topic in self.topics where answered.insert(topic.name).inserted {
      if let item = earlier[topic.name] {
        results.append(TopicResult(name: topic.name, outcome: .success(self.createdEarlier(topic, item, state))))
        continue
      }
      do throws(ApiError) {
        if counts[topic.name]! > 1 { throw ApiError(.invalidRequest, "Duplicate topic name.") }
        try self.validateName(topic.name, state.image, unified)
        let (topicRecords, created) = try self.create(topic, state, &generator)
        try records.append(contentsOf: topicRecords)
        if TopicName.canCollide(topic.name) { unified[TopicName.unified(topic.name)] = topic.name }
        results.append(TopicResult(name: topic.name, outcome: .success(created)))
      } catch {
        if error == BoundedRecords.tooMany { throw error }
        results.append(TopicResult(name: topic.name, outcome: .failure(error)))
      }
    }
    return Decision(self.validateOnly ? [] : records.records, results)
  }

  /// The topic may have been deleted since.
  private func createdEarlier(_ topic: Topic, _ item: RequestReceipt.Item, _ state: ControllerMachine) -> Created {
    let image = state.image.topic(item.topicID)
    let overrides = image == nil ? try? self.configs(of: topic, state) : state.image.configs(of: .topic(topic.name))
    return Created(
      topicID: item.topicID, numPartitions: item.number,
      replicationFactor: image?.partitions.first.map { Int16($0.assignedReplicas.count) } ?? topic.replicationFactor,
      configs: ConfigDescription.topic(overrides: overrides ?? [:], broker: state.layers, asWritten: true))
  }

  /// Refused before anything is allocated for it.
  private func checkPartitionTotal(_ state: ControllerMachine) throws(ApiError) {
    var total = 0
    for requested in self.topics {
      let topic = InternalTopic(rawValue: requested.name)?.configured(requested, by: state.settings.staticConfig) ?? requested
      if topic.assignments.isEmpty {
        total += Int(topic.numPartitions == -1 ? state.settings.numPartitions : max(0, topic.numPartitions))
      } else {
        total += topic.assignments.count
      }
      if total > BoundedRecords.countMax {
        throw ApiError(
          .policyViolation, "The request creates too many partitions: the limit is \(BoundedRecords.countMax) per request.")
      }
    }
  }

  private func validateName(_ name: String, _ image: MetadataImage, _ unified: [String: String]) throws(ApiError) {
    if name == TopicName.clusterMetadata {
      throw ApiError(.invalidRequest, "The topic \(name) is reserved for internal use and cannot be created.")
    }
    if let problem = TopicName.problem(with: name) { throw ApiError(.invalidTopicException, "Topic name is invalid: \(problem)") }
    if image.topicID(name) != nil { throw ApiError(.topicAlreadyExists, "Topic '\(name)' already exists.") }
    let other = image.topicColliding(with: name) ?? (TopicName.canCollide(name) ? unified[TopicName.unified(name)] : nil)
    if let other {
      throw ApiError(.invalidTopicException, "Topic '\(name)' collides with topic '\(other)': metric names treat '.' and '_' alike.")
    }
  }

  private func create(
    _ topic: Topic, _ state: ControllerMachine, _ generator: inout SeededGenerator
  ) throws(ApiError) -> ([MetadataChange], Created) {
    let (topic, target) = try InternalTopic(rawValue: topic.name)?.resolve(topic, on: state) ?? (topic, 0)
    let configs = try self.configs(of: topic, state)
    var records = try state.tieringRecords(topic: topic.name, proposed: configs, current: nil)
    records += try TopicFeatures.records(for: configs, on: state)
    var rackCheck = RackConfigCheck(state)
    records += try rackCheck.accept(configs, of: .topic(topic.name))
    let racks = RackDefaults(state).rules(of: topic.name, configs)
    var partitions =
      topic.assignments.isEmpty
      ? try self.placed(topic, racks, state, &generator) : try self.assigned(topic, state)
    for index in partitions.indices {
      partitions[index].targetReplicationFactor = target
      let name = TopicPartition(topic.name, PartitionID(Int32(index)))
      try racks.admit(&partitions[index], as: name, isPlaced: topic.assignments.isEmpty, state.image.restrictions)
    }
    var id = KafkaUUID.random(using: &generator)
    while state.image.topic(id) != nil { id = KafkaUUID.random(using: &generator) }

    // Kafka's order: the topic, its configs, its partitions.
    records.append(.topic(name: topic.name, id: id))
    for pair in configs.pairs { records.append(.config(.topic(topic.name), name: pair.name, value: pair.value)) }
    for (index, partition) in partitions.enumerated() {
      records.append(.partition(TopicIDPartition(id, PartitionID(Int32(index))), partition))
    }
    let created = Created(
      topicID: id, numPartitions: Int32(partitions.count), replicationFactor: Int16(partitions[0].assignedReplicas.count),
      configs: ConfigDescription.topic(overrides: configs, broker: state.layers, asWritten: true))
    return (records, created)
  }

  private func configs(of topic: Topic, _ state: ControllerMachine) throws(ApiError) -> ConfigValues {
    var configs = ConfigValues()
    let nulls = topic.configs.filter { $0.value == nil }.map(\.name)
    if !nulls.isEmpty {
      throw ApiError(.invalidConfig, "Topic configs must not have null values: \(nulls.joined(separator: ", "))")
    }
    for config in topic.configs { configs[config.name] = config.value }
    do throws(ConfigError) { try TopicConfig.validate(configs, over: state.topicDefaults()) } catch {
      throw ApiError(.invalidConfig, error.description)
    }
    try state.checkKafkaAccepts(configs, of: .topic(topic.name))
    return configs
  }

  private func placed(
    _ topic: Topic, _ racks: RackRules, _ state: ControllerMachine, _ generator: inout SeededGenerator
  ) throws(ApiError) -> [PartitionImage] {
    if topic.replicationFactor < -1 || topic.replicationFactor == 0 {
      throw ApiError(.invalidReplicationFactor, "The replication factor must be at least 1, or -1 for the default.")
    }
    if topic.numPartitions < -1 || topic.numPartitions == 0 {
      throw ApiError(.invalidPartitions, "The number of partitions must be at least 1, or -1 for the default.")
    }
    let count = topic.numPartitions == -1 ? state.settings.numPartitions : topic.numPartitions
    let factor = Int(topic.replicationFactor == -1 ? state.settings.defaultReplicationFactor : topic.replicationFactor)
    return try newPartitions(try state.place(count: Int(count), replicationFactor: factor, racks, using: &generator), in: state.image)
  }

  private func assigned(_ topic: Topic, _ state: ControllerMachine) throws(ApiError) -> [PartitionImage] {
    if topic.replicationFactor != -1 {
      throw ApiError(.invalidRequest, "With a replica assignment the replication factor must be -1.")
    }
    if topic.numPartitions != -1 {
      throw ApiError(.invalidRequest, "With a replica assignment the number of partitions must be -1.")
    }
    var byPartition: [PartitionID: PartitionImage] = [:]
    var factor: Int?
    for assignment in topic.assignments {
      let partition = assignment.partition
      if byPartition[partition] != nil {
        throw ApiError(.invalidReplicaAssignment, "Partition \(partition) is assigned more than once.")
      }
      try validateAssignment(assignment.replicas, replicationFactor: factor, in: state.image)
      try state.checkAcceptsReplicas(assignment.replicas)
      factor = assignment.replicas.count
      guard let registered = newPartition(assignment.replicas, in: state.image) else { throw allInactive(partition) }
      byPartition[partition] = registered
    }
    return try (0..<topic.assignments.count).map { index throws(ApiError) in
      guard let partition = byPartition[PartitionID(Int32(index))] else {
        throw ApiError(.invalidReplicaAssignment, "The assigned partitions must be numbered from 0 without gaps; \(index) is missing.")
      }
      return partition
    }
  }
}

/// Partitions as the placer laid them out.
func newPartitions(_ placements: [[NodeID]], in image: MetadataImage) throws(ApiError) -> [PartitionImage] {
  try placements.map { replicas throws(ApiError) in
    guard let partition = newPartition(replicas, in: image) else {
      throw ApiError(
        .invalidReplicationFactor,
        "Partitions cannot be placed: every chosen broker is fenced or shutting down.")
    }
    return partition
  }
}

func allInactive(_ partition: PartitionID) -> ApiError {
  ApiError(
    .invalidReplicaAssignment,
    "Every broker assigned to partition \(partition) is fenced or shutting down.")
}
