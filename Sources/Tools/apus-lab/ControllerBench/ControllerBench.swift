import Base
import ConfigCore
import JSON
import Metadata
import Model

/// Takes a cluster of 100 brokers through each operation of the controller, in virtual time. There is no disk or network.
struct ControllerBench {
  private static let brokerCount: Int = 100
  private static let partitionsPerTopic: Int = 100
  /// Just below the most that one request may change.
  private static let requestSize: Int = 9_000

  private var controller: TimedController
  /// The partitions with traffic: as many as fill every broker's report.
  private var traffic: [LoadReport.Partition] = []
  private var heartbeats: StepTiming = StepTiming()
  private var results: [(String, JSONValue)] = []

  init() throws {
    let config = try BrokerConfig(BrokerConfigLayers(staticConfig: StaticConfig()))
    let machine = ControllerMachine(
      image: MetadataImage(clusterID: "bench"), settings: ControllerSettings(config, staticConfig: StaticConfig()), seed: 1)
    var settings = LeaderPolicy.Settings()
    settings.balancesLoad = true
    self.controller = TimedController(machine, LeaderPolicy(settings))
  }

  private var image: MetadataImage { self.controller.machine.image }

  mutating func run(partitions: Int) throws -> [(String, JSONValue)] {
    try self.time("replay") { $0.populate(partitions, &$1) }
    try self.time(nil) { try $0.controller.failOver(&$1) }
    try self.runLeaderPolicy()
    try self.runBrokerFailures()
    try self.runAdminRequests()
    try self.runRackFailure()
    let heartbeats: JSONValue = self.heartbeats.json
    self.controller = try ControllerBench().controller
    try self.runZones(partitions)
    return self.results + [("heartbeats", heartbeats)]
  }

  // MARK: Operations

  private mutating func runLeaderPolicy() throws {
    try self.time("balance") { try $0.advance(seconds: 60, &$1) }
    try self.time(nil, SetBrokerMode(.maintenance, nodeID: NodeID(50), isEnabled: true))
    try self.time("maintenance") { try $0.advance(seconds: 10, &$1) }
    try self.time(nil, SetBrokerMode(.maintenance, nodeID: NodeID(50), isEnabled: false))
    try self.time("preferred") { bench, timing in
      var written = -1
      while timing.records > written {
        written = timing.records
        try bench.controller.run(BalanceLeaders(), &timing)
      }
    }
    try self.time("demote") { try $0.advance(seconds: 30, slow: NodeID(60), &$1) }
  }

  private mutating func runBrokerFailures() throws {
    self.endSessions(of: 70...70)
    try self.time("fence", Self.fencing(70))
    self.endSessions(of: 71...71)
    try self.time("failover") { bench, timing in
      try bench.controller.run(Self.fencing(71), turnsMax: 1, &timing)
      try bench.controller.failOver(&timing)
      bench.endSessions(of: 71...71)
      try bench.controller.run(Self.fencing(71), &timing)
    }
    self.endSessions(of: 72...72)
    let restart = RegisterBroker(
      clusterID: self.image.clusterID, nodeID: NodeID(72), incarnationID: KafkaUUID(high: 3, low: 72),
      endpoints: [Listener(name: "PLAINTEXT", host: "broker-72", port: 9092)], logDirectories: Self.directories(NodeID(72)),
      previousEpoch: .unknown)
    try self.time("restart", restart)
    self.endSessions(of: 73...73)
    try self.time("unregister", UnregisterBroker(nodeID: NodeID(73)))
    var heartbeat = self.heartbeat(of: NodeID(74))
    heartbeat.offlineDirectories = [Self.directories(NodeID(74))[0]]
    try self.time("directory", heartbeat)
    heartbeat = self.heartbeat(of: NodeID(75))
    heartbeat.wantsShutdown = true
    try self.time("shutdown", heartbeat)
  }

  private mutating func runAdminRequests() throws {
    let topics = self.image.topicsByName
    let moves = topics.prefix(Self.requestSize / Self.partitionsPerTopic).flatMap { topic in
      topic.partitions.indices.map {
        AlterPartitionReassignments.Partition(topic.name, PartitionID(Int32($0)), [1, 2, 3].map(NodeID.init))
      }
    }
    try self.time("reassign", AlterPartitionReassignments(moves))
    try self.time("create", CreateTopics([.init("new", numPartitions: Int32(Self.requestSize), replicationFactor: 3)]))
    try self.time("delete", DeleteTopics(topics.suffix(topics.count / 10).map { .init(name: $0.name) }))
    try self.time(nil, SetBrokerMode(.maintenance, nodeID: NodeID(40), isEnabled: true))
    try self.time(nil) { try $0.advance(seconds: 10, &$1) }
    try self.time(nil, SetBrokerMode(.maintenance, nodeID: NodeID(40), isEnabled: false))
    try self.time("elect", ElectLeaders(electionType: ElectLeaders.ElectionType.preferred.rawValue, nil))
  }

  /// The brokers have neighbouring IDs, so many partitions lose all their replicas.
  private mutating func runRackFailure() throws {
    self.endSessions(of: 10...39)
    try self.time("rack", Self.fencing(10))
    try self.time("upkeep") { bench, timing in
      var upkeep = ControllerUpkeep()
      upkeep.activate(now: bench.controller.now)
      while let due = upkeep.nextDeadline, due < bench.controller.now + .seconds(70) {
        let start = ContinuousClock.now
        _ = upkeep.due(on: bench.controller.machine, now: due)
        timing.add(since: start)
      }
    }
    try self.time("unfence", UnfenceBroker(nodeID: NodeID(25), epoch: BrokerEpoch(1)))
    let change = IncrementalAlterConfigs.Change(Keys.topic.minInSyncReplicas.name, .set, "1")
    try self.time("minimum", IncrementalAlterConfigs([.init(.defaultBroker, [change])]))
  }

  /// On a new cluster in three racks.
  private mutating func runZones(_ partitions: Int) throws {
    try self.time(nil) { $0.populate(partitions, inRacks: true, &$1) }
    try self.time(nil) { try $0.controller.failOver(&$1) }
    self.traffic = []
    try self.time(nil) { try $0.advance(seconds: 25, &$1) }
    let changes: [IncrementalAlterConfigs.Change] = [
      .init(Keys.topic.minInSyncRacks.name, .set, "2"), .init(Keys.topic.leaderRacks.name, .set, "zone-0,zone-1"),
    ]
    try self.time("zones", IncrementalAlterConfigs([.init(.defaultBroker, changes)]))
    try self.time("pin") { bench, timing in
      var upkeep = ControllerUpkeep()
      upkeep.activate(now: bench.controller.now)
      while let due = upkeep.nextDeadline, due < bench.controller.now + .seconds(1_200) {
        let start = ContinuousClock.now
        let work: [ControllerUpkeep.Work] = upkeep.due(on: bench.controller.machine, now: due)
        timing.add(since: start)
        for case .balance(let request) in work { try bench.controller.run(request, &timing) }
      }
    }
    var settings = LeaderPolicy.Settings()
    (settings.repair.delay, settings.repair.partitionsMax) = (.seconds(1), 1_000)
    self.endSessions(of: 99...99)
    try self.time(nil, Self.fencing(99))
    self.controller.policy.configure(settings, on: self.controller.machine, now: self.controller.now)
    try self.time("repair") { try $0.advance(seconds: 5, &$1) }
    self.endSessions(of: 0...33)
    try self.time("zone", Self.fencing(0))
  }

  /// Without a name, the operation only prepares another and is not reported.
  private mutating func time(_ name: String?, _ operation: (inout ControllerBench, inout StepTiming) throws -> Void) throws {
    var timing = StepTiming()
    try operation(&self, &timing)
    if let name { self.results.append((name, timing.json)) }
  }

  private mutating func time(_ name: String?, _ request: some ControllerRequest) throws {
    try self.time(name) { try $0.controller.run(request, &$1) }
  }

  // MARK: The cluster

  /// All replicas are in the first.
  private static func directories(_ node: NodeID) -> [KafkaUUID] { [1, 2].map { KafkaUUID(high: $0, low: UInt64(node.rawValue)) } }

  private static func fencing(_ node: Int32) -> FenceBroker { FenceBroker(nodeID: NodeID(node), epoch: BrokerEpoch(1)) }

  private func heartbeat(of node: NodeID) -> BrokerHeartbeat {
    BrokerHeartbeat(nodeID: node, epoch: BrokerEpoch(1), metadataOffset: self.image.offset)
  }

  private mutating func populate(_ count: Int, inRacks: Bool = false, _ timing: inout StepTiming) {
    let nodes = (0..<Self.brokerCount).map { NodeID(Int32($0)) }
    let registrations = nodes.map {
      MetadataChange.registerBroker(
        BrokerRegistration(
          nodeID: $0, incarnationID: Self.directories($0)[0], epoch: BrokerEpoch(1), endpoints: [], features: SupportedFeatures.all,
          rack: inRacks ? "zone-\($0.rawValue / 34)" : nil, isFenced: false, logDirectories: Self.directories($0)))
    }
    self.controller.append(ControllerMachine.bootstrapRecords(minInSyncReplicas: "2") + registrations)
    var random = SeededGenerator(seed: 1)
    for first in stride(from: 0, to: count, by: Self.partitionsPerTopic) {
      let topic = KafkaUUID(high: random.next(), low: random.next())
      var records: [MetadataChange] = [.topic(name: "topic-\(first)", id: topic)]
      for number in first..<min(first + Self.partitionsPerTopic, count) {
        let id = TopicIDPartition(topic, PartitionID(Int32(number - first)))
        let distance = Int.random(in: (inRacks ? 17 : 1)..<nodes.count / 2, using: &random)
        let replicas = (0..<3).map { nodes[(number + $0 * distance) % nodes.count] }
        let image = PartitionImage(
          assignedReplicas: replicas, inSyncReplicas: replicas, leader: replicas[0], directories: replicas.map { Self.directories($0)[0] })
        records.append(.partition(id, image))
        // Ten brokers lead the hot partitions.
        let rates = LoadReport.Rates(bytesIn: replicas[0].rawValue < 10 ? 1_000_000 : 100_000)
        if number < nodes.count * LoadReport.partitionsMax { self.traffic.append(.init(id: id, rates: rates)) }
      }
      let start = ContinuousClock.now
      self.controller.append(records)
      timing.add(since: start)
      timing.records += records.count
    }
  }

  /// Lets a session's time pass in which only the other brokers send heartbeats.
  private mutating func endSessions(of silent: ClosedRange<Int32>) {
    var effects: [BrokerSessions.Effect] = []
    for _ in 0..<10 {
      self.controller.now = self.controller.now + .seconds(1)
      for broker in self.image.brokers where !silent.contains(broker.nodeID.rawValue) {
        self.controller.machine.heard(self.heartbeat(of: broker.nodeID), now: self.controller.now, into: &effects)
      }
    }
  }

  /// Times the policy's steps, including the replay of their records.
  private mutating func advance(seconds: Int, slow: NodeID? = nil, _ timing: inout StepTiming) throws {
    for tick in 0..<seconds * 100 {
      let now = self.controller.now + .milliseconds(10)
      self.controller.now = now
      if tick % 25 == 0 { try self.sendHeartbeats(reports: tick % 100 == 0 ? self.reports(slow: slow) : [:]) }
      guard let deadline = self.controller.policy.nextDeadline, deadline <= now else { continue }
      let start = ContinuousClock.now
      let records = self.controller.policy.step(on: self.controller.machine, now: now)
      self.controller.append(records)
      timing.add(since: start)
      timing.records += records.count
    }
  }

  private func reports(slow: NodeID?) -> [NodeID: LoadReport] {
    var reports: [NodeID: LoadReport] = [:]
    for broker in self.image.brokers {
      var report = LoadReport()
      report.syncs = [.init(directory: broker.logDirectories[0], micros: broker.nodeID == slow ? 500_000 : 1_000)]
      (report.requestMicros, report.replicationMicros) = (200, 500)
      reports[broker.nodeID] = report
    }
    for partition in self.traffic {
      guard let leader = self.image.partition(partition.id)?.leader, let count = reports[leader]?.partitions.count else { continue }
      reports[leader]?.total.bytesIn += partition.rates.bytesIn
      if count < LoadReport.partitionsMax { reports[leader]?.partitions.append(partition) }
    }
    return reports
  }

  private mutating func sendHeartbeats(reports: [NodeID: LoadReport]) throws {
    var effects: [BrokerSessions.Effect] = []
    let now = self.controller.now
    for broker in self.image.brokers where broker.isActive {
      let start = ContinuousClock.now
      let heartbeat = self.heartbeat(of: broker.nodeID)
      self.controller.machine.heard(heartbeat, now: now, into: &effects)
      if let report = reports[broker.nodeID] {
        self.controller.policy.receive(report, from: broker.nodeID, epoch: broker.epoch, on: self.controller.machine, now: now)
      }
      self.heartbeats.add(since: start)
      try self.controller.run(heartbeat, &self.heartbeats)
    }
  }
}
