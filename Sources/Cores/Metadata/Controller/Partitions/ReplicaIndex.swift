import Model

/// Where each broker stands in the cluster's partitions, kept up by `replay`, so that a broker's fencing looks at its partitions only.
///
/// Everything is listed in the order of the partitions, which is the same on every node.
public struct ReplicaIndex: Sendable, Equatable {
  private var inSync: PartitionsByBroker = PartitionsByBroker()
  private var eligible: PartitionsByBroker = PartitionsByBroker()
  private var led: PartitionsByBroker = PartitionsByBroker()
  private var assigned: PartitionsByBroker = PartitionsByBroker()
  private var removing: PartitionsByBroker = PartitionsByBroker()
  private var reclaimable: PartitionsByBroker = PartitionsByBroker()
  /// Nobody leads them.
  public private(set) var leaderless: PartitionSet = []
  public private(set) var reassigning: PartitionSet = []
  /// Somebody leads them, but not the preferred leader.
  private(set) var imbalanced: PartitionSet = []
  /// They have an ELR or suspect replicas.
  private(set) var partitionsWithEligible: PartitionSet = []
  private(set) var ledWithSuspects: PartitionSet = []
  private(set) var partitionsWithLastKnown: PartitionSet = []
  /// Those of `leaderless` that have unconfirmed replicas.
  private(set) var awaitingComparison: PartitionSet = []

  init() {}

  init(_ image: MetadataImage) {
    for topic in image.topicsByName {
      for (index, partition) in topic.partitions.enumerated() {
        self.replace(nil, by: partition, TopicIDPartition(topic.id, PartitionID(Int32(index))))
      }
    }
  }

  // MARK: Lookups, in constant time

  /// For a `PartitionScan`: the partitions that the brokers lead, one set for each broker, and then those that they are in sync for.
  func leadersFirst(_ brokers: [NodeID]) -> [PartitionSet] { brokers.map { self.led[$0] } + brokers.map { self.inSync[$0] } }
  func eligible(_ broker: NodeID) -> PartitionSet { self.eligible[broker] }
  func assigned(_ broker: NodeID) -> PartitionSet { self.assigned[broker] }
  /// Those of `imbalanced` whose preferred leader is this broker and is in the ISR.
  func reclaimable(_ broker: NodeID) -> PartitionSet { self.reclaimable[broker] }
  func led(_ broker: NodeID) -> PartitionSet { self.led[broker] }
  func scanOfLed(by brokers: [BrokerRegistration]) -> PartitionScan {
    PartitionScan(brokers.map { self.led[$0.nodeID] }, areDisjoint: true)
  }
  /// The brokers with replicas, registered or not, in order.
  var hosts: [NodeID] { self.assigned.brokers }
  /// Whether a reassignment takes replicas from the broker.
  func losesReplicas(_ broker: NodeID) -> Bool { self.removing[broker].count > 0 }

  public func ledCount(_ broker: NodeID) -> Int { self.led[broker].count }
  public func inSyncCount(_ broker: NodeID) -> Int { self.inSync[broker].count }
  public func assignedCount(_ broker: NodeID) -> Int { self.assigned[broker].count }
  public var leaderlessCount: Int { self.leaderless.count }
  public var imbalancedCount: Int { self.imbalanced.count }

  // MARK: Upkeep

  /// `old` is nil for a new partition, `new` for one that is gone.
  mutating func replace(_ old: PartitionImage?, by new: PartitionImage?, _ id: TopicIDPartition) {
    self.inSync.move(id, from: old?.inSyncReplicas ?? [], to: new?.inSyncReplicas ?? [])
    self.eligible.move(id, from: old?.eligibleLeaderReplicas ?? [], to: new?.eligibleLeaderReplicas ?? [])
    self.assigned.move(id, from: old?.assignedReplicas ?? [], to: new?.assignedReplicas ?? [])
    self.removing.move(id, from: old?.removingReplicas ?? [], to: new?.removingReplicas ?? [])
    let (was, now) = (old.map(Traits.init) ?? Traits(), new.map(Traits.init) ?? Traits())
    self.led.move(id, from: was.leader, to: now.leader)
    self.reclaimable.move(id, from: was.claimant, to: now.claimant)
    Self.set(id, was.isLeaderless, now.isLeaderless, in: &self.leaderless)
    Self.set(id, was.isReassigning, now.isReassigning, in: &self.reassigning)
    Self.set(id, was.isImbalanced, now.isImbalanced, in: &self.imbalanced)
    Self.set(id, was.hasEligible, now.hasEligible, in: &self.partitionsWithEligible)
    Self.set(id, was.isLedWithSuspects, now.isLedWithSuspects, in: &self.ledWithSuspects)
    Self.set(id, was.hasLastKnown, now.hasLastKnown, in: &self.partitionsWithLastKnown)
    Self.set(id, was.awaitsComparison, now.awaitsComparison, in: &self.awaitingComparison)
  }

  /// A topic with more partitions than there are brokers is cut out of every set, so that its size hardly matters.
  mutating func remove(_ topic: TopicImage) {
    guard topic.partitions.count > self.assigned.brokerCount else {
      for (number, partition) in topic.partitions.enumerated() {
        self.replace(partition, by: nil, TopicIDPartition(topic.id, PartitionID(Int32(number))))
      }
      return
    }
    for sets in [\Self.inSync, \.eligible, \.led, \.assigned, \.removing, \.reclaimable] as [WritableKeyPath<Self, PartitionsByBroker>] {
      self[keyPath: sets].removeTopic(topic.id)
    }
    for set in [\Self.leaderless, \.reassigning, \.imbalanced, \.partitionsWithEligible, \.partitionsWithLastKnown, \.awaitingComparison] {
      self[keyPath: set].removeTopic(topic.id)
    }
    self.ledWithSuspects.removeTopic(topic.id)
  }

  private static func set(_ id: TopicIDPartition, _ wasMember: Bool, _ isMember: Bool, in set: inout PartitionSet) {
    if wasMember == isMember { return }
    if isMember { set.insert(id) } else { set.remove(id) }
  }

  /// The sets that a partition is in, besides those of its replica lists.
  private struct Traits {
    var leader: NodeID = .none
    var claimant: NodeID = .none
    var isLeaderless: Bool = false
    var isReassigning: Bool = false
    var isImbalanced: Bool = false
    var hasEligible: Bool = false
    var isLedWithSuspects: Bool = false
    var hasLastKnown: Bool = false
    var awaitsComparison: Bool = false

    init() {}

    init(_ partition: PartitionImage) {
      (self.leader, self.isLeaderless, self.isReassigning) = (partition.leader, !partition.hasLeader, partition.isReassigning)
      self.isImbalanced = partition.hasLeader && !partition.hasPreferredLeader
      if self.isImbalanced, partition.inSyncReplicas.contains(partition.preferredLeader) { self.claimant = partition.preferredLeader }
      self.hasEligible = !partition.eligibleLeaderReplicas.isEmpty || !partition.suspectReplicas.isEmpty
      self.isLedWithSuspects = partition.hasLeader && !partition.suspectReplicas.isEmpty
      self.hasLastKnown = !partition.lastKnownEligibleLeaderReplicas.isEmpty
      self.awaitsComparison = self.isLeaderless && !(partition.unconfirmedReplicas.isEmpty && partition.awaitedReplicas.isEmpty)
    }
  }
}

/// A set of partitions for each broker.
private struct PartitionsByBroker: Sendable, Equatable {
  /// None is empty.
  private var sets: [NodeID: PartitionSet] = [:]

  var brokerCount: Int { self.sets.count }
  var brokers: [NodeID] { self.sets.keys.sorted() }
  subscript(broker: NodeID) -> PartitionSet { self.sets[broker] ?? [] }

  mutating func move(_ id: TopicIDPartition, from old: [NodeID], to new: [NodeID]) {
    if old == new { return }
    for node in old where !new.contains(node) { self.move(id, from: node, to: .none) }
    for node in new where !old.contains(node) { self.move(id, from: .none, to: node) }
  }

  mutating func move(_ id: TopicIDPartition, from old: NodeID, to new: NodeID) {
    if old == new { return }
    if old != .none, let place = self.sets.index(forKey: old) {
      self.sets.values[place].remove(id)
      if self.sets.values[place].count == 0 { self.sets[old] = nil }
    }
    if new != .none { self.sets[new, default: []].insert(id) }
  }

  mutating func removeTopic(_ topic: KafkaUUID) {
    for broker in self.sets.keys.sorted() {
      self.sets[broker]?.removeTopic(topic)
      if self.sets[broker]?.count == 0 { self.sets[broker] = nil }
    }
  }
}
