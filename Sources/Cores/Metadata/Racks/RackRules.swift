import ConfigCore
import Model

/// Levels of the feature `apus.racks.version`. The first `min.insync.racks` above 1 sets level 1, which keeps out the releases that would
/// acknowledge writes in one rack.
public enum RacksVersion {
  public static let feature: String = "apus.racks.version"
  public static let latest: Int16 = 1
  public static let supported: BrokerRegistration.FeatureRange = BrokerRegistration.FeatureRange(name: feature, versions: 0...latest)
}

/// What a topic's configuration asks of the racks of its replicas.
struct RackRules: Sendable {
  static let minimumKey: String = Keys.topic.minInSyncRacks.name
  static let leadersKey: String = Keys.topic.leaderRacks.name

  var minimum: Int = 1
  var preference: RackPreference?
  var brokers: [BrokerRegistration] = []

  static func minimum(_ text: String?) -> Int { max(1, text.flatMap { Int(trimmed($0)) } ?? 1) }

  /// How many of the required racks `nodes` span.
  func span(_ nodes: @autoclosure () -> [NodeID]) -> Int { self.minimum == 1 ? 1 : min(self.minimum, self.brokers.rackCount(of: nodes())) }
  func isMet(by nodes: [NodeID]) -> Bool { self.span(nodes) == self.minimum }
  func rank(of node: NodeID) -> Int { self.preference?.rank(of: self.brokers.rack(of: node)) ?? 0 }

  func leaderOrder(_ replicas: [NodeID], of partition: PartitionID) -> [NodeID] {
    self.preference?.order(replicas, of: partition) { self.brokers.rack(of: $0) } ?? replicas
  }

  /// Nil unless the preference names the leader's rack.
  func cause(ofLeader node: NodeID) -> MoveCause? {
    guard let count = self.preference?.racks.count, self.rank(of: node) < count else { return nil }
    return MoveCause(nodeID: node, signal: .rack, measured: Int64(self.rank(of: node) + 1), reference: Int64(count))
  }

  /// Throws if a partition with these replicas could never accept a write.
  func require(_ replicas: [NodeID], of partition: @autoclosure () -> String, else code: ErrorCode) throws(ApiError) {
    if self.isMet(by: replicas) { return }
    let places: [String] = replicas.map { node in
      "broker \(node) " + (self.brokers.rack(of: node).map { "in rack \($0)" } ?? "without broker.rack")
    }
    throw ApiError(
      code,
      "\(Self.minimumKey)=\(self.minimum) needs replicas in \(self.minimum) racks, but those of \(partition()) are on "
        + "\(places.joined(separator: ", ")). Add replicas in other racks, or give the topic a lower \(Self.minimumKey).")
  }

  /// Checks a new partition, and gives it the best of the leaders that are as unrestricted as its own.
  func admit(
    _ partition: inout PartitionImage, as name: TopicPartition, isPlaced: Bool, _ restrictions: LeaderRestrictions
  ) throws(ApiError) {
    try self.require(partition.assignedReplicas, of: "\(name)", else: isPlaced ? .invalidReplicationFactor : .invalidReplicaAssignment)
    guard self.preference != nil else { return }
    let best: NodeID? = self.leaderOrder(partition.assignedReplicas, of: name.partition).first {
      partition.inSyncReplicas.contains($0) && !restrictions[$0].isInEffect
    }
    partition.leader = best ?? partition.leader
  }
}

/// The cluster's values for topics that have none of their own.
struct RackDefaults {
  private let minimum: String?
  private let leaders: String?
  private let brokers: [BrokerRegistration]

  init(_ state: ControllerMachine) {
    let stored: ConfigValues = state.image.configs(of: .defaultBroker)
    (self.minimum, self.brokers) = (stored[RackRules.minimumKey], state.image.brokers)
    self.leaders = stored[RackRules.leadersKey] ?? state.settings.staticConfig[RackRules.leadersKey]
  }

  var prefersRacks: Bool { self.leaders?.isEmpty == false }

  func rules(of topic: String, _ overrides: ConfigValues) -> RackRules {
    RackRules(
      minimum: RackRules.minimum(overrides[RackRules.minimumKey] ?? self.minimum),
      preference: RackPreference(overrides[RackRules.leadersKey] ?? self.leaders, topic: topic), brokers: self.brokers)
  }
}
