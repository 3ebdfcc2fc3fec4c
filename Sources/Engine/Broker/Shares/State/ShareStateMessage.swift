import Model
import Shares
import Wire

typealias ShareStateItem = (partition: TopicIDPartition, request: ShareStateRequest)
typealias ShareStateOutcome = (partition: TopicIDPartition, result: ShareStateResult)

/// One of the five APIs of a share coordinator. Brokers use Kafka's, so that share groups keep working while a cluster migrates.
protocol ShareStateMessage: ApiRequest {
  var groupId: String { get }
  var items: [ShareStateItem] { get }
  /// All items must be of this message's kind.
  init(group: String, _ items: [ShareStateItem])
  static func response(_ outcomes: [ShareStateOutcome]) -> Response
  static func outcomes(_ response: Response) -> [ShareStateOutcome]
}

extension ShareStateRequest {
  var messageType: any ShareStateMessage.Type {
    switch self {
    case .initialize: InitializeShareGroupStateRequest.self
    case .read: ReadShareGroupStateRequest.self
    case .write: WriteShareGroupStateRequest.self
    case .delete: DeleteShareGroupStateRequest.self
    case .summary: ReadShareGroupStateSummaryRequest.self
    }
  }
}

/// Nests values by topic, as the protocol does. Topics are in the order of their first values.
@_semantics("optimize.sil.specialize.generic.never") @inline(never)
func nestByTopic<Value, Entry, Topic>(
  _ values: [(TopicIDPartition, Value)], topic: (KafkaUUID, [Entry]) -> Topic, entry: (Int32, Value) -> Entry
) -> [Topic] {
  var (order, entries): ([KafkaUUID], [KafkaUUID: [Entry]]) = ([], [:])
  for (id, value) in values {
    if entries[id.topicID] == nil { order.append(id.topicID) }
    entries[id.topicID, default: []].append(entry(id.partition.rawValue, value))
  }
  return order.map { topic($0, entries[$0] ?? []) }
}

extension Result where Failure == ApiError {
  var error: ApiError? { if case .failure(let error) = self { error } else { nil } }
  var code: ErrorCode { self.error?.code ?? .none }
}

extension TopicIDPartition {
  init(_ topic: KafkaUUID, index: Int32) { self.init(topic, PartitionID(index)) }
}

private func outcome(_ topic: KafkaUUID, _ index: Int32, _ code: ErrorCode, _ message: String?, _ state: ShareState = ShareState())
  -> ShareStateOutcome
{
  (TopicIDPartition(topic, index: index), code == .none ? .success(state) : .failure(ApiError(code, message)))
}

extension InitializeShareGroupStateRequest: ShareStateMessage {
  var items: [ShareStateItem] {
    self.topics.flatMap { topic in
      topic.partitions.map {
        (
          .init(topic.topicId, index: $0.partition),
          .initialize(
            stateEpoch: $0.stateEpoch, startOffset: Offset($0.startOffset), deliveries: $0.deliveries, id: UInt64(bitPattern: $0.requestId),
            sender: LeaderEpoch($0.coordinatorEpoch))
        )
      }
    }
  }

  init(group: String, _ items: [ShareStateItem]) {
    func entry(_ index: Int32, _ request: ShareStateRequest) -> PartitionData {
      guard case .initialize(let epoch, let start, let deliveries, let id, let sender) = request else {
        preconditionFailure("mixed requests")
      }
      return PartitionData(
        partition: index, stateEpoch: epoch, startOffset: start.rawValue, deliveries: deliveries, requestId: Int64(bitPattern: id),
        coordinatorEpoch: sender.rawValue)
    }
    self.init(groupId: group, topics: nestByTopic(items, topic: { .init(topicId: $0, partitions: $1) }, entry: entry))
  }

  static func response(_ outcomes: [ShareStateOutcome]) -> Response {
    func entry(_ index: Int32, _ result: ShareStateResult) -> Response.PartitionResult {
      .init(partition: index, errorCode: result.code, errorMessage: result.error?.message)
    }
    return Response(results: nestByTopic(outcomes, topic: { .init(topicId: $0, partitions: $1) }, entry: entry))
  }

  static func outcomes(_ response: Response) -> [ShareStateOutcome] {
    response.results.flatMap { topic in topic.partitions.map { outcome(topic.topicId, $0.partition, $0.errorCode, $0.errorMessage) } }
  }
}

extension ReadShareGroupStateRequest: ShareStateMessage {
  var items: [ShareStateItem] {
    self.topics.flatMap { topic in
      topic.partitions.map { each in
        let starts: [EpochHistory.Start] = each.epochStarts.map { .init(LeaderEpoch($0.epoch), at: Offset($0.startOffset)) }
        let history: EpochHistory = EpochHistory(starts, lossEpoch: LeaderEpoch(each.lossEpoch))
        return (TopicIDPartition(topic.topicId, index: each.partition), .read(LeaderEpoch(each.leaderEpoch), of: history))
      }
    }
  }

  init(group: String, _ items: [ShareStateItem]) {
    func entry(_ index: Int32, _ request: ShareStateRequest) -> PartitionData {
      guard case .read(let epoch, let history) = request else { preconditionFailure("mixed requests") }
      return PartitionData(
        partition: index, leaderEpoch: epoch.rawValue, lossEpoch: history.lossEpoch.rawValue,
        epochStarts: history.starts.map { .init(epoch: $0.epoch.rawValue, startOffset: $0.offset.rawValue) })
    }
    self.init(groupId: group, topics: nestByTopic(items, topic: { .init(topicId: $0, partitions: $1) }, entry: entry))
  }

  static func response(_ outcomes: [ShareStateOutcome]) -> Response {
    func entry(_ index: Int32, _ result: ShareStateResult) -> Response.PartitionResult {
      guard case .success(let state) = result else {
        return .init(partition: index, errorCode: result.code, errorMessage: result.error?.message)
      }
      return .init(
        partition: index, stateEpoch: state.stateEpoch, startOffset: state.startOffset.rawValue, stateBatches: .init(encoding: state),
        resetId: Int64(bitPattern: state.resetID))
    }
    return Response(results: nestByTopic(outcomes, topic: { .init(topicId: $0, partitions: $1) }, entry: entry))
  }

  static func outcomes(_ response: Response) -> [ShareStateOutcome] {
    response.results.flatMap { topic in
      topic.partitions.map { each in
        var state: ShareState = .init(
          stateEpoch: each.stateEpoch, startOffset: Offset(each.startOffset), batches: each.stateBatches.decoded)
        state.resetID = UInt64(bitPattern: each.resetId)
        return outcome(topic.topicId, each.partition, each.errorCode, each.errorMessage, state)
      }
    }
  }
}

extension WriteShareGroupStateRequest: ShareStateMessage {
  var items: [ShareStateItem] {
    self.topics.flatMap { topic in
      topic.partitions.map { each in
        var update: ShareState = ShareState(
          stateEpoch: each.stateEpoch, leaderEpoch: LeaderEpoch(each.leaderEpoch), startOffset: Offset(each.startOffset),
          finishedCount: each.deliveryCompleteCount, batches: each.stateBatches.decoded)
        update.resetID = UInt64(bitPattern: each.resetId)
        return (TopicIDPartition(topic.topicId, index: each.partition), .write(update))
      }
    }
  }

  init(group: String, _ items: [ShareStateItem]) {
    func entry(_ index: Int32, _ request: ShareStateRequest) -> PartitionData {
      guard case .write(let update) = request else { preconditionFailure("mixed requests") }
      return PartitionData(
        partition: index, stateEpoch: update.stateEpoch, leaderEpoch: update.leaderEpoch.rawValue, startOffset: update.startOffset.rawValue,
        deliveryCompleteCount: update.finishedCount, stateBatches: .init(encoding: update), resetId: Int64(bitPattern: update.resetID))
    }
    self.init(groupId: group, topics: nestByTopic(items, topic: { .init(topicId: $0, partitions: $1) }, entry: entry))
  }

  static func response(_ outcomes: [ShareStateOutcome]) -> Response {
    func entry(_ index: Int32, _ result: ShareStateResult) -> Response.PartitionResult {
      .init(partition: index, errorCode: result.code, errorMessage: result.error?.message)
    }
    return Response(results: nestByTopic(outcomes, topic: { .init(topicId: $0, partitions: $1) }, entry: entry))
  }

  static func outcomes(_ response: Response) -> [ShareStateOutcome] {
    response.results.flatMap { topic in topic.partitions.map { outcome(topic.topicId, $0.partition, $0.errorCode, $0.errorMessage) } }
  }
}

extension DeleteShareGroupStateRequest: ShareStateMessage {
  var items: [ShareStateItem] {
    self.topics.flatMap { topic in
      topic.partitions.map {
        (.init(topic.topicId, index: $0.partition), .delete(throughEpoch: $0.groupEpoch, sender: LeaderEpoch($0.coordinatorEpoch)))
      }
    }
  }

  init(group: String, _ items: [ShareStateItem]) {
    func entry(_ index: Int32, _ request: ShareStateRequest) -> PartitionData {
      guard case .delete(let epoch, let sender) = request else { preconditionFailure("mixed requests") }
      return PartitionData(partition: index, groupEpoch: epoch, coordinatorEpoch: sender.rawValue)
    }
    self.init(groupId: group, topics: nestByTopic(items, topic: { .init(topicId: $0, partitions: $1) }, entry: entry))
  }

  static func response(_ outcomes: [ShareStateOutcome]) -> Response {
    func entry(_ index: Int32, _ result: ShareStateResult) -> Response.PartitionResult {
      .init(partition: index, errorCode: result.code, errorMessage: result.error?.message)
    }
    return Response(results: nestByTopic(outcomes, topic: { .init(topicId: $0, partitions: $1) }, entry: entry))
  }

  static func outcomes(_ response: Response) -> [ShareStateOutcome] {
    response.results.flatMap { topic in topic.partitions.map { outcome(topic.topicId, $0.partition, $0.errorCode, $0.errorMessage) } }
  }
}

extension ReadShareGroupStateSummaryRequest: ShareStateMessage {
  var items: [ShareStateItem] {
    self.topics.flatMap { topic in topic.partitions.map { (.init(topic.topicId, index: $0.partition), .summary) } }
  }

  init(group: String, _ items: [ShareStateItem]) {
    func entry(_ index: Int32, _: ShareStateRequest) -> PartitionData { PartitionData(partition: index) }
    self.init(groupId: group, topics: nestByTopic(items, topic: { .init(topicId: $0, partitions: $1) }, entry: entry))
  }

  static func response(_ outcomes: [ShareStateOutcome]) -> Response {
    func entry(_ index: Int32, _ result: ShareStateResult) -> Response.PartitionResult {
      guard case .success(let state) = result else {
        return .init(partition: index, errorCode: result.code, errorMessage: result.error?.message)
      }
      var entry: Response.PartitionResult = .init(
        partition: index, stateEpoch: state.stateEpoch, leaderEpoch: state.leaderEpoch.rawValue, startOffset: state.startOffset.rawValue,
        deliveryCompleteCount: state.finishedCount)
      if !state.batches.isEmpty { entry.describe(state.head) }
      entry.deliveries = state.progress.deliveries
      return entry
    }
    return Response(results: nestByTopic(outcomes, topic: { .init(topicId: $0, partitions: $1) }, entry: entry))
  }

  /// From an earlier release, the states have only the batches up to their oldest unfinished record.
  static func outcomes(_ response: Response) -> [ShareStateOutcome] {
    response.results.flatMap { topic in
      topic.partitions.map { each in
        let batches: [ShareUpdateValue.StateBatch] = [
          .init(firstOffset: each.startOffset, lastOffset: each.oldestOffset &- 1, deliveryState: RecordState.archived.rawValue),
          .init(
            firstOffset: each.oldestOffset, lastOffset: each.oldestOffset, deliveryState: each.oldestState,
            deliveryCount: each.oldestDeliveryCount),
        ]
        let state: ShareState = ShareState(
          stateEpoch: each.stateEpoch, leaderEpoch: LeaderEpoch(each.leaderEpoch), startOffset: Offset(each.startOffset),
          finishedCount: each.deliveryCompleteCount,
          batches: each.deliveries.isEmpty ? batches.decoded : QueueProgress(start: .zero, deliveries: each.deliveries).batches)
        return outcome(topic.topicId, each.partition, each.errorCode, each.errorMessage, state)
      }
    }
  }
}
