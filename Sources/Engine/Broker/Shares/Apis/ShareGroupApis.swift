import AccessControl
import Base
import ConfigCore
import Environment
import Groups
import Metadata
import Model
import Peers
import Wire

/// The share group APIs that the group coordinator decides: ShareGroupHeartbeat, ShareGroupDescribe, AlterShareGroupOffsets and
/// DeleteShareGroupOffsets.
final class ShareGroupApis: Sendable {
  private let cache: MetadataCache
  private let groups: GroupCoordinators
  private let partitions: SharePartitions
  private let rejector: RequestRejector

  init(cache: MetadataCache, groups: GroupCoordinators, partitions: SharePartitions, rejector: RequestRejector) {
    (self.cache, self.groups, self.partitions, self.rejector) = (cache, groups, partitions, rejector)
  }

  func handleHeartbeat(_ context: RequestContext, _ request: ShareGroupHeartbeatRequest) {
    do { _ = try validShareMemberID(request.memberId) } catch { return context.reject(request, error) }
    guard (request.subscribedTopicNames ?? []).allSatisfy({ context.allows(.describe, .topic, $0) }) else {
      return context.reject(request, .denied(.describe, .topic))
    }
    let heartbeat: ShareHeartbeat = ShareHeartbeat(
      member: request.memberId, epoch: request.memberEpoch, rack: request.rackId, clientID: context.clientID ?? "",
      clientHost: "/\(context.client.host)", topics: request.subscribedTopicNames)
    self.groups.askShareGroup(request.groupId, .heartbeat(heartbeat)) { result in
      guard case .success(.heartbeat(let response)) = result else { return context.reject(request, result.rejection) }
      let interval: Duration = response.epoch < 0 ? .zero : self.partitions.config(of: request.groupId).heartbeatInterval
      context.respond(
        ShareGroupHeartbeatResponse(
          memberId: response.member, memberEpoch: response.epoch,
          heartbeatIntervalMs: Int32(clamping: min(interval, response.pause ?? interval).wholeMilliseconds),
          assignment: response.assigned.map { .init(topicPartitions: $0.byTopic.map { .init(topicId: $0, partitions: $1) }) }))
    }
  }

  func handleDescribe(_ context: RequestContext, _ request: ShareGroupDescribeRequest) {
    typealias Described = ShareGroupDescribeResponse.DescribedGroup
    var ids: [String] = request.groupIds
    guard self.rejector.mayName(&ids, context, by: { $0 }) else { return }
    let collector: ResponseCollector<Described> = ResponseCollector(count: ids.count) {
      context.respond(ShareGroupDescribeResponse(groups: $0))
    }
    for (index, id) in ids.enumerated() {
      guard context.allows(.describe, .group, id) else {
        collector.note(Described(id, .denied(.describe, .group)), at: index)
        continue
      }
      self.groups.askShareGroup(id, .describe) { result in
        guard case .success(.described(let group)) = result else { return collector.note(Described(id, result.rejection), at: index) }
        var described: Described = Described(id, group, self.cache.catalog.image) { context.mayList(.topic, $0) }
        if request.includeAuthorizedOperations, described.errorCode == .none {
          described.authorizedOperations = context.authorizedOperations(group: id)
        }
        collector.note(described, at: index)
      }
    }
  }

  func handleAlterOffsets(_ context: RequestContext, _ request: AlterShareGroupOffsetsRequest) {
    let topics: [Result<TopicImage, ApiError>] = request.topics.map { self.topic($0.topicName, context) }
    var (offsets, names): ([TopicIDPartition: QueueProgress], [KafkaUUID: String]) = ([:], [:])
    for case (let asked, .success(let topic)) in zip(request.topics, topics) {
      names[topic.id] = topic.name
      for each in asked.partitions where each.problem(in: topic) == nil {
        offsets[.init(topic.id, index: each.partitionIndex)] = QueueProgress(start: Offset(each.startOffset), deliveries: each.deliveries)
      }
    }
    self.groups.askShareGroup(request.groupId, .alterOffsets(offsets, topicNames: names)) { result in
      guard case .success(.changed(let results)) = result else { return context.reject(request, result.rejection) }
      var response: AlterShareGroupOffsetsResponse = AlterShareGroupOffsetsResponse()
      for (asked, found) in zip(request.topics, topics) {
        let topic: TopicImage? = try? found.get()
        let partitions: [AlterShareGroupOffsetsResponse.AlterShareGroupOffsetsResponsePartition] = asked.partitions.map { each in
          var error: ApiError? = found.error
          if let topic { error = each.problem(in: topic) ?? results[TopicIDPartition(topic.id, index: each.partitionIndex)]?.error }
          return .init(partitionIndex: each.partitionIndex, errorCode: error?.code ?? .none, errorMessage: error?.message)
        }
        response.responses.append(.init(topicName: asked.topicName, topicId: topic?.id ?? .zero, partitions: partitions))
      }
      context.respond(response)
    }
  }

  func handleDeleteOffsets(_ context: RequestContext, _ request: DeleteShareGroupOffsetsRequest) {
    let topics: [Result<KafkaUUID, ApiError>] = request.topics.map { self.topic($0.topicName, context).map { $0.id } }
    self.groups.askShareGroup(request.groupId, .deleteOffsets(topics: Set(topics.compactMap { try? $0.get() }).ordered())) { result in
      guard case .success(.changed(let results)) = result else { return context.reject(request, result.rejection) }
      var byTopic: [KafkaUUID: Result<KafkaUUID, ApiError>] = [:]
      for id in results.keys.ordered() where byTopic[id.topicID]?.error == nil { byTopic[id.topicID] = results[id]?.map { id.topicID } }
      let unused: ApiError = ApiError(.unknownTopicOrPartition, "The group has no offsets for the topic.")
      var response: DeleteShareGroupOffsetsResponse = DeleteShareGroupOffsetsResponse()
      for (asked, found) in zip(request.topics, topics) {
        let outcome: Result<KafkaUUID, ApiError> = found.flatMap { byTopic[$0] ?? .failure(unused) }
        response.responses.append(
          .init(
            topicName: asked.topicName, topicId: (try? outcome.get()) ?? .zero, errorCode: outcome.code,
            errorMessage: outcome.error?.message))
      }
      context.respond(response)
    }
  }

  private func topic(_ name: String, _ context: RequestContext) -> Result<TopicImage, ApiError> {
    guard context.allows(.read, .topic, name) else { return .failure(.denied(.read, .topic)) }
    return self.cache.catalog.image.topic(name).map { .success($0) }
      ?? .failure(ApiError(.unknownTopicOrPartition, "The topic does not exist."))
  }
}

extension Result<ShareGroupResponse, ApiError> {
  /// For a result that is not the expected success.
  var rejection: ApiError { self.error ?? ApiError(.unknownServerError) }
}

extension AlterShareGroupOffsetsRequest.AlterShareGroupOffsetsRequestPartition {
  func problem(in topic: TopicImage) -> ApiError? {
    guard topic.partitions.indices.contains(Int(self.partitionIndex)) else {
      return ApiError(.unknownTopicOrPartition, "The partition does not exist.")
    }
    return (-1..<Offset.max.rawValue).contains(self.startOffset) ? nil : ApiError(.invalidRequest, "\(self.startOffset) is not an offset.")
  }
}

extension ShareGroupDescribeResponse.DescribedGroup {
  init(_ id: String, _ error: ApiError) { self.init(errorCode: error.code, errorMessage: error.message, groupId: id) }

  /// One assigned topic that is not visible hides the whole group. Other such topics are left out of the subscriptions.
  init(_ id: String, _ group: DescribedShareGroup, _ image: MetadataImage, isVisible: (String) -> Bool) {
    self.init(groupId: id, groupState: group.state, groupEpoch: group.epoch, assignmentEpoch: group.assignmentEpoch, assignorName: "simple")
    for (member, subscription, assignment) in group.members {
      let topics: [ShareGroupDescribeResponse.TopicPartitions] = assignment.partitions.byTopic.compactMap { topic, partitions in
        image.topic(topic).map { .init(topicId: topic, topicName: $0.name, partitions: partitions) }
      }
      guard topics.allSatisfy({ isVisible($0.topicName) }) else {
        self = Self(id, .denied(.describe, .topic))
        return
      }
      self.members.append(
        .init(
          memberId: member, rackId: subscription.rack, memberEpoch: assignment.epoch, clientId: subscription.clientID,
          clientHost: subscription.clientHost, subscribedTopicNames: subscription.topics.filter(isVisible),
          assignment: .init(topicPartitions: topics)))
    }
  }
}
