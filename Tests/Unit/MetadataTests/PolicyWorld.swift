import Base
import Model

@testable import Metadata

/// A `LeaderPolicy` with modeled brokers, in virtual time. It checks every change against the policy's invariants.
struct PolicyWorld {
  var harness: MachineHarness = MachineHarness()
  var policy: LeaderPolicy
  var generator: SeededGenerator
  var partitions: [TopicIDPartition] = []
  /// In microseconds, by broker. Others report 1 ms.
  var latencies: [Int32: Int64] = [:]
  var signal: MoveCause.Signal = .sync
  /// In bytes per second.
  var traffic: [TopicIDPartition: Int64] = [:]
  var silent: Set<Int32> = []
  var editReport: (Int32, inout LoadReport) -> Void = { _, _ in }
  private(set) var moves: [(at: Instant, transition: PartitionTransition)] = []
  private(set) var violations: [String] = []

  init(brokers: Int32 = 3, seed: UInt64 = 1, balancesLoad: Bool = false, mutant: LeaderPolicyMutant? = nil) throws {
    var settings = LeaderPolicy.Settings()
    (settings.balancesLoad, settings.movesPerMinute, settings.mutant) = (balancesLoad, 6, mutant)
    (self.policy, self.generator) = (LeaderPolicy(settings), SeededGenerator(seed: seed))
    for id in 1...brokers { try self.harness.addBroker(id) }
    self.harness.activate()
  }

  var demoted: [Int32] { self.harness.image.restrictions.all.filter { $0.demotion != nil }.map { $0.nodeID.rawValue } }
  var leaders: [Int32] { self.partitions.map { self[$0].leader.rawValue } }
  var ledCounts: [Int] { self.harness.image.brokers.map { self.harness.machine.index.ledCount($0.nodeID) } }
  subscript(id: TopicIDPartition) -> PartitionImage { self.harness.image.partition(id)! }

  @discardableResult
  mutating func add(_ replicas: [Int32], minInSync: Int = 1, traffic: Int64 = 0) throws -> TopicIDPartition {
    let id = try self.harness.createTopic("t\(self.partitions.count)", replicas, minInSync: minInSync)
    self.partitions.append(id)
    self.traffic[id] = traffic
    self.observe()
    return id
  }

  mutating func run(_ request: some ControllerRequest) throws {
    try self.harness.run(request)
    self.observe()
  }

  /// The new controller starts from a snapshot.
  mutating func replaceController() throws {
    let old = self.harness.image
    let image = try MetadataImage(clusterID: old.clusterID, snapshot: MetadataSnapshot(old), offset: old.offset)
    self.harness.machine = ControllerMachine(image: image, settings: self.harness.machine.settings, seed: 1)
    self.harness.activate()
    self.policy = LeaderPolicy(self.policy.settings)
    self.policy.configure(self.policy.settings, on: self.harness.machine, now: self.harness.now)
  }

  mutating func require(_ condition: Bool, _ text: String) { if !condition { self.violations.append(text) } }

  /// `rejoins`: leaders propose every replica that is out of the ISR.
  mutating func pass(_ seconds: Int, rejoins: Bool = true) throws {
    for _ in 0..<seconds {
      for broker in self.harness.image.brokers {
        _ = self.harness.session(.heartbeat(broker.nodeID, broker.epoch, metadataOffset: self.harness.image.offset))
        if self.silent.contains(broker.nodeID.rawValue) { continue }
        let report = self.report(of: broker.nodeID.rawValue)
        self.policy.receive(report, from: broker.nodeID, epoch: broker.epoch, on: self.harness.machine, now: self.harness.now)
      }
      let end = self.harness.now + .seconds(1)
      while let due = self.policy.nextDeadline, due < end {
        self.harness.now = max(due, self.harness.now)
        let records = self.policy.step(on: self.harness.machine, now: self.harness.now)
        self.require(records.count <= 500, "\(records.count) records in one step")
        try self.run(ApplyLeaderPolicy(records, plannedAt: self.harness.image.offset))
      }
      var balance = BalanceLeaders()
      balance.keepsLoadPlacement = self.policy.settings.balancesLoad
      try self.run(balance)
      self.harness.now = end
      for id in self.partitions where rejoins {
        for node in self[id].assignedReplicas where !self[id].inSyncReplicas.contains(node) {
          try self.harness.alter(id, (self[id].inSyncReplicas + [node]).map { $0.rawValue })
          self.observe()
        }
      }
    }
  }

  private mutating func noisy(_ value: Int64) -> Int64 { value / 100 * Int64.random(in: 80...120, using: &self.generator) }

  private mutating func report(of id: Int32) -> LoadReport {
    var report = LoadReport()
    let micros = self.noisy(self.latencies[id] ?? 1_000)
    report.syncs = [.init(directory: MachineHarness.directory(id), micros: self.signal == .sync ? micros : 1_000)]
    report.requestMicros = self.signal == .request ? micros : 1_000
    report.replicationMicros = self.signal == .replication ? micros : 1_000
    for partition in self.partitions where self[partition].leader == NodeID(id) {
      let bytes = self.noisy(self.traffic[partition] ?? 0)
      report.total.bytesIn += bytes
      report.partitions.append(.init(id: partition, rates: .init(bytesIn: bytes)))
    }
    self.editReport(id, &report)
    return report
  }

  private mutating func observe() {
    let (now, machine) = (self.harness.now, self.harness.machine)
    self.policy.changed(self.harness.delta, on: machine, now: now)
    self.require(self.demoted.count * 2 < machine.image.brokers.count, "\(self.demoted) are no minority")
    for transition in self.harness.delta.transitions {
      guard let before = transition.before, let topic = machine.image.topic(transition.partition.topicID) else { continue }
      if transition.leaderChanged { self.moves.append((now, transition)) }
      guard [.slowBroker, .maintenance, .loadBalance].contains(transition.reason) else { continue }
      let isr = transition.after.inSyncReplicas
      self.require(isr.contains(transition.after.leader) && isr.allSatisfy(before.inSyncReplicas.contains), "records may be lost")
      let isEnough = isr.count >= machine.minInSyncReplicas(of: topic) && isr.count * 2 > before.assignedReplicas.count
      self.require(isEnough || !transition.inSyncReplicasChanged, "ISR \(isr) is too small")
      self.require(transition.cause != nil || transition.reason == .maintenance, "a change has no cause")
      let recent = self.moves.count { $0.transition.reason == .loadBalance && now - $0.at < .seconds(60) }
      self.require(recent <= self.policy.settings.movesPerMinute, "\(recent) moves in a minute")
    }
  }
}
