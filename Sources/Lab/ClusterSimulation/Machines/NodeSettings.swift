import Base
import ConfigCore
import ElectionLab
import LogCore
import Model

/// A node's configuration, in the form that it is started with in production.
struct NodeSettings: Sendable {
  let id: NodeID
  /// In order.
  let controllers: [NodeID]
  let isBroker: Bool
  let plan: SimulationPlan
  /// A deliberate bug.
  let mutant: String?
  /// Who elects the controller in the place of its own votes.
  var elector: Contender?
  /// Nil without the `floating-addresses` condition.
  var subnet: SimSubnet?
  /// Shared by the nodes of a cluster.
  var disturbances: Disturbances = Disturbances()
  /// Nil without the `changes` condition.
  var changeCheck: ChangeCheck?
  /// Of a second machine with the node's ID.
  var otherHost: String?
  /// Lines at the end of the file, which take precedence.
  var overrides: [String] = []

  static let clientPort: UInt16 = 9092
  static let controllerPort: UInt16 = 9093
  static let dataDirectory = "data"

  static func host(_ id: NodeID) -> String { "node-\(id)" }

  var host: String { self.otherHost ?? self.host(of: self.id) }

  private func host(of id: NodeID) -> String { self.plan.site.map { "\($0.name)-\(id)" } ?? Self.host(id) }

  /// What a node of a dynamic quorum is told at its first start.
  var clusterID: String? { self.plan.isQuorumDynamic ? KafkaUUID(high: 0xA9, low: 0x05).description : self.plan.site?.clusterID }
  /// Whether a dynamic quorum begins with this node.
  var isFirst: Bool { self.plan.isQuorumDynamic && self.id == self.controllers.first }

  /// What the node is, and where it listens as that.
  private var parts: [(role: String, listener: String)] {
    var parts: [(role: String, listener: String)] = []
    if self.isBroker { parts.append(("broker", "PLAINTEXT://\(self.host):\(Self.clientPort)")) }
    if self.controllers.contains(self.id) { parts.append(("controller", "CONTROLLER://\(self.host):\(Self.controllerPort)")) }
    return parts
  }

  private var quorum: [String] {
    if !self.plan.isQuorumDynamic {
      let voters = self.controllers.map { "\($0)@\(self.host(of: $0)):\(Self.controllerPort)" }.joined(separator: ",")
      return [Keys.cluster.quorumVoters.line(voters)]
    }
    let servers = self.controllers.map { "\(self.host(of: $0)):\(Self.controllerPort)" }.joined(separator: ",")
    return [Keys.cluster.quorumBootstrapServers.line(servers), Keys.cluster.quorumAutoJoinEnable.line(self.plan.joinsQuorum)]
  }

  /// What `server.properties` would hold.
  var text: String {
    let roles = self.parts.map { $0.role }.joined(separator: ",")
    var listeners = self.parts.map { $0.listener }.joined(separator: ",")
    let floating: [String] = self.isBroker ? self.subnet?.settings(of: self.id) ?? [] : []
    if !floating.isEmpty { listeners += ",\(SimSubnet.listener)://\(SimSubnet.ip(of: self.id)):\(SimSubnet.port)" }
    let lines: [String] = [
      Keys.cluster.processRoles.line(roles),
      Keys.node.id.line(self.id),
      Keys.node.logDirs.line(self.plan.directories.paths.joined(separator: ",")),
      Keys.network.listeners.line(listeners),
      Keys.cluster.listenerNames.line("CONTROLLER"),
      Keys.requests.autoCreateTopicsEnable.line(false),
      Keys.replication.lagTimeMaxMs.line(self.plan.replicaLag),
      Keys.replication.numReplicaFetchers.line(self.plan.fetcherCount),
      Keys.cluster.brokerHeartbeatIntervalMs.line(self.plan.heartbeat),
      Keys.log.numRecoveryThreadsPerDataDir.line(2),
      Keys.log.flushOffsetCheckpointIntervalMs.line(self.plan.checkpointInterval * 2),
      Keys.log.flushStartOffsetCheckpointIntervalMs.line(self.plan.checkpointInterval * 4),
      Keys.log.replicaHighWatermarkCheckpointIntervalMs.line(self.plan.checkpointInterval),
      Keys.log.walBytes.line(self.plan.writeAhead.byteCount),
      Keys.log.walEntryMaxBytes.line(self.plan.writeAhead.entryByteCountMax),
      Keys.topic.messageTimestampAfterMaxMs.brokerLine(Int64.max),
      Keys.groups.offsetsTopicNumPartitions.line(2),
      Keys.groups.initialRebalanceDelayMs.line(100),
      Keys.groups.minSessionTimeoutMs.line(1000),
      Keys.groups.consumerSessionTimeoutMs.line(2000),
      Keys.groups.consumerHeartbeatIntervalMs.line(300),
      Keys.transactions.stateLogNumPartitions.line(2),
      // What coordinators write is compacted while they come and go.
      Keys.groups.offsetsTopicSegmentBytes.line(6000),
      Keys.transactions.stateLogSegmentBytes.line(6000),
      Keys.log.cleanerBackoffMs.line(700),
      Keys.topic.minCleanableDirtyRatio.brokerLine("0.2"),
      Keys.log.cleanerDedupeBufferSize.line(1_048_576),
      // And what clients write is sealed while they read it.
      Keys.topic.segmentZstdFrameBytes.brokerLine(1024),
      Keys.topic.segmentZstdLagMs.brokerLine(1000),
      Keys.log.segmentCacheBytes.line(4096),
      // And all of it is read again, to see whether it is what was written.
      Keys.log.scrubIntervalMs.line(7000),
      Keys.cluster.metadataLogMaxRecordBytesBetweenSnapshots.line(self.plan.snapshotBytes),
      Keys.cluster.maxRecordsPerStep.line(self.plan.sliceSize),
    ]
    let security = (self.plan.isSecured ? SimulatedLogin.settings : []) + (self.plan.hasTokens ? TokenWorkload.settings : [])
    var fetches: [String] = []
    if self.plan.hasSmallFetches {
      fetches = [Keys.replication.fetchMaxBytes.line(2048), Keys.replication.fetchReadAheadBytes.line(16_384)]
    }
    if self.plan.nodeWithoutReadAhead == self.id { fetches = [Keys.replication.fetchReadAheadBytes.line(0)] }
    let racks: [String] = self.plan.racks?.settings(of: self.id) ?? []
    let conditions: [String] = floating + fetches + security + LeaderPolicyCheck.settings(self.plan) + racks
    return (lines + self.quorum + self.plan.upkeep + conditions + self.overrides).joined(separator: "\n") + "\n"
  }

  func parse() throws(StaticConfigError) -> StaticConfig { try StaticConfig(file: (name: "server.properties", text: self.text)) }
}
