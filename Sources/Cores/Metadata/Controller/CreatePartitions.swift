import ConfigCore
import Model

/// Adds partitions to topics, each independently of the others' fate.
public struct CreatePartitions: RetriableRequest {
  public struct Topic: Sendable, Hashable {
    public var name: String
    /// Partitions the topic shall have in all.
    public var count: Int32
    /// The replicas of each new partition, or nil to have them placed.
    public var assignments: [[NodeID]]?
    public init(_ name: String, count: Int32, assignments: [[NodeID]]? = nil) {
      (self.name, self.count, self.assignments) = (name, count, assignments)
    }
  }
  public struct TopicResult: Sendable, Hashable {
    public var name: String
    /// Nil: done.
    public var error: ApiError?
  }

  public var topics: [Topic]
  public var validateOnly: Bool
  /// A mirror adds the partitions to its read-only copy.
  var followsSource: Bool = false
  public init(_ topics: [Topic], validateOnly: Bool = false) { (self.topics, self.validateOnly) = (topics, validateOnly) }

  /// In the order of the request; a name that comes twice is answered once.
  public typealias Response = [TopicResult]

  public func appliedItems(in response: [TopicResult]) -> [RequestReceipt.Item] {
    response.filter { $0.error == nil }.map { .init(name: $0.name) }
  }

  public func decide(
    on state: ControllerMachine, nextOffset: Offset, applied: [RequestReceipt.Item]
  ) throws(ApiError) -> Decision<[TopicResult]> {
    let earlier = Set(applied)
    var counts: [String: Int] = [:]
    for topic in self.topics { counts[topic.name, default: 0] += 1 }
    var records = BoundedRecords()
    var results: [TopicResult] = []
    var answered: Set<String> = []
    var generator = state.generator(at: nextOffset)
    for topic in self.topics where answered.insert(topic.name).inserted {
      if earlier.contains(.init(name: topic.name)) {
        results.append(TopicResult(name: topic.name, error: nil))
        continue
      }
      do throws(ApiError) {
        if counts[topic.name]! > 1 { throw ApiError(.invalidRequest, "Duplicate topic name.") }
        guard let image = state.image.topic(topic.name) else {
          throw ApiError(.unknownTopicOrPartition, "Topic '\(topic.name)' does not exist.")
        }
        // Their number says which coordinator a group or transactional id belongs to.
        if TopicName.isInternal(topic.name) {
          throw ApiError(
            .invalidPartitions,
            "The number of partitions of \(topic.name) cannot be changed: groups or transactions would lose their state.")
        }
        if !self.followsSource, let mirror = state.image.mirrors.mirroring(of: image.id)?.mirror {
          throw TopicMirroring.readOnlyError(topic: topic.name, mirror: mirror)
        }
        let existing = image.partitions.count
        let additional = try self.additional(topic, existing)
        let first = image.partitions[0]
        // While that is being moved it has its old replicas besides.
        let factor = first.assignedReplicas.count { !first.removingReplicas.contains($0) }
        let racks = RackDefaults(state).rules(of: topic.name, state.image.configs(of: .topic(topic.name)))
        var added: [PartitionImage]
        if let assignments = topic.assignments {
          added = try self.assigned(assignments, from: existing, factor, state)
        } else {
          let placed = try state.place(count: additional, replicationFactor: factor, racks, using: &generator)
          added = try newPartitions(placed, in: state.image)
        }
        for index in added.indices {
          let name = TopicPartition(topic.name, PartitionID(Int32(existing + index)))
          try racks.admit(&added[index], as: name, isPlaced: topic.assignments == nil, state.image.restrictions)
        }
        // New partitions of a restored topic start empty.
        let (configs, limit) = (state.image.configs(of: .topic(topic.name)), Keys.topic.remoteRestorePartitions.name)
        if configs[Keys.topic.remoteRestoreSource.name] != nil, configs[limit] == nil {
          try records.append(.config(.topic(topic.name), name: limit, value: "\(existing)"))
        }
        for (index, partition) in added.enumerated() {
          try records.append(.partition(TopicIDPartition(image.id, PartitionID(Int32(existing + index))), partition))
        }
        results.append(TopicResult(name: topic.name, error: nil))
      } catch {
        if error == BoundedRecords.tooMany { throw error }
        results.append(TopicResult(name: topic.name, error: error))
      }
    }
    return Decision(self.validateOnly ? [] : records.records, results)
  }

  private func additional(_ topic: Topic, _ existing: Int) throws(ApiError) -> Int {
    let wanted = Int(topic.count)
    if wanted == existing { throw ApiError(.invalidPartitions, "The topic already has \(existing) partition(s).") }
    if wanted < existing {
      throw ApiError(
        .invalidPartitions,
        "The topic has \(existing) partition(s); the count cannot be reduced to \(wanted).")
    }
    if let assignments = topic.assignments, assignments.count != wanted - existing {
      throw ApiError(
        .invalidReplicaAssignment,
        "The request adds \(wanted - existing) partition(s) but specifies \(assignments.count) assignment(s).")
    }
    // Refused before anything is allocated for it.
    if wanted - existing > BoundedRecords.countMax { throw BoundedRecords.tooMany }
    return wanted - existing
  }

  private func assigned(
    _ assignments: [[NodeID]], from first: Int, _ factor: Int, _ state: ControllerMachine
  ) throws(ApiError) -> [PartitionImage] {
    var partitions: [PartitionImage] = []
    for replicas in assignments {
      try validateAssignment(replicas, replicationFactor: factor, in: state.image)
      try state.checkAcceptsReplicas(replicas)
      guard let partition = newPartition(replicas, in: state.image) else {
        throw allInactive(PartitionID(Int32(first + partitions.count)))
      }
      partitions.append(partition)
    }
    return partitions
  }
}
