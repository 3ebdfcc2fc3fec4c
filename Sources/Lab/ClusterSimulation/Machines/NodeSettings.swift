import Base
import Configuration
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
  /// Of a second machine with the node's ID.
  var otherHost: String?
  /// Lines at the end of the file, which take precedence.
  var overrides: [String] = []

  static let clientPort: UInt16 = 9092
  static let controllerPort: UInt16 = 9093
  static let dataDirectory = "data"

  static func host(_ id: NodeID) -> String { "node-\(id)" }

  var host: String { self.otherHost ?? Self.host(self.id) }

  /// What a node of a dynamic quorum is told at its first start.
  var clusterID: String? { self.plan.isQuorumDynamic ? KafkaUUID(high: 0xA9, low: 0x05).description : nil }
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
      return ["controller.quorum.voters=" + self.controllers.map { "\($0)@\(Self.host($0)):\(Self.controllerPort)" }.joined(separator: ",")]
    }
    let servers = self.controllers.map { "\(Self.host($0)):\(Self.controllerPort)" }.joined(separator: ",")
    return ["controller.quorum.bootstrap.servers=" + servers, "controller.quorum.auto.join.enable=\(self.plan.joinsQuorum)"]
  }

  /// What `server.properties` would hold.
  var text: String {
    let roles = self.parts.map { $0.role }.joined(separator: ",")
    let listeners = self.parts.map { $0.listener }.joined(separator: ",")
    let lines = [
      "process.roles=\(roles)",
      "node.id=\(self.id)",
      "log.dirs=\(self.plan.directories.paths.joined(separator: ","))",
      "listeners=\(listeners)",
      "controller.listener.names=CONTROLLER",
      "auto.create.topics.enable=false",
      "replica.lag.time.max.ms=\(self.plan.replicaLag)",
      "broker.heartbeat.interval.ms=\(self.plan.heartbeat)",
      "num.recovery.threads.per.data.dir=2",
      "log.flush.offset.checkpoint.interval.ms=\(self.plan.checkpointInterval * 2)",
      "log.flush.start.offset.checkpoint.interval.ms=\(self.plan.checkpointInterval * 4)",
      "replica.high.watermark.checkpoint.interval.ms=\(self.plan.checkpointInterval)",
      "log.wal.bytes=\(self.plan.writeAhead.byteCount)", "log.wal.entry.max.bytes=\(self.plan.writeAhead.entryByteCountMax)",
      "log.message.timestamp.after.max.ms=9223372036854775807",
      "offsets.topic.num.partitions=2", "group.initial.rebalance.delay.ms=100", "group.min.session.timeout.ms=1000",
      "group.consumer.session.timeout.ms=2000", "group.consumer.heartbeat.interval.ms=300",
      "transaction.state.log.num.partitions=2",
      // What coordinators write is compacted while they come and go.
      "offsets.topic.segment.bytes=6000", "transaction.state.log.segment.bytes=6000", "log.cleaner.backoff.ms=700",
      "log.cleaner.min.cleanable.ratio=0.2", "log.cleaner.dedupe.buffer.size=1048576",
      // And what clients write is sealed while they read it.
      "segment.zstd.frame.bytes=1024", "segment.zstd.lag.ms=1000", "segment.cache.bytes=4096",
      // And all of it is read again, to see whether it is what was written.
      "log.scrub.interval.ms=7000",
      "metadata.log.max.record.bytes.between.snapshots=\(self.plan.snapshotBytes)",
      "controller.max.records.per.step=\(self.plan.sliceSize)",
    ]
    let security = self.plan.isSecured ? SimulatedLogin.settings : []
    let conditions: [String] = security + LeaderPolicyCheck.settings(self.plan)
    return (lines + self.quorum + self.plan.upkeep + conditions + self.overrides).joined(separator: "\n") + "\n"
  }

  func parse() throws(StaticConfigError) -> StaticConfig { try StaticConfig(file: (name: "server.properties", text: self.text)) }
}
