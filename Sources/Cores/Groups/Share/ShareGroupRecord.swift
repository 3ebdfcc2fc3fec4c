import Model

/// What a member of a share group has said about itself.
public struct ShareSubscription: Hashable, Sendable {
  public var rack: String?
  public var clientID: String
  public var clientHost: String
  public var topics: [String]

  public init(rack: String? = nil, clientID: String = "", clientHost: String = "", topics: [String] = []) {
    (self.rack, self.clientID, self.clientHost, self.topics) = (rack, clientID, clientHost, topics)
  }
}

/// The partitions that a member of a share group was last given.
public struct ShareAssignment: Hashable, Sendable {
  public var epoch: Int32
  public var previousEpoch: Int32
  public var partitions: Set<TopicIDPartition>

  public init(epoch: Int32 = 0, previousEpoch: Int32 = -1, partitions: Set<TopicIDPartition> = []) {
    (self.epoch, self.previousEpoch, self.partitions) = (epoch, previousEpoch, partitions)
  }
}

/// Which partitions of a share group have state at a share coordinator. Each change is recorded before it starts, so that deleting the
/// group finds all state.
public struct SharePartitionSet: Hashable, Sendable {
  public var initializing: Set<TopicIDPartition> = []
  /// Only these are assigned.
  public var initialized: Set<TopicIDPartition> = []
  public var deleting: Set<KafkaUUID> = []
  /// Of every topic in the other fields.
  public var topicNames: [KafkaUUID: String] = [:]

  public init() {}

  mutating func removePartitions(of topic: KafkaUUID) {
    for partition in self.initializing.union(self.initialized) where partition.topicID == topic {
      self.initializing.remove(partition)
      self.initialized.remove(partition)
    }
  }

  mutating func forget(_ topic: KafkaUUID) {
    self.removePartitions(of: topic)
    self.deleting.remove(topic)
    self.topicNames[topic] = nil
  }
}

/// A share group's record in `__consumer_offsets`. Nil is a tombstone.
public enum ShareGroupRecord: Hashable, Sendable {
  case epoch(Int32?)
  case assignmentEpoch(Int32?)
  case subscription(member: String, ShareSubscription?)
  case target(member: String, Set<TopicIDPartition>?)
  case assignment(member: String, ShareAssignment?)
  case partitions(SharePartitionSet?)

  var isTombstone: Bool {
    switch self {
    case .epoch(nil), .assignmentEpoch(nil), .subscription(_, nil), .target(_, nil), .assignment(_, nil), .partitions(nil): true
    default: false
    }
  }
}
