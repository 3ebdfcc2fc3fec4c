import Base
import Broker
import ConfigCore
import Metadata
import Model

/// What the configs of the last moments allow retention, compaction and elections to delete from the topic of `ChangeOperator`.
struct DeletionRights: Sendable {
  /// How old a record can seem by the clocks that have not jumped.
  struct Age: Sendable {
    var byTimestamp: Duration
    var sinceArrival: Duration
  }

  private struct Sample: Sendable {
    var time: Instant
    /// With the inherited values.
    var configs: ConfigValues
  }

  /// A broker may act on replaced configs for as long as its lease lasts. The rest covers the time between two looks.
  private static let grace: Duration = .milliseconds(1_000)
  /// No batch of `ChangeWriter` is larger.
  private static let batchByteCountMax: Int64 = 160

  private var samples: [Sample] = []
  private var compactsUntil: [NodeID: Instant] = [:]

  private static func configs(in image: MetadataImage) -> ConfigValues {
    var configs: ConfigValues = image.configs(of: .topic(ChangeCheck.partition.topic))
    let defaults: ConfigValues = image.configs(of: .defaultBroker)
    func inherit<Value>(_ key: TopicKey<Value>) { configs[key.name] = configs[key.name] ?? defaults[key.brokerName] }
    inherit(Keys.topic.cleanupPolicy)
    inherit(Keys.topic.retentionMs)
    inherit(Keys.topic.retentionBytes)
    inherit(Keys.topic.minCompactionLagMs)
    inherit(Keys.topic.uncleanLeaderElectionEnable)
    return configs
  }

  private static func policy(_ configs: ConfigValues) -> String { configs[Keys.topic.cleanupPolicy.name] ?? "delete" }

  private static func limit(_ key: String, _ configs: ConfigValues) -> Int64? {
    configs[key].flatMap { Int64($0) }.flatMap { $0 >= 0 ? $0 : nil }
  }

  mutating func note(_ image: MetadataImage, brokers: [SimNode], now: Instant) {
    self.samples.removeAll { $0.time + Self.grace < now }
    self.samples.append(Sample(time: now, configs: Self.configs(in: image)))
    let compacts: Bool = self.samples.contains { Self.policy($0.configs).contains("compact") }
    for node in brokers {
      // A replica that is down may finish a swap at its next start.
      let mayCompact: Bool =
        node.servingBroker.map { compacts && Self.policy(Self.configs(in: $0.appliedImage)).contains("compact") }
        ?? (compacts || self.compactsUntil[node.id].map { now <= $0 } == true)
      if mayCompact { self.compactsUntil[node.id] = now + .milliseconds(250) }
    }
  }

  /// - Parameter image: the controller's, which can be ahead of the last sample.
  func allowsUncleanElection(_ image: MetadataImage) -> Bool {
    (self.samples.map(\.configs) + [Self.configs(in: image)]).contains { $0[Keys.topic.uncleanLeaderElectionEnable.name] == "true" }
  }

  /// - Parameter laterCount: how many records were sent after it.
  func mayExpire(age: Age, laterCount: Int) -> Bool {
    self.samples.contains { sample in
      guard Self.policy(sample.configs).contains("delete") else { return false }
      let isFromArrival: Bool = sample.configs[Keys.topic.retentionFromArrival.name] == "true"
      let age: Duration = isFromArrival ? min(age.byTimestamp, age.sinceArrival) : age.byTimestamp
      return Self.limit(Keys.topic.retentionMs.name, sample.configs).map { age.wholeMilliseconds >= $0 } == true
        || Self.limit(Keys.topic.retentionBytes.name, sample.configs).map { Int64(laterCount) * Self.batchByteCountMax >= $0 } == true
    }
  }

  func mayCompact(on node: SimNode, age: Duration, now: Instant) -> Bool {
    guard let until = self.compactsUntil[node.id], now <= until else { return false }
    let lags: [Int64] = self.samples.filter { Self.policy($0.configs).contains("compact") }.map {
      Self.limit(Keys.topic.minCompactionLagMs.name, $0.configs) ?? 0
    }
    return age.wholeMilliseconds >= lags.min() ?? 0
  }
}
