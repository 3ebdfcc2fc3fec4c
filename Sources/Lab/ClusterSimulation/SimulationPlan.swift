import Base
import ConfigCore
import LogCore
import Model
import VirtualWorld

/// Everything that a seed decides before the run begins.
struct SimulationPlan: Sendable {
  struct Topic: Sendable {
    var name: String
    var partitionCount: Int32
    var replicationFactor: Int16
    var minInSyncReplicas: Int
    var flushPolicy: String
    var segmentBytes: Int
    /// It may lose what was acknowledged, rather than stay without a leader.
    var isUnclean = false
    var retentionMilliseconds: Int64?
    var retentionBytes: Int?
    /// It is created with the configs that Kafka accepts.
    var isAdopted: Bool = false
    var tiering: TieringPlan.Topic?
    /// It overrides the cluster's `min.insync.racks` with 1.
    var ignoresRacks: Bool = false

    var hasRetention: Bool { self.retentionMilliseconds != nil || self.retentionBytes != nil }
    var partitions: [TopicPartition] { (0..<self.partitionCount).map { TopicPartition(self.name, PartitionID($0)) } }
  }
  struct Producer: Sendable {
    var number: UInt32
    /// -1 for all in-sync replicas.
    var acks: Int16
    var isIdempotent: Bool
    var inFlightMax: Int
    /// Nanoseconds between two rounds of sending.
    var interval: ClosedRange<Int64>
    /// Partitions that get a batch in each round.
    var batchesPerRound: ClosedRange<Int>
    var recordsPerBatch: ClosedRange<Int>
    var valueBytesMax: Int
    var partitions: [TopicPartition]
    var requestTimeout: Duration

    /// Whether its records keep their order whatever is sent again.
    var keepsOrder: Bool { self.isIdempotent || self.inFlightMax == 1 }
  }

  var topics: [Topic]
  var producers: [Producer]
  var consumerCount: Int
  var groups: [(name: String, kind: SimMember.Kind)] = []
  /// Members of each group.
  var groupSize = 0
  /// Applications that write in transactions, and the topic that they write to.
  var writerCount: UInt32 = 0
  /// Milliseconds that members of groups rest at most between two commits, and applications between two transactions, besides what they
  /// always wait.
  var restMax: Int64 = 0
  var ledger: Topic?
  /// Nil without a share group.
  var deadLetters: Topic?
  var clientTopics: [Topic] { self.topics + [self.ledger, self.deadLetters].compactMap { $0 } }
  static let internalTopics = ["__consumer_offsets", "__transaction_state"]
  /// Nodes that are brokers alone. None where every controller is a broker as well.
  var brokerCount = 0
  /// Of all nodes, the controllers first.
  var clocks: [ClockError]
  var frameLatency: ClosedRange<Duration>
  var diskLatency: WorkLatency
  /// How long a node takes for each part of opening its logs; nil: no longer than for other work.
  var openingLatency: WorkLatency? { self.faults.kinds.contains(.slowOpening) ? WorkLatency(200_000_000...1_500_000_000) : nil }
  /// Nodes read the metadata log again and write checkpoints as often as this says, in milliseconds.
  var checkpointInterval: Int64
  /// `replica.lag.time.max.ms`
  var replicaLag: Int64
  /// Lines of `server.properties`, for `FaultKind.upkeep` and for retention.
  var upkeep: [String] = []
  var isSecured: Bool = false
  var hasTokens: Bool = false
  var hasTelemetry: Bool = false
  var hasMirror: Bool = false
  var site: SitePlan?
  var hasSilentHost: Bool = false
  /// See `ChangeOperator`.
  var hasChanges: Bool = false
  var racks: RackPlan?
  var adoption: AdoptionPlan?
  var tiering: TieringPlan?
  var runsLeaderPolicy: Bool = false
  /// See `NewAddressCheck`.
  var changesAddresses: Bool = false
  var balancesLoad: Bool = false
  /// `broker.heartbeat.interval.ms`
  var heartbeat: Int64 = 100
  /// Milliseconds that a client waits at most before it tries again.
  var retryMax: Int64 = 100
  /// The voters are in the metadata log, at first the first node alone (KIP-853). Otherwise they are in the configuration.
  var isQuorumDynamic = false
  /// `controller.quorum.auto.join.enable`
  var joinsQuorum = false
  /// `metadata.log.max.record.bytes.between.snapshots`
  var snapshotBytes: Int64
  /// `controller.max.records.per.step`. Mostly tiny, so that a few partitions take several slices.
  var sliceSize: Int
  /// `log.wal.bytes` and `log.wal.entry.max.bytes`: small, so that files are reused and some flushes bypass them.
  var writeAhead = WriteAheadConfig.disabled
  /// `num.replica.fetchers`
  var fetcherCount: Int = 1
  /// Fetches and the read-ahead window are small, so that the clients' few bytes fill them.
  var hasSmallFetches: Bool = false
  /// Its fetchers do not read ahead, as those of an earlier release.
  var nodeWithoutReadAhead: NodeID?
  var faults: FaultPlan
  var delays = Delays()
  var directories = LogDirectoryPlan()
  var mistakes: [Mistake] = []
  /// Of ten thousand answers with parts of files, how many find the socket full.
  var stallShare: UInt64
  /// Before the trouble begins.
  var calm: Duration
  var trouble: Duration
  /// How long the cluster may take to serve again once the trouble is over.
  var healing: Duration

  init(seed: UInt64, options: SimulationOptions) {
    var generator = SeededGenerator(seed: seed)
    self.sliceSize = [1_000, 1, 2, 4][Int(seed % 4)]
    self.calm = .seconds(3)
    self.healing = .seconds(12)
    self.trouble = max(.seconds(1), options.duration - self.calm - self.healing - .seconds(3))
    self.faults = FaultPlan(allowed: options.faults ?? FaultKind.usual, span: self.trouble, using: &generator)
    let allKeepPower = Set(self.faults.kinds).isDisjoint(with: Self.losingUnsynced)
    self.topics = (0..<Int.random(in: 1...3, using: &generator)).map { number in
      let replicas = Int.random(in: 1...10, using: &generator) <= 8 ? min(3, options.nodeCount) : options.nodeCount
      return Topic(
        name: "topic-\(number)", partitionCount: Int32.random(in: 1...3, using: &generator), replicationFactor: Int16(replicas),
        // Seldom less than a majority.
        minInSyncReplicas: Int.random(in: 0..<4, using: &generator) == 0 ? 1 : max(1, (replicas + 1) / 2),
        // Without a sync only the loss of power may take what was acknowledged.
        flushPolicy: allKeepPower && Bool.random(using: &generator) ? "os" : "fsync",
        segmentBytes: 1 << Int.random(in: 12...20, using: &generator))
    }
    let partitions = self.topics.flatMap(\.partitions)
    self.producers = (1...UInt32.random(in: 1...3, using: &generator)).map { number in
      Self.producer(number, partitions, using: &generator)
    }
    self.consumerCount = Int.random(in: 1...2, using: &generator)
    let hasClockErrors = self.faults.kinds.contains(.clock)
    // One more than are needed, so that replicas can move.
    if options.roles == .separate { self.brokerCount = (self.topics.map { Int($0.replicationFactor) }.max() ?? 0) + 1 }
    self.clocks = (0..<options.nodeCount + self.brokerCount).map { _ in
      if !hasClockErrors { return ClockError() }
      return ClockError(
        wallOffset: .milliseconds(Int64.random(in: -20_000...20_000, using: &generator)),
        driftPartsPerMillion: Int64.random(in: -500...500, using: &generator))
    }
    if self.faults.kinds.contains(.drift) {
      // Mostly the extremes, where a lease has no margin left.
      for index in self.clocks.indices {
        self.clocks[index].driftPartsPerMillion = max(-10_000, min(10_000, Int64.random(in: -30_000...30_000, using: &generator)))
      }
    }
    let microseconds = Int64.random(in: 20...2_000, using: &generator)
    self.frameLatency = .microseconds(microseconds / 4)...(.microseconds(microseconds))
    let syncMicroseconds = Int64.random(in: 50...5_000, using: &generator)
    self.diskLatency = WorkLatency(syncMicroseconds * 250...syncMicroseconds * 1_000)
    self.stallShare = Bool.random(using: &generator) ? UInt64.random(in: 0...500, using: &generator) : 0
    self.checkpointInterval = Int64.random(in: 500...5_000, using: &generator)
    self.replicaLag = Int64.random(in: 2_000...10_000, using: &generator)
    self.snapshotBytes = 20 << 20
    if Bool.random(using: &generator) { self.snapshotBytes = 1 << Int64.random(in: 10...15, using: &generator) }
    if self.faults.kinds.contains(.voters) {
      self.isQuorumDynamic = true
      self.joinsQuorum = Bool.random(using: &generator)
    }
    // Votes are given and taken once the quorum has been raised.
    if self.faults.kinds.contains(.upgrade) { (self.isQuorumDynamic, self.joinsQuorum) = (false, false) }
    if self.faults.kinds.contains(.unclean) { self.addUncleanTopic(options, using: &generator) }
    if options.load != .busy { self.slowDown(using: &generator) }
    switch options.load {
    case .busy, .varied, .recovery: break
    case .groups: self.addGroups(using: &generator)
    case .migration: self.addMigratingGroup(using: &generator)
    case .transactions: self.addWriters(options, using: &generator)
    case .mixed:
      if Bool.random(using: &generator) { self.addGroups(using: &generator) } else { self.addMigratingGroup(using: &generator) }
      self.addWriters(options, using: &generator)
      self.restMax = 500 << Int64.random(in: 0...4, using: &generator)
    }
    if self.faults.kinds.contains(.upkeep) {
      self.upkeep = [
        Keys.cluster.reassignmentTargetTimeoutMs.line(250 << Int.random(in: 0...4, using: &generator)),
        Keys.cluster.leaderImbalanceCheckIntervalSeconds.line(Int.random(in: 1...8, using: &generator)),
        Keys.cluster.metadataLogMaxSnapshotIntervalMs.line(Int.random(in: 1_000...20_000, using: &generator)),
        Keys.cluster.metadataMaxRetentionBytes.line(1 << Int.random(in: 8...15, using: &generator)),
        Keys.node.metadataLogSegmentBytes.line(1 << Int.random(in: 12...14, using: &generator)),
      ]
    }
    if Int.random(in: 0..<8, using: &generator) > 0 {
      self.writeAhead = WriteAheadConfig(
        byteCount: 1 << Int.random(in: 13...18, using: &generator), entryByteCountMax: 1 << Int.random(in: 9...14, using: &generator))
    }
    self.apply(options, seed: seed)
    self.fetcherCount = [1, 2, 3][Int(seed % 3)]
    // With delays, small fetches could not keep up.
    self.hasSmallFetches = seed % 5 < 3 && !self.delays.isSlow && !self.runsLeaderPolicy
    if seed % 5 == 4 { self.nodeWithoutReadAhead = NodeID(2) }
  }

  private mutating func addGroups(using generator: inout SeededGenerator) {
    self.groupSize = Int.random(in: 1...4, using: &generator)
    self.groups = [("classic", .classic), ("consumer", .consumer)]
  }

  private mutating func addMigratingGroup(using generator: inout SeededGenerator) {
    self.groupSize = Int.random(in: 1...4, using: &generator)
    self.groups = [("migrating", .either)]
  }

  private mutating func addWriters(_ options: SimulationOptions, using generator: inout SeededGenerator) {
    self.writerCount = UInt32.random(in: 1...4, using: &generator)
    let replicas = min(3, options.nodeCount)
    self.ledger = Topic(
      name: "ledger", partitionCount: 3, replicationFactor: Int16(replicas), minInSyncReplicas: (replicas + 1) / 2, flushPolicy: "fsync",
      segmentBytes: 1 << Int.random(in: 12...20, using: &generator))
  }

  /// The topic that groups read: one that keeps what it was given.
  var groupPartitions: [TopicPartition] { self.topics.first { !$0.isUnclean }?.partitions ?? [] }

  /// What may take records that were not synced.
  static let losingUnsynced: [FaultKind] = [.power, .powerAtWrite, .diskError, .blackout, .bitFlip]

  /// Beside the others, with a producer of its own: one without sequence numbers, as a log that has lost records does not know theirs.
  private mutating func addUncleanTopic(_ options: SimulationOptions, using generator: inout SeededGenerator) {
    let topic = Topic(
      name: "unclean", partitionCount: Int32.random(in: 1...2, using: &generator), replicationFactor: Int16(min(3, options.nodeCount)),
      minInSyncReplicas: 1, flushPolicy: "fsync", segmentBytes: 1 << 20, isUnclean: true)
    var producer = Self.producer(UInt32(self.producers.count + 1), topic.partitions, using: &generator)
    producer.isIdempotent = false
    producer.partitions = topic.partitions
    self.topics.append(topic)
    self.producers.append(producer)
  }

  /// Makes everybody do less who is not the matter of the run.
  private mutating func slowDown(using generator: inout SeededGenerator) {
    // Each doubling is as likely as the next.
    let factor = Int64(1) << Int64.random(in: 0...5, using: &generator)
    for index in self.producers.indices {
      let interval = self.producers[index].interval
      self.producers[index].interval = interval.lowerBound * factor...interval.upperBound * factor
    }
    self.heartbeat = Int64.random(in: 1...3, using: &generator) * 100
    self.retryMax = 1_600
  }

  private static func producer(
    _ number: UInt32, _ partitions: [TopicPartition], using generator: inout SeededGenerator
  ) -> Producer {
    let isIdempotent = Int.random(in: 0..<10, using: &generator) < 6
    let milliseconds = Int64.random(in: 10...200, using: &generator)
    return Producer(
      number: number,
      acks: isIdempotent || Int.random(in: 0..<10, using: &generator) < 7 ? -1 : 1,
      isIdempotent: isIdempotent, inFlightMax: Int.random(in: 1...5, using: &generator),
      interval: milliseconds * 500_000...milliseconds * 1_500_000,
      batchesPerRound: 1...Int.random(in: 1...2, using: &generator),
      recordsPerBatch: 1...Int.random(in: 1...8, using: &generator),
      valueBytesMax: Int.random(in: 0...400, using: &generator),
      // The first has all, so that none is without records.
      partitions: number == 1 ? partitions : partitions.filter { _ in Bool.random(using: &generator) },
      requestTimeout: .milliseconds(Int64.random(in: 500...4_000, using: &generator)))
  }

  /// Whether operators may raise `kraft.version`.
  var isRaised: Bool { self.faults.kinds.contains(.upgrade) }

  var losesPower: Bool { self.hasChanges || !Set(self.faults.kinds).isDisjoint(with: [.power, .powerAtWrite, .blackout, .bitFlip]) }

  /// Whether partitions may leave nodes that do not run.
  var movesPartitions: Bool {
    self.tiering != nil || self.racks != nil || self.hasChanges
      || !Set(self.faults.kinds).isDisjoint(with: [.reassign, .reassignKill, .topics])
  }

  /// One line for a report.
  var summary: String {
    let topics = self.topics.map { topic in
      "\(topic.partitionCount)x\(topic.replicationFactor)/\(topic.minInSyncReplicas) \(topic.flushPolicy) \(topic.segmentBytes)"
        + (topic.isUnclean ? " unclean" : "")
    }
    let producers = self.producers.map { producer in
      "acks=\(producer.acks == -1 ? "all" : "\(producer.acks)")\(producer.isIdempotent ? " idempotent" : "") x\(producer.inFlightMax)"
    }
    let quorum = self.isQuorumDynamic ? "; voters in the log\(self.joinsQuorum ? ", who join by themselves" : "")" : ""
    let upgraded = self.isRaised ? "; voters in the configuration, until they are raised" : ""
    let nodes =
      self.brokerCount == 0
      ? "\(self.clocks.count) nodes" : "\(self.clocks.count - self.brokerCount) controllers and \(self.brokerCount) brokers"
    return "\(nodes)\(quorum)\(upgraded); topics \(topics.joined(separator: ", ")); "
      + "producers \(producers.joined(separator: ", ")); "
      + "faults \(self.faults.kinds.isEmpty ? "none" : self.faults.kinds.map(\.rawValue).joined(separator: " "))" + self.conditionsSummary
  }
}
