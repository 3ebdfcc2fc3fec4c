import Model

/// ShareGroupHeartbeat. Nil where nothing has changed since the member's last one.
public struct ShareHeartbeat: Sendable {
  public var member: String
  /// 0 joins, and -1 leaves.
  public var epoch: Int32
  public var rack: String?
  public var clientID: String
  public var clientHost: String
  public var topics: [String]?

  public init(member: String, epoch: Int32, rack: String? = nil, clientID: String = "", clientHost: String = "", topics: [String]? = nil) {
    (self.member, self.epoch, self.rack) = (member, epoch, rack)
    (self.clientID, self.clientHost, self.topics) = (clientID, clientHost, topics)
  }

  func validate(group: String) throws(ApiError) {
    for (name, text) in [("MemberId", self.member), ("GroupId", group), ("RackId", self.rack ?? "-")] {
      if text.utf8.allSatisfy({ $0 <= UInt8(ascii: " ") }) { throw ApiError(.invalidRequest, "\(name) can't be empty.") }
    }
    if self.epoch < -1 { throw ApiError(.invalidRequest, "MemberEpoch is invalid.") }
    if self.epoch == 0, self.topics?.isEmpty != false {
      throw ApiError(.invalidRequest, "SubscribedTopicNames must be set in first request.")
    }
    if (self.topics ?? []).reduce(0, { $0 + $1.utf8.count + 2 }) > ConsumerHeartbeat.subscriptionByteCountMax {
      throw ApiError(.invalidRequest, "The subscription is longer than \(ConsumerHeartbeat.subscriptionByteCountMax) bytes.")
    }
  }
}

/// A request about one share group.
public enum ShareGroupRequest: Sendable {
  case heartbeat(ShareHeartbeat)
  case describe
  /// Of existing partitions. Creates the group if needed.
  case alterOffsets([TopicIDPartition: QueueProgress], topicNames: [KafkaUUID: String])
  /// The same for a mirror. A topic that a member reads here keeps its state: GROUP_SUBSCRIBED_TO_TOPIC.
  case copyOffsets([TopicIDPartition: QueueProgress], topicNames: [KafkaUUID: String])
  case deleteOffsets(topics: [KafkaUUID])
}

/// The result of a `ShareGroupRequest`.
public enum ShareGroupResponse: Sendable {
  case heartbeat(ConsumerHeartbeatAnswer)
  case described(DescribedShareGroup)
  /// For each partition whose state was to be altered or deleted.
  case changed([TopicIDPartition: Result<Void, ApiError>])
}

/// A share group with all that its coordinator knows of it.
public struct DescribedShareGroup: Sendable {
  public var state: String
  public var epoch: Int32
  public var assignmentEpoch: Int32
  public var members: [(id: String, subscription: ShareSubscription, assignment: ShareAssignment)]
  /// The partitions that have state at a share coordinator.
  public var partitions: Set<TopicIDPartition>
}

/// Work for the share coordinators. The driver reports its end with `GroupMachine.shareStateChanged`.
public struct ShareStateChange: Sendable {
  public var group: String
  public var id: UInt64
  /// Nil deletes the state.
  public var stateEpoch: Int32?
  /// State that the group creates after a deletion has a higher epoch than this.
  public var groupEpoch: Int32
  public var partitions: [(partition: TopicIDPartition, progress: QueueProgress)]
}
