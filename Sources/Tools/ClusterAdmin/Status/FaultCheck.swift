import CommandSupport
import ConfigCore
import KafkaClient
import Metadata
import Wire

/// Finds the faults behind fenced brokers and under-replicated partitions, and those that have no such symptom yet.
struct FaultCheck {
  /// A broker fetches metadata several times in this many milliseconds.
  private static let silenceMax: Int64 = 2_000
  private static let latencyMicrosMax: Int64 = 80_000
  private static let clockSkewMax: Int64 = 5_000
  /// A rejected certificate or login looks like a broken network from here.
  private static let securityHint: String = "; with TLS or SASL, first look for 'cannot authenticate' in the nodes' logs"

  /// Full and offline log directories. Each degrades the cluster.
  private(set) var storage: [Diagnosis] = []
  /// Why brokers are fenced, unreachable, demoted or out of sync.
  private(set) var causes: [Diagnosis] = []
  private(set) var warnings: [Diagnosis] = []
  private let state: ClusterState

  init(_ state: ClusterState) {
    self.state = state
    for broker in state.cluster.brokers {
      self.checkDirectories(of: broker.id)
      if broker.isFenced == true || state.unreachableBrokers.contains(broker.id) {
        if let cause = self.cause(ofAbsent: broker) { self.causes.append(cause) }
      } else {
        self.checkLatencies(of: broker.id)
      }
    }
    self.checkLinks()
    if state.isStale { self.checkElection() } else { self.checkReplicas() }
    self.checkClocks()
  }

  private mutating func checkDirectories(of id: Int32) {
    if let held = self.state.inspections[id]?.heldReplicas, let first = held.first {
      let more = held.count > 1 ? " and \(held.count - 1) more replicas" : ""
      self.causes.append(
        Diagnosis(
          kind: .replicasOffline, node: id, problem: "broker \(id) keeps \(first.partition)\(more) offline: \(first.reason)",
          advice: "run `apus storage status \(id)`"))
    }
    for directory in self.state.inspections[id]?.directories ?? [] {
      let subject = "log directory \(directory.path) of broker \(id)"
      let free = "\(Readable.bytes(max(0, directory.usableByteCount))) of \(Readable.bytes(max(0, directory.totalByteCount))) free"
      let advice = "free or add disk space there, or lower the retention of the largest topics; `apus broker log-dirs` shows their sizes"
      if directory.isOffline {
        self.storage.append(
          Diagnosis(
            kind: .directoryOffline, node: id, problem: "\(subject) is offline: its disk has failed or is not mounted",
            advice: "run `apus storage status \(id)`; mount, repair or replace the disk, and restart the broker"))
      } else if directory.isFull {
        let problem = "\(subject) is full (\(free)): it accepts no records"
        self.storage.append(Diagnosis(kind: .diskFull, node: id, problem: problem, advice: advice))
      } else if directory.isAlmostFull {
        self.warnings.append(Diagnosis(kind: .diskAlmostFull, node: id, problem: "\(subject) is almost full (\(free))", advice: advice))
      }
    }
  }

  private func cause(ofAbsent broker: BrokerDescription) -> Diagnosis? {
    guard let inspection = self.state.inspections[broker.id] else { return nil }
    func cause(_ kind: Diagnosis.Kind, _ problem: String, _ advice: String) -> Diagnosis {
      Diagnosis(kind: kind, node: broker.id, problem: "broker \(broker.id) \(problem)", advice: advice)
    }
    if let failure = inspection.failure, !self.state.liveNodes.contains(broker.id) {
      if failure.isConnectionRefused {
        return cause(
          .notRunning, "is not running: \(broker.address) refuses connections", "start it; the end of its log says why it stopped")
      }
      return cause(
        .unresponsive, "does not respond at \(broker.address): its process is frozen, or its machine is down or cut off from the network",
        "check the machine, the process and the network")
    }
    if self.state.loads[broker.id]?.report.hasLateMetadata == true {
      return cause(
        .lateMetadata, "is fenced because its metadata stays behind that of the other brokers, although its heartbeats arrive",
        "check the disk of its metadata log, its CPU time, and its connection to the active controller")
    }
    guard let quorum = try? self.state.quorum.get(), let leader = quorum.leader else { return nil }
    let silence = (quorum.voters + quorum.observers).filter { $0.id == broker.id }.compactMap { quorum.silent($0, now: self.state.now) }
    if broker.id != leader, silence.allSatisfy({ $0 > Self.silenceMax }) {
      return cause(
        .noControllerContact, "is running, but has no contact with the active controller, node \(leader)",
        "check the network and firewalls between nodes \(broker.id) and \(leader)" + Self.securityHint)
    }
    return cause(
      .notReady, "is running but fenced: it is starting or stopping, or its heartbeats are late",
      "see its log, and /readyz on its HTTP port")
  }

  private mutating func checkLatencies(of id: Int32) {
    guard let load = self.state.loads[id] else { return }
    let paths = self.state.inspections[id]?.directories.map(\.path) ?? []
    let disk = "a slow disk\(paths.count == 1 ? " under \(paths[0])" : ""): a sync takes"
    let network = "a slow or lossy network: round trips to other brokers are delayed by"
    let signals: [(signal: MoveCause.Signal, kind: Diagnosis.Kind, problem: String, advice: String)] = [
      (.sync, .slowDisk, disk, "check the disk, and what else writes to it"),
      (.replication, .slowNetwork, network, "check its link for congestion and packet loss"),
      (.request, .slowCPU, "too little CPU time: requests wait", "check its CPU limit and the machine's load"),
    ]
    for item in signals {
      let demotion = load.demotion?.signal == item.signal ? load.demotion : nil
      guard demotion != nil || self.isSlow(load, item.signal) else { continue }
      let latency = HistoryWords.duration(milliseconds: (demotion?.measured ?? load.micros(item.signal)) / 1000)
      let found = Diagnosis(kind: item.kind, node: id, problem: "broker \(id) has \(item.problem) \(latency)", advice: item.advice)
      if demotion == nil { self.warnings.append(found) } else { self.causes.append(found) }
    }
  }

  /// The controller demotes no broker of a small cluster, and none while most are slow. A slow peer or a starved CPU lengthens round
  /// trips too, so a network is blamed only if it stands out.
  private func isSlow(_ load: BrokerLoadStatus, _ signal: MoveCause.Signal) -> Bool {
    let micros = load.micros(signal)
    guard micros >= Self.latencyMicrosMax else { return false }
    guard signal == .replication else { return true }
    let peers = self.state.loads.values.filter { $0.report.brokerId != load.report.brokerId }.map { $0.micros(signal) }
    return micros > 3 * (peers + [load.micros(.request)]).reduce(0, max)
  }

  /// An idle partition keeps its ISR although its follower cannot connect.
  private mutating func checkLinks() {
    let serving = self.state.cluster.brokers.filter { $0.isFenced != true && self.state.liveNodes.contains($0.id) }.map(\.id)
    let failures = self.state.connectionFailures
    var links = self.state.replicationFailures.map { [$0.follower, $0.leader] }.filter { link in !failures.contains { $0.node == link[1] } }
    for (node, from) in failures {
      let mutual = from.filter { other in failures.contains { $0.node == other && $0.from.contains(node) } }
      links += mutual.map { [$0, node] }
      guard mutual != from else { continue }
      self.causes.append(
        Diagnosis(
          kind: .notReachable, node: node, problem: "node \(node) is running, but \(ClusterText.nodes(from)) cannot connect to it",
          advice: "if it has a new address, wait until DNS returns that; otherwise check its advertised listeners and firewalls"
            + Self.securityHint))
    }
    let pairs = Set(links.map { $0.sorted() }).filter { $0.allSatisfy(serving.contains) }
    for pair in pairs.sorted(by: { $0.lexicographicallyPrecedes($1) }) {
      self.causes.append(
        Diagnosis(
          kind: .noPeerContact, problem: "brokers \(pair[0]) and \(pair[1]) are running, but a connection between them fails",
          advice: "check the network and firewalls between them, and the addresses of their inter-broker listeners" + Self.securityHint))
    }
  }

  /// Explains the missing replicas of brokers that have no other known fault.
  private mutating func checkReplicas() {
    let explained = Set((self.storage + self.causes).compactMap(\.node))
    let serving = self.state.cluster.brokers.filter { $0.isFenced != true && $0.isInControlledShutdown != true }.map(\.id)
    let suspects = Set(serving).subtracting(explained).subtracting(self.state.unreachableBrokers)
    var offline: [Int32: Int] = [:]
    var leaders: [Int32: Set<Int32>] = [:]
    for topic in self.state.topics {
      for partition in topic.partitions {
        for replica in partition.replicas where suspects.contains(replica) && !partition.inSyncReplicas.contains(replica) {
          let id = TopicPartition(topic: topic.name, partition: partition.partition)
          if partition.offlineReplicas.contains(replica) {
            offline[replica, default: 0] += 1
          } else if let leader = partition.leader, self.state.reassignments[id]?.adding.contains(replica) != true {
            leaders[replica, default: []].insert(leader)
          }
        }
      }
    }
    for (id, count) in offline.sorted(by: { $0.key < $1.key }) {
      self.causes.append(
        Diagnosis(
          kind: .replicasOffline, node: id, problem: "broker \(id) is running, but cannot open \(count) of its replicas",
          advice: "run `apus storage status \(id)`, and look for \"partition offline\" in its log"))
    }
    for (id, set) in leaders.sorted(by: { $0.key < $1.key }) {
      let names = "\(set.count == 1 ? "leader" : "leaders") \(ClusterText.list(set.sorted()))"
      self.causes.append(
        Diagnosis(
          kind: .outOfSync, node: id,
          problem: "broker \(id) is running, but lags behind \(names): it is catching up, or the network between them is slow or blocked",
          advice: "if this lasts, check the network between these brokers"))
    }
  }

  private mutating func checkElection() {
    let controllers = self.state.inspections.filter {
      $0.value.configs?[Keys.cluster.processRoles.name]?.value.contains("controller") == true
    }.keys
    guard controllers.count > 1, self.state.inspections.values.allSatisfy({ $0.failure == nil }) else { return }
    self.causes.append(
      Diagnosis(
        kind: .noControllerContact, problem: "controllers \(ClusterText.list(controllers.sorted())) are running, but elect no leader",
        advice: "check the network and firewalls between their controller listeners, and that the other voters are running"
          + Self.securityHint))
  }

  /// The median clock counts as right. With fewer than three brokers, this machine's clock is one of the candidates.
  private mutating func checkClocks() {
    let offsets = self.state.inspections.compactMapValues(\.clockOffset)
    let candidates = (Array(offsets.values) + (offsets.count < 3 ? [0] : [])).sorted()
    let middle = [candidates[(candidates.count - 1) / 2], candidates[candidates.count / 2]]
    let reference = abs(middle[0]) <= abs(middle[1]) ? middle[0] : middle[1]
    for (id, offset) in offsets.sorted(by: { $0.key < $1.key }) where abs(offset - reference) > Self.clockSkewMax {
      // Rounded to seconds, so that 599.999 s is not shown as 9 min.
      let skew = HistoryWords.duration(milliseconds: (abs(offset - reference) + 500) / 1000 * 1000)
      let direction = (offset > reference ? "ahead of" : "behind") + (offsets.count == 1 ? " this machine's" : " the others")
      self.warnings.append(
        Diagnosis(
          kind: .clockSkew, node: id, problem: "the clock of broker \(id) is \(skew) \(direction): timestamps and retention are affected",
          advice: "run a time service there, such as chrony or systemd-timesyncd"))
    }
  }
}

extension KafkaError {
  fileprivate var isConnectionRefused: Bool { self.kind == .connection && self.message.lowercased().contains("connection refused") }
}

extension BrokerLoadStatus {
  fileprivate func micros(_ signal: MoveCause.Signal) -> Int64 {
    signal == .sync ? self.report.syncMicros : signal == .request ? self.report.requestMicros : self.report.replicationMicros
  }
}
