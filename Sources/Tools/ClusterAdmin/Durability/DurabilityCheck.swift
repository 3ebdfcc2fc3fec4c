import ConfigCore
import KafkaClient

/// Finds the durability settings that are configured but not in effect, and the changes that put them into effect.
///
/// Most findings may be deliberate, so none of them degrades the cluster. `InternalTopicCheck` covers the internal topics.
struct DurabilityCheck {
  private typealias Settings = DurabilitySettings

  /// A running controller without a vote.
  struct Observer: Equatable {
    var id: Int32
    var directoryID: String
    var endpoints: [QuorumEndpoint]
  }

  /// In the order in which to fix them.
  private(set) var findings: [Diagnosis] = []
  private(set) var observers: [Observer] = []
  /// The replication factor that each topic with too few replicas should have, as far as there are brokers for it.
  private(set) var factors: [String: Int] = [:]
  /// The value to which the cluster's `min.insync.replicas` should be raised.
  private(set) var minISR: Int?
  let settings: DurabilitySettings
  private let state: ClusterState
  private let bootstrap: String

  init(_ state: ClusterState) {
    (self.state, self.settings, self.bootstrap) = (state, DurabilitySettings(state), ClusterText.bootstrapOption(state.source))
    // Without a controller nothing can be changed, and the metadata is not current.
    guard !state.isStale else { return }
    self.checkVoters()
    for key in Settings.keys { self.checkAgreement(of: key) }
    self.checkReplicationFactors()
    self.checkMinISR()
    if let unused = RackCheck.unusedMinimum(state) { self.findings.append(unused) }
    for key in [Settings.flush, Settings.unclean] { self.checkBrokerOverrides(of: key) }
    for key in Settings.dynamicKeys { self.checkTopicOverrides(of: key) }
  }

  private func apply(_ flags: String = "") -> String { "apus cluster durability --apply\(flags)\(self.bootstrap)" }
  private var brokerCount: Int { self.state.cluster.brokers.count }

  private mutating func add(_ kind: Diagnosis.Kind, _ problem: String, node: Int32? = nil, command: String? = nil, advice: String? = nil) {
    self.findings.append(Diagnosis(kind: kind, node: node, problem: problem, command: command, advice: advice))
  }

  // MARK: Controllers

  private mutating func checkVoters() {
    guard let quorum = try? self.state.quorum.get() else { return }
    let voters = quorum.voters.map(\.id)
    // A controller stays registered after it is gone, and a replaced disk stays listed as an observer.
    let running = quorum.observers.filter { quorum.silent($0, now: self.state.now) ?? .max < 5_000 && !voters.contains($0.id) }
    for (id, replicas) in Dictionary(grouping: running, by: \.id).sorted(by: { $0.key < $1.key }) {
      let endpoints = self.state.controllerEndpoints.filter { $0.node == id }
      let roles = self.settings.brokers[id]?[Keys.cluster.processRoles.name]?.value ?? "controller"
      guard !endpoints.isEmpty, roles.contains("controller"), self.state.loads[id]?.placement.isDecommissioning != true,
        let directory = replicas.max(by: { $0.lastFetch ?? 0 < $1.lastFetch ?? 0 })?.directoryID
      else { continue }
      self.observers.append(Observer(id: id, directoryID: directory, endpoints: endpoints))
    }
    let ids = self.observers.map(\.id)
    if !ids.isEmpty {
      let subject = ids.count == 1 ? "controller \(ids[0]) is not a voter" : "controllers \(ClusterText.list(ids)) are not voters"
      self.add(
        .notVoter, "\(subject): the quorum has only \(voters.count == 1 ? "voter" : "voters") \(ClusterText.list(voters))",
        node: ids.count == 1 ? ids[0] : nil, command: self.apply())
    } else if voters.count == 1, self.brokerCount > 1, self.settings.requested(Settings.factor).flatMap({ Int($0) }) ?? 1 > 1 {
      self.add(
        .singleVoter, "topics are replicated, but node \(voters[0]) is the only voter: the cluster stops when it does", node: voters[0],
        command: self.apply(), advice: "start two more nodes with the controller role, then make them voters")
    }
    for (id, list) in self.settings.explicit(Settings.voters).sorted(by: { $0.key < $1.key }) {
      let listed = list.split(separator: ",").compactMap { Int32($0.prefix { $0 != "@" }) }.sorted()
      guard !listed.isEmpty, listed != voters else { continue }
      self.add(
        .configMismatch,
        "\(Settings.voters) of node \(id) lists \(ClusterText.list(listed)), but the voters are \(ClusterText.list(voters))",
        node: id, advice: "in a dynamic quorum, replace it with controller.quorum.bootstrap.servers before the node's next start")
    }
  }

  // MARK: Broker configs

  private mutating func checkAgreement(of key: String) {
    let values = self.settings.configured(key)
    guard Set(values.values).count > 1, let strongest = values.values.max(by: { Settings.strength($0) < Settings.strength($1) }) else {
      return
    }
    let problem = "the nodes' files disagree on \(key): \(Settings.text(values))"
    if key == Settings.minISR || !Settings.dynamicKeys.contains(key) {
      let effect = key == Settings.factor ? "; a new topic gets the value of the node that creates it" : ""
      return self.add(.configMismatch, problem + effect, advice: "set one value in every file, and restart the nodes that you changed")
    }
    // A cluster default hides the files.
    guard Set(self.settings.effective(key).values).count > 1 else { return }
    self.add(.configMismatch, problem, command: "apus broker config --default --set \(key)=\(strongest)\(self.bootstrap)")
  }

  private mutating func checkMinISR() {
    let key = Settings.minISR
    guard let wanted = self.settings.requested(key).flatMap({ Int($0) }),
      let actual = self.settings.effective(key).values.compactMap({ Int($0) }).min(), actual < wanted
    else { return }
    let problem = "\(key) is \(actual) for the cluster, although the files ask for \(wanted): they count only when a cluster forms"
    if Set(self.settings.explicit(key).values).count > 1 {
      self.add(.minInSyncReplicas, problem, command: self.apply(), advice: "make the files agree first")
    } else if wanted > self.brokerCount {
      self.add(.minInSyncReplicas, problem, command: self.apply(), advice: "add brokers first")
    } else {
      self.minISR = wanted
      self.add(.minInSyncReplicas, problem, command: self.apply())
    }
  }

  private mutating func checkBrokerOverrides(of key: String) {
    var isClusterReported = false
    for (id, configs) in self.settings.brokers.sorted(by: { $0.key < $1.key }) {
      guard let config = configs[key], config.isDynamic, let wanted = self.settings.requested(key),
        Settings.strength(Settings.normalized(config.value)) < Settings.strength(wanted)
      else { continue }
      let isCluster = config.source == .clusterDefault
      if isCluster, isClusterReported { continue }
      isClusterReported = isClusterReported || isCluster
      self.add(
        .configOverridden,
        "the files set \(key)=\(wanted), but a dynamic config sets \(config.value) for \(isCluster ? "the cluster" : "broker \(id)")",
        node: isCluster ? nil : id, command: "apus broker config \(isCluster ? "--default" : "\(id)") --delete \(key)\(self.bootstrap)")
    }
  }

  // MARK: Topics

  private mutating func checkReplicationFactors() {
    let wanted = self.settings.requested(Settings.factor).flatMap { Int($0) } ?? 1
    if wanted > self.brokerCount {
      self.add(
        .replicationFactor, "\(Settings.factor)=\(wanted) exceeds the number of brokers (\(self.brokerCount)): topic creation fails",
        advice: "add brokers, or lower that key in every file")
    }
    let repaired = Set(self.state.internalRepairs.compactMap(\.growth?.topic))
    var (belowDefault, belowMinimum, lackingBrokers) = ([String](), [String](), [String]())
    for topic in self.state.topics where !repaired.contains(topic.name) {
      guard let actual = self.state.replicationFactor(of: topic) else { continue }
      let minimum = self.state.minInSyncReplicas[topic.name] ?? 1
      if actual < minimum {
        if minimum > self.brokerCount { lackingBrokers.append(topic.name) } else { belowMinimum.append(topic.name) }
      } else if topic.isInternal || actual >= min(wanted, self.brokerCount) {
        continue
      } else {
        belowDefault.append(topic.name)
      }
      let target = min(max(wanted, minimum), self.brokerCount)
      if target > actual { self.factors[topic.name] = target }
    }
    let effect = "fewer replicas than min.insync.replicas, so acks=all is acknowledged with fewer copies"
    for (names, problem) in [(belowDefault, "fewer replicas than \(Settings.factor)=\(wanted)"), (belowMinimum, effect)] {
      guard !names.isEmpty else { continue }
      let selection = names.count > 3 ? " --all-topics" : names.sorted().map { " --topic\($0.hasPrefix("-") ? "=" : " ")\($0)" }.joined()
      self.add(.replicationFactor, "\(Self.subject(names)) \(problem)", command: self.apply(selection))
    }
    guard !lackingBrokers.isEmpty else { return }
    self.add(
      .replicationFactor, "\(Self.subject(lackingBrokers)) \(effect)", command: self.apply(" --all-topics"), advice: "add brokers first")
  }

  private mutating func checkTopicOverrides(of key: String) {
    // A topic without an override shows the value of the broker that described it.
    guard let source = self.state.cluster.brokers.first(where: { $0.address == self.state.source })?.id ?? self.settings.brokers.keys.min(),
      let inherited = self.settings.brokers[source]?[key].map({ Settings.normalized($0.value) })
    else { return }
    let names = self.state.topics.filter { topic in
      let value = self.state.topicConfigs[topic.name]?[key].map(Settings.normalized) ?? inherited
      return !InternalTopicCheck.hasOwnMinISR(topic.name) && Settings.strength(value) < Settings.strength(inherited)
    }.map(\.name).sorted()
    guard let first = names.first else { return }
    let options = "--delete-config \(key)\(self.bootstrap)"
    self.add(
      .topicOverride, "\(Self.subject(names)) a topic config that weakens the cluster's \(key)=\(inherited)",
      command: "apus topic alter " + (first.hasPrefix("-") ? "\(options) -- \(first)" : "\(first) \(options)"),
      advice: names.count > 1 ? "unless that is intended, reset each of them" : nil)
  }

  /// Such as "topic a has" or "5 topics (a, b, c, ...) have".
  private static func subject(_ names: [String]) -> String {
    if names.count == 1 { return "topic \(names[0]) has" }
    return "\(names.count) topics (\(names.sorted().prefix(3).joined(separator: ", "))\(names.count > 3 ? ", ..." : "")) have"
  }
}

extension ClusterState {
  /// Of the partition with the fewest replicas. Replicas that are still being added do not count.
  func replicationFactor(of topic: TopicDescription) -> Int? {
    topic.partitions.map { partition in
      self.reassignments[TopicPartition(topic: topic.name, partition: partition.partition)]?.original.count ?? partition.replicas.count
    }.min()
  }

  var internalRepairs: [ClusterRepair] {
    self.internalTopics.repairs(for: self.topics, brokerCount: self.cluster.brokers.count, bootstrap: self.source)
  }
}
