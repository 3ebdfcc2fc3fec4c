import Base
import Model

/// One way to assign that a member of a classic group knows, and what it says for it: for consumers their subscription.
public struct GroupProtocol: Hashable, Sendable {
  public var name: String
  public var metadata: [UInt8]
  public init(name: String, metadata: [UInt8]) { (self.name, self.metadata) = (name, metadata) }
}

/// Who speaks of which generation. An instance id makes the member a static one (KIP-345).
public struct GroupMemberID: Hashable, Sendable {
  public var group: String
  /// Empty: not known yet, or nobody in particular.
  public var member: String
  public var instance: String?
  /// -1: of none.
  public var generation: Int32

  public init(group: String, member: String, instance: String? = nil, generation: Int32 = -1) {
    (self.group, self.member, self.instance, self.generation) = (group, member, instance, generation)
  }
}

/// JoinGroup.
public struct JoinGroup: Sendable {
  public var id: GroupMemberID
  public var clientID: String
  public var clientHost: String
  public var sessionTimeout: Duration
  public var rebalanceTimeout: Duration
  public var protocolType: String
  /// The most wanted first.
  public var protocols: [GroupProtocol]
  /// A dynamic member without an id gets one first, and joins with that (KIP-394; from version 4).
  public var takesIDFirst: Bool
  /// A static leader that comes back can be told to leave the assignment alone (KIP-814; from version 9).
  public var canSkipAssignment: Bool
  public var reason: String?

  public init(
    id: GroupMemberID, clientID: String, clientHost: String, sessionTimeout: Duration, rebalanceTimeout: Duration, protocolType: String,
    protocols: [GroupProtocol], takesIDFirst: Bool = true, canSkipAssignment: Bool = true, reason: String? = nil
  ) {
    (self.id, self.clientID, self.clientHost) = (id, clientID, clientHost)
    (self.sessionTimeout, self.rebalanceTimeout) = (sessionTimeout, rebalanceTimeout)
    (self.protocolType, self.protocols) = (protocolType, protocols)
    (self.takesIDFirst, self.canSkipAssignment, self.reason) = (takesIDFirst, canSkipAssignment, reason)
  }
}

/// SyncGroup. Only the leader has assignments.
public struct SyncGroup: Sendable {
  public var id: GroupMemberID
  /// Nil before version 5.
  public var protocolType: String?
  public var protocolName: String?
  public var assignments: [(member: String, assignment: [UInt8])]
  /// Type and name of the protocol have to be there (KIP-559; from version 5).
  public var namesProtocol: Bool

  public init(
    id: GroupMemberID, protocolType: String?, protocolName: String?, assignments: [(member: String, assignment: [UInt8])],
    namesProtocol: Bool = true
  ) {
    (self.id, self.protocolType, self.protocolName, self.assignments) = (id, protocolType, protocolName, assignments)
    self.namesProtocol = namesProtocol
  }
}

/// LeaveGroup of one member.
public struct LeavingMember: Hashable, Sendable {
  /// Empty: whoever has the instance id, as an administrator asks for.
  public var member: String
  public var instance: String?
  public var reason: String?
  public init(member: String, instance: String? = nil, reason: String? = nil) {
    (self.member, self.instance, self.reason) = (member, instance, reason)
  }
}

/// Offsets of one topic in a request or an answer.
public struct TopicOffsets<Element: Sendable>: Sendable {
  public var topic: String
  /// Of the topic that had the name when the request came; it may be deleted before the request has its turn. Nil: whichever has it then.
  public var topicID: KafkaUUID?
  public var partitions: [Element]
  public init(topic: String, topicID: KafkaUUID? = nil, partitions: [Element]) {
    (self.topic, self.topicID, self.partitions) = (topic, topicID, partitions)
  }
}

/// An offset that is to be committed.
public struct OffsetToCommit: Hashable, Sendable {
  public var partition: PartitionID
  public var offset: Offset
  public var leaderEpoch: LeaderEpoch
  public var metadata: String?
  public init(partition: PartitionID, offset: Offset, leaderEpoch: LeaderEpoch = .unknown, metadata: String? = nil) {
    (self.partition, self.offset, self.leaderEpoch, self.metadata) = (partition, offset, leaderEpoch, metadata)
  }
}

/// OffsetCommit, or TxnOffsetCommit where it has a producer.
public struct CommitOffsets: Sendable {
  public var id: GroupMemberID
  public var topics: [TopicOffsets<OffsetToCommit>]
  /// `retention_time_ms` of versions 2 to 4; nil: the broker's.
  public var retention: Duration?
  /// The transaction that the offsets are a part of: they count when it is committed.
  public var producer: ProducerID?
  /// A group that does not exist is GROUP_ID_NOT_FOUND rather than ILLEGAL_GENERATION. That came with groups whose coordinator assigns
  /// (KIP-848; version 9): their members do not commit by older versions.
  public var knowsMissingGroups: Bool
  /// A mirror copies the offsets from its source.
  public var isMirrored: Bool = false

  public init(
    id: GroupMemberID, topics: [TopicOffsets<OffsetToCommit>], retention: Duration? = nil, producer: ProducerID? = nil,
    knowsMissingGroups: Bool = true
  ) {
    (self.id, self.topics, self.retention, self.producer) = (id, topics, retention, producer)
    self.knowsMissingGroups = knowsMissingGroups
  }
}

/// OffsetFetch of one group.
public struct FetchOffsets: Sendable {
  public var id: GroupMemberID
  /// Nil: all that there are.
  public var topics: [TopicOffsets<PartitionID>]?
  /// Offsets that an open transaction may change are refused rather than told (KIP-447).
  public var requiresStable: Bool
  /// The sender claims to be a member, even if by an empty ID. A consumer group then checks its ID and epoch.
  public var isFromMember: Bool

  public init(id: GroupMemberID, topics: [TopicOffsets<PartitionID>]?, requiresStable: Bool = false) {
    (self.id, self.topics, self.requiresStable) = (id, topics, requiresStable)
    self.isFromMember = !id.member.isEmpty || id.generation >= 0
  }
}

/// What a group coordinator is asked. Each is of one group, but for `list`.
public enum GroupRequest: Sendable {
  case join(JoinGroup)
  case sync(SyncGroup)
  case heartbeat(GroupMemberID)
  case consumerHeartbeat(ConsumerHeartbeat)
  case leave(group: String, [LeavingMember])
  case commit(CommitOffsets)
  case fetch(FetchOffsets)
  case deleteOffsets(group: String, [TopicOffsets<PartitionID>])
  case describe(group: String)
  case describeConsumers(group: String)
  case list
  case delete(group: String)
  case share(group: String, ShareGroupRequest)
}

extension GroupRequest {
  /// Members need a name for their group; offsets may be those of the group without one, as old clients have it. Names are stored with two
  /// bytes for their length.
  var objectionToNames: ErrorCode? {
    let (id, needsName): (GroupMemberID, Bool) =
      switch self {
      case .join(let request): (request.id, true)
      case .sync(let request): (request.id, true)
      case .heartbeat(let id): (id, true)
      case .leave(let group, _): (GroupMemberID(group: group, member: ""), true)
      case .consumerHeartbeat(let request): (request.id, false)
      case .commit(let request): (request.id, false)
      case .fetch(let request): (request.id, false)
      case .deleteOffsets(let group, _), .describeConsumers(let group): (GroupMemberID(group: group, member: ""), true)
      case .describe(let group), .delete(let group): (GroupMemberID(group: group, member: ""), false)
      case .share(let group, .heartbeat(let request)): (GroupMemberID(group: group, member: request.member), false)
      case .share(let group, _): (GroupMemberID(group: group, member: ""), true)
      case .list: (GroupMemberID(group: "", member: ""), false)
      }
    if needsName, id.group.isEmpty { return .invalidGroupId }
    if id.group.utf8.count > Int(Int16.max) { return .invalidGroupId }
    return max(id.member.utf8.count, id.instance?.utf8.count ?? 0) > Int(Int16.max) - 64 ? .invalidRequest : nil
  }

  /// Whether it may need the log: the others are served as well while that cannot be written to.
  public var mayWrite: Bool {
    switch self {
    case .join, .sync, .leave, .consumerHeartbeat, .commit, .deleteOffsets, .delete: true
    case .heartbeat, .fetch, .describe, .describeConsumers, .list, .share(_, .describe): false
    case .share: true
    }
  }

  /// The request refused as a whole.
  public func refusal(_ error: ErrorCode) -> GroupAnswer {
    switch self {
    case .join(let request): return .join(.refusal(error, member: request.id.member))
    case .sync: return .sync(SyncAnswer(error: error))
    case .heartbeat: return .heartbeat(error)
    case .consumerHeartbeat: return .consumerHeartbeat(.failure(ApiError(error)))
    case .leave: return .leave(error, [])
    case .commit(let request):
      return .commit(request.topics.map { topic in
        TopicOffsets(topic: topic.topic, partitions: topic.partitions.map { PartitionError(partition: $0.partition, error: error) })
      })
    case .fetch: return .fetch(error, [])
    case .deleteOffsets: return .deleteOffsets(error, [])
    case .describeConsumers(let group): return .describeConsumers(DescribedConsumerGroup(id: group, error: error))
    case .describe(let group): return .describe(DescribedGroup(id: group, error: error, state: ""))
    case .list: return .list(error, [])
    case .delete: return .delete(error)
    case .share: return .share(.failure(ApiError(error)))
    }
  }
}
