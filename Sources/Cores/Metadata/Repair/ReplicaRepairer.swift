import Base
import ConfigCore
import Model

/// Decides when replicas move off dead brokers and nearly full disks, and into more racks (`replica.repair.delay.ms`).
///
/// Only the ongoing repairs are in the metadata. A new controller counts every delay from its start.
struct ReplicaRepairer: Sendable {
  private static var sliceCount: Int { 500 }
  private static var rescanInterval: Duration { .seconds(5) }
  /// Covers what changes without a record, such as free space.
  private static var idleRescanInterval: Duration { .seconds(300) }
  private static var cancelPause: Duration { .seconds(3_600) }
  /// The files of a removed replica stay for `file.delete.delay.ms`, by default a minute.
  private static var diskPause: Duration { .seconds(90) }
  private static var avoidedMax: Int { 10_000 }

  private(set) var obstacle: String?
  /// The next step has more partitions to read.
  private(set) var isScanning: Bool = false
  private var settings: RepairSettings = RepairSettings()
  private var downSince: [NodeID: Instant] = [:]
  private var calmSince: Instant?
  private var pausedUntil: Instant = .origin
  private var disksAt: Instant = .origin
  private var avoided: [TopicIDPartition: [NodeID]] = [:]

  /// Over the partitions of `dead`; over all if that is empty.
  private var scan: PartitionScan = PartitionScan()
  private var dead: [NodeID] = []
  private var scanAt: Instant = .origin
  /// The partitions that the running scan and the one before could not rebuild.
  private var stuckCounts: (running: Int, last: Int) = (0, 0)

  /// Any change ends the pause after a cancellation.
  mutating func configure(_ settings: RepairSettings) {
    if settings == self.settings { return }
    if settings.delay == nil { self = ReplicaRepairer() }
    (self.settings, self.pausedUntil, self.scanAt, self.avoided) = (settings, .origin, .origin, [:])
  }

  mutating func changed(_ delta: MetadataDelta, on state: ControllerMachine, now: Instant) {
    guard self.settings.delay != nil else { return }
    if !delta.changedBrokers.isEmpty { self.calmSince = nil }
    if !delta.changedBrokers.isEmpty || !delta.transitions.isEmpty { self.scanAt = min(self.scanAt, now + Self.rescanInterval) }
    for node in delta.changedBrokers where state.image.broker(node)?.isFenced == false && self.downSince[node] != nil {
      // When an outage ends, the others are likely to follow.
      if self.downSince.count > self.settings.failedBrokersMax { self.downSince = [:] } else { self.downSince[node] = nil }
    }
    for transition in delta.transitions where transition.after.repairReason == nil {
      guard let before = transition.before, let reason = before.repairReason else { continue }
      if reason == .fullDiskRepair { self.disksAt = now + Self.diskPause }
      // The controller itself cancels a repair whose target is gone.
      if transition.reason == .reassignmentCancelled, before.addingReplicas.allSatisfy({ state.canTake(before, $0) }) {
        self.pausedUntil = now + Self.cancelPause
      }
    }
  }

  mutating func step(on state: ControllerMachine, disks: [NodeID: [DiskUsage]], now: Instant) -> [MetadataChange] {
    guard let delay = self.settings.delay else { return [] }
    let down: [NodeID] = self.watchBrokers(state, now: now)
    (self.obstacle, self.isScanning) = (self.reasonToStop(down, state, now: now), false)
    let abandoned: [MetadataChange] = self.abandon(on: state, disks)
    guard self.obstacle == nil, abandoned.isEmpty else { return abandoned }

    var planner: RepairPlanner = RepairPlanner(state, self.settings, disks: disks, avoided: self.avoided)
    let dead: [NodeID] = down.filter { now - self.downSince[$0, default: now] >= delay && !Self.isHeard($0, state) }
    if dead != self.dead { (self.dead, self.scan, self.scanAt, self.stuckCounts) = (dead, PartitionScan(), now, (0, 0)) }
    let redirected: [MetadataChange] = self.redirect(on: state)
    guard redirected.isEmpty else { return redirected }
    if !dead.isEmpty {
      // The scan stops at the limit, which these repairs may fill while they wait for a dead replica.
      for id in state.image.repairs { _ = planner.rebuild(id, dead: dead) }
      self.visit(&planner, state, now: now)
    }
    self.relieveDisks(&planner, state, disks, now: now)
    if let calmSince, now - calmSince >= delay, state.image.brokers.contains(where: { $0.rack != nil }) {
      self.visit(&planner, state, now: now)
    }
    if self.stuckCounts.last > 0 {
      self.obstacle =
        "\(self.stuckCounts.last) of the partitions of \(Self.names(dead)) cannot be rebuilt: each needs a leader, and another broker "
        + "with free space that keeps min.insync.racks"
    }
    return planner.records
  }

  private static func names(_ nodes: [NodeID]) -> String {
    (nodes.count == 1 ? "broker " : "brokers ") + nodes.map { "\($0)" }.joined(separator: ", ")
  }

  /// A broker that loads its logs is fenced, but not dead.
  private static func isHeard(_ node: NodeID, _ state: ControllerMachine) -> Bool {
    state.image.broker(node).map { state.sessions.isLive(node, $0.epoch) } ?? false
  }

  /// The brokers with replicas that are fenced or unregistered, and not in maintenance.
  private mutating func watchBrokers(_ state: ControllerMachine, now: Instant) -> [NodeID] {
    let down: [NodeID] = state.index.hosts.filter {
      state.image.broker($0)?.isFenced != false && !state.image.restrictions[$0].isInMaintenance
    }
    self.downSince = Dictionary(uniqueKeysWithValues: down.map { ($0, self.downSince[$0] ?? now) })
    self.calmSince = down.isEmpty ? self.calmSince ?? now : nil
    return down
  }

  private func reasonToStop(_ down: [NodeID], _ state: ControllerMachine, now: Instant) -> String? {
    if state.image.isAdopted { return "repairs need `apus migrate finalize`" }
    if let old = state.image.brokers.first(where: { !$0.isFenced && !$0.features.contains { $0.name == RacksVersion.feature } }) {
      return "broker \(old.nodeID) runs an earlier release, which would not throttle repairs"
    }
    if down.count > self.settings.failedBrokersMax, !mutates(state.mutant, .repairsDuringOutage) {
      return "\(Self.names(down)) are down, more than \(Keys.repair.maxFailedBrokers.name)=\(self.settings.failedBrokersMax)"
    }
    guard now < self.pausedUntil else { return nil }
    let minutes: Int64 = (self.pausedUntil - now).wholeMilliseconds / 60_000 + 1
    return "a repair was cancelled, so none starts for \(minutes) min or until a replica.repair setting changes"
  }

  private mutating func visit(_ planner: inout RepairPlanner, _ state: ControllerMachine, now: Instant) {
    if self.scan.isFinished {
      guard self.scanAt <= now else { return }
      self.scanAt = now + (self.dead.isEmpty ? Self.idleRescanInterval : Self.rescanInterval)
      self.scan = self.dead.isEmpty ? state.index.scanOfLed(by: state.image.brokers) : PartitionScan(self.dead.map(state.index.assigned))
    }
    for _ in 0..<Self.sliceCount where planner.budget > 0 && !self.scan.isFinished {
      guard let id = self.scan.next(1).first else { continue }
      if self.dead.isEmpty { planner.spread(id) } else if !planner.rebuild(id, dead: self.dead) { self.stuckCounts.running += 1 }
    }
    self.isScanning = planner.budget > 0 && !self.scan.isFinished
    if self.scan.isFinished { self.stuckCounts = (0, self.stuckCounts.running) }
  }

  /// In rounds, so that each is planned on sizes that show the one before.
  private mutating func relieveDisks(
    _ planner: inout RepairPlanner, _ state: ControllerMachine, _ disks: [NodeID: [DiskUsage]], now: Instant
  ) {
    guard self.disksAt <= now, !state.image.repairs.contains(where: { state.image.partition($0)?.repairReason == .fullDiskRepair }) else {
      return
    }
    var visitsLeft: Int = Self.sliceCount * 2
    for node in disks.keys.sorted() where state.image.isActive(node) && !state.image.restrictions[node].isInMaintenance {
      for disk in disks[node, default: []] where disk.room(upTo: self.settings.diskPercent) < 0 && planner.budget > 0 {
        var room: Int64 = disk.room(upTo: self.settings.targetPercent)
        for replica in disk.replicas where room < 0 && visitsLeft > 0 {
          visitsLeft -= 1
          if planner.move(replica, off: node) { room += replica.byteCount }
        }
        guard room == disk.room(upTo: self.settings.targetPercent), !disk.replicas.isEmpty else { continue }
        self.obstacle = "a disk of broker \(node) is over \(self.settings.diskPercent) % full, and no broker in a suitable rack has room"
      }
    }
  }

  /// A repair drops no in-sync replica while one that stays is behind. If that one is dead or its disk is unusable, it goes instead.
  private func redirect(on state: ControllerMachine) -> [MetadataChange] {
    if state.image.repairs.isEmpty { return [] }
    var planner: PartitionPlanner = PartitionPlanner(state)
    return state.image.repairs.compactMap { id in
      guard let partition = state.image.partition(id), partition.hasLeader, partition.hasCopiedRepair else { return nil }
      let behind: [NodeID] = partition.assignedReplicas.filter {
        !partition.inSyncReplicas.contains($0) && !partition.removingReplicas.contains($0)
      }
      let unusable: NodeID? = behind.first {
        state.image.isActive($0) && !(state.image.hasOnline(partition.directory(of: $0), $0) && state.hasRoom(partition, on: $0))
      }
      guard let lost = behind.first(where: self.dead.contains) ?? unusable,
        let kept = partition.removingReplicas.firstIndex(where: partition.inSyncReplicas.contains),
        var plan = planner.plan(id, self.dead.contains(lost) ? .deadBrokerRepair : .fullDiskRepair)
      else { return nil }
      plan.removingReplicas[kept] = lost
      // It could never complete in too few racks.
      let target: [NodeID] = plan.assignedReplicas.filter { !plan.removingReplicas.contains($0) }
      guard plan.racks.span(target) >= plan.racks.span(plan.assignedReplicas) else { return nil }
      return plan.change().map { .partitionChange(id, $0) }
    }
  }

  /// The size of a dead broker's replica is not known, so a repair can turn out not to fit. Or that broker is in sync again first.
  private mutating func abandon(on state: ControllerMachine, _ disks: [NodeID: [DiskUsage]]) -> [MetadataChange] {
    var planner: PartitionPlanner = PartitionPlanner(state)
    let percent: Int = self.settings.diskPercent
    return state.image.repairs.compactMap { id in
      guard var plan = planner.plan(id, .repairAbandoned) else { return nil }
      let full: [NodeID] = plan.addingReplicas.filter { node in
        disks[node]?.contains { $0.directory == plan.partition.directory(of: node) && $0.room(upTo: percent) < 0 } == true
      }
      let isBack: Bool = plan.partition.repairReason == .deadBrokerRepair && plan.original.allSatisfy(plan.inSyncReplicas.contains)
      // While nobody leads, the unfinished copy may be all that is left.
      guard plan.partition.hasLeader else { return nil }
      guard isBack || !full.isEmpty, !plan.addingReplicas.contains(where: plan.neededReplicas.contains), plan.revert() else { return nil }
      if self.avoided.count >= Self.avoidedMax { self.avoided = [:] }
      if !full.isEmpty { self.avoided[id] = Set(self.avoided[id, default: []] + full).sorted() }
      return plan.change().map { .partitionChange(id, $0) }
    }
  }
}
