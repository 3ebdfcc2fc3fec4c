import CommandSupport
import KafkaClient
import Metadata

/// What several requests said of a cluster at about one moment.
package struct ClusterState {
  package var cluster: ClusterDescription
  /// Or why the quorum could not be described.
  var quorum: Result<QuorumDescription, KafkaError>
  var topics: [TopicDescription] = []
  /// `min.insync.replicas` by topic; empty where the cluster did not tell.
  var minInSyncReplicas: [String: Int] = [:]
  var reassignments: [TopicPartition: Reassignment] = [:]
  /// Milliseconds since 1970.
  var now: Int64
  /// The broker whose metadata this is.
  var source: BrokerAddress?
  /// By broker: the response time at its advertised address, or why there was no response.
  package var latencies: [Int32: Duration] = [:]
  package var probeFailures: [Int32: String] = [:]
  /// Unfenced brokers that neither responded nor fetched from the active controller.
  var unreachableBrokers: [Int32] = []
  var replicationFailures: [ReplicationFailure] = []
  /// Brokers that another broker has not reached yet. The controller learns of them a moment later.
  var unverifiedBrokers: Set<Int32> = []
  var internalTopics = InternalTopicCheck()
  var loads: [Int32: BrokerLoadStatus] = [:]
  /// The nodes that responded, or fetched from the active controller during the check.
  var liveNodes: Set<Int32> = []
  package var inspections: [Int32: BrokerInspection] = [:]
  /// By topic: the values of `DurabilitySettings.dynamicKeys`, and of the keys for racks.
  var topicConfigs: [String: [String: String]] = [:]
  /// Of the registered controllers, voters or not.
  var controllerEndpoints: [QuorumEndpoint] = []
  /// By voter.
  var controllerRacks: [Int32: String] = [:]
  var selfRepair: RepairStatus?
  /// The active controller's static durability settings; nil where one is not set.
  var controllerConfigs: [String: String?] = [:]
  /// `gather` leaves this empty, because it costs a request for each share group.
  package var shareGroupWarnings: [Diagnosis] = []

  /// The running nodes that others cannot connect to, each with those others. Both are ordered by ID.
  var connectionFailures: [(node: Int32, from: [Int32])] {
    var sources: [Int32: Set<Int32>] = [:]
    for broker in self.cluster.brokers where broker.isFenced != true && !self.unreachableBrokers.contains(broker.id) {
      if let from = self.loads[broker.id]?.unreachableFrom, !from.isEmpty { sources[broker.id] = Set(from) }
    }
    if let quorum = try? self.quorum.get(), let leader = quorum.leader {
      for voter in quorum.voters where voter.isUnreachable { sources[voter.id, default: []].insert(leader) }
    }
    return sources.sorted { $0.key < $1.key }.map { ($0.key, $0.value.sorted()) }
  }

  /// Without an active controller, leaders and ISRs are only the last known ones.
  package var isStale: Bool {
    switch self.quorum {
    case .success(let quorum): quorum.leader == nil
    case .failure(let error): error.isRetriable
    }
  }
}

/// Counts, and a verdict.
package struct ClusterHealth {
  /// The exit codes of `apus cluster status`.
  package enum Verdict: Int32, Comparable {
    case healthy = 0, degraded = 1, unavailable = 2
    package static func < (a: Verdict, b: Verdict) -> Bool { a.rawValue < b.rawValue }
  }
  struct Counts: Equatable {
    var total = 0
    /// Nobody leads them.
    var offline = 0
    var underReplicated = 0
    /// Fewer replicas in sync than `min.insync.replicas`: produce with acks=all is refused.
    var underMinInSync = 0
    var notPreferred = 0
    var reassigning = 0
    /// Enough replicas in sync, but in fewer racks than `min.insync.racks`.
    var underMinRacks = 0
  }

  package private(set) var verdict = Verdict.healthy
  /// Why it is not healthy, worst first.
  var reasons: [String] { self.found.sorted { $0.verdict > $1.verdict }.map(\.text) }
  /// `fix` is set for the problems that do not go away without an operator.
  package private(set) var found: [(verdict: Verdict, text: String, fix: String?)] = []
  private(set) var repairs: [ClusterRepair] = []
  /// Full and offline log directories, and faults of tiered storage, mirrors and the registry. They are among `found` too.
  private(set) var storage: [Diagnosis] = []
  /// What is behind the other problems in `found`.
  package private(set) var causes: [Diagnosis] = []
  /// Risks that do not change the verdict: they may be deliberate, or have no effect on clients yet.
  package private(set) var warnings: [Diagnosis] = []
  /// Nil if tiered storage is off.
  package let tiering: TieringCheck?
  package let racks: RackCheck
  private(set) var counts = Counts()
  private var topicUnderMinRacks: String = ""
  private var leaderless: [TopicPartition] = []
  /// Those that are down and have a replica of a partition without a leader.
  private var awaitedBrokers: Set<Int32> = []
  /// By broker: partitions that it leads, and that it holds.
  private(set) var leaders: [Int32: Int] = [:]
  private(set) var replicas: [Int32: Int] = [:]

  /// - Parameter lagMax: how long a voter may be behind, in milliseconds, before it is called lagging.
  package init(_ state: ClusterState, lagMax: Int64) {
    let faults = FaultCheck(state)
    self.tiering = TieringCheck(state)
    self.racks = RackCheck(state, lagMax: lagMax)
    (self.storage, self.causes, self.warnings) = (faults.storage, faults.causes, faults.warnings + DurabilityCheck(state).findings)
    self.warnings += state.shareGroupWarnings + self.racks.warnings + (state.selfRepair?.warnings ?? [])
    let features: FeatureCheck = FeatureCheck(state)
    self.storage += (self.tiering?.faults ?? []) + features.faults
    self.warnings += (self.tiering?.warnings ?? []) + features.warnings
    for fault in self.storage { self.note(.degraded, fault.problem, fix: fault.remedy) }
    self.judgeQuorum(state, lagMax)
    self.judgeBrokers(state)
    self.judgeConnectivity(state)
    for topic in state.topics {
      for partition in topic.partitions { self.count(partition, of: topic.name, state) }
    }
    self.judgePartitions()
    self.repairs = state.decommissionRepairs + state.internalRepairs
    for repair in self.repairs { self.note(.degraded, repair.problem, fix: repair.command) }
  }

  private mutating func note(_ verdict: Verdict, _ text: String, fix: String? = nil) {
    self.verdict = max(self.verdict, verdict)
    self.found.append((verdict, text, fix))
  }

  private mutating func judgeQuorum(_ state: ClusterState, _ lagMax: Int64) {
    switch state.quorum {
    case .failure(let error):
      // A cluster without KRaft has no quorum to tell of.
      if error.kind == .unsupportedVersion { return }
      guard state.isStale else { return self.note(.unavailable, "cannot describe the controller quorum: \(error)") }
      self.note(
        .unavailable, "controller quorum lost: \(error)",
        fix: "start a majority of the controllers, and check that they and the brokers can reach each other")
    case .success(let quorum):
      guard quorum.leader != nil else {
        return self.note(.unavailable, "no active controller: metadata changes and leader elections are blocked")
      }
      for voter in quorum.voters where quorum.isLagging(voter, now: state.now, lagMax: lagMax) {
        let since = quorum.behind(voter, now: state.now).map { " for \(HistoryWords.duration(milliseconds: $0))" } ?? ""
        let text =
          voter.lastCaughtUp == nil
          ? "voter \(voter.id) \(voter.lastFetch == nil ? "is down or unreachable: it has not fetched from" : "is catching up with") "
            + "the active controller"
          : "voter \(voter.id) has been lagging\(since)"
        self.note(.degraded, text)
      }
    }
  }

  private mutating func judgeBrokers(_ state: ClusterState) {
    let fenced = state.cluster.brokers.filter { $0.isFenced == true }.map(\.id)
    if !fenced.isEmpty { self.note(.degraded, "fenced: \(fenced.count == 1 ? "broker" : "brokers") \(ClusterText.list(fenced))") }
    if state.cluster.brokers.allSatisfy({ $0.isFenced == true }) { self.note(.unavailable, "no broker is alive") }
    let stopping = state.cluster.brokers.filter { $0.isInControlledShutdown == true && $0.isFenced != true }.map(\.id)
    if !stopping.isEmpty {
      self.note(.degraded, "shutting down: \(stopping.count == 1 ? "broker" : "brokers") \(ClusterText.list(stopping))")
    }
    for broker in state.cluster.brokers where broker.isFenced != true {
      guard let cause = state.loads[broker.id]?.demotion else { continue }
      self.note(.degraded, "broker \(broker.id) is demoted, and may be kept out of ISRs until it recovers: \(cause)")
    }
  }

  private mutating func judgeConnectivity(_ state: ClusterState) {
    let down = state.unreachableBrokers
    if !down.isEmpty { self.note(.degraded, "unreachable: \(down.count == 1 ? "broker" : "brokers") \(ClusterText.list(down))") }
    let stranded = state.topics.reduce(0) { $0 + $1.partitions.count { $0.leader.map(down.contains) == true } }
    if stranded > 0, (try? state.quorum.get()) != nil {
      self.note(.unavailable, "\(Readable.count(stranded)) \(stranded == 1 ? "partition" : "partitions") led by an unreachable broker")
    }
    let alive = state.cluster.brokers.filter { $0.isFenced != true && !down.contains($0.id) }.map(\.id)
    if !alive.isEmpty, alive.allSatisfy({ state.probeFailures[$0] != nil }) {
      self.note(.unavailable, "no broker is reachable at its advertised address", fix: "check advertised.listeners and firewalls")
    }
    for (node, from) in state.connectionFailures {
      self.note(.degraded, "node \(node) is unreachable from \(ClusterText.nodes(from)): it leads only where no other node can")
    }
    for failure in state.replicationFailures where alive.contains(failure.leader) {
      self.note(
        .degraded, "follower \(failure.follower) cannot connect to leader \(failure.leader) (\(failure.reason)): acks=all writes can stall",
        fix: "set inter.broker.listener.name to a listener whose advertised address every broker can reach, and check firewalls")
    }
  }

  private mutating func count(_ partition: PartitionDescription, of topic: String, _ state: ClusterState) {
    self.counts.total += 1
    if let leader = partition.leader { self.leaders[leader, default: 0] += 1 } else { self.counts.offline += 1 }
    for replica in partition.replicas { self.replicas[replica, default: 0] += 1 }
    if partition.leader == nil {
      let fenced: [Int32] = state.cluster.brokers.filter { $0.isFenced == true }.map(\.id)
      self.leaderless.append(TopicPartition(topic: topic, partition: partition.partition))
      self.awaitedBrokers.formUnion(partition.replicas.filter(fenced.contains))
    }
    let reassignment = state.reassignments[TopicPartition(topic: topic, partition: partition.partition)]
    if reassignment != nil { self.counts.reassigning += 1 }
    let wanted = reassignment?.original.count ?? partition.replicas.count
    if partition.inSyncReplicas.count < wanted { self.counts.underReplicated += 1 }
    // More than there are replicas cannot be asked for.
    if let minimum = state.minInSyncReplicas[topic], partition.inSyncReplicas.count < min(minimum, wanted) {
      self.counts.underMinInSync += 1
    } else if !self.racks.layout.meetsMinimum(of: topic, partition.inSyncReplicas) {
      self.counts.underMinRacks += 1
      self.topicUnderMinRacks = topic
    }
    let preferred = self.racks.layout.leaderOrder(partition.replicas, topic: topic, partition: partition.partition).first
    if let leader = partition.leader, let preferred, leader != preferred { self.counts.notPreferred += 1 }
  }

  private mutating func judgePartitions() {
    func partitions(_ count: Int) -> String { count == 1 ? "1 partition" : "\(Readable.count(count)) partitions" }
    if self.counts.offline > 0 {
      let brokers: String = (self.awaitedBrokers.count == 1 ? "broker " : "brokers ") + ClusterText.list(self.awaitedBrokers.sorted())
      let fix: String = "bring back \(brokers); after a crash, even a replica that runs leads only once its log was compared with others"
      let election: String =
        "if \(AssignedReplicas.names(self.leaderless)) stay\(self.leaderless.count == 1 ? "s" : "") offline, run `apus storage status`, "
        + "then `apus cluster elect --unclean --all --preview`"
      self.note(.unavailable, "\(partitions(self.counts.offline)) without a leader", fix: self.awaitedBrokers.isEmpty ? election : fix)
    }
    if let count = self.tiering?.unservedCount, count > 0 {
      self.note(.unavailable, "\(partitions(count)) not served until the remote log can be read")
    }
    if self.counts.underMinInSync > 0 {
      self.note(.degraded, "\(partitions(self.counts.underMinInSync)) below min.insync.replicas: acks=all writes are rejected")
    }
    if self.counts.underMinRacks > 0 {
      self.note(
        .degraded, "\(partitions(self.counts.underMinRacks)) below min.insync.racks: acks=all writes are rejected",
        fix: "bring back a broker in another rack, or accept the risk and lower min.insync.racks; "
          + "`apus topic describe \(self.topicUnderMinRacks)` shows whether that topic has its own")
    }
    if self.counts.underReplicated > 0 { self.note(.degraded, "\(partitions(self.counts.underReplicated)) under-replicated") }
  }
}

extension QuorumDescription {
  /// What the times of replicas are counted from: the leader's clock, where it tells it.
  private func clock(_ now: Int64) -> Int64 {
    guard let leader = self.leader, let own = self.voters.first(where: { $0.id == leader })?.lastCaughtUp else { return now }
    return own
  }

  /// Records that a replica lacks; nil where that is not known.
  func lag(_ replica: QuorumReplica) -> Int64? {
    guard let leader = self.leader, let end = self.voters.first(where: { $0.id == leader })?.logEndOffset, let own = replica.logEndOffset
    else { return nil }
    return max(0, end - own)
  }

  /// Milliseconds since a replica last had all there was; nil: never, or not known.
  func behind(_ replica: QuorumReplica, now: Int64) -> Int64? { replica.lastCaughtUp.map { max(0, self.clock(now) - $0) } }

  /// Milliseconds since a replica last fetched; nil: never, or not known.
  func silent(_ replica: QuorumReplica, now: Int64) -> Int64? { replica.lastFetch.map { max(0, self.clock(now) - $0) } }

  func isLagging(_ voter: QuorumReplica, now: Int64, lagMax: Int64) -> Bool {
    if voter.id == self.leader { return false }
    // A cluster of before KIP-836 tells no times of anybody.
    if self.voters.allSatisfy({ $0.lastCaughtUp == nil }) { return voter.logEndOffset == nil }
    return self.behind(voter, now: now).map { $0 > lagMax } ?? true
  }
}
