import Base
import Model

/// Spreads the replicas of new partitions over racks and brokers, as Kafka's striped placer does.
///
/// - The leaders of consecutive partitions are in consecutive racks, and within a rack on consecutive brokers.
/// - A partition's replicas are in as many racks as there are, before any rack gets a second one.
/// - Fenced brokers get replicas only when the others do not suffice for that, and never lead.
/// - The partitions of one leader have different second replicas, so that its load is shared when it fails.
/// - With `leader.racks`, every partition has replicas in those racks first.
struct ReplicaPlacer {
  private struct Rack {
    var name: String?
    /// Shuffled, so that small topics do not all land on the brokers with the smallest ids.
    var active: [NodeID] = []
    var fenced: [NodeID] = []
  }
  private var racks: [Rack] = []
  private let start: Int
  private let brokerCount: Int
  /// How many of the first `racks` are in `leader.racks`.
  private var preferredCount: Int = 0

  init(_ brokers: [BrokerRegistration], rules: RackRules = RackRules(), using generator: inout SeededGenerator) {
    // Brokers without a rack would take the place of one that `min.insync.racks` needs.
    let usable = Self.usable(brokers).filter { rules.minimum == 1 || $0.rack != nil }
    for broker in usable {
      let place: Int
      if let known = self.racks.firstIndex(where: { $0.name == broker.rack }) {
        place = known
      } else {
        place = self.racks.count
        self.racks.append(Rack(name: broker.rack))
      }
      if broker.isActive { self.racks[place].active.append(broker.nodeID) } else { self.racks[place].fenced.append(broker.nodeID) }
    }
    self.racks.sort { ($0.name ?? "") < ($1.name ?? "") }
    for place in self.racks.indices {
      self.racks[place].active.shuffle(using: &generator)
      self.racks[place].fenced.shuffle(using: &generator)
    }
    if let preference = rules.preference {
      self.racks.sort { preference.rank(of: $0.name) < preference.rank(of: $1.name) }
      self.preferredCount = self.racks.count { !$0.active.isEmpty && preference.rank(of: $0.name) < preference.racks.count }
    }
    // Racks without an active broker cannot hold a leader, so they come after those that the stripes run over.
    self.racks = self.racks.filter { !$0.active.isEmpty } + self.racks.filter { $0.active.isEmpty }
    let leading = self.racks.count { !$0.active.isEmpty }
    self.start = leading == 0 ? 0 : Int(generator.next() % UInt64(leading))
    self.brokerCount = usable.count
  }

  /// A broker that is shutting down gets no replicas. A fenced one may come back.
  static func usable(_ brokers: [BrokerRegistration]) -> [BrokerRegistration] {
    brokers.filter { $0.isFenced || !$0.isInControlledShutdown }
  }

  /// The replicas of `count` partitions, the leader first.
  func place(count: Int, replicationFactor: Int) throws(ApiError) -> [[NodeID]] {
    if replicationFactor > self.brokerCount {
      throw ApiError(
        .invalidReplicationFactor,
        "A replication factor of \(replicationFactor) cannot be reached: only \(self.brokerCount) broker(s) are available.")
    }
    let leading = self.racks.count { !$0.active.isEmpty }
    if leading == 0 {
      throw ApiError(
        .invalidReplicationFactor,
        "Partitions cannot be placed: every registered broker is fenced or shutting down.")
    }
    return (0..<count).map { self.replicas(ofPartition: $0, leading: leading, count: replicationFactor) }
  }

  private func replicas(ofPartition partition: Int, leading: Int, count: Int) -> [NodeID] {
    let first = (self.start + partition) % leading
    // Where the stripe has come round to the same rack, it goes on with the rack's next broker.
    let turn = self.preferredCount > 0 ? partition : partition / leading
    // And where it has come round to the same broker, with other followers.
    let lap = partition / (self.preferredCount > 0 ? self.racks[0].active.count : self.racks.reduce(0) { $0 + $1.active.count })
    let striped = Self.stripe(
      Array(self.racks[self.preferredCount..<leading]), from: self.preferredCount > 0 ? self.start + lap : first, lap)
    let racks: [Rack] = Array(self.racks[..<self.preferredCount]) + striped + self.racks[leading...]
    // Where the leaders stay in one rack, the turns alone must go through the brokers of the others.
    let shift = self.preferredCount > 0 ? partition / self.brokerCount : lap
    let active = racks.enumerated().map { Self.stripe($1.active, from: $0 == 0 ? turn : turn + shift, lap) }
    let fenced = racks.map { Self.stripe($0.fenced, from: turn, lap) }
    var replicas = zip(active, fenced).prefix(count).compactMap { $0.first ?? $1.first }
    for lists in [active, fenced] {
      for round in 0..<count {
        for brokers in lists where replicas.count < count && round < brokers.count && !replicas.contains(brokers[round]) {
          replicas.append(brokers[round])
        }
      }
    }
    return replicas
  }

  /// The element at `first`, then all others in a ring that begins one further on in each lap.
  private static func stripe<Element>(_ all: [Element], from first: Int, _ lap: Int) -> [Element] {
    all.indices.map { step in
      let distance = step == 0 ? 0 : 1 + (step - 1 + lap) % (all.count - 1)
      return all[(first + distance) % all.count]
    }
  }
}

/// A new partition with these replicas: in sync are those that are active, and the first unrestricted one leads. Nil if none is.
func newPartition(_ replicas: [NodeID], in image: MetadataImage) -> PartitionImage? {
  let inSync = replicas.filter { image.isActive($0) }
  let reachable = inSync.filter { !image.restrictions[$0].isUnreachable }
  guard let leader = reachable.first(where: { !image.restrictions[$0].isInEffect }) ?? reachable.first ?? inSync.first else { return nil }
  return PartitionImage(
    assignedReplicas: replicas, inSyncReplicas: inSync, leader: leader, directories: replicas.map { image.brokers.onlyDirectory(of: $0) })
}

/// Checks one partition's replicas as an administrator listed them.
func validateAssignment(_ replicas: [NodeID], replicationFactor: Int?, in image: MetadataImage) throws(ApiError) {
  if replicas.isEmpty {
    throw ApiError(.invalidReplicaAssignment, "The replica list of a partition is empty.")
  }
  for (index, id) in replicas.enumerated() {
    if image.broker(id) == nil {
      throw ApiError(
        .invalidReplicaAssignment, "Broker \(id) of the assignment is not registered.")
    }
    if replicas[..<index].contains(id) {
      throw ApiError(.invalidReplicaAssignment, "Broker \(id) appears more than once among the replicas of one partition.")
    }
  }
  if let replicationFactor, replicas.count != replicationFactor {
    throw ApiError(
      .invalidReplicaAssignment,
      "All partitions of a topic need the same number of replicas: one has \(replicas.count), those before it have \(replicationFactor).")
  }
}
