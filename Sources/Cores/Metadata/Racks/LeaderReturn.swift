import Base
import Model

/// Finds the leaders that should move while some topic has `leader.racks`. `ReplicaIndex` knows no configs, so this reads all partitions,
/// a slice at a time, and reads them again only after a change or while a better replica is not ready.
struct LeaderReturn: Sendable {
  private var scan: PartitionScan = PartitionScan()
  private var mustScan: Bool = true

  var isScanning: Bool { !self.scan.isFinished }

  static func isNeeded(on state: ControllerMachine) -> Bool { state.image.leaderRacksCount > 0 || RackDefaults(state).prefersRacks }

  mutating func changed(_ delta: MetadataDelta) {
    if !delta.transitions.isEmpty || !delta.changedBrokers.isEmpty || !delta.changedConfigs.isEmpty { self.mustScan = true }
  }

  /// The partitions of the next slice that `balance` would move.
  mutating func next(_ limit: Int, _ balance: BalanceLeaders, on state: ControllerMachine) -> [TopicIDPartition] {
    if !self.isScanning, exchange(&self.mustScan, with: false) { self.scan = state.index.scanOfLed(by: state.image.brokers) }
    var planner: PartitionPlanner = PartitionPlanner(state)
    return self.scan.next(limit).filter { id in
      guard let plan = planner.plan(id, .preferredElection) else { return false }
      let claimants: [NodeID] = balance.claimants(id, plan, state)
      if !claimants.isEmpty { self.mustScan = true }
      return claimants.contains { balance.isReady($0, plan, state) }
    }
  }
}
