import Model

// The result for each kind of request. A result of another kind reads as UNKNOWN_SERVER_ERROR, so a handler always has a response.
extension GroupAnswer {
  public var joinResult: JoinAnswer {
    if case .join(let result) = self { result } else { .refusal(.unknownServerError) }
  }

  public var syncResult: SyncAnswer {
    if case .sync(let result) = self { result } else { SyncAnswer(error: .unknownServerError) }
  }

  public var heartbeatResult: ErrorCode {
    if case .heartbeat(let result) = self { result } else { .unknownServerError }
  }

  public var consumerHeartbeatResult: Result<ConsumerHeartbeatAnswer, ApiError> {
    if case .consumerHeartbeat(let result) = self { result } else { .failure(ApiError(.unknownServerError)) }
  }

  public var leaveResult: (error: ErrorCode, members: [(member: LeavingMember, error: ErrorCode)]) {
    if case .leave(let error, let members) = self { (error, members) } else { (.unknownServerError, []) }
  }

  public var commitResult: [TopicOffsets<PartitionError>] {
    if case .commit(let result) = self { result } else { [] }
  }

  public var fetchResult: (error: ErrorCode, topics: [TopicOffsets<FetchedOffset>]) {
    if case .fetch(let error, let topics) = self { (error, topics) } else { (.unknownServerError, []) }
  }

  public var deleteOffsetsResult: (error: ErrorCode, topics: [TopicOffsets<PartitionError>]) {
    if case .deleteOffsets(let error, let topics) = self { (error, topics) } else { (.unknownServerError, []) }
  }

  public var describeResult: DescribedGroup {
    if case .describe(let result) = self { result } else { DescribedGroup(id: "", error: .unknownServerError, state: "") }
  }

  public var describeConsumersResult: DescribedConsumerGroup {
    if case .describeConsumers(let result) = self { result } else { DescribedConsumerGroup(id: "", error: .unknownServerError) }
  }

  public var listResult: (error: ErrorCode, groups: [ListedGroup]) {
    if case .list(let error, let groups) = self { (error, groups) } else { (.unknownServerError, []) }
  }

  public var shareResult: Result<ShareGroupResponse, ApiError> {
    if case .share(let result) = self { result } else { .failure(ApiError(.unknownServerError)) }
  }

  public var deleteResult: ErrorCode {
    if case .delete(let result) = self { result } else { .unknownServerError }
  }
}
