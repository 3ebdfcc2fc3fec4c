import ConfigCore
import KafkaClient

/// The filters of `kafka-topics.sh --describe`, by the names of their flags.
package enum PartitionCondition: String, CaseIterable, Sendable {
  case underReplicatedPartitions = "under-replicated-partitions"
  case unavailablePartitions = "unavailable-partitions"
  case underMinIsrPartitions = "under-min-isr-partitions"
  case atMinIsrPartitions = "at-min-isr-partitions"

  /// - Parameter factor: without the replicas that a reassignment is adding.
  package func holds(for partition: PartitionDescription, factor: Int, minimum: Int) -> Bool {
    switch self {
    case .underReplicatedPartitions: partition.inSyncReplicas.count < factor
    case .unavailablePartitions: partition.leader == nil
    case .underMinIsrPartitions: partition.leader == nil || partition.inSyncReplicas.count < minimum
    case .atMinIsrPartitions: partition.inSyncReplicas.count == minimum
    }
  }

  /// The topics that have a partition in any of the conditions, with only those partitions.
  package static func select(_ conditions: [Self], from topics: [TopicDescription], _ admin: KafkaAdmin) async throws -> [TopicDescription]
  {
    let key: String = Keys.topic.minInSyncReplicas.name
    let needsMinimum: Bool = conditions.contains(.underMinIsrPartitions) || conditions.contains(.atMinIsrPartitions)
    let configs: [String: [String: String]] = needsMinimum ? try await admin.topicConfigs(topics.map { $0.name }, names: [key]) : [:]
    // As in Kafka, the right to list reassignments is optional.
    let moves: [TopicPartition: Reassignment] =
      conditions.contains(.underReplicatedPartitions) ? (try? await admin.listReassignments()) ?? [:] : [:]
    return topics.compactMap { topic in
      var selected: TopicDescription = topic
      selected.partitions = topic.partitions.filter { partition in
        let adding: [Int32] = moves[TopicPartition(topic: topic.name, partition: partition.partition)]?.adding ?? []
        let factor: Int = partition.replicas.count { !adding.contains($0) }
        // Brokers never require more replicas than there are.
        let minimum: Int = min(configs[topic.name]?[key].flatMap { Int($0) } ?? 1, partition.replicas.count)
        return conditions.contains { $0.holds(for: partition, factor: factor, minimum: minimum) }
      }
      return selected.partitions.isEmpty ? nil : selected
    }
  }
}
