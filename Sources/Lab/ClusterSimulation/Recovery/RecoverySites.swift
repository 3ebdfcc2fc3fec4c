import Base
import ConfigCore
import VirtualWorld

/// The clusters of a `RecoveryDrill`, each with a prefix in one bucket, and their faults.
final class RecoverySites {
  let options: SimulationOptions
  let board: Board
  let bucket: VirtualBucket
  private let seed: UInt64
  private let store: TieringPlan
  /// Not the world's, so that a seed's choices do not depend on the course of its run.
  private var generator: SeededGenerator
  private var clusters: [SimCluster] = []

  init(seed: UInt64, options: SimulationOptions) {
    (self.seed, self.options, self.generator) = (seed, options, SeededGenerator(seed: seed))
    self.store = TieringPlan(span: .zero, using: &self.generator)
    self.board = Board(world: World(seed: seed ^ 0x5EED), traceCapacity: options.traceCapacity)
    self.bucket = VirtualBucket(seed: seed)
    self.bucket.faults = self.store.healthy
  }

  func pick<Choice>(_ choices: Choice...) -> Choice { self.pick(among: choices) }
  func pick<Choice>(among choices: [Choice]) -> Choice { choices[Int.random(in: choices.indices, using: &self.generator)] }
  func pass(_ milliseconds: ClosedRange<Int64>) {
    self.board.world.run(for: .milliseconds(Int64.random(in: milliseconds, using: &self.generator)))
  }

  static func prefix(of site: SimSite) -> String { site.cluster.plan.site?.name ?? "" }
  static func url(of site: SimSite) -> String { "\(VirtualBucket.url)/\(Self.prefix(of: site))" }

  /// A new cluster, which does not run yet.
  func add(settings: [String] = []) -> SimSite {
    let (name, topic): (String, TopicKeys) = ("site\(self.clusters.count)", Keys.topic)
    let common: [String] = [
      Keys.tiering.systemEnable.line(true), Keys.tiering.url.line("\(VirtualBucket.url)/\(name)"), Keys.tiering.cacheBytes.line(1_048_576),
      Keys.tiering.taskIntervalMs.line(self.pick(300, 600)), topic.remoteLogUploadIntervalMs.brokerLine(self.pick(0, 500, 1_500)),
      topic.segmentBytes.brokerLine(4_096), topic.fileDeleteDelayMs.brokerLine(1_000), Keys.shares.stateTopicNumPartitions.line(1),
      Keys.shares.recordLockDurationMs.line(1_000), Keys.shares.deliveryCountLimit.line(10), Keys.shares.sessionTimeoutMs.line(10_000),
    ]
    return self.add(
      SitePlan(name: name, bucket: self.bucket, settings: common + settings, hasAuthorizer: true), seed: self.generator.next())
  }

  /// Other machines with the configuration of `site`, and so with its prefix. They cannot reach it.
  func addTwin(of site: SimSite, clusterID: String? = nil) -> SimSite {
    let plan: SitePlan = SitePlan(
      name: "twin\(self.clusters.count)", bucket: self.bucket, settings: site.cluster.plan.upkeep, hasAuthorizer: true, clusterID: clusterID
    )
    let twin: SimSite = self.add(plan, seed: site.cluster.seed)
    MirrorWorkload.setCut(true, site.cluster.nodes, twin.cluster.nodes)
    return twin
  }

  private func add(_ plan: SitePlan, seed: UInt64) -> SimSite {
    self.clusters.append(plan.cluster(seed: seed, like: self.options, board: self.board))
    return SimSite(self.clusters[self.clusters.count - 1])
  }

  /// Injects the faults of these sites and of the store, and ends them. The sites have not recovered yet.
  func injectFaults(into sites: SimSite...) {
    if self.options.faults != [] { self.bucket.faults = self.store.faulty }
    for site in sites { FaultInjector(cluster: site.cluster).begin() }
    let end: Instant = self.board.world.now + sites[0].cluster.plan.trouble
    while self.board.world.now < end {
      self.board.world.run(until: min(end, self.board.world.now + .milliseconds(500)))
      for site in sites {
        site.cluster.quorumCheck.look(at: site.cluster.nodes)
        site.cluster.metadataCheck.look()
      }
    }
    for site in sites { FaultInjector(cluster: site.cluster).makeAllWell() }
    self.bucket.faults = self.store.healthy
  }

  func switchOff(_ site: SimSite) {
    for node in site.cluster.nodes {
      node.cutPower()
      node.retire()
    }
  }

  func report(summary: String) -> SimulationReport {
    var report: SimulationReport = self.board.report(seed: self.seed, world: summary, self.options)
    for cluster in self.clusters { report.coverage.add(cluster.board.coverage) }
    return report
  }

  func end() {
    for node in self.clusters.flatMap({ $0.nodes }) { node.retire() }
    for cluster in self.clusters { cluster.end() }
    self.bucket.erase()
  }
}
