import Base
import Model

/// What makes this node a member of a cluster: its parts, the controllers, and how patient it is with the others.
public struct ClusterConfig: Sendable, Hashable {
  public var isBroker: Bool
  public var isController: Bool
  /// In capitals, as listeners are named. A node reaches other controllers at their listener of the first of these names.
  public var controllerListenerNames: [String]
  /// What is bound for controllers; empty on brokers, and where a quorum of one needs none.
  public var controllerListeners: [Listener]
  /// What other nodes are told of them, by name; a host of `""` and a port of 0 stand for what was bound.
  public var advertisedControllerListeners: [Listener]
  /// In the order of their ids. Empty: the quorum is dynamic, or is this node alone.
  public var quorumVoters: [QuorumVoter]
  public var bootstrapServers: [HostAndPort]
  public var joinsAutomatically: Bool
  public var allowsBootstrap: Bool
  public var directoryGenerationInterval: Duration
  public var electionTimeout: Duration
  public var electionBackoffMax: Duration
  public var fetchTimeout: Duration
  public var fetchBytesMax: Int32
  public var snapshotChunkBytesMax: Int32
  public var requestTimeout: Duration
  public var retryBackoff: Duration

  public var session: Duration
  public var heartbeatInterval: Duration
  public var registrationTimeout: Duration
  /// How long clients still see a broker that was fenced.
  public var fencedBrokerLinger: Duration
  public var promptsClients: Bool
  public var promptReconnectRate: Int
  public var promptRebootstrap: String
  public var controlledShutdown: Bool

  /// Nil: preferred leaders get nothing back of themselves.
  public var balanceInterval: Duration?
  public var uncleanElectionInterval: Duration
  public var reassignmentTargetTimeout: Duration
  public var metadataLagMax: Duration
  public var controllerSliceSize: Int

  public var snapshotBytes: Int64
  /// Nil: no snapshot for its age alone.
  public var snapshotInterval: Duration?
  /// Nil: no limit.
  public var metadataRetentionBytes: Int64?
  public var metadataRetention: Duration?

  /// Neither voters nor servers are named: this node alone is the quorum, and nobody is told how to reach it.
  public var isAlone: Bool { self.quorumVoters.isEmpty && self.bootstrapServers.isEmpty }
  public var isStatic: Bool { !self.quorumVoters.isEmpty }

  /// For a controller: false if it is the only voter, or its own only bootstrap server as in Kafka's sample file.
  public var namesOtherControllers: Bool {
    if self.isStatic { return self.quorumVoters.count > 1 }
    let own = self.controllerListeners + self.advertisedControllerListeners
    return self.bootstrapServers.contains { server in
      !own.contains { $0.port == server.port && [$0.host, "localhost", "127.0.0.1", "::1"].contains(server.host) }
    }
  }

  /// The id of a static quorum's cluster where nobody gave it one: the same on every node with the same voters, since it is made of them
  /// alone (of `1@a:9093,2@b:9093`, by FNV-1a and splitmix).
  public var derivedClusterID: KafkaUUID? {
    if self.quorumVoters.isEmpty { return nil }
    var hash: UInt64 = 0xCBF2_9CE4_8422_2325
    for byte in self.quorumVoters.map(\.description).joined(separator: ",").utf8 { hash = (hash ^ UInt64(byte)) &* 0x100_0000_01B3 }
    func mixed(_ value: UInt64) -> UInt64 {
      var z = value
      z = (z ^ (z >> 30)) &* 0xBF58_476D_1CE4_E5B9
      z = (z ^ (z >> 27)) &* 0x94D0_49BB_1331_11EB
      return z ^ (z >> 31)
    }
    while true {
      let id = KafkaUUID(high: mixed(hash), low: mixed(hash &+ 0x9E37_79B9_7F4A_7C15))
      // Kafka's tools would take such an id for an option.
      if !id.description.hasPrefix("-") { return id }
      hash &+= 1
    }
  }

  init(_ reader: BrokerConfigReader, nodeID: NodeID, listeners: ListenerConfig) throws(ConfigError) {
    let roles = try reader.roles()
    (self.isBroker, self.isController) = (roles.contains("broker"), roles.contains("controller"))
    self.controllerListenerNames = listeners.controllerNames
    self.controllerListeners = listeners.controllers
    self.quorumVoters = try reader.quorumVoters()
    let own = self.quorumVoters.first { $0.node == nodeID }?.address
    self.advertisedControllerListeners = listeners.advertisedControllers.map { listener in
      guard let own, listener.name == listeners.controllerNames.first, ["", "0.0.0.0", "::"].contains(listener.host), listener.port != 0
      else { return listener }
      // Followers fetch from where the leader says it is, and the name of this machine may mean nothing to them.
      return Listener(name: listener.name, host: own.host, port: own.port, securityProtocol: listener.securityProtocol)
    }
    self.bootstrapServers = try reader.bootstrapServers()
    self.joinsAutomatically = try reader.read(Keys.cluster.quorumAutoJoinEnable)
    self.allowsBootstrap = try reader.read(Keys.cluster.bootstrapEnable)
    self.directoryGenerationInterval = try reader.read(Keys.cluster.logDirGenerationIntervalMs)
    self.electionTimeout = try reader.read(Keys.cluster.quorumElectionTimeoutMs)
    self.electionBackoffMax = try reader.read(Keys.cluster.quorumElectionBackoffMaxMs)
    self.fetchBytesMax = try reader.read(Keys.cluster.quorumFetchMaxBytes)
    self.snapshotChunkBytesMax = try reader.read(Keys.cluster.quorumFetchSnapshotMaxBytes)
    self.fetchTimeout = try reader.read(Keys.cluster.quorumFetchTimeoutMs)
    self.requestTimeout = try reader.read(Keys.cluster.quorumRequestTimeoutMs)
    self.retryBackoff = try reader.read(Keys.cluster.quorumRetryBackoffMs)
    self.session = try reader.read(Keys.cluster.brokerSessionTimeoutMs)
    self.heartbeatInterval = try reader.read(Keys.cluster.brokerHeartbeatIntervalMs)
    self.registrationTimeout = try reader.read(Keys.cluster.initialBrokerRegistrationTimeoutMs)
    self.fencedBrokerLinger = try reader.read(Keys.cluster.fencedBrokerLingerMs)
    self.promptsClients = try reader.read(Keys.cluster.clientPromptEnable)
    self.promptReconnectRate = try reader.read(Keys.cluster.clientPromptReconnectRate)
    self.promptRebootstrap = try reader.read(Keys.cluster.clientPromptRebootstrap).lowercased()
    self.controlledShutdown = try reader.read(Keys.cluster.controlledShutdownEnable)
    let balances = try reader.read(Keys.cluster.autoLeaderRebalanceEnable)
    let balanceSeconds = try reader.read(Keys.cluster.leaderImbalanceCheckIntervalSeconds)
    self.balanceInterval = balances ? .seconds(balanceSeconds) : nil
    self.uncleanElectionInterval = try reader.read(Keys.cluster.uncleanLeaderElectionIntervalMs)
    self.metadataLagMax = try reader.read(Keys.cluster.brokerMetadataLagMaxMs)
    self.reassignmentTargetTimeout = try reader.read(Keys.cluster.reassignmentTargetTimeoutMs)
    self.controllerSliceSize = try reader.read(Keys.cluster.maxRecordsPerStep)
    self.snapshotBytes = Int64(try reader.read(Keys.cluster.metadataLogMaxRecordBytesBetweenSnapshots))
    let snapshotInterval = try reader.read(Keys.cluster.metadataLogMaxSnapshotIntervalMs)
    self.snapshotInterval = snapshotInterval == .zero ? nil : snapshotInterval
    self.metadataRetentionBytes = try reader.limit(Keys.cluster.metadataMaxRetentionBytes).map { Int64($0) }
    self.metadataRetention = try reader.limit(Keys.cluster.metadataMaxRetentionMs).map { .milliseconds($0) }
    try self.check(nodeID, roles)
  }

  /// What contradicts what, in Kafka's words where it has some.
  private func check(_ nodeID: NodeID, _ roles: [String]) throws(ConfigError) {
    let voters = self.quorumVoters.map(\.description).joined(separator: ",")
    let isVoter = self.quorumVoters.contains { $0.node == nodeID }
    if self.isController {
      if self.isStatic, !isVoter {
        throw ConfigError(
          Keys.cluster.quorumVoters.name,
          "If process.roles contains the 'controller' role, the node id \(nodeID) must be included in the set of voters "
            + "controller.quorum.voters=\(voters)")
      }
      let isReached = self.quorumVoters.count > 1 || !self.bootstrapServers.isEmpty || !self.isBroker
      if isReached, self.controllerListeners.isEmpty {
        throw ConfigError(
          Keys.cluster.listenerNames.name,
          "controller.listener.names must contain at least one value appearing in the 'listeners' configuration when running the KRaft "
            + "controller role")
      }
    } else {
      if isVoter {
        throw ConfigError(
          Keys.cluster.quorumVoters.name,
          "If process.roles contains just the 'broker' role, the node id \(nodeID) must not be included in the set of voters "
            + "controller.quorum.voters=\(voters)")
      }
      if self.isAlone {
        throw ConfigError(
          Keys.cluster.quorumVoters.name,
          "A process with just the 'broker' role must know its controllers: controller.quorum.bootstrap.servers must contain the set of "
            + "bootstrap controllers or controller.quorum.voters must contain a parseable set of controllers")
      }
      if self.controllerListenerNames.isEmpty {
        throw ConfigError(
          Keys.cluster.listenerNames.name,
          "controller.listener.names must contain at least one value when running KRaft with just the broker role")
      }
      if let listener = self.controllerListeners.first {
        throw ConfigError(
          Keys.cluster.listenerNames.name,
          "controller.listener.names must not contain a value appearing in the 'listeners' configuration when running KRaft with just the "
            + "broker role; it contains \(listener.name)")
      }
    }
    if self.isStatic, self.joinsAutomatically {
      throw ConfigError(
        Keys.cluster.quorumAutoJoinEnable.name,
        "controller.quorum.auto.join.enable requires a dynamic quorum, but controller.quorum.voters defines a static quorum")
    }
    if self.heartbeatInterval * 2 >= self.session {
      throw ConfigError(
        Keys.cluster.brokerHeartbeatIntervalMs.name,
        "broker.heartbeat.interval.ms must be less than half of broker.session.timeout.ms, or one lost heartbeat would fence the broker: "
          + "\(self.heartbeatInterval.wholeMilliseconds) and \(self.session.wholeMilliseconds)")
    }
    if self.retryBackoff >= self.requestTimeout {
      throw ConfigError(
        Keys.cluster.quorumRetryBackoffMs.name,
        "controller.quorum.retry.backoff.ms must be less than controller.quorum.request.timeout.ms: "
          + "\(self.retryBackoff.wholeMilliseconds) and \(self.requestTimeout.wholeMilliseconds)")
    }
  }
}

/// One of `controller.quorum.voters`.
public struct QuorumVoter: Sendable, Hashable, CustomStringConvertible {
  public var node: NodeID
  public var address: HostAndPort
  public init(node: NodeID, address: HostAndPort) { (self.node, self.address) = (node, address) }
  public var description: String { "\(self.node)@\(self.address)" }
}

/// A host (IPv6 without brackets) and a port.
public struct HostAndPort: Sendable, Hashable, CustomStringConvertible {
  public var host: String
  public var port: UInt16
  public init(host: String, port: UInt16) { (self.host, self.port) = (host, port) }
  public var description: String { self.host.contains(":") ? "[\(self.host)]:\(self.port)" : "\(self.host):\(self.port)" }

  /// Nil if there is no host, or no port from 1 to 65535.
  init?(_ text: some StringProtocol) {
    // Kafka skips a scheme, as in CONTROLLER://host:port.
    let whole = String(text)
    let address = whole.firstRange(of: "://").map { whole[$0.upperBound...] } ?? whole[...]
    guard let (host, port) = splitAddress(address), !host.isEmpty, port > 0 else { return nil }
    self.init(host: host, port: port)
  }
}

extension BrokerConfigReader {
  func roles() throws(ConfigError) -> [String] {
    let roles = distinctConfigList(self.text(Keys.cluster.processRoles) ?? "")
    if roles.isEmpty {
      throw .invalid(Keys.cluster.processRoles.name, roles.joined(separator: ","), "it must be broker, controller, or both")
    }
    return roles
  }

  func quorumVoters() throws(ConfigError) -> [QuorumVoter] {
    var voters: [QuorumVoter] = []
    for element in distinctConfigList(self.text(Keys.cluster.quorumVoters) ?? "") {
      guard let at = element.firstIndex(of: "@"), let id = Int32(element[..<at]), id >= 0,
        let address = HostAndPort(element[element.index(after: at)...])
      else {
        throw .invalid(Keys.cluster.quorumVoters.name, element, "each voter must have the form id@host:port, with a port from 1 to 65535")
      }
      if voters.contains(where: { $0.node.rawValue == id }) {
        throw .invalid(Keys.cluster.quorumVoters.name, element, "node \(id) is listed twice")
      }
      if voters.contains(where: { $0.address == address }) {
        throw .invalid(Keys.cluster.quorumVoters.name, element, "two voters have the same address")
      }
      voters.append(QuorumVoter(node: NodeID(id), address: address))
    }
    return voters.sorted { $0.node < $1.node }
  }

  func bootstrapServers() throws(ConfigError) -> [HostAndPort] {
    try distinctConfigList(self.text(Keys.cluster.quorumBootstrapServers) ?? "").map { element throws(ConfigError) in
      guard let address = HostAndPort(element) else {
        throw .invalid(
          Keys.cluster.quorumBootstrapServers.name, element, "each server must have the form host:port, with a port from 1 to 65535")
      }
      return address
    }
  }
}
