import Model

/// Why a broker should not lead, or gets no new replicas. It outlasts restarts and ends when the broker is unregistered.
///
/// For leadership, a restriction is a preference: the broker still leads a partition that has no other eligible replica.
public struct LeaderRestriction: Sendable, Hashable {
  public var nodeID: NodeID
  public var isInMaintenance: Bool = false
  /// Nil if the broker is not demoted.
  public var demotion: MoveCause?
  /// The log directories that the demotion covers. Empty means the whole broker.
  public var slowDirectories: [KafkaUUID] = []
  /// The number of recent demotions, which determines the backoff.
  public var demotionCount: Int8 = 0
  /// See `PlacementBan`. Neither this nor `cordonedDirectories` affects leadership.
  public var isDecommissioning: Bool = false
  /// As the broker last reported them.
  public var cordonedDirectories: [KafkaUUID] = []
  /// The brokers that cannot connect to this one, ordered by ID. As followers they could not fetch from it.
  public var unreachableFrom: [NodeID] = []

  public init(nodeID: NodeID) { self.nodeID = nodeID }

  public var isUnreachable: Bool { !self.unreachableFrom.isEmpty }
  public var isInEffect: Bool { self.isInMaintenance || self.demotion != nil || self.isUnreachable }

  /// Whether the demotion covers the broker's replica of `partition`.
  public func demotes(_ partition: PartitionImage) -> Bool {
    self.demotion != nil && (self.slowDirectories.isEmpty || self.slowDirectories.contains(partition.directory(of: self.nodeID)))
  }
}

/// The restrictions of all brokers.
public struct LeaderRestrictions: Sendable, Hashable {
  /// Ordered by broker ID, without default values.
  public private(set) var all: [LeaderRestriction] = []

  public subscript(node: NodeID) -> LeaderRestriction { self.all.first { $0.nodeID == node } ?? LeaderRestriction(nodeID: node) }

  mutating func set(_ restriction: LeaderRestriction) {
    self.all.removeAll { $0.nodeID == restriction.nodeID }
    if restriction == LeaderRestriction(nodeID: restriction.nodeID) { return }
    self.all.insert(restriction, at: self.all.firstIndex { $0.nodeID > restriction.nodeID } ?? self.all.endIndex)
  }

  /// Elections prefer the lowest penalty: 0 without a restriction, 1 for a demoted replica, 2 in maintenance, and 3 more if unreachable.
  public func penalty(of node: NodeID, for partition: PartitionImage) -> Int {
    let restriction = self[node]
    return (restriction.isInMaintenance ? 2 : restriction.demotes(partition) ? 1 : 0) + (restriction.isUnreachable ? 3 : 0)
  }

  /// Whether `leader` is reachable and none of `successors` is, so that a voluntary handover would stop replication.
  func wouldLoseReachability(from leader: NodeID, to successors: [NodeID]) -> Bool {
    leader != .none && !self[leader].isUnreachable && successors.allSatisfy { self[$0].isUnreachable }
  }
}
