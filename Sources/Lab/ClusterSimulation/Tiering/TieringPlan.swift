import Base
import ConfigCore
import Environment
import VirtualWorld
import Wire

/// What a seed decides about the object store.
struct TieringPlan: Sendable {
  /// The settings of one tiered topic.
  struct Topic: Sendable {
    var localBytes: Int?
    var localMilliseconds: Int64?
    var uploadMilliseconds: Int64?

    var configs: [CreateTopicsRequest.CreatableTopicConfig] {
      [
        .init(name: Keys.topic.remoteStorageEnable.name, value: "true"),
        .init(name: Keys.topic.localRetentionBytes.name, value: "\(self.localBytes ?? -2)"),
        .init(name: Keys.topic.localRetentionMs.name, value: "\(self.localMilliseconds ?? -2)"),
        .init(name: Keys.topic.remoteLogUploadIntervalMs.name, value: "\(self.uploadMilliseconds ?? -1)"),
      ]
    }
  }

  struct Outage: Sendable {
    /// Since the faults began.
    var time: Range<Duration>
    var kind: ObjectStoreError.Kind
    /// Chooses one broker; nil for all.
    var choice: Int?
  }

  /// The topic that gets DeleteRecords requests.
  static let trimmedTopic: String = "trimmed"

  var healthy: StoreFaults = StoreFaults()
  var faulty: StoreFaults
  var outages: [Outage] = []
  /// See `UncleanSwaps`.
  var swapCount: Int = 0

  init(span: Duration, using generator: inout SeededGenerator) {
    self.healthy.latency = 1...Int64.random(in: 2...30, using: &generator)
    self.healthy.pageKeyCountMax = [8, 40, 200].randomElement(using: &generator)
    self.faulty = self.healthy
    for share in [\StoreFaults.slowShare, \.throttledShare, \.lostResponseShare, \.lateShare, \.corruptShare] {
      self.faulty[keyPath: share] = [0, 1, 3, 10].randomElement(using: &generator)!
    }
    var start: Duration = .milliseconds(Int.random(in: 0...20_000, using: &generator))
    while start < span {
      let end: Duration = min(span, start + .milliseconds(Int.random(in: 200...6_000, using: &generator)))
      let choice: Int? = Bool.random(using: &generator) ? Int.random(in: 0..<60, using: &generator) : nil
      self.outages.append(Outage(time: start..<end, kind: Bool.random(using: &generator) ? .denied : .unavailable, choice: choice))
      start = end + .milliseconds(Int.random(in: 1_000...20_000, using: &generator))
    }
  }
}

extension SimulationPlan {
  /// Tiers all topics so far but that of dead letters. Draws from a generator of its own.
  mutating func addTiering(seed: UInt64) {
    var generator: SeededGenerator = SeededGenerator(seed: seed ^ 0x71E_2ED)
    self.tiering = TieringPlan(span: self.trouble, using: &generator)
    var trimmed: Topic = self.topics[0]
    (trimmed.name, trimmed.partitionCount) = (TieringPlan.trimmedTopic, 1)
    self.topics.append(trimmed)
    self.producers.append(
      Producer(
        number: UInt32(self.producers.count + 1), acks: -1, isIdempotent: false, inFlightMax: 3, interval: 100_000_000...600_000_000,
        batchesPerRound: 1...1, recordsPerBatch: 2...8, valueBytesMax: 400, partitions: trimmed.partitions, requestTimeout: .seconds(2)))
    for index in self.topics.indices { self.topics[index].tier(using: &generator) }
    self.ledger?.tier(using: &generator)
    // The records of open transactions are then always due.
    if seed % 2 == 1 { self.ledger?.tiering?.localBytes = 0 }
    if let index = self.topics.firstIndex(where: { $0.isUnclean && $0.replicationFactor > 2 }), !self.isQuorumDynamic, seed % 4 > 0 {
      (self.topics[index].replicationFactor, self.topics[index].tiering) = (2, TieringPlan.Topic(localBytes: 0, uploadMilliseconds: 0))
      self.tiering?.swapCount = Int(seed % 4)
      self.calm += UncleanSwaps.duration * Int(seed % 4)
    }
    // One metadata batch creates all topics, and must fit into a segment.
    self.upkeep = self.upkeep.map {
      $0.hasPrefix(Keys.node.metadataLogSegmentBytes.name) ? Keys.node.metadataLogSegmentBytes.line(16_384) : $0
    }
    self.upkeep += [
      Keys.tiering.systemEnable.line(true), Keys.tiering.url.line(VirtualBucket.url), Keys.tiering.cacheBytes.line(1_048_576),
      Keys.tiering.taskIntervalMs.line(Int.random(in: 200...900, using: &generator)), Keys.topic.fileDeleteDelayMs.brokerLine(1_000),
    ]
    // The longest backoff after a failed request.
    self.healing += .seconds(10)
  }
}

extension SimulationPlan.Topic {
  fileprivate mutating func tier(using generator: inout SeededGenerator) {
    var tiering: TieringPlan.Topic = TieringPlan.Topic()
    // The larger ones have several blocks, and several parts.
    if !self.hasRetention { self.segmentBytes = 1 << [12, 12, 12, 12, 13, 13, 15, 17].randomElement(using: &generator)! }
    let limits: Int = Int.random(in: 0..<3, using: &generator)
    if limits != 0 { tiering.localBytes = Int.random(in: 0...2_000, using: &generator) }
    if limits != 1 { tiering.localMilliseconds = Int64.random(in: 200...(self.retentionMilliseconds ?? 3_000), using: &generator) }
    tiering.uploadMilliseconds = [nil, 0, 1_000, 4_000].randomElement(using: &generator)!
    self.tiering = tiering
  }
}
