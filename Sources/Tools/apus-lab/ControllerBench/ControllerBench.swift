import Base
import JSON
import Metadata
import Model

/// Drives the controller core in virtual time, and measures the real time of each call. There is no encoding, disk or network.
struct ControllerBench {
  private struct Timing {
    var total: Duration = .zero
    var longest: Duration = .zero
    var records: Int = 0

    mutating func add(since start: ContinuousClock.Instant, records: Int) {
      let elapsed = ContinuousClock.now - start
      self = Timing(total: self.total + elapsed, longest: max(self.longest, elapsed), records: self.records + records)
    }

    var json: JSONValue {
      .object([
        ("total_ms", .number(self.total / .milliseconds(1))), ("longest_ms", .number(self.longest / .milliseconds(1))),
        ("records", .integer(Int64(self.records))),
      ])
    }
  }

  private static let brokerCount: Int = 100
  private static let partitionsPerTopic: Int = 100

  private var machine: ControllerMachine
  private var policy: LeaderPolicy
  private var now: Instant = .origin
  private var offset: Int64 = 0
  /// The partitions with traffic: as many as fill every broker's report.
  private var traffic: [LoadReport.Partition] = []
  private var heartbeats: Timing = Timing()

  init() throws {
    let config = try BrokerConfig(BrokerConfigLayers(staticConfig: StaticConfig()))
    self.machine = ControllerMachine(
      image: MetadataImage(clusterID: "bench"), settings: ControllerSettings(config, staticConfig: StaticConfig()), seed: 1)
    var settings = LeaderPolicy.Settings()
    settings.balancesLoad = true
    self.policy = LeaderPolicy(settings)
  }

  mutating func run(partitions: Int) throws -> [(String, JSONValue)] {
    var timings = [("replay", try self.populate(partitions))]
    var effects: [BrokerSessions.Effect] = []
    self.machine.sessions.handle(.activated(self.machine.image.brokers), now: self.now, into: &effects)
    timings.append(("balance", try self.advance(seconds: 60)))
    _ = try self.decide(SetMaintenance(nodeID: NodeID(50), isEnabled: true))
    timings.append(("maintenance", try self.advance(seconds: 10)))
    _ = try self.decide(SetMaintenance(nodeID: NodeID(50), isEnabled: false))
    var preferred = Timing()
    while true {
      let start = ContinuousClock.now
      let records = try self.decide(BalanceLeaders())
      preferred.add(since: start, records: records)
      if records == 0 { break }
    }
    timings += [("preferred", preferred), ("demote", try self.advance(seconds: 20, slow: NodeID(60)))]
    _ = try self.advance(seconds: 10, slow: NodeID(60), silent: NodeID(70))
    var fence = Timing()
    fence.add(since: .now, records: try self.decide(FenceBroker(nodeID: NodeID(70), epoch: BrokerEpoch(1))))
    timings += [("fence", fence), ("heartbeats", self.heartbeats)]
    return timings.map { ($0, $1.json) }
  }

  private static func directory(_ node: NodeID) -> KafkaUUID { KafkaUUID(high: 1, low: UInt64(node.rawValue)) }

  private mutating func populate(_ count: Int) throws -> Timing {
    let nodes = (0..<Self.brokerCount).map { NodeID(Int32($0)) }
    let registrations = nodes.map {
      MetadataChange.registerBroker(
        BrokerRegistration(
          nodeID: $0, incarnationID: Self.directory($0), epoch: BrokerEpoch(1), endpoints: [], isFenced: false,
          logDirectories: [Self.directory($0)]))
    }
    _ = try self.replay(ControllerMachine.bootstrapRecords(minInSyncReplicas: "2") + registrations)
    var (timing, random) = (Timing(), SeededGenerator(seed: 1))
    for first in stride(from: 0, to: count, by: Self.partitionsPerTopic) {
      let topic = KafkaUUID(high: random.next(), low: random.next())
      var records: [MetadataChange] = [.topic(name: "topic-\(first)", id: topic)]
      for number in first..<min(first + Self.partitionsPerTopic, count) {
        let id = TopicIDPartition(topic, PartitionID(Int32(number - first)))
        let distance = Int.random(in: 1..<nodes.count / 2, using: &random)
        let replicas = (0..<3).map { nodes[(number + $0 * distance) % nodes.count] }
        let image = PartitionImage(
          assignedReplicas: replicas, inSyncReplicas: replicas, leader: replicas[0], directories: replicas.map(Self.directory))
        records.append(.partition(id, image))
        // Ten brokers lead the hot partitions.
        let rates = LoadReport.Rates(bytesIn: replicas[0].rawValue < 10 ? 1_000_000 : 100_000)
        if number < nodes.count * LoadReport.partitionsMax { self.traffic.append(.init(id: id, rates: rates)) }
      }
      timing.add(since: .now, records: try self.replay(records))
    }
    return timing
  }

  private mutating func decide(_ request: some ControllerRequest) throws -> Int {
    try self.replay(try request.decide(on: self.machine, nextOffset: Offset(self.offset)).records)
  }

  private mutating func replay(_ records: [MetadataChange]) throws -> Int {
    if records.isEmpty { return 0 }
    // A running controller has published the previous image, so changes must copy what they touch.
    let published = self.machine.image
    defer { withExtendedLifetime(published) {} }
    var delta = MetadataDelta()
    for record in records {
      try self.machine.replay(record, at: Offset(self.offset), into: &delta)
      self.offset += 1
    }
    self.policy.changed(delta, on: self.machine, now: self.now)
    return records.count
  }

  /// Returns the timing of the policy's steps, including the replay of their records.
  private mutating func advance(seconds: Int, slow: NodeID? = nil, silent: NodeID? = nil) throws -> Timing {
    var timing = Timing()
    for tick in 0..<seconds * 100 {
      self.now = self.now + .milliseconds(10)
      if tick % 25 == 0 { try self.sendHeartbeats(reports: tick % 100 == 0 ? self.reports(slow: slow) : nil, silent: silent) }
      guard let deadline = self.policy.nextDeadline, deadline <= self.now else { continue }
      let start = ContinuousClock.now
      let records = self.policy.step(on: self.machine, now: self.now)
      timing.add(since: start, records: try self.replay(records))
    }
    return timing
  }

  private func reports(slow: NodeID?) -> [LoadReport] {
    var reports = self.machine.image.brokers.map { broker in
      var report = LoadReport()
      report.syncs = [.init(directory: Self.directory(broker.nodeID), micros: broker.nodeID == slow ? 500_000 : 1_000)]
      (report.requestMicros, report.replicationMicros) = (200, 500)
      return report
    }
    for partition in self.traffic {
      guard let image = self.machine.image.partition(partition.id), image.hasLeader else { continue }
      let leader = Int(image.leader.rawValue)
      reports[leader].total.bytesIn += partition.rates.bytesIn
      if reports[leader].partitions.count < LoadReport.partitionsMax { reports[leader].partitions.append(partition) }
    }
    return reports
  }

  private mutating func sendHeartbeats(reports: [LoadReport]?, silent: NodeID?) throws {
    var effects: [BrokerSessions.Effect] = []
    for (index, broker) in self.machine.image.brokers.enumerated() where broker.nodeID != silent {
      let start = ContinuousClock.now
      let heartbeat = BrokerHeartbeat(nodeID: broker.nodeID, epoch: broker.epoch, metadataOffset: self.machine.image.offset)
      self.machine.heard(heartbeat, now: self.now, into: &effects)
      if let reports { self.policy.receive(reports[index], from: broker.nodeID, epoch: broker.epoch, on: self.machine, now: self.now) }
      let records = try self.decide(heartbeat)
      self.heartbeats.add(since: start, records: records)
    }
    self.machine.sessions.handle(.timeAdvanced, now: self.now, into: &effects)
  }
}
