import ConfigCore
import Model

/// Without the ELR, each broker can have a `min.insync.replicas` of its own. The metadata has the dynamic values, and heartbeats
/// report the static ones. Kafka and earlier releases report none, and a new controller has none of a broker that is down.
struct BrokerMinimums: Sendable, Equatable {
  /// Stands for a minimum that is not known. No number of replicas meets it.
  static var unknown: Int { .max }

  private var reported: [NodeID: Int] = [:]
  private var heard: Set<NodeID> = []

  mutating func note(_ minimum: Int?, of node: NodeID) {
    self.reported[node] = minimum
    self.heard.insert(node)
  }

  /// A broker that is known to have a higher minimum.
  func first(above minimum: Int, in image: MetadataImage) -> (node: NodeID, minimum: Int)? {
    image.brokers.lazy.map { (node: $0.nodeID, minimum: self.minimum(of: $0.nodeID, in: image) ?? 0) }.first { $0.minimum > minimum }
  }

  /// A broker that is down or has sent this controller no heartbeat, and whose file may have any minimum.
  func firstUnknown(in image: MetadataImage) -> NodeID? {
    image.brokers.first { ($0.isFenced || !self.heard.contains($0.nodeID)) && self.minimum(of: $0.nodeID, in: image) == nil }?.nodeID
  }

  private func minimum(of node: NodeID, in image: MetadataImage) -> Int? {
    let key: String = ControllerConfig.minInSyncReplicas
    return (image.configs(of: .broker(node))[key] ?? image.configs(of: .defaultBroker)[key]).flatMap { Int(trimmed($0)) }
      ?? self.reported[node]
  }

  /// The highest minimum with which one of the partition's replicas may have acknowledged records.
  func highest(of plan: PartitionPlan, topic: String, in image: MetadataImage) -> Int {
    let key: String = ControllerConfig.minInSyncReplicas
    guard !plan.keepsEligible, image.configs(of: .topic(topic))[key] == nil else { return plan.minInSyncReplicas }
    return (plan.original + plan.partition.joinedTargets).reduce(plan.minInSyncReplicas) { highest, node in
      max(highest, self.minimum(of: node, in: image) ?? Self.unknown)
    }
  }
}
