import CommandSupport
import KafkaClient

/// Chooses a new broker for each replica of a broker that leaves, or explains why none fits. A pure function of the survey.
struct DecommissionPlan {
  /// Why a replica cannot move.
  struct Obstacle: Equatable {
    /// The raw values appear in `--json` output.
    enum Kind: String { case replicationFactor, racks, diskSpace, offline, notMoved }

    var kind: Kind
    var text: String

    /// Whether the fault is with the brokers that remain, not with the partition.
    var lacksTarget: Bool { self.kind != .offline && self.kind != .notMoved }
  }

  /// The new assignments, and those of the reassignments that already leave the broker.
  private(set) var targets: [TopicPartition: [Int32]] = [:]
  private(set) var obstacles: [TopicPartition: Obstacle] = [:]
  private let survey: DecommissionSurvey
  private let allowsFewerRacks: Bool
  private var candidates: [DecommissionSurvey.Broker]
  private var planner: ReassignmentPlanner

  init(_ survey: DecommissionSurvey, allowsFewerRacks: Bool) {
    (self.survey, self.allowsFewerRacks) = (survey, allowsFewerRacks)
    let candidates = survey.brokers.filter { $0.id != survey.node && !$0.isDown && $0.placement.ban == nil }
    self.candidates = candidates
    self.planner = ReassignmentPlanner(
      survey.replicas.assignments, targets: candidates.map { .init($0.id, rack: $0.rack) },
      among: survey.brokers.map { .init($0.id, rack: $0.rack) })
    // The largest partitions choose first, because they fit on the fewest disks.
    let sizes = survey.replicas.byteCountsByPartition
    let leaving = survey.leaving
    for id in (survey.staying + leaving.keys).sorted(by: { (sizes[$1] ?? 0, $0) < (sizes[$0] ?? 0, $1) }) {
      if survey.replicas.leaders[id] == nil {
        self.obstacles[id] = self.offline(id)
      } else if let move = leaving[id] {
        self.targets[id] = move.target
      } else {
        let obstacle = self.place(id, byteCount: sizes[id] ?? 0)
        self.obstacles[id] = obstacle
      }
    }
  }

  private mutating func place(_ id: TopicPartition, byteCount: Int64) -> Obstacle? {
    let (node, replicas) = (self.survey.node, self.survey.replicas.assignments[id] ?? [])
    // The controller rejects an assignment that names an unregistered broker, so those are replaced too.
    let registered = self.survey.brokers.map(\.id)
    let gone = [node] + replicas.filter { $0 != node && !registered.contains($0) }
    let free = self.candidates.filter { !replicas.contains($0.id) }
    if free.count < gone.count { return self.tooFewBrokers(factor: replicas.count) }

    let fitting = free.filter { $0.spareBytes.map { $0 > byteCount } ?? true }
    if fitting.count < gone.count { return Self.full(free.filter { broker in !fitting.contains { $0.id == broker.id } }) }

    let keptRacks = self.survey.brokers.filter { $0.id != node && replicas.contains($0.id) }.compactMap(\.rack)
    func addsRack(_ broker: DecommissionSurvey.Broker) -> Bool { broker.rack.map { !keptRacks.contains($0) } ?? false }
    if !self.allowsFewerRacks, let rack = self.survey.own?.rack, !keptRacks.contains(rack), !fitting.contains(where: addsRack) {
      if free.contains(where: addsRack) { return Self.full(free.filter(addsRack)) }
      return Obstacle(
        kind: .racks,
        text: "the replicas would span fewer racks, because no other broker is available in rack \(rack) or in an unused rack. "
          + "Add one, or pass --allow-fewer-racks")
    }

    let allowed = fitting.map(\.id)
    for broker in gone {
      let chosen = self.planner.replace(broker, in: id) { allowed.contains($0) }
      guard let index = self.candidates.firstIndex(where: { $0.id == chosen }) else { continue }
      self.candidates[index].spareBytes? -= byteCount
    }
    self.targets[id] = self.planner.assignments[id]
    return nil
  }

  private func tooFewBrokers(factor: Int) -> Obstacle {
    let excluded = self.survey.brokers.filter { $0.id != self.survey.node }.compactMap { broker in
      (broker.placement.ban ?? (broker.isDown ? "down" : nil)).map { "broker \(broker.id) is \($0)" }
    }
    let note = excluded.isEmpty ? "" : " (\(excluded.joined(separator: ", ")))"
    return Obstacle(
      kind: .replicationFactor,
      text: "the replication factor is \(factor), and no other broker is available for a replica\(note). "
        + (factor > 1 ? "Add a broker, or drop the replica with `apus cluster reassign apply`" : "Add a broker"))
  }

  private static func full(_ brokers: [DecommissionSurvey.Broker]) -> Obstacle {
    Obstacle(
      kind: .diskSpace,
      text: "too little free space above disk.reserve.bytes on \(brokers.count == 1 ? "broker" : "brokers") "
        + "\(ClusterText.list(brokers.map(\.id))); see `apus broker log-dirs`. Free some space, cordon a full directory, or add a broker")
  }

  private func offline(_ id: TopicPartition) -> Obstacle {
    let (node, replicas) = (self.survey.node, self.survey.replicas.moving[id]?.original ?? self.survey.replicas.assignments[id] ?? [])
    let elect = "`apus cluster elect --unclean --topic \(id.topic)`"
    guard replicas == [node] else {
      let brokers = ClusterText.list(replicas.sorted())
      return Obstacle(
        kind: .offline, text: "there is no leader to copy from. Restore brokers \(brokers), or accept data loss with \(elect)")
    }
    return Obstacle(
      kind: .offline,
      text: "the only copy is on broker \(node), and is offline. Restore that broker. To give up the records instead, run "
        + "`apus cluster reassign plan --topic \(id.topic) --drain \(node) | apus cluster reassign apply -`, then \(elect)")
  }
}
