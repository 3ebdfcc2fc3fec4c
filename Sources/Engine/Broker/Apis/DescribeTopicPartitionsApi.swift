import AccessControl
import Base
import ConfigCore
import Environment
import Metadata
import Model
import Wire

/// DescribeTopicPartitions (KIP-966): the partitions of topics, one page at a time.
final class DescribeTopicPartitionsApi: Sendable {
  private typealias Topic = DescribeTopicPartitionsResponse.DescribeTopicPartitionsResponseTopic

  private let node: NodeContext
  private let cache: MetadataCache

  init(node: NodeContext, cache: MetadataCache) { (self.node, self.cache) = (node, cache) }

  func handleDescribeTopicPartitions(_ context: RequestContext, _ request: DescribeTopicPartitionsRequest) {
    let catalog = self.cache.catalog
    let asksForAll = request.topics.isEmpty
    var names = asksForAll ? catalog.image.topicsByName.map { $0.name } : Array(Set(request.topics.map { $0.name })).ordered()
    if let cursor = request.cursor {
      // The response has no error of its own, and an empty page would pass for the end of the list.
      if asksForAll, cursor.partitionIndex < 0 {
        return context.close(reason: "DescribeTopicPartitions cursor has partition \(cursor.partitionIndex)")
      }
      guard cursor.partitionIndex >= 0, asksForAll || names.contains(cursor.topicName) else {
        return context.reject(request, ApiError(.invalidRequest))
      }
      names.removeAll { $0 < cursor.topicName }
    }
    var remaining = max(1, min(Int(request.responsePartitionLimit), self.node.config.describedPartitionsMax))
    var response = DescribeTopicPartitionsResponse()
    for name in names {
      guard asksForAll ? context.mayList(.topic, name) : context.allows(.describe, .topic, name) else {
        if !asksForAll { response.topics.append(Topic(errorCode: .topicAuthorizationFailed, name: name)) }
        continue
      }
      if remaining == 0 {
        response.nextCursor = .init(topicName: name, partitionIndex: 0)
        break
      }
      var described = Topic(name: name, isInternal: TopicName.isInternal(name))
      described.topicAuthorizedOperations = context.authorizedOperations(topic: name)
      if let topic = catalog.image.topic(name) {
        let first = min(topic.partitions.count, request.cursor.flatMap { $0.topicName == name ? Int($0.partitionIndex) : nil } ?? 0)
        let end = min(topic.partitions.count, first + remaining)
        described.topicId = topic.id
        for index in first..<end {
          let description = PartitionDescription(topic.partitions[index], in: catalog, listener: context.client.listener)
          described.partitions.append(Self.partition(index, description))
        }
        remaining -= end - first
        if end < topic.partitions.count { response.nextCursor = .init(topicName: name, partitionIndex: Int32(end)) }
      } else {
        described.errorCode = .missingTopic(name)
      }
      response.topics.append(described)
      if response.nextCursor != nil { break }
    }
    context.respond(response)
  }

  private static func partition(
    _ index: Int, _ description: PartitionDescription
  ) -> DescribeTopicPartitionsResponse.DescribeTopicPartitionsResponsePartition {
    .init(
      errorCode: description.error, partitionIndex: Int32(index), leaderId: description.leader.rawValue,
      leaderEpoch: description.leaderEpoch.rawValue, replicaNodes: description.replicas, isrNodes: description.inSyncReplicas,
      eligibleLeaderReplicas: description.eligibleLeaderReplicas, lastKnownElr: description.lastKnownEligibleLeaderReplicas,
      offlineReplicas: description.offlineReplicas)
  }
}
