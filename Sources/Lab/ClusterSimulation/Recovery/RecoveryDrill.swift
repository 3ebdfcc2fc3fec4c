import Base
import ConfigCore
import Metadata
import Model
import Records
import Subjects
import Synchronization
import VirtualWorld
import Wire

/// The `recovery` load. An application keeps running through a seed's choice of disasters, and its ledger is audited after each.
final class RecoveryDrill {
  private enum Step: CaseIterable { case restore, failover, plannedMove, copiedDisks, tieringSwitch, rollback }

  /// Only the first cluster has it as its default.
  private static let messageBytesMax: Int = 2_000_000

  let sites: RecoverySites
  let application: Application
  var groups: ApplicationGroups = ApplicationGroups()
  /// Where the application runs.
  private(set) var live: SimSite

  static func run(seed: UInt64, options: SimulationOptions) -> SimulationReport {
    let sites: RecoverySites = RecoverySites(seed: seed, options: options)
    defer { sites.end() }
    // Consecutive seeds begin with each step in turn.
    let first: Step = Step.allCases[Int(seed % UInt64(Step.allCases.count))]
    let steps: [Step] = [first] + (0..<sites.pick(1, 1, 2)).map { _ in sites.pick(.restore, .failover, sites.pick(among: Step.allCases)) }
    sites.board.attempt(.recovery) { try RecoveryDrill(sites).run(steps) }
    return sites.report(summary: "\(options.nodeCount) nodes at each site; \(steps.map { "\($0)" }.joined(separator: ", "))")
  }

  private init(_ sites: RecoverySites) {
    (self.sites, self.live) = (sites, sites.add(settings: [Keys.topic.maxMessageBytes.brokerLine(Self.messageBytesMax)]))
    self.application = Application(on: self.live.cluster, board: sites.board)
  }

  var board: Board { self.sites.board }
  /// All that a backup or a standby must have.
  var partitions: [TopicPartition] { self.application.partitions + [Application.schemas] }

  private func run(_ steps: [Step]) throws {
    try self.begin()
    for step in steps {
      self.board.record(.fault("\(step)"), .plan)
      self.resume()
      switch step {
      case .restore: try BucketDrill(drill: self).restore()
      case .copiedDisks: try BucketDrill(drill: self).copyDisks()
      case .tieringSwitch: try BucketDrill(drill: self).switchTiering()
      case .failover: try StandbyDrill(drill: self).failOver()
      case .plannedMove: try StandbyDrill(drill: self).moveAsPlanned()
      case .rollback: try StandbyDrill(drill: self).rollBack()
      }
      try self.audit()
    }
  }

  private func begin() throws {
    try self.live.start()
    for name in self.application.partitions {
      try self.live.create(name.topic, configs: [Keys.topic.cleanupPolicy.name: name == Application.table ? "compact" : "delete"])
    }
    if self.sites.pick(true, true, false) { try self.enableTiering(at: self.live) }
    // The share group starts at the end of the queue.
    try self.groups.finishQueue(at: self.live)
    for number in 0..<2 {
      self.addProducer("producer-\(number)")
      self.application.every(
        milliseconds: 130 + Int64(number) * 40, MovingWriter(ApplicationClient("writer-\(number)", of: self.application)).takeTurn)
      self.application.every(milliseconds: 700, self.registry(on: number).takeTurn)
    }
    self.resume()
    try self.live.wait("no schema was registered") { self.board.coverage[.schemaRegistered] > 0 }
  }

  private func addProducer(_ name: String) {
    self.application.every(
      milliseconds: self.sites.pick(70, 110, 230), MovingProducer(ApplicationClient(name, of: self.application)).takeTurn)
  }

  private func registry(on index: Int) -> SimRegistry {
    let mutant: RegistryMutant? = self.sites.options.mutantName.flatMap { RegistryMutant(rawValue: $0) }
    return SimRegistry(ApplicationClient("registry-\(index)", of: self.application), brokerIndex: index, mutant: mutant)
  }

  // MARK: - What the steps share

  func resume() { self.application.state.withLock { $0.isPaused = false } }

  func pause() throws {
    self.application.state.withLock { $0.isPaused = true }
    try self.live.wait("the clients did not finish their requests") { self.application.state.withLock { $0.busyCount == 0 } }
  }

  func enableTiering(at site: SimSite) throws {
    for topic in [Application.orders.topic, Application.jobs.topic] {
      try site.configure(
        topic, [Keys.topic.remoteStorageEnable.name: "true", Keys.topic.localRetentionBytes.name: self.sites.pick("0", "5000")])
    }
  }

  /// Moves the groups, and sometimes adds a partition that they have not seen. Returns their positions.
  func consume() throws -> ApplicationGroups.Positions {
    try self.groups.advance(at: self.live)
    if self.sites.pick(true, false, false) {
      let topic: String = self.sites.pick(Application.jobs, Application.jobs, Application.orders).topic
      let count: Int32 = Int32(self.partitions.count { $0.topic == topic })
      let request: CreatePartitionsRequest = .init(topics: [.init(name: topic, count: count + 1, assignments: nil)], timeoutMs: 1_500)
      try self.live.ask(request, expecting: [.none, .invalidPartitions]) { $0.results[0].errorCode }
      self.application.state.withLock { $0.partitions.append(TopicPartition(topic, PartitionID(count))) }
      self.board.count(.partitionsAdded)
    }
    return try ApplicationGroups.positions(at: self.live)
  }

  /// The live cluster loses power, and the clients keep trying it. Sometimes its last responses were lost.
  func loseCluster() {
    if self.sites.pick(true, false) {
      self.application.state.withLock { $0.losesResponses = true }
      self.sites.pass(100...2_000)
    }
    self.sites.switchOff(self.live)
    self.application.state.withLock { ($0.era, $0.losesResponses) = ($0.era + 1, false) }
  }

  /// - Parameter safeEnd: what had been uploaded or copied long before the disaster.
  func acceptLoss(of name: TopicPartition, from end: Int64, safeEnd: Int64) throws {
    try require(end >= safeEnd, "\(name) survives up to offset \(end), although \(safeEnd) was safe")
    self.board.record(.note("\(name) survives up to offset \(end)"), .plan)
    self.board.count(.lostAsPreviewed, UInt64(self.application.ledger.withLock { $0.cut(name, at: end) }))
  }

  /// Moves the bootstrap name, and starts one more producer.
  func move(to site: SimSite, expecting positions: ApplicationGroups.Positions) throws {
    let found: ApplicationGroups.Positions = try ApplicationGroups.positions(at: site)
    try require(found == positions, "the groups have \(found) instead of \(positions)")
    self.board.record(.fault("the application moves to \(site.cluster.nodes[0].host)"), .plan)
    self.live = site
    self.application.state.withLock { ($0.cluster, $0.era) = (site.cluster, $0.era + 1) }
    if self.application.era <= 2 { self.addProducer("newcomer-\(self.application.era)") }
    self.resume()
  }

  // MARK: - Auditing

  /// Every kind of client must make progress first. They are paused afterwards.
  func audit() throws {
    let before: Coverage = self.board.coverage
    self.resume()
    for mark in [Coverage.Mark.acknowledged, .transactionCommitted, .schemaRegistered] {
      try self.live.wait("no client got as far as \(mark.name)") { self.board.coverage[mark] > before[mark] }
    }
    try self.pause()
    try self.auditRecords(at: self.live)
    try self.groups.finishQueue(at: self.live)
    let (ledger, registry): (ApplicationLedger, SimRegistry) = (self.application.ledger.withLock { $0 }, self.registry(on: 2))
    for name in self.partitions where name.topic == Application.jobs.topic {
      for job in ledger.entries[name] ?? [] {
        try require(self.groups.finishedJobs.contains(job.number), "the job at offset \(job.offset) of \(name) was never delivered")
      }
    }
    try self.live.wait("the registry cannot read its topic") { self.live.result { registry.read($0) } }
    for (id, schema) in ledger.schemas.sorted(by: { $0.key < $1.key }) {
      let found: String? = registry.schemaName(id: id)
      try require(
        found == schema.name || found == nil && schema.end == nil, "ID \(id) means \(found ?? "nothing") instead of \(schema.name)")
    }
    let request: DescribeConfigsRequest = .init(resources: [
      .init(
        resourceType: ConfigResource.Kind.topic.rawValue, resourceName: Application.orders.topic,
        configurationKeys: [Keys.topic.maxMessageBytes.name])
    ])
    let limit: String? = try self.live.ask(request) { $0.results[0].errorCode }.results[0].configs[0].value
    try require(limit == "\(Self.messageBytesMax)", "max.message.bytes has become \(limit ?? "null")")
  }

  func auditRecords(at site: SimSite) throws {
    for name in self.application.partitions {
      try site.wait("a transaction stays open in \(name)") { try site.offset(of: name, stable: true) == site.offset(of: name) }
      var seen: [Int64: Int] = [:]
      for batch in try site.batches(of: name, isReadCommitted: true) where !batch.header.attributes.isControl && batch.isAborted != true {
        for record in batch.records { seen[record.offset.rawValue] = Application.number(of: record) }
      }
      try self.application.ledger.withLock { try $0.audit(name, seen: seen) }
    }
  }
}
