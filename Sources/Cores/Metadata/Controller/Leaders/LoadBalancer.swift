import Base
import Model

/// Moves leaders from busy brokers to less busy ones (`leader.balance.mode=load`).
///
/// It averages the reports of one window and then plans for one broker per step, busiest first. Every move lowers the sum of the squared
/// loads, so steady traffic leads to a final placement.
struct LoadBalancer: Sendable {
  private struct Sums: Sendable {
    var count: Int64 = 0
    var total: Int64 = 0
    var costs: [TopicIDPartition: Int64] = [:]
  }

  private static var windowMin: Duration { .seconds(10) }
  /// A broker must be overloaded in this many windows in a row. A spike can touch two.
  private static var windowsRequired: Int { 3 }
  /// A partition moves at most once in this time.
  private static var cooldown: Duration { .seconds(300) }
  /// Smaller differences between brokers, and smaller partitions, are not worth a move.
  private static var gapMin: Int64 { 64 << 10 }
  private static var costMin: Int64 { 8 << 10 }

  private var sums: [NodeID: Sums] = [:]
  private var windowEnd: Instant?
  /// After a leader change, a broker's reports mix the old and the new placement until this time.
  private var settlesAt: [NodeID: Instant] = [:]
  /// The brokers that remain to be planned, busiest last, and the loads including the moves so far.
  private var sources: [NodeID] = []
  private var loads: [NodeID: Int64] = [:]
  private var finished: [NodeID: Sums] = [:]
  private var overloadedWindows: [NodeID: Int] = [:]
  /// The moves within `cooldown`.
  private var movedAt: [TopicIDPartition: Instant] = [:]

  var isPlanning: Bool { !self.sources.isEmpty }

  mutating func receive(_ report: LoadReport, from node: NodeID, now: Instant) {
    guard now >= self.settlesAt[node] ?? now, let end = self.windowEnd, end - now <= Self.windowMin, self.sums[node]?.count ?? 0 < 1_000
    else { return }
    var sums = self.sums.removeValue(forKey: node) ?? Sums()
    sums.count += 1
    sums.total &+= report.total.cost
    for partition in report.partitions where sums.costs.count < LoadReport.partitionsMax * 4 || sums.costs[partition.id] != nil {
      sums.costs[partition.id, default: 0] &+= partition.rates.cost
    }
    self.sums[node] = sums
  }

  mutating func changed(_ delta: MetadataDelta, now: Instant) {
    for transition in delta.transitions where transition.leaderChanged {
      guard let before = transition.before else { continue }
      for node in [before.leader, transition.after.leader] {
        (self.sums[node], self.settlesAt[node]) = (nil, now + LoadReport.interval * 2)
        if transition.reason != .loadBalance { self.loads[node] = nil }
      }
    }
  }

  mutating func step(on state: ControllerMachine, _ settings: LeaderPolicy.Settings, now: Instant) -> [MetadataChange] {
    guard let interval = settings.balanceInterval else { return [] }
    if !self.isPlanning, self.windowEnd ?? now <= now {
      self.windowEnd = now + max(interval, Self.windowMin)
      (self.finished, self.sums, self.loads) = (self.sums, [:], [:])
      for broker in state.image.brokers where broker.isActive {
        guard let sums = self.finished[broker.nodeID], sums.count >= 3 else { continue }
        self.loads[broker.nodeID] = sums.total / sums.count
      }
      self.sources = self.loads.keys.sorted { (self.loads[$0]!, $0) < (self.loads[$1]!, $1) }
      self.overloadedWindows = self.overloadedWindows.filter { self.loads[$0.key] != nil }  // in any order
      self.settlesAt = self.settlesAt.filter { $0.value > now }
      self.movedAt = self.movedAt.filter { now - $0.value < Self.cooldown }  // in any order
    }
    guard let source = self.sources.popLast() else { return [] }
    return self.relieve(source, on: state, settings, now: now)
  }

  private mutating func relieve(
    _ source: NodeID, on state: ControllerMachine, _ settings: LeaderPolicy.Settings, now: Instant
  ) -> [MetadataChange] {
    guard let sums = self.finished.removeValue(forKey: source) else { return [] }
    let windows = (self.overloadedWindows.removeValue(forKey: source) ?? 0) + 1
    let budget = settings.movesPerMinute - self.movedAt.values.count { now - $0 <= .seconds(60) }
    var planner = PartitionPlanner(state)
    var records: [MetadataChange] = []
    for id in sums.costs.keys.sorted(by: { (sums.costs[$0]!, $1) > (sums.costs[$1]!, $0) }) {
      let cost = sums.costs[id]! / sums.count
      guard cost >= Self.costMin, self.movedAt[id] == nil, let load = self.loads[source], var plan = planner.plan(id, .loadBalance),
        plan.partition.leader == source, !plan.partition.isReassigning
      else { continue }
      var (target, targetLoad) = (source, load)
      for node in plan.inSyncReplicas {
        guard let other = self.loads[node], other < targetLoad, plan.penalty(node) == 0, plan.mayLead(node),
          state.hasRoom(plan.partition, on: node), plan.racks.rank(of: node) <= plan.racks.rank(of: source)
        else { continue }
        (target, targetLoad) = (node, other)
      }
      // A gap of one partition's cost would only swap the two brokers' roles. The rest of the margin absorbs noise.
      let margin = settings.mutates(.balancesWithoutMargin) ? 0 : max(cost + cost / 2, load / 5, Self.gapMin)
      guard load - targetLoad > margin else { continue }
      self.overloadedWindows[source] = windows
      guard windows >= Self.windowsRequired, records.count < budget || settings.mutates(.ignoresMoveLimit) else { break }
      plan.election = .chosen(target)
      guard var change = plan.change() else { continue }
      change.cause = MoveCause(nodeID: source, signal: .load, measured: load, reference: targetLoad)
      records.append(.partitionChange(id, change))
      (self.loads[source], self.loads[target], self.movedAt[id]) = (load - cost, targetLoad + cost, now)
    }
    return records
  }
}
