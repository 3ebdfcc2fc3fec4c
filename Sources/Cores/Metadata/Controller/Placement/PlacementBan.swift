import Base
import ConfigCore
import Model

/// Why a broker gets no new replicas. The replicas that it has keep working.
public enum PlacementBan: Sendable, Hashable {
  case decommissioning
  /// All of its log directories are in `cordoned.log.dirs` (KIP-1066).
  case cordoned

  /// A sentence that names the cause and the way to lift the ban.
  func explanation(for node: NodeID) -> String {
    switch self {
    case .decommissioning: "Broker \(node) is being decommissioned; `apus cluster decommission \(node) --cancel` ends that."
    case .cordoned: "All log directories of broker \(node) are cordoned; see its \(CordonedLogDirectories.key)."
    }
  }
}

extension MetadataImage {
  /// Nil if the broker accepts new replicas, or is not registered.
  public func placementBan(of node: NodeID) -> PlacementBan? {
    self.restrictions[node].isDecommissioning ? .decommissioning : self.isCordoned(node) ? .cordoned : nil
  }

  /// A stored `*` needs no report from the broker, so it applies at once, and also while the broker is down.
  public func isCordoned(_ node: NodeID) -> Bool {
    guard let broker = self.broker(node) else { return false }
    if let value = self.configs(of: .broker(node))[CordonedLogDirectories.key], CordonedLogDirectories.coversAll(value) { return true }
    let cordoned: [KafkaUUID] = broker.cordonedDirectories ?? self.restrictions[node].cordonedDirectories
    return !cordoned.isEmpty && broker.logDirectories.allSatisfy { cordoned.contains($0) }
  }
}

extension ControllerMachine {
  /// The number of replicas assigned to each registered broker.
  public var replicaCounts: [NodeID: Int] {
    Dictionary(uniqueKeysWithValues: self.image.brokers.map { ($0.nodeID, self.index.assignedCount($0.nodeID)) })
  }

  /// The brokers that the controller may choose for a new replica.
  var placementCandidates: [BrokerRegistration] {
    self.image.brokers.filter { self.image.placementBan(of: $0.nodeID) == nil || mutates(self.mutant, .placesOnBannedBroker) }
  }

  /// Explains to a client why registered brokers are not available. Empty, or sentences that each begin with a space.
  var placementBanNotes: String {
    self.image.brokers.compactMap { self.image.placementBan(of: $0.nodeID)?.explanation(for: $0.nodeID) }.prefix(5).map { " " + $0 }
      .joined()
  }

  /// Checks the replicas that an explicit assignment adds.
  func checkAcceptsReplicas(_ nodes: [NodeID]) throws(ApiError) {
    for node in nodes where !mutates(self.mutant, .assignsToBannedBroker) {
      guard let ban = self.image.placementBan(of: node) else { continue }
      throw ApiError(.invalidReplicaAssignment, "Broker \(node) accepts no new replicas. \(ban.explanation(for: node))")
    }
  }

  /// The replicas of `count` new partitions, the leader first.
  func place(
    count: Int, replicationFactor: Int, _ rules: RackRules, using generator: inout SeededGenerator
  ) throws(ApiError) -> [[NodeID]] {
    let placer = ReplicaPlacer(self.placementCandidates, rules: rules, using: &generator)
    do throws(ApiError) { return try placer.place(count: count, replicationFactor: replicationFactor) } catch {
      let skipsBrokers: Bool = rules.minimum > 1 && self.image.brokers.contains { $0.rack == nil }
      let note: String = skipsBrokers ? " With \(RackRules.minimumKey)=\(rules.minimum), only brokers with broker.rack count." : ""
      throw ApiError(error.code, (error.message ?? "") + self.placementBanNotes + note)
    }
  }
}
