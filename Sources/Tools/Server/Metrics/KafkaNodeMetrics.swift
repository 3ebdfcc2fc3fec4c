import Base
import Broker
import CommandSupport
import ConfigCore
import Controller
import Metadata
import Model
import NIOCore
import NIOPosix
import NIOServer
import Observability
import Raft
import Synchronization

/// The series of the JMX exporter that describe a whole node. `Docs/kafka-metrics.md` lists them.
final class KafkaNodeMetrics: Sendable {
  /// The sum of an Apus metric, or of its series with one label value.
  private typealias Alias = (kafka: String, apus: String, label: String?)

  /// Kafka reports some values over a recent window. Here they are the difference to an earlier scrape.
  private struct Reading: Sendable {
    var time: ContinuousClock.Instant = .now
    var requests: [String: DurationHistogram] = [:]
    /// The mean over the clients' event loops.
    var busyTime: Duration = .zero
    var metadataEnd: Int64
  }

  private static let brokerAliases: [Alias] = [
    ("server_replicamanager_leadercount", "leaders", nil), ("server_replicamanager_partitioncount", "replicas", nil),
    ("server_replicamanager_underreplicatedpartitions", "under_replicated_partitions", nil),
    ("server_replicamanager_underminisrpartitioncount", "under_min_isr_partitions", nil),
    ("server_replicamanager_offlinereplicacount", "offline_replicas", nil),
    ("server_brokertopicmetrics_replicationbytesout_total", "fetched_bytes_total", "replica"),
    ("log_logmanager_offlinelogdirectorycount", "log_directory_failed", nil),
  ]
  private static let controllerAliases: [Alias] = [
    ("controller_kafkacontroller_activecontrollercount", "active_controller", nil),
    ("controller_controllerstats_uncleanleaderelections_total", "leader_elections_total", "uncleanElection"),
    ("server_replicamanager_isrshrinks_total", "isr_changes_total", "shrink"),
    ("server_replicamanager_isrexpands_total", "isr_changes_total", "expand"),
  ]

  private let broker: Broker
  private let server: KafkaServer
  private let readings: Mutex<(older: Reading, newer: Reading)>

  init(_ broker: Broker, _ server: KafkaServer) {
    let first: Reading = Reading(metadataEnd: broker.controller.quorum.machine.log.endIndex.rawValue)
    (self.broker, self.server) = (broker, server)
    self.readings = Mutex((first, first))
  }

  func families(translating own: [MetricFamily], _ measures: BrokerMeasures) async -> [MetricFamily] {
    let (roles, machine): (ClusterConfig, RaftMachine) = (self.broker.config.cluster, self.broker.controller.quorum.machine)
    var now: Reading = Reading(busyTime: await self.busyTime(), metadataEnd: machine.log.endIndex.rawValue)
    for sample in own.first(where: { $0.name == "apus_request_duration_seconds" })?.samples ?? [] {
      if case .durations(let durations) = sample.value { now.requests[sample.labels[0].value] = durations }
    }
    let before: Reading = self.readings.withLock { [now] readings in
      if now.time - readings.newer.time >= .seconds(30) { readings = (readings.newer, now) }
      return readings.older
    }
    var families: [MetricFamily] = self.network(now, since: before) + self.raft(machine, now, since: before)
    if roles.isBroker { families += Self.translate(Self.brokerAliases, own) + self.brokerState(measures) }
    if roles.isController { families += Self.translate(Self.controllerAliases, own) + Self.cluster(self.broker.controller.image) }
    let disk: (read: Int, written: Int) = ProcessMeasures.diskByteCounts
    return families + [
      MetricFamily("kafka_server_kafkaserver_linux_disk_read_bytes", .gauge, "Bytes that the process has read from disks.", disk.read),
      MetricFamily("kafka_server_kafkaserver_linux_disk_write_bytes", .gauge, "Bytes that the process has written to disks.", disk.written),
    ]
  }

  private static func translate(_ aliases: [Alias], _ own: [MetricFamily]) -> [MetricFamily] {
    aliases.compactMap { kafka, apus, label in
      guard let source = own.first(where: { $0.name == "apus_" + apus }) else { return nil }
      var family: MetricFamily = MetricFamily("kafka_" + kafka, source.kind, "See \(source.name).")
      family.add(source.samples.filter { label == nil || $0.labels.first?.value == label }.reduce(0) { $0 + $1.number })
      return family
    }
  }

  private static func gauge(_ name: String, _ help: String, _ value: Double) -> MetricFamily {
    var family: MetricFamily = MetricFamily("kafka_" + name, .gauge, help)
    family.add(value)
    return family
  }

  private func brokerState(_ measures: BrokerMeasures) -> [MetricFamily] {
    let state: Double =
      switch self.broker.condition {
      case .waitingForQuorum, .registering: 1
      case .loadingPartitions, .catchingUp: 2
      case .serving, .fenced, .listenerClosed: 3
      case .shuttingDown: 6
      }
    let atMinimum: Int = measures.partitions.count { $0.isAtMinInSync }
    return [
      Self.gauge("server_kafkaserver_brokerstate", "1 starting, 2 recovering, 3 running, 6 shutting down.", state),
      Self.gauge("server_replicamanager_atminisrpartitioncount", "Led partitions whose ISR is at its minimum.", Double(atMinimum)),
    ]
  }

  /// As in Kafka, standby controllers report these too.
  private static func cluster(_ image: MetadataImage) -> [MetricFamily] {
    let topics: [TopicImage] = image.topicsByName
    func partitions(_ holds: (PartitionImage) -> Bool) -> Int { topics.reduce(0) { $0 + $1.partitions.count(where: holds) } }
    let counts: [(String, String, Int)] = [
      ("offlinepartitions", "Partitions without a leader.", partitions { !$0.hasLeader }),
      ("preferredreplicaimbalance", "Partitions not led by their first replica.", partitions { $0.leader != $0.assignedReplicas.first }),
      ("globaltopic", "Topics.", image.topicCount), ("globalpartition", "Partitions.", image.partitionCount),
      ("activebroker", "Unfenced brokers.", image.brokers.count { !$0.isFenced }),
      ("fencedbroker", "Fenced brokers.", image.brokers.count { $0.isFenced }),
    ]
    return counts.map { Self.gauge("controller_kafkacontroller_\($0)count", $1, Double($2)) }
  }

  private func busyTime() async -> Duration {
    var times: [Duration] = []
    for loop in self.server.dataGroup.makeIterator() {
      if let time = try? await loop.submit({ ProcessMeasures.threadCPUTime }).get() { times.append(time) }
    }
    return times.reduce(.zero, +) / max(1, times.count)
  }

  private func network(_ now: Reading, since before: Reading) -> [MetricFamily] {
    var connections: MetricFamily = .init("kafka_server_socket_server_metrics_connection_count", .gauge, "Open connections.")
    for (listener, count) in self.server.connectionCountsByListener { connections.add(Double(count), ("listener", listener)) }
    var counts: MetricFamily = .init("kafka_network_requestmetrics_requests_total", .counter, "Requests, by API.")
    var times: MetricFamily = .init("kafka_network_requestmetrics_totaltimems", .gauge, "Recent request times, in milliseconds.")
    for (api, durations) in now.requests {
      counts.add(Double(durations.count), ("request", api))
      let recent: [Int] = durations.counts(since: before.requests[api] ?? DurationHistogram())
      for (label, share) in [("0.50", 0.5), ("0.75", 0.75), ("0.95", 0.95), ("0.98", 0.98), ("0.99", 0.99), ("0.999", 0.999)] {
        times.add(DurationHistogram.quantile(share, of: recent) ?? 0, ("request", api), ("quantile", label))
      }
    }
    let idle: Double = min(1, max(0, 1 - (now.busyTime - before.busyTime) / (now.time - before.time)))
    let pools: [String] = ["network_socketserver_networkprocessor", "server_kafkarequesthandlerpool_requesthandler"]
    return [connections, counts, times]
      + pools.map { Self.gauge($0 + "avgidle_percent", "Share of time in which event loops use no CPU.", idle) }
  }

  private func raft(_ machine: RaftMachine, _ now: Reading, since before: Reading) -> [MetricFamily] {
    let rate: Double = Double(max(0, now.metadataEnd - before.metadataEnd)) / ((now.time - before.time) / .seconds(1))
    let values: [(String, String, Double)] = [
      ("current_leader", "The quorum's leader, or -1.", Double(machine.hardState.leader?.rawValue ?? -1)),
      ("current_vote", "The node voted for in this epoch, or -1.", Double(machine.hardState.votedFor?.node.rawValue ?? -1)),
      ("current_epoch", "The quorum's epoch.", Double(machine.hardState.term.rawValue)),
      ("high_watermark", "High watermark of the metadata log.", Double(machine.highWatermark.rawValue)),
      ("log_end_offset", "End offset of the metadata log.", Double(now.metadataEnd)),
      ("append_records_rate", "Metadata records appended per second, as the leader.", machine.role == .leader ? rate : 0),
      ("fetch_records_rate", "Metadata records fetched per second.", machine.role == .leader ? 0 : rate),
    ]
    var state: MetricFamily = .init("kafka_server_raftmetrics_current_state", .gauge, "Always 1; the label is the node's role.")
    let isVoter: Bool = machine.log.voters[self.broker.config.nodeID] != nil
    state.add(1, ("current_state", !isVoter ? "observer" : machine.role == .preCandidate ? "prospective" : "\(machine.role)"))
    return [state] + values.map { Self.gauge("server_raftmetrics_" + $0, $1, $2) }
  }
}
