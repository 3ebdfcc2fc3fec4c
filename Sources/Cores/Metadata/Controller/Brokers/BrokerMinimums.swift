import ConfigCore
import Model

/// Without the ELR, each broker can have a `min.insync.replicas` of its own. The metadata has the dynamic values, and heartbeats
/// report the static ones. Kafka and earlier releases report none, which reads as 1.
struct BrokerMinimums: Sendable, Equatable {
  private var reported: [NodeID: Int] = [:]

  mutating func note(_ minimum: Int, of node: NodeID) { self.reported[node] = minimum }

  /// The highest minimum with which one of the partition's replicas may have acknowledged records. While the leader's is not known,
  /// every original replica counts.
  func highest(of plan: PartitionPlan, topic: String, in image: MetadataImage) -> Int {
    let key: String = ControllerConfig.minInSyncReplicas
    guard !plan.keepsEligible, image.configs(of: .topic(topic))[key] == nil else { return plan.minInSyncReplicas }
    return plan.assignedReplicas.reduce(plan.minInSyncReplicas) { highest, node in
      let dynamic: Int? = (image.configs(of: .broker(node))[key] ?? image.configs(of: .defaultBroker)[key]).flatMap { Int(trimmed($0)) }
      return max(highest, dynamic ?? self.reported[node] ?? (node == plan.partition.leader ? plan.original.count : 1))
    }
  }
}
