import Base
import Metadata
import Model
import Shares
import Wire

/// Collects the response to a ShareFetch or ShareAcknowledge request, with one entry for each partition.
struct ShareResponse: Sendable {
  private(set) var fetchResponse: ShareFetchResponse
  private var topicIndices: [KafkaUUID: Int] = [:]
  private var partitionIndices: [TopicIDPartition: Int] = [:]

  init(lockDuration: Duration) {
    self.fetchResponse = ShareFetchResponse(acquisitionLockTimeoutMs: Int32(clamping: lockDuration.wholeMilliseconds))
  }

  /// In the order of the response.
  var partitions: [TopicIDPartition] {
    self.fetchResponse.responses.flatMap { topic in topic.partitions.map { TopicIDPartition(topic.topicId, index: $0.partitionIndex) } }
  }

  @inline(never)
  mutating func update(_ id: TopicIDPartition, _ change: (inout ShareFetchResponse.PartitionData) -> Void) {
    let topic: Int = self.topicIndices[id.topicID] ?? self.topicIndices.count
    if self.topicIndices.updateValue(topic, forKey: id.topicID) == nil { self.fetchResponse.responses.append(.init(topicId: id.topicID)) }
    let index: Int = self.partitionIndices[id] ?? self.fetchResponse.responses[topic].partitions.count
    if self.partitionIndices.updateValue(index, forKey: id) == nil {
      // The schema's default is broker 0. After an error, franz-go would move the partition there and never read it again.
      self.fetchResponse.responses[topic].partitions.append(
        .init(partitionIndex: id.partition.rawValue, currentLeader: .init(leaderId: -1, leaderEpoch: -1), records: .empty))
    }
    change(&self.fetchResponse.responses[topic].partitions[index])
  }

  mutating func deliver(_ records: RecordData, _ acquired: [StateBatch], of id: TopicIDPartition) {
    self.update(id) { data in
      data.records = records
      data.acquiredRecords = acquired.map {
        .init(firstOffset: $0.range.lowerBound.rawValue, lastOffset: $0.range.upperBound.rawValue - 1, deliveryCount: $0.deliveryCount)
      }
    }
  }

  mutating func add(_ endpoint: BrokerEndpoint) {
    if self.fetchResponse.nodeEndpoints.contains(where: { $0.nodeId == endpoint.nodeID.rawValue }) { return }
    self.fetchResponse.nodeEndpoints.append(
      .init(nodeId: endpoint.nodeID.rawValue, host: endpoint.host, port: endpoint.port, rack: endpoint.rack))
  }

  var acknowledgeResponse: ShareAcknowledgeResponse {
    func entry(_ data: ShareFetchResponse.PartitionData) -> ShareAcknowledgeResponse.PartitionData {
      .init(
        partitionIndex: data.partitionIndex, errorCode: data.acknowledgeErrorCode, errorMessage: data.acknowledgeErrorMessage,
        currentLeader: .init(leaderId: data.currentLeader.leaderId, leaderEpoch: data.currentLeader.leaderEpoch))
    }
    return ShareAcknowledgeResponse(
      acquisitionLockTimeoutMs: self.fetchResponse.acquisitionLockTimeoutMs,
      responses: self.fetchResponse.responses.map { .init(topicId: $0.topicId, partitions: $0.partitions.map(entry)) },
      nodeEndpoints: self.fetchResponse.nodeEndpoints.map { .init(nodeId: $0.nodeId, host: $0.host, port: $0.port, rack: $0.rack) })
  }
}
