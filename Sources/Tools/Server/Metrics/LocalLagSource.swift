import Broker
import Groups
import KafkaClient
import Model
import Observability

/// What a node knows of consumer lag without a request: the offsets of its groups, and of the partitions that it leads.
struct LocalLagSource: Sendable {
  let broker: Broker

  func metrics(through backend: any ConsoleBackend) -> ConsoleBackend.LagMetrics {
    backend.groupLagMetrics(groups: { self.groups() }, localRange: { self.range(of: $0) })
  }

  func lags(through backend: any ConsoleBackend) async -> [(group: String, lag: Int64?)] {
    await backend.lags(of: self.groups()) { self.range(of: $0) }
  }

  private func groups() -> [GroupProgress] {
    self.broker.groupCommits.map { GroupProgress($0.group, $0.commits.map(Self.position), memberCount: $0.memberCount) }
  }

  private static func position(_ commit: GroupCommits.Commit) -> GroupProgress.Position {
    let partition = KafkaClient.TopicPartition(topic: commit.partition.topic, partition: commit.partition.partition.rawValue)
    return GroupProgress.Position(partition, topicID: commit.topicID, committed: commit.offset.rawValue)
  }

  private func range(of partition: KafkaClient.TopicPartition) -> OffsetRange? {
    let range = self.broker.offsetRange(of: Model.TopicPartition(partition.topic, PartitionID(partition.partition)))
    return range.map { OffsetRange(start: $0.start.rawValue, end: $0.end.rawValue) }
  }
}
