import Model

/// Chooses brokers for the additional replicas of one topic.
struct GrowthPlacer {
  private let image: MetadataImage
  private let candidates: [BrokerRegistration]
  private var replicaCounts: [NodeID: Int] = [:]
  private var preferredCounts: [NodeID: Int] = [:]

  init(_ topic: TopicImage, on state: ControllerMachine) {
    self.image = state.image
    self.candidates = state.placementCandidates.filter { broker in
      broker.isActive && !broker.logDirectories.contains { state.sessions.isFull($0, of: broker.nodeID) }
    }
    for partition in topic.partitions {
      self.preferredCounts[partition.preferredLeader, default: 0] += 1
      for node in partition.assignedReplicas { self.replicaCounts[node, default: 0] += 1 }
    }
  }

  /// The partition's replicas and one more: from the least used rack, the broker with the fewest replicas. Nil if there is no such broker.
  mutating func addReplica(to partition: PartitionImage) -> [NodeID]? {
    let racks = partition.assignedReplicas.map { self.image.broker($0)?.rack }
    let ranked = self.candidates.filter { !partition.isReplica($0.nodeID) }.map { broker in
      (racks.count { $0 == broker.rack }, self.replicaCounts[broker.nodeID, default: 0], broker.nodeID)
    }
    guard let (_, _, node) = ranked.min(by: { $0 < $1 }) else { return nil }
    self.replicaCounts[node, default: 0] += 1
    // Preferred leaders are spread too, or the first broker would coordinate every group.
    guard self.preferredCounts[partition.preferredLeader, default: 0] > self.preferredCounts[node, default: 0] + 1 else {
      return partition.assignedReplicas + [node]
    }
    self.preferredCounts[partition.preferredLeader, default: 0] -= 1
    self.preferredCounts[node, default: 0] += 1
    return [node] + partition.assignedReplicas
  }
}
