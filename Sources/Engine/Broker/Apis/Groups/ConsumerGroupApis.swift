import AccessControl
import Base
import ConfigCore
import Environment
import Groups
import Metadata
import Model
import Peers
import Wire

/// Groups whose coordinator assigns (KIP-848): ConsumerGroupHeartbeat, ConsumerGroupDescribe.
final class ConsumerGroupApis: Sendable {
  private let node: NodeContext
  private let cache: MetadataCache
  private let groups: GroupCoordinators
  private let rejector: RequestRejector

  init(node: NodeContext, cache: MetadataCache, groups: GroupCoordinators, rejector: RequestRejector) {
    self.node = node
    self.cache = cache
    self.groups = groups
    self.rejector = rejector
  }

  func handleConsumerGroupHeartbeat(_ context: RequestContext, _ request: ConsumerGroupHeartbeatRequest) {
    guard (request.subscribedTopicNames ?? []).allSatisfy({ context.allows(.describe, .topic, $0) }) else {
      return context.reject(request, .denied(.describe, .topic))
    }
    guard self.cache.catalog.image.allowsConsumerGroupProtocol else {
      let message = "group.version is 0 in this cluster. Use group.protocol=classic until `apus migrate finalize` has run."
      return context.reject(request, ApiError(.unsupportedVersion, message))
    }
    if request.memberEpoch == 0, request.topicPartitions?.isEmpty == false {
      return context.reject(request, ApiError(.invalidRequest, "TopicPartitions must be empty when (re-)joining."))
    }
    var heartbeat = ConsumerHeartbeat(
      id: GroupMemberID(group: request.groupId, member: request.memberId, instance: request.instanceId, generation: request.memberEpoch),
      rack: request.rackId, clientID: context.clientID ?? "", clientHost: "/\(context.client.host)",
      rebalanceTimeout: request.rebalanceTimeoutMs == -1 ? nil : .milliseconds(Int64(max(0, request.rebalanceTimeoutMs))),
      topics: request.subscribedTopicNames, pattern: request.subscribedTopicRegex, assignor: request.serverAssignor,
      owned: request.topicPartitions.map { Set($0.map { ($0.topicId, $0.partitions) }) }, namesItself: context.version >= 1)
    heartbeat.subject = context.access?.subject
    self.groups.askGroup(request.groupId, .consumerHeartbeat(heartbeat)) { answer in
      let result = answer.consumerHeartbeatResult
      switch result {
      case .success(let answer):
        let own = GroupOverrides(self.cache.catalog.image.configs(of: ConfigResource(.group, request.groupId)))
        // A member that has left sends no more heartbeats.
        let interval: Duration = answer.epoch < 0 ? .zero : own.heartbeatInterval ?? self.node.config.groups.consumerHeartbeatInterval
        context.respond(
          ConsumerGroupHeartbeatResponse(
            memberId: answer.member, memberEpoch: answer.epoch,
            heartbeatIntervalMs: Int32(clamping: min(interval, answer.pause ?? interval).wholeMilliseconds),
            assignment: answer.assigned.map { .init(topicPartitions: $0.byTopic.map { .init(topicId: $0, partitions: $1) }) }))
      case .failure(let error): context.respond(ConsumerGroupHeartbeatResponse(errorCode: error.code, errorMessage: error.message))
      }
    }
  }

  func handleConsumerGroupDescribe(_ context: RequestContext, _ request: ConsumerGroupDescribeRequest) {
    var unique = request
    guard self.rejector.mayName(&unique.groupIds, context, by: { $0 }) else { return }
    let request = unique
    let image = self.cache.catalog.image
    @Sendable func assignment(_ partitions: Set<TopicIDPartition>) -> ConsumerGroupDescribeResponse.Assignment {
      // A topic that is gone has no name any longer.
      .init(
        topicPartitions: partitions.byTopic.compactMap { id, partitions in
          image.topic(id).map { .init(topicId: id, topicName: $0.name, partitions: partitions) }
        })
    }
    let collector = ResponseCollector<DescribedConsumerGroup>(count: request.groupIds.count) { groups in
      context.respond(
        ConsumerGroupDescribeResponse(
          groups: groups.map { group in
            let listsOperations: Bool = request.includeAuthorizedOperations && group.error == .none
            return .init(
              errorCode: group.error, errorMessage: group.message, groupId: group.id, groupState: group.state, groupEpoch: group.epoch,
              assignmentEpoch: group.assignmentEpoch, assignorName: group.assignor,
              members: group.members.map { member in
                .init(
                  memberId: member.id, instanceId: member.subscription.instance, rackId: member.subscription.rack,
                  memberEpoch: member.epoch,
                  clientId: member.subscription.clientID, clientHost: member.subscription.clientHost,
                  subscribedTopicNames: member.subscription.topics, subscribedTopicRegex: member.subscription.pattern ?? "",
                  assignment: assignment(member.assigned), targetAssignment: assignment(member.target),
                  memberType: member.subscription.classic == nil ? 1 : 0)
              },
              authorizedOperations: listsOperations ? context.authorizedOperations(group: group.id) : .min)
          }))
    }
    for (place, group) in request.groupIds.enumerated() {
      self.groups.askGroup(group, .describeConsumers(group: group), requiring: .describe, context) { answer in
        collector.note(Self.authorized(answer.describeConsumersResult, context, image), at: place)
      }
    }
  }

  /// One assigned topic that the client may not describe hides the whole group. Other hidden topics are left out of the subscriptions.
  private static func authorized(
    _ group: DescribedConsumerGroup, _ context: RequestContext, _ image: MetadataImage
  ) -> DescribedConsumerGroup {
    guard context.access != nil else { return group }
    let assigned = Set(group.members.flatMap { $0.assigned.union($0.target) }).byTopic.compactMap { id, _ in image.topic(id)?.name }
    guard assigned.allSatisfy({ context.allows(.describe, .topic, $0) }) else {
      let message = "Authorization failed: this requires DESCRIBE on every topic of the group."
      return DescribedConsumerGroup(id: group.id, error: .topicAuthorizationFailed, message: message)
    }
    var group = group
    for index in group.members.indices { group.members[index].subscription.topics.removeAll { !context.mayList(.topic, $0) } }
    return group
  }
}
