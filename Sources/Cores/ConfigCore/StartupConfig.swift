import Model

/// What the configuration needs to know about the data directories.
public protocol ConfigDirectories {
  /// The node ID in the directory's `meta.properties`, if it can be read.
  func nodeID(in directory: String) -> NodeID?
  func hasMetadataLog(in directory: String) -> Bool
}

/// A broker whose file names a ZooKeeper ensemble instead of a quorum.
public struct ZooKeeperBroker: Sendable {
  public static let advice: String =
    "To form one cluster, set process.roles, controller.quorum.voters and controller.listener.names on every node. "
    + "For a single node, remove zookeeper.connect"

  /// `zookeeper.connect`, with its servers in order.
  public var ensemble: String
  /// Nil if ZooKeeper would have assigned it.
  public var id: NodeID?
  public var hasData: Bool
}

/// Completes the given settings with the defaults that depend on the node's role and on its data directories.
public struct StartupConfig: Sendable {
  private static let kafkaLogDirectory: String = "/tmp/kafka-logs"

  public private(set) var settings: StaticConfig
  public private(set) var broker: BrokerConfig
  /// Set if a ZooKeeper broker's file starts a cluster of one node.
  public private(set) var zooKeeper: ZooKeeperBroker?

  /// - Parameter memoryLimit: that of the process's cgroup, in bytes.
  public init(_ settings: StaticConfig, directories: any ConfigDirectories, memoryLimit: Int? = nil) throws(StaticConfigError) {
    self.settings = settings
    self.broker = try Self.read(settings)
    if !self.hasNodeID, let stored = directories.nodeID(in: self.broker.logDirectories[0]) {
      try self.set(Keys.node.id.name, stored.description, source: "meta.properties")
    }
    try self.applyKafkaDefaults(directories)
    try self.checkZooKeeper(directories)
    for listener in self.broker.listeners where !self.broker.advertisedListeners.contains(where: { $0.name == listener.name }) {
      self.settings.notes.append("listener \(listener.name) is not in advertised.listeners: its clients cannot discover this broker")
    }
    if self.broker.tiering == nil, self.settings[Keys.tiering.url] != nil {
      self.settings.notes.append("\(Keys.tiering.url.name) has no effect without \(Keys.tiering.systemEnable.name)=true")
    }
    self.settings.notes += self.broker.security.warnings
    guard let memoryLimit else { return }
    let plan: MemoryPlan = MemoryPlan(limit: memoryLimit, self.settings, isTiered: self.broker.tiering != nil)
    for (key, byteCount) in plan.loweredDefaults { try self.set(key, "\(byteCount)", source: "memory limit of \(memoryLimit >> 20) MiB") }
    if let warning = plan.warning { self.settings.notes.append(warning) }
  }

  private var hasNodeID: Bool { self.settings[Keys.node.id] != nil || Int(self.settings[Keys.node.brokerID] ?? "") ?? -1 >= 0 }

  /// Every KRaft configuration sets `process.roles`. It may rely on two defaults that differ in Apus.
  private mutating func applyKafkaDefaults(_ directories: any ConfigDirectories) throws(StaticConfigError) {
    guard self.settings[Keys.cluster.processRoles] != nil else { return }
    if self.settings[Keys.node.logDirs] == nil, self.settings[Keys.node.logDir] == nil,
      directories.nodeID(in: self.broker.logDirectories[0]) == nil,
      directories.nodeID(in: Self.kafkaLogDirectory) == self.broker.nodeID
    {
      try self.useKafkaDefault(Keys.node.logDirs.name, Self.kafkaLogDirectory)
    }
    let cluster = self.broker.cluster
    let controllers = cluster.quorumVoters.map { $0.address } + cluster.bootstrapServers
    let hosts = controllers.map { $0.host } + self.broker.advertisedListeners.map { $0.host }
    let isLocal = hosts.allSatisfy { $0 == "localhost" || $0 == "::1" || $0.hasPrefix("127.") }
    if self.settings[Keys.network.listeners] == nil, !cluster.isController, !isLocal {
      try self.useKafkaDefault(Keys.network.listeners.name, "PLAINTEXT://:9092")
    }
  }

  /// Without ZooKeeper, each broker's file would start a cluster of its own. At most one of them may do so.
  private mutating func checkZooKeeper(_ directories: any ConfigDirectories) throws(StaticConfigError) {
    guard let connect = self.settings.settings[Keys.unused.zookeeperConnect.name], self.broker.cluster.isAlone else { return }
    if self.settings[Keys.cluster.processRoles] != nil { return }
    let id = self.hasNodeID ? self.broker.nodeID.rawValue : 0
    let replicated = ConfigRegistry.brokerNames(with: .replicaCount).first { Int(self.settings[$0] ?? "") ?? 1 > 1 }
    // Kafka 3's sample file has ID 0, and single-broker compose files often have none. Both keep one replica of the offsets.
    let isSingle = id == 1 || id == 0 && replicated == nil && self.settings[Keys.groups.offsetsTopicReplicationFactor] == "1"
    let hasData = directories.hasMetadataLog(in: self.broker.metadataLogDirectory)
    guard isSingle || hasData else {
      let problem = "zookeeper.connect is set, but Apus does not use ZooKeeper: this broker would start a separate cluster"
      let evidence = replicated.map { ", although \($0) needs several brokers" } ?? ""
      throw StaticConfigError(problems: ["\(connect.origin): \(problem)\(evidence). \(ZooKeeperBroker.advice)"])
    }
    let servers = connect.value.prefix { $0 != "/" }
    let ensemble = configList(servers.lowercased()).sorted().joined(separator: ",") + connect.value.dropFirst(servers.count)
    self.zooKeeper = ZooKeeperBroker(ensemble: ensemble, id: self.hasNodeID ? self.broker.nodeID : nil, hasData: hasData)
    self.settings.notes.append("Apus does not use ZooKeeper: this node is a cluster of its own. \(ZooKeeperBroker.advice)")
  }

  private mutating func useKafkaDefault(_ key: String, _ value: String) throws(StaticConfigError) {
    self.settings.notes.append("\(key) is not set: using Kafka's default, \(value)")
    try self.set(key, value, source: "Kafka's default")
  }

  private mutating func set(_ key: String, _ value: String, source: String) throws(StaticConfigError) {
    try self.settings.set(key, value, origin: .derived(source))
    self.broker = try Self.read(self.settings)
  }

  private static func read(_ settings: StaticConfig) throws(StaticConfigError) -> BrokerConfig {
    do { return try BrokerConfig(BrokerConfigLayers(staticConfig: settings)) } catch {
      let place = settings.settings[error.name].map { "\($0.origin): " } ?? ""
      throw StaticConfigError(problems: [place + settings.message(for: error)])
    }
  }
}
