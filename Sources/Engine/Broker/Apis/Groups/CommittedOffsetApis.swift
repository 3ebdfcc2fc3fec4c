import AccessControl
import Environment
import Groups
import Metadata
import Model
import Peers
import Wire

/// OffsetCommit, OffsetFetch, OffsetDelete: how far groups have read.
final class CommittedOffsetApis: Sendable {
  private let cache: MetadataCache
  private let groups: GroupCoordinators
  private let rejector: RequestRejector

  init(cache: MetadataCache, groups: GroupCoordinators, rejector: RequestRejector) {
    self.cache = cache
    self.groups = groups
    self.rejector = rejector
  }

  func handleOffsetCommit(_ context: RequestContext, _ request: OffsetCommitRequest) {
    self.commit(request, context, byID: context.version >= 10, knowsMissingGroups: context.version >= 9) { $0(nil, .none) } answer: {
      context.respond($0)
    }
  }

  /// Gets the producer of a transaction with which the offsets are to count, or the error that rejects them.
  typealias Admitted = @Sendable (TransactionalWriter?, ErrorCode) -> Void

  /// - Parameters:
  ///   - usesIDs: topics are named by their ids.
  ///   - admit: is called only if there is something to commit.
  func commit(
    _ request: OffsetCommitRequest, _ context: RequestContext, byID usesIDs: Bool, knowsMissingGroups: Bool,
    admit: (@escaping Admitted) -> Void, answer: @escaping @Sendable (OffsetCommitResponse) -> Void
  ) {
    let image = self.cache.catalog.image
    // Each topic, and the error for those of its partitions that do not reach the coordinator.
    let topics = request.topics.map { asked -> (image: TopicImage?, error: ErrorCode) in
      guard let name = usesIDs ? image.topic(asked.topicId)?.name : asked.name else { return (nil, .unknownTopicId) }
      return context.allows(.read, .topic, name) ? (image.topic(name), .unknownTopicOrPartition) : (nil, .topicAuthorizationFailed)
    }
    func exists(_ partition: Int32, _ topic: TopicImage) -> Bool { topic[PartitionID(partition)] != nil }
    // What does not exist is answered here; the others keep their places.
    let known = zip(request.topics, topics).compactMap { asked, topic -> TopicOffsets<OffsetToCommit>? in
      guard let topic = topic.image else { return nil }
      return TopicOffsets(
        topic: topic.name, topicID: topic.id,
        partitions: asked.partitions.filter { exists($0.partitionIndex, topic) }.map { partition in
          OffsetToCommit(
            partition: PartitionID(partition.partitionIndex), offset: Offset(partition.committedOffset),
            leaderEpoch: LeaderEpoch(partition.committedLeaderEpoch), metadata: partition.committedMetadata)
        })
    }
    let commit = CommitOffsets(
      id: GroupMemberID(
        group: request.groupId, member: request.memberId, instance: request.groupInstanceId, generation: request.generationIdOrMemberEpoch),
      topics: known, retention: request.retentionTimeMs < 0 ? nil : .milliseconds(request.retentionTimeMs),
      knowsMissingGroups: knowsMissingGroups)
    @Sendable func respond(_ codes: [ErrorCode]) {
      var errors = codes[...]
      answer(
        OffsetCommitResponse(
          topics: zip(request.topics, topics).compactMap { asked, topic -> OffsetCommitResponse.OffsetCommitResponseTopic? in
            if asked.partitions.isEmpty { return nil }
            return .init(
              name: asked.name, topicId: asked.topicId,
              partitions: asked.partitions.map { partition in
                var error = topic.error
                if topic.image?[PartitionID(partition.partitionIndex)] != nil { error = errors.popFirst() ?? .unknownServerError }
                return .init(partitionIndex: partition.partitionIndex, errorCode: error)
              })
          }))
    }
    let count: Int = known.reduce(0) { $0 + $1.partitions.count }
    if count == 0 { return respond([]) }
    admit { [commit] writer, error in
      if error != .none { return respond(Array(repeating: error, count: count)) }
      var commit = commit
      commit.producer = writer?.producerID
      self.groups.askGroup(request.groupId, .commit(commit), as: writer) { outcome in
        respond(outcome.commitResult.flatMap { $0.partitions }.map { $0.error })
      }
    }
  }

  func handleOffsetFetch(_ context: RequestContext, _ request: OffsetFetchRequest) {
    var unique = request
    guard self.rejector.mayName(&unique.groups, context, by: { $0.groupId }) else { return }
    let request = unique
    let version = context.version
    let image = self.cache.catalog.image
    let asked: [OffsetFetchRequest.OffsetFetchRequestGroup]
    if version >= 8 {
      asked = request.groups
    } else {
      typealias Topic = OffsetFetchRequest.OffsetFetchRequestTopics
      let topics = request.topics.map { $0.map { Topic(name: $0.name, partitionIndexes: $0.partitionIndexes) } }
      asked = [.init(groupId: request.groupId, topics: topics)]
    }
    let collector = ResponseCollector<OffsetFetchResponse.OffsetFetchResponseGroup>(count: asked.count) { groups in
      context.respond(Self.response(groups, version))
    }
    for (place, group) in asked.enumerated() {
      let topics = group.topics.map { topics in
        topics.compactMap { topic -> TopicOffsets<PartitionID>? in
          guard let name = version >= 10 ? image.topic(topic.topicId)?.name : topic.name else { return nil }
          return TopicOffsets(topic: name, partitions: topic.partitionIndexes.map { PartitionID($0) })
        }
      }
      var fetch = FetchOffsets(
        id: GroupMemberID(group: group.groupId, member: group.memberId ?? "", generation: group.memberEpoch), topics: topics,
        requiresStable: request.requireStable)
      if group.memberId != nil { fetch.isFromMember = true }
      self.groups.askGroup(group.groupId, .fetch(fetch), requiring: .describe, context) { answer in
        // As in Kafka: aiokafka, and Java before 3.9, do not retry an OffsetFetch after `COORDINATOR_NOT_AVAILABLE`.
        let error: ErrorCode = answer.fetchResult.error == .coordinatorNotAvailable ? .notCoordinator : answer.fetchResult.error
        var topics = answer.fetchResult.topics.compactMap { topic -> TopicOffsets<FetchedOffset>? in
          if group.topics == nil { return context.mayList(.topic, topic.topic) ? topic : nil }
          if context.allows(.describe, .topic, topic.topic) { return topic }
          let denied = topic.partitions.map { FetchedOffset(partition: $0.partition, error: .topicAuthorizationFailed) }
          return TopicOffsets(topic: topic.topic, partitions: denied)
        }
        // Some clients look at the partitions only, and the first version has no other place.
        if version < 8, error != .none {
          topics = (group.topics ?? []).map { topic in
            TopicOffsets(topic: topic.name, partitions: topic.partitionIndexes.map { .init(partition: PartitionID($0), error: error) })
          }
        }
        var response = OffsetFetchResponse.OffsetFetchResponseGroup(groupId: group.groupId, topics: [], errorCode: error)
        response.topics = topics.compactMap { topic in
          let id = image.topicID(topic.topic)
          // A topic that is gone has no id to name it by.
          if version >= 10, id == nil { return nil }
          return .init(name: topic.topic, topicId: id ?? .zero, partitions: topic.partitions.map { .init($0) })
        }
        if version >= 10, error == .none { response.topics += Self.unknownTopics(in: group, image) }
        collector.note(response, at: place)
      }
    }
  }

  private static func unknownTopics(
    in group: OffsetFetchRequest.OffsetFetchRequestGroup, _ image: MetadataImage
  ) -> [OffsetFetchResponse.OffsetFetchResponseTopics] {
    (group.topics ?? []).filter { image.topic($0.topicId) == nil }.map { topic in
      .init(
        topicId: topic.topicId,
        partitions: topic.partitionIndexes.map {
          .init(FetchedOffset(partition: PartitionID($0), error: .unknownTopicId))
        })
    }
  }

  /// Before version 8 there is one group, at the top.
  private static func response(_ groups: [OffsetFetchResponse.OffsetFetchResponseGroup], _ version: Int16) -> OffsetFetchResponse {
    if version >= 8 { return OffsetFetchResponse(groups: groups) }
    guard let group = groups.first else { return OffsetFetchResponse() }
    return OffsetFetchResponse(
      topics: group.topics.map { topic in
        .init(
          name: topic.name,
          partitions: topic.partitions.map { partition in
            .init(
              partitionIndex: partition.partitionIndex, committedOffset: partition.committedOffset,
              committedLeaderEpoch: partition.committedLeaderEpoch, metadata: partition.metadata, errorCode: partition.errorCode)
          })
      },
      errorCode: group.errorCode)
  }

  func handleOffsetDelete(_ context: RequestContext, _ request: OffsetDeleteRequest) {
    var (topics, denied): ([TopicOffsets<PartitionID>], [OffsetDeleteResponse.OffsetDeleteResponseTopic]) = ([], [])
    for topic in request.topics where !topic.partitions.isEmpty {
      let indexes = topic.partitions.map { $0.partitionIndex }
      if context.allows(.read, .topic, topic.name) {
        topics.append(TopicOffsets(topic: topic.name, partitions: indexes.map { PartitionID($0) }))
      } else {
        denied.append(.init(name: topic.name, partitions: indexes.map { .init(partitionIndex: $0, errorCode: .topicAuthorizationFailed) }))
      }
    }
    self.groups.askGroup(request.groupId, .deleteOffsets(group: request.groupId, topics)) { [denied] answer in
      let (error, topics) = answer.deleteOffsetsResult
      context.respond(
        OffsetDeleteResponse(
          errorCode: error,
          topics: topics.map { topic in
            .init(
              name: topic.topic,
              partitions: topic.partitions.map { .init(partitionIndex: $0.partition.rawValue, errorCode: $0.error) })
          } + (error == .none ? denied : [])))
    }
  }
}

extension OffsetFetchResponse.OffsetFetchResponsePartitions {
  fileprivate init(_ offset: FetchedOffset) {
    self.init(
      partitionIndex: offset.partition.rawValue, committedOffset: offset.offset.rawValue,
      committedLeaderEpoch: offset.leaderEpoch.rawValue, metadata: offset.metadata, errorCode: offset.error)
  }
}
