import Base
import Model

/// The answer to JoinGroup.
public struct JoinAnswer: Hashable, Sendable {
  public struct Member: Hashable, Sendable {
    public var id: String
    public var instance: String?
    public var metadata: [UInt8]
  }
  public var error = ErrorCode.none
  public var generation: Int32 = -1
  public var protocolType: String?
  public var protocolName: String?
  public var leader = ""
  /// The leader need not assign anything: the assignment stands.
  public var skipsAssignment = false
  public var member: String
  /// For the leader only.
  public var members: [Member] = []

  static func refusal(_ error: ErrorCode, member: String = "") -> JoinAnswer { JoinAnswer(error: error, member: member) }
}

/// The answer to SyncGroup.
public struct SyncAnswer: Hashable, Sendable {
  public var error = ErrorCode.none
  public var protocolType: String?
  public var protocolName: String?
  public var assignment: [UInt8] = []
}

/// An offset as it was committed.
public struct FetchedOffset: Hashable, Sendable {
  public var partition: PartitionID
  /// `.unknown` where none is committed.
  public var offset = Offset.unknown
  public var leaderEpoch = LeaderEpoch.unknown
  public var metadata = ""
  public var error = ErrorCode.none

  public init(
    partition: PartitionID, offset: Offset = .unknown, leaderEpoch: LeaderEpoch = .unknown, metadata: String = "", error: ErrorCode = .none
  ) {
    (self.partition, self.offset, self.leaderEpoch) = (partition, offset, leaderEpoch)
    (self.metadata, self.error) = (metadata, error)
  }
}

/// The error of one partition.
public struct PartitionError: Hashable, Sendable {
  public var partition: PartitionID
  public var error: ErrorCode
  public init(partition: PartitionID, error: ErrorCode) { (self.partition, self.error) = (partition, error) }
}

/// A group in a list.
public struct ListedGroup: Hashable, Sendable {
  public var id: String
  public var protocolType: String
  public var state: String
  /// `classic`, `consumer` or `share`.
  public var type: String
}

/// A classic group with all that is known of it.
public struct DescribedGroup: Sendable {
  public struct Member: Hashable, Sendable {
    public var id: String
    public var instance: String?
    public var clientID: String
    public var clientHost: String
    public var metadata: [UInt8]
    public var assignment: [UInt8]
  }
  public var id: String
  /// GROUP_ID_NOT_FOUND, which old versions have no place for: the state is `Dead`.
  public var error = ErrorCode.none
  public var state: String
  public var protocolType = ""
  public var protocolName = ""
  public var members: [Member] = []
}

/// What a group coordinator answers, to a request of the same name.
public enum GroupAnswer: Sendable {
  case join(JoinAnswer)
  case sync(SyncAnswer)
  case heartbeat(ErrorCode)
  case consumerHeartbeat(Result<ConsumerHeartbeatAnswer, ApiError>)
  /// One error for each member that was to leave; the first is of the request as a whole.
  case leave(ErrorCode, [(member: LeavingMember, error: ErrorCode)])
  case commit([TopicOffsets<PartitionError>])
  case fetch(ErrorCode, [TopicOffsets<FetchedOffset>])
  case deleteOffsets(ErrorCode, [TopicOffsets<PartitionError>])
  case describe(DescribedGroup)
  case describeConsumers(DescribedConsumerGroup)
  case list(ErrorCode, [ListedGroup])
  case delete(ErrorCode)
  case share(Result<ShareGroupResponse, ApiError>)
}

/// What is worth telling of a group.
public enum GroupEvent: Hashable, Sendable {
  case rebalanceBegan(group: String, generation: Int32, reason: String)
  case generationBegan(group: String, generation: Int32, members: Int)
  case stabilized(group: String, generation: Int32, members: Int)
  case memberExpired(group: String, member: String)
  case offsetsExpired(groups: Int, offsets: Int)
  /// Consumers of the other protocol have come, or the last of them has gone.
  case changedProtocol(group: String, to: String, members: Int)
}

/// What the driver is to do, in this order.
public enum GroupEffect<Token: Sendable>: Sendable {
  /// To be appended to the coordinator's log. Answers behind it may go only once it is committed.
  case write(GroupRecord)
  case answer(Token, GroupAnswer)
  case tell(GroupEvent)
  /// May begin once all earlier writes are committed.
  case changeShareState(ShareStateChange)
}

extension GroupAnswer {
  /// The answer where what was decided has not been stored after all.
  public func refused(_ error: ErrorCode) -> GroupAnswer {
    switch self {
    case .join(let answer): .join(.refusal(error, member: answer.member))
    case .sync: .sync(SyncAnswer(error: error))
    case .heartbeat: .heartbeat(error)
    case .consumerHeartbeat: .consumerHeartbeat(.failure(ApiError(error)))
    case .leave: .leave(error, [])
    case .commit(let topics): .commit(topics.map { $0.refused(error) })
    case .fetch: .fetch(error, [])
    case .deleteOffsets: .deleteOffsets(error, [])
    case .describeConsumers(let group): .describeConsumers(DescribedConsumerGroup(id: group.id, error: error))
    case .describe(let group): .describe(DescribedGroup(id: group.id, error: error, state: ""))
    case .list: .list(error, [])
    case .delete: .delete(error)
    case .share: .share(.failure(ApiError(error)))
    }
  }
}

extension TopicOffsets<PartitionError> {
  func refused(_ error: ErrorCode) -> Self {
    TopicOffsets(topic: self.topic, partitions: self.partitions.map { PartitionError(partition: $0.partition, error: error) })
  }
}
