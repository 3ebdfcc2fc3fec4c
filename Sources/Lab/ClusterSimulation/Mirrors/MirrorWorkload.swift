import Base
import Mirroring
import Model
import VirtualWorld

/// The `mirror` condition: a standby cluster copies the clients' topics, with faults of its own and between the sites.
struct MirrorWorkload {
  private let primary: SimCluster
  private let standby: SimCluster
  private let check: MirrorCheck
  private let mutant: MirrorMutant?

  init?(_ primary: SimCluster, _ options: SimulationOptions) {
    guard primary.plan.hasMirror else { return nil }
    self.primary = primary
    self.standby = SitePlan(name: "standby").cluster(seed: primary.seed ^ 0x51_7E00_0000, like: options, board: primary.board)
    self.check = MirrorCheck(source: SimSite(primary), copy: SimSite(self.standby), board: primary.board)
    self.mutant = options.mutantName.flatMap { MirrorMutant(rawValue: $0) }
  }

  func beginFaults() {
    self.primary.board.attempt(.mirror) {
      try self.check.copy.start()
      try self.check.copy.mirror(self.check.source, topics: self.primary.plan.clientTopics.map { $0.name } + [SimSite.name])
    }
    FaultInjector(cluster: self.standby).begin()
    let (world, span): (World, Int64) = (self.primary.world, self.primary.plan.trouble.wholeMilliseconds)
    for _ in self.standby.plan.faults.events.prefix(4) {
      let (from, to): ([SimNode], [SimNode]) = (self.primary.brokers, self.standby.brokers.filter { _ in world.draw(0...2) > 0 })
      let start: Int64 = world.draw(0...span)
      world.after(.milliseconds(start)) { Self.setCut(true, from, to) }
      world.after(.milliseconds(min(span, start + world.draw(10...12_000)))) { Self.setCut(false, from, to) }
    }
  }

  func endFaults() { FaultInjector(cluster: self.standby).makeAllWell() }

  func audit() {
    self.primary.board.attempt(.mirror) {
      let topics: [SimulationPlan.Topic] = self.primary.plan.clientTopics
      try self.check.settle(topics.flatMap { $0.partitions }) { name in
        let partitions: [TopicPartition] = topics.first { $0.name == name }?.partitions ?? []
        return (partitions.contains(where: self.primary.mayHaveLostRecords) ? [.diverged] : [])
          + (partitions.contains { self.primary.ledger.logStart(of: $0) > .zero } ? [.recordsDeleted] : [])
      }
      for group in self.primary.plan.groups {
        for partition in self.primary.plan.groupPartitions { try self.check.compareOffsets(of: group.name, partition) }
      }
      try MirrorDrill(forward: self.check, mutant: self.mutant).run(isForced: self.primary.seed % 2 == 1)
      try MirrorChangeDrill(check: self.check).run()
    }
  }

  func end() {
    for node in self.standby.nodes {
      node.retire()
      node.disk.erase()
    }
  }

  static func setCut(_ isCut: Bool, _ nodes: [SimNode], _ others: [SimNode]) {
    for node in nodes {
      for (from, to) in others.flatMap({ [(node.machine, $0.machine), ($0.machine, node.machine)] }) {
        if isCut { node.world.net.cut(from: from, to: to) } else { node.world.net.mend(from: from, to: to, in: node.world) }
      }
    }
  }

  /// In a run with faults, kills a broker while it may be acting on an operator's last request.
  static func disturb(_ cluster: SimCluster) {
    guard !cluster.plan.faults.kinds.isEmpty, !cluster.plan.directories.hasSeveral else { return }
    let node: SimNode = cluster.brokers[Int(cluster.world.draw(0...Int64(cluster.brokers.count - 1)))]
    cluster.world.run(for: .milliseconds(cluster.world.draw(0...80)))
    node.kill()
    cluster.world.after(.milliseconds(cluster.world.draw(20...2_000))) { node.begin() }
  }
}
