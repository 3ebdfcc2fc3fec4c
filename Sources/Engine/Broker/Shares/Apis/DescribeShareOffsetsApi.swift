import AccessControl
import Base
import Environment
import Groups
import Metadata
import Model
import Peers
import Shares
import Wire

/// DescribeShareGroupOffsets: combines the stored state of a group's partitions with what their leaders know.
final class DescribeShareOffsetsApi: Sendable {
  private typealias Group = DescribeShareGroupOffsetsResponse.DescribeShareGroupOffsetsResponseGroup
  private typealias Topic = DescribeShareGroupOffsetsResponse.DescribeShareGroupOffsetsResponseTopic
  private typealias Asked = DescribeShareGroupOffsetsRequest.DescribeShareGroupOffsetsRequestGroup

  private let cache: MetadataCache
  private let groups: GroupCoordinators
  private let states: ShareStateClient
  private let leaders: ShareLeaderQueries
  private let rejector: RequestRejector

  init(
    cache: MetadataCache, groups: GroupCoordinators, states: ShareStateClient, leaders: ShareLeaderQueries,
    rejector: RequestRejector
  ) {
    (self.cache, self.groups, self.states, self.leaders, self.rejector) = (cache, groups, states, leaders, rejector)
  }

  func handle(_ context: RequestContext, _ request: DescribeShareGroupOffsetsRequest) {
    var groups: [Asked] = request.groups
    guard self.rejector.mayName(&groups, context, by: { $0.groupId }) else { return }
    // An entry of the response is many times as large as one of the request.
    guard groups.reduce(0, { sum, group in (group.topics ?? []).reduce(sum) { $0 + $1.partitions.count } }) <= 100_000 else {
      return context.reject(request, ApiError(.invalidRequest, "The request names more than 100,000 partitions."))
    }
    let collector: ResponseCollector<Group> = ResponseCollector(count: groups.count) {
      context.respond(DescribeShareGroupOffsetsResponse(groups: $0))
    }
    for (index, asked) in groups.enumerated() {
      self.topics(asked, context, withAdded: request.includeDetails) { result in
        guard case .success(let topics) = result else {
          return collector.note(Group(groupId: asked.groupId, errorCode: result.code, errorMessage: result.error?.message), at: index)
        }
        self.fill(Group(groupId: asked.groupId, topics: topics), withDetails: request.includeDetails) { collector.note($0, at: index) }
      }
    }
  }

  /// The entries of the response, without offsets. A topic that is missing or hidden has no ID.
  ///
  /// - Parameter withAdded: includes the partitions that were added while the group had no member. They start at 0.
  private func topics(
    _ asked: Asked, _ context: RequestContext, withAdded: Bool, _ done: @escaping @Sendable (Result<[Topic], ApiError>) -> Void
  ) {
    let image: MetadataImage = self.cache.catalog.image
    do { try image.requireShareGroups() } catch { return done(.failure(error)) }
    guard context.allows(.describe, .group, asked.groupId) else { return done(.failure(.denied(.describe, .group))) }
    @Sendable func topic(_ name: String, _ partitions: [Int32]) -> Topic {
      let error: ApiError? = context.allows(.describe, .topic, name) ? nil : .denied(.describe, .topic)
      return Topic(
        topicName: name, topicId: error == nil ? image.topicID(name) ?? .zero : .zero,
        partitions: partitions.map {
          .init(partitionIndex: $0, startOffset: -1, errorCode: error?.code ?? .none, errorMessage: error?.message)
        })
    }
    if let named = asked.topics { return done(.success(named.map { topic($0.topicName, $0.partitions) })) }
    self.groups.askShareGroup(asked.groupId, .describe) { result in
      guard case .success(.described(let group)) = result else {
        return done(result.code == .groupIdNotFound || result.code == .invalidGroupId ? .success([]) : .failure(result.rejection))
      }
      let topics: [Topic] = group.partitions.byTopic.compactMap { id, partitions in
        guard let known = image.topic(id), context.mayList(.topic, known.name) else { return nil }
        var entry: Topic = topic(known.name, partitions)
        for index in 0..<Int32(known.partitions.count) where withAdded && !group.partitions.contains(.init(id, index: index)) {
          entry.partitions.append(.init(partitionIndex: index, startOffset: 0))
        }
        return entry
      }
      done(.success(topics))
    }
  }

  private func fill(_ blank: Group, withDetails: Bool, _ done: @escaping @Sendable (Group) -> Void) {
    let image: MetadataImage = self.cache.catalog.image
    let named: Set<TopicIDPartition> = Set(blank.topics.map { ($0.topicId, $0.partitions.map { $0.partitionIndex }) })
    let ids: [TopicIDPartition] = named.ordered().filter { image.partition($0) != nil }
    self.states.send(group: blank.groupId, ids.map { ($0, .summary) }) { results in
      self.leaders.ask(group: blank.groupId, ids) { statuses in
        let stored: [TopicIDPartition: ShareStateResult] = Dictionary(uniqueKeysWithValues: zip(ids, results))
        var group: Group = blank
        for (topicIndex, topic) in blank.topics.enumerated() {
          for (index, each) in topic.partitions.enumerated() {
            let id: TopicIDPartition = TopicIDPartition(topic.topicId, index: each.partitionIndex)
            if let result = stored[id] { group.topics[topicIndex].partitions[index].fill(result, statuses[id], withDetails: withDetails) }
          }
        }
        done(group)
      }
    }
  }
}

extension DescribeShareGroupOffsetsResponse.DescribeShareGroupOffsetsResponsePartition {
  mutating func fill(_ stored: ShareStateResult, _ leader: ShareLeaderStatus?, withDetails: Bool) {
    var status: ShareLeaderStatus = leader ?? ShareLeaderStatus(errorCode: .leaderNotAvailable)
    if withDetails { (self.problem, self.endOffset) = (stored.error.map { $0.message ?? "\($0)" } ?? status.problem, status.endOffset) }
    guard case .success(var state) = stored else { return }
    if self.startOffset == 0, state.startOffset == .unknown { state = ShareState(startOffset: .zero, finishedCount: 0) }
    if withDetails { self.deliveries = state.progress.deliveries }
    (self.startOffset, self.leaderEpoch) = (state.startOffset.rawValue, state.leaderEpoch.rawValue)
    guard state.startOffset != .unknown else {
      // State that waits for its first fetch has an epoch.
      if withDetails, state.stateEpoch == 0 { self.problem = ApiError.missingShareState.message ?? "" }
      return
    }
    guard status.errorCode == .none else {
      let message: String = "The partition's leader did not report its end offset (\(status.errorCode))."
      if withDetails { self.problem = message } else { (self.errorCode, self.errorMessage) = (status.errorCode, message) }
      return
    }
    let remaining: Int64 = max(0, status.endOffset) - self.startOffset
    if state.finishedCount >= 0 { self.lag = max(0, remaining - Int64(state.finishedCount)) }
    guard withDetails else { return }
    if remaining < 0 { self.problem = "The start offset is past the end of the log, so the next \(-remaining) records will be skipped." }
    if status.oldestOffset < 0 { status.describe(state.head) }
    guard status.oldestOffset < status.endOffset else { return }
    (self.oldestOffset, self.oldestState, self.oldestDeliveryCount) = (status.oldestOffset, status.oldestState, status.oldestDeliveryCount)
    (self.oldestHolder, self.oldestLockRemainingMs, self.acquiredCount) = (
      status.oldestHolder, status.oldestLockRemainingMs, status.acquiredCount
    )
  }
}
