import Base
import ConfigCore
import Environment
import Metadata
import Model
import Shares
import Wire

/// What a partition's leader knows of a share partition: the end of the log, and the oldest record in flight.
typealias ShareLeaderStatus = ReadShareGroupStateSummaryResponse.PartitionResult

extension ShareLeaderStatus {
  mutating func describe(_ head: QueueHead) {
    (self.oldestOffset, self.oldestState, self.oldestDeliveryCount) = (head.offset.rawValue, head.state.rawValue, head.deliveryCount)
    (self.oldestHolder, self.oldestLockRemainingMs) = (head.holder, Int32(clamping: head.lockRemaining.wholeMilliseconds))
    self.acquiredCount = Int32(clamping: head.acquiredCount)
  }
}

/// Asks partition leaders for their `ShareLeaderStatus`, and responds to such requests. A Kafka broker only tells the end of its log.
final class ShareLeaderQueries: Sendable {
  typealias Statuses = [TopicIDPartition: ShareLeaderStatus]

  private let node: NodeContext
  private let cache: MetadataCache
  private let partitions: SharePartitions
  private let peers: BrokerClient

  init(node: NodeContext, cache: MetadataCache, partitions: SharePartitions, peers: BrokerClient) {
    (self.node, self.cache, self.partitions, self.peers) = (node, cache, partitions, peers)
  }

  /// A partition is missing from the result if its leader did not respond.
  func ask(group: String, _ ids: [TopicIDPartition], _ done: @escaping @Sendable (Statuses) -> Void) {
    let image: MetadataImage = self.cache.catalog.image
    let byLeader: [NodeID: [ShareStateItem]] = Dictionary(grouping: ids.map { ($0, .summary) }) {
      image.partition($0.partition)?.leader ?? .none
    }
    BrokerClient.fanOut(byLeader) { leader, items, reply in
      var request: ReadShareGroupStateSummaryRequest = ReadShareGroupStateSummaryRequest(group: group, items)
      request.fromLeader = true
      self.send(request, to: leader, image) { reply($0 ?? .init()) }
    } done: { (responses: [ReadShareGroupStateSummaryResponse]) in
      var statuses: Statuses = [:]
      for topic in responses.flatMap({ $0.results }) {
        for each in topic.partitions { statuses[.init(topic.topicId, index: each.partition)] = each }
      }
      done(statuses)
    }
  }

  private func send(
    _ request: ReadShareGroupStateSummaryRequest, to leader: NodeID, _ image: MetadataImage,
    _ done: @escaping @Sendable (ReadShareGroupStateSummaryResponse?) -> Void
  ) {
    if leader == self.node.config.nodeID { return done(self.response(to: request)) }
    let timeout: Duration = self.node.config.shares.writeTimeout
    if image.broker(leader)?.isKafka != true {
      return self.peers.call(request, to: leader, image, timeout: timeout) { done(try? $0.get()) }
    }
    var list: ListOffsetsRequest = ListOffsetsRequest(replicaId: -1)
    for topic in request.topics {
      list.topics.append(
        .init(
          name: image.topic(topic.topicId)?.name ?? "",
          partitions: topic.partitions.map { .init(partitionIndex: $0.partition, timestamp: -1) }))
    }
    self.peers.call(list, to: leader, image, timeout: timeout) { result in
      var response: ReadShareGroupStateSummaryResponse = ReadShareGroupStateSummaryResponse()
      for topic in (try? result.get())?.topics ?? [] {
        let statuses: [ShareLeaderStatus] = topic.partitions.map {
          .init(partition: $0.partitionIndex, errorCode: $0.errorCode, endOffset: $0.offset)
        }
        response.results.append(.init(topicId: image.topicID(topic.name) ?? .zero, partitions: statuses))
      }
      done(response)
    }
  }

  func response(to request: ReadShareGroupStateSummaryRequest) -> ReadShareGroupStateSummaryResponse {
    var response: ReadShareGroupStateSummaryResponse = ReadShareGroupStateSummaryResponse()
    for topic in request.topics {
      let keys: [SharePartitionKey] = topic.partitions.map { .init(group: request.groupId, .init(topic.topicId, index: $0.partition)) }
      response.results.append(.init(topicId: topic.topicId, partitions: keys.map { self.status($0) }))
    }
    return response
  }

  private func status(_ key: SharePartitionKey) -> ShareLeaderStatus {
    var status: ShareLeaderStatus = ShareLeaderStatus(partition: key.partition.partition.rawValue)
    do throws(ErrorCode.Refusal) {
      let log: Partition = try self.cache.catalog.partition(.id(key.partition.topicID), key.partition.partition).get()
      status.endOffset = try PartitionReader(log).offset(of: .latest, currentLeaderEpoch: .unknown, seesUncommitted: false).get().offset
        .rawValue
    } catch { status.errorCode = error.code }
    // Otherwise the stored state says the same, or is newer because the offsets were reset.
    if let head = self.partitions.loaded(key)?.status.head, head.acquiredCount > 0 { status.describe(head) }
    status.problem = self.partitions.problem(key).map { $0.message ?? "\($0)" } ?? ""
    return status
  }
}
