import ConfigCore
import Model

/// Plans the changes of one decision: what a partition's topic is configured to is looked up once for each topic.
struct PartitionPlanner {
  private let state: ControllerMachine
  private let keepsEligible: Bool
  private let comparesLogs: Bool
  /// Which brokers may lead; `init` takes the registrations for it.
  var mayLead: (NodeID) -> Bool
  /// A topic's `min.insync.replicas` and `min.insync.racks` where they are about to change.
  var minOverride: ((TopicImage) -> (replicas: Int, racks: Int))?
  private let rackDefaults: RackDefaults
  private let newDirectory: (NodeID) -> KafkaUUID
  /// Partitions come topic by topic.
  private var lastRules: TopicRules?
  /// The rules of a topic without configs of its own.
  private var defaultRules: TopicRules?

  struct TopicRules {
    var topic: TopicImage
    var minInSyncReplicas: Int
    var allowsUnclean: Bool
    var racks: RackRules = RackRules()
  }

  init(_ state: ControllerMachine) {
    self.state = state
    self.keepsEligible = state.keepsEligible
    self.comparesLogs = ComparisonRule(state).applies
    self.rackDefaults = RackDefaults(state)
    let brokers = state.image.brokers
    self.mayLead = { brokers.isActive($0) }
    self.newDirectory = { brokers.onlyDirectory(of: $0) }
  }

  mutating func rules(_ id: KafkaUUID) -> TopicRules? {
    if let known = self.lastRules, known.topic.id == id { return known }
    guard let topic = self.state.image.topic(id) else { return nil }
    let configs = self.state.image.configs(of: .topic(topic.name))
    let isDefault = configs[ControllerConfig.minInSyncReplicas] == nil && configs[ControllerConfig.uncleanLeaderElection] == nil
    var rules =
      (isDefault ? self.defaultRules : nil)
      ?? TopicRules(
        topic: topic, minInSyncReplicas: self.state.minInSyncReplicas(of: topic),
        allowsUnclean: self.state.allowsUncleanElection(of: topic))
    if isDefault { self.defaultRules = rules }
    rules.topic = topic
    rules.racks = self.rackDefaults.rules(of: topic.name, configs)
    if let minimum = self.minOverride?(topic) { (rules.minInSyncReplicas, rules.racks.minimum) = minimum }
    self.lastRules = rules
    return rules
  }

  func hasOnline(_ directory: KafkaUUID, _ broker: NodeID) -> Bool { self.state.image.hasOnline(directory, broker) }

  /// Nil if there is no such partition.
  ///
  /// - Parameter move: where a replica lies from now on.
  mutating func plan(
    _ id: TopicIDPartition, _ reason: PartitionChangeReason, move: (node: NodeID, directory: KafkaUUID)? = nil
  ) -> PartitionPlan? {
    guard let rules = self.rules(id.topicID), let partition = rules.topic[id.partition] else { return nil }
    let (brokers, isThere) = (self.state.image.brokers, self.mayLead)
    var plan = PartitionPlan(
      partition, reason: reason, minInSyncReplicas: rules.minInSyncReplicas, keepsEligible: self.keepsEligible,
      mayLead: { node in
        let directory = move.flatMap { $0.node == node ? $0.directory : nil } ?? partition.directory(of: node)
        return isThere(node) && directory.isAmong(brokers.logDirectories(of: node))
      },
      newDirectory: self.newDirectory)
    plan.mutant = self.state.mutant
    plan.comparesLogs = self.comparesLogs
    (plan.racks, plan.number) = (rules.racks, id.partition)
    plan.restrictions = self.state.image.restrictions
    if partition.isReassigning {
      plan.highestMinimum = self.state.sessions.minimums.highest(of: plan, topic: rules.topic.name, in: self.state.image)
    }
    return plan
  }

  /// What becomes of `partitions` when a broker leaves their ISR. `isUnclean`: it leaves the ELR too.
  mutating func remove(
    _ broker: NodeID, from partitions: [TopicIDPartition], _ reason: PartitionChangeReason, isUnclean: Bool = false
  ) -> [MetadataChange] {
    self.remove([broker], from: partitions, reason, unclean: isUnclean ? broker : nil)
  }

  /// The same for several that leave together, so that none is left with a partition by the others.
  mutating func remove(
    _ brokers: [NodeID], from partitions: [TopicIDPartition], _ reason: PartitionChangeReason, unclean: NodeID? = nil,
    unconfirmed: NodeID? = nil
  ) -> [MetadataChange] {
    let isThere = self.mayLead
    self.mayLead = { !brokers.contains($0) && isThere($0) }
    defer { self.mayLead = isThere }
    var records: [MetadataChange] = []
    records.reserveCapacity(partitions.count)
    for id in partitions {
      guard var plan = self.plan(id, reason) else { continue }
      if let unclean { plan.uncleanReplica = unclean }
      plan.unconfirmedReplica = unconfirmed
      if !mutates(self.state.mutant, .fencedStaysInSync) { plan.inSyncReplicas.removeAll { brokers.contains($0) } }
      if let change = plan.change() { records.append(.partitionChange(id, change)) }
    }
    return records
  }
}

extension ControllerMachine {
  /// `min.insync.replicas` of the topic as the controller sees it: the topic's own value, else the cluster's.
  func minInSyncReplicas(of topic: TopicImage) -> Int { self.minInSyncReplicas(override: self.image.configs(of: .topic(topic.name))) }

  func minInSyncReplicas(override: ConfigValues) -> Int {
    let text = override[ControllerConfig.minInSyncReplicas] ?? self.layers.value(ControllerConfig.minInSyncReplicas)
    return max(1, text.flatMap { Int(trimmed($0)) } ?? 1)
  }

  func allowsUncleanElection(of topic: TopicImage) -> Bool {
    let name = ControllerConfig.uncleanLeaderElection
    let text = self.image.configs(of: .topic(topic.name))[name] ?? self.layers.value(name)
    return text.map { trimmed($0).lowercased() } == "true"
  }
}

extension MetadataImage {
  /// Whether the broker can reach what it keeps in the directory. Where it is not known which one that is, it is taken to be fine.
  public func hasOnline(_ directory: KafkaUUID, _ broker: NodeID) -> Bool {
    directory.isAmong(self.brokers.logDirectories(of: broker))
  }
}
