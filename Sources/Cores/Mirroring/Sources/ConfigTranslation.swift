import ConfigCore

/// A source topic's configs, as the values that mean the same here. Where there is none, the copy keeps more rather than less.
public struct ConfigTranslation: Sendable {
  private static let never: String = "\(Int64.max)"
  /// For an essential config that the source hides or that cannot be read.
  private static let safeValues: ConfigValues = [
    Keys.topic.retentionMs.name: "-1", Keys.topic.retentionBytes.name: "-1", Keys.topic.deleteRetentionMs.name: Self.never,
    Keys.topic.minCompactionLagMs.name: "0", Keys.topic.maxCompactionLagMs.name: Self.never,
  ]
  /// They describe the source's own storage, or formats that Kafka 4 has dropped.
  private static let irrelevantPrefixes: [String] = [
    "message.format.version", "message.downconversion.", "redpanda.remote.", "redpanda.leaders.", "retention.local.", "initial.retention.",
    "write.caching", "replication.factor", "confluent.tier.", "confluent.placement.", "confluent.prefer.tier.",
  ]
  private static let timestampDifferenceKey: String = "message.timestamp.difference.max.ms"

  public private(set) var values: ConfigValues = [:]
  private var translated: [String] = []
  /// The key is empty if no override can settle it.
  private var problems: [(key: String, text: String)] = []
  public let isTiered: Bool

  public init(_ configs: [(name: String, value: String, isOverride: Bool)], of product: SourceProduct, mutant: MirrorMutant? = nil) {
    let tiering: [String] = [Keys.topic.remoteStorageEnable.name, "redpanda.remote.write", "confluent.tier.enable"]
    self.isTiered = configs.contains { tiering.contains($0.name) && $0.value == "true" }
    var lacking: [String] = []
    for (name, value, isOverride) in configs where isOverride || CarriedConfigs.essential.contains(name) && !mutant.is(.dropsSourceDefaults)
    {
      if CarriedConfigs.isLocal(name) || name == Self.timestampDifferenceKey || Self.irrelevantPrefixes.contains(where: name.hasPrefix) {
        continue
      }
      if ConfigRegistry.topicConfig(name) != nil {
        self.take(name, value, as: Self.equivalent(of: trimmed(value).lowercased(), for: name, product) ?? value)
      } else if !["false", "disabled", "none", ""].contains(value) {
        lacking.append(name)
      }
    }
    if !lacking.isEmpty { self.problems.append(("", "has \(TopicPlan.list(lacking)), which Apus lacks")) }
    if mutant.is(.dropsSourceDefaults) { return }
    self.translateTimestampLimit(configs.first { $0.name == Self.timestampDifferenceKey }?.value)
    self.keepWhatIsUnknown(of: product, policy: configs.first { $0.name == Keys.topic.cleanupPolicy.name }?.value)
    guard product == .redpanda, !mutant.is(.expiresByTimestamp) else { return }
    self.values[Keys.topic.retentionFromArrival.name] = "true"
    self.translated.append("\(Keys.topic.retentionFromArrival.name)=true is added")
  }

  /// One line for each value that the copy does not honour, unless the mirror overrides it.
  public func unsupported(in mirror: ConfigValues) -> [String] {
    self.problems.filter { mirror[ConfigOverrides.prefix + $0.key] == nil }.map { $0.text }
  }

  /// One line for each value that is written differently here, or that the mirror overrides.
  public func differences(in mirror: ConfigValues) -> [String] {
    self.translated
      + ConfigOverrides.entries(in: mirror).map { pair in
        let name: String = String(pair.name.dropFirst(ConfigOverrides.prefix.count))
        return "--config sets \(name)=\(pair.value)" + (self.values[name].map { " instead of \($0)" } ?? "")
      }
  }

  /// Redpanda writes -1 for "disabled", has unsigned sizes, and never recompresses.
  private static func equivalent(of value: String, for name: String, _ product: SourceProduct) -> String? {
    let (keys, number): (TopicKeys, Double) = (Keys.topic, value == "disabled" ? -1 : Double(value) ?? .nan)
    switch name {
    case keys.cleanupPolicy.name: return value == "none" || value.isEmpty ? "delete" : nil
    case keys.compressionType.name: return product == .redpanda ? "producer" : value == "none" ? "uncompressed" : nil
    case keys.minCleanableDirtyRatio.name: return number < 0 ? "0" : nil
    case keys.maxMessageBytes.name, keys.segmentBytes.name: return number > Double(Int32.max) ? "\(Int32.max)" : nil
    case keys.retentionMs.name, keys.retentionBytes.name: return number < 0 || number > 9e18 && Int64(value) == nil ? "-1" : nil
    case keys.deleteRetentionMs.name, keys.segmentMs.name, keys.maxCompactionLagMs.name:
      return number < 0 || number > 9e18 ? Self.never : nil
    default: return nil
    }
  }

  private mutating func take(_ name: String, _ value: String, as own: String) {
    guard TopicConfig.ignoredOverrides([name: own]).isEmpty else {
      if name == Keys.topic.minCompactionLagMs.name { self.values[name] = Self.never }
      return self.problems.append((name, "has \(name)=\(value.prefix(100)), which Apus cannot honour"))
    }
    self.values[name] = own
    if own != value { self.translated.append("\(name)=\(value.prefix(100)) becomes \(own)") }
  }

  /// Kafka before 3.6 has one limit for both directions, and until 4.0 it applies where the two newer ones are unset.
  private mutating func translateTimestampLimit(_ difference: String?) {
    let limit: String = difference.flatMap { Int64($0) }.flatMap { $0 < 0 ? nil : "\($0)" } ?? Self.never
    for key in [Keys.topic.messageTimestampBeforeMaxMs.name, Keys.topic.messageTimestampAfterMaxMs.name]
    where self.values[key] ?? Self.never == Self.never {
      self.values[key] = limit
      if limit != Self.never { self.translated.append("\(Self.timestampDifferenceKey) becomes \(key)") }
    }
  }

  /// This cluster's defaults could delete what the source keeps.
  private mutating func keepWhatIsUnknown(of product: SourceProduct, policy: String?) {
    let (policyKey, limits): (String, [String]) = (
      Keys.topic.cleanupPolicy.name, [Keys.topic.retentionMs.name, Keys.topic.retentionBytes.name]
    )
    for key in [policyKey] + limits where self.values[key] == nil {
      self.problems.append((key, "has no known \(key), so the copy sets no limit"))
    }
    let lagKey: String = Keys.topic.minCompactionLagMs.name
    // Redpanda has no such lag where it lists none.
    if self.values[lagKey] == nil, policy?.contains("compact") == true, product != .redpanda {
      self.values[lagKey] = Self.never
      self.problems.append((lagKey, "has no known \(lagKey), so the copy is not compacted"))
    }
    if self.values[lagKey] == Self.never { self.values[Keys.topic.maxCompactionLagMs.name] = Self.never }
    if self.values[policyKey] != policy || policy == nil {
      self.values[policyKey] = "delete"
      for key in limits { self.values[key] = "-1" }
      self.translated.append("retention is unlimited")
    }
    for pair in Self.safeValues.pairs where self.values[pair.name] == nil { self.values[pair.name] = pair.value }
  }
}
