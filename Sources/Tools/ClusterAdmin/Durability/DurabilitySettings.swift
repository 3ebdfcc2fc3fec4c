import ConfigCore
import KafkaClient
import Metadata

/// The durability settings of all nodes: what their files ask for, and what is in effect.
///
/// "File" stands for all static configuration, including environment variables and `--set`.
struct DurabilitySettings {
  static let factor: String = Keys.requests.defaultReplicationFactor.name
  static let minISR: String = Keys.topic.minInSyncReplicas.name
  static let flush: String = Keys.topic.flushPolicy.name
  static let unclean: String = Keys.topic.uncleanLeaderElectionEnable.name
  static let voters: String = Keys.cluster.quorumVoters.name
  static let keys: [String] = [
    Self.factor, Self.minISR, Self.flush, Self.unclean, Keys.groups.offsetsTopicReplicationFactor.name,
    Keys.transactions.stateLogReplicationFactor.name,
    Keys.transactions.stateLogMinISR.name,
  ]
  /// Those that can be set for the cluster and for a topic.
  static let dynamicKeys: [String] = [Self.minISR, Self.flush, Self.unclean]
  static let brokerKeys: [String] = Self.keys + [Self.voters, Keys.cluster.processRoles.name, RackLayout.minimumKey]

  /// By broker.
  let brokers: [Int32: [String: LayeredConfig]]
  /// The active controller's file, if it is not one of `brokers`. It has only `IgnoredSettings.controllerDurabilityKeys`.
  private let controller: (id: Int32, values: [String: String?])?

  init(_ state: ClusterState) {
    let brokers = state.inspections.compactMapValues(\.configs)
    self.brokers = brokers
    if let leader = (try? state.quorum.get())?.leader, brokers[leader] == nil, !state.controllerConfigs.isEmpty {
      self.controller = (leader, state.controllerConfigs)
    } else {
      self.controller = nil
    }
  }

  /// Orders the values of a key: a higher one loses fewer records.
  static func strength(_ value: String) -> Int { Int(value) ?? (["fsync", "false"].contains(value) ? 1 : 0) }

  /// Files may have spaces around a value, and booleans in any case.
  static func normalized(_ value: String) -> String {
    let text = value.lowercased().filter { !$0.isWhitespace }
    return Int(text).map { "\($0)" } ?? text
  }

  /// By node: the values that files set.
  func explicit(_ key: String) -> [Int32: String] {
    var values = self.brokers.compactMapValues { $0[key]?.staticValue }
    if let controller, let value = controller.values[key] ?? nil { values[controller.id] = value }
    return values.mapValues(Self.normalized)
  }

  /// `explicit`, and the default for each node that would use its own value but sets none.
  func configured(_ key: String) -> [Int32: String] {
    var values = self.explicit(key)
    guard key != Self.minISR, let fallback = ConfigRegistry.brokerConfig(key)?.defaultValue else { return values }
    let isForControllers = IgnoredSettings.controllerDurabilityKeys.contains(key)
    for (id, configs) in self.brokers where values[id] == nil && configs[key] != nil {
      if !isForControllers || configs[Keys.cluster.processRoles.name]?.value.contains("controller") == true { values[id] = fallback }
    }
    if let controller, isForControllers, values[controller.id] == nil { values[controller.id] = fallback }
    return values
  }

  /// The strongest value that a file sets.
  func requested(_ key: String) -> String? { self.explicit(key).values.max { Self.strength($0) < Self.strength($1) } }

  /// By node: the values in effect, on the nodes whose value counts.
  func effective(_ key: String) -> [Int32: String] {
    var values = key == Self.minISR ? [:] : self.configured(key)
    for (id, configs) in self.brokers {
      guard let config = configs[key], key == Self.minISR || config.isDynamic else { continue }
      values[id] = Self.normalized(config.value)
      if config.source == .clusterDefault, let controller, values[controller.id] != nil { values[controller.id] = values[id] }
    }
    return values
  }

  /// Such as "1 on node 1; 3 on nodes 2,3", or only the value if all agree.
  static func text(_ values: [Int32: String]) -> String {
    let groups = Dictionary(grouping: values.keys.sorted()) { values[$0] ?? "" }.sorted { $0.value[0] < $1.value[0] }
    if groups.count <= 1 { return groups.first?.key ?? "-" }
    return groups.map { "\($0.key) on \($0.value.count == 1 ? "node" : "nodes") \(ClusterText.list($0.value))" }.joined(separator: "; ")
  }
}

extension LayeredConfig {
  var isDynamic: Bool { self.source == .broker || self.source == .clusterDefault }
}
