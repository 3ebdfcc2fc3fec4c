import Base

/// A topic's configuration as the log and the broker use it: resolved over the broker's defaults, typed, built once per change.
public struct TopicConfig: Sendable, Hashable {
  public struct CleanupPolicy: OptionSet, Sendable, Hashable {
    public var rawValue: UInt8
    public init(rawValue: UInt8) { self.rawValue = rawValue }
    public static let delete = CleanupPolicy(rawValue: 1)
    public static let compact = CleanupPolicy(rawValue: 2)
  }
  public enum CompressionType: String, Sendable, Hashable { case uncompressed, zstd, lz4, snappy, gzip, producer }
  public enum TimestampType: String, Sendable, Hashable {
    case createTime = "CreateTime"
    case logAppendTime = "LogAppendTime"
  }
  public enum FlushPolicy: String, Sendable, Hashable { case fsync, os }
  public enum RecordsValidation: String, Sendable, Hashable { case batch, records }

  public var cleanupPolicy: CleanupPolicy = .delete
  public var compressionType: CompressionType = .producer
  /// 1...9, or -1 for the codec's own default.
  public var gzipLevel: Int32 = -1
  public var lz4Level: Int32 = 9
  public var zstdLevel: Int32 = 3
  public var deleteRetention: Duration = .milliseconds(86_400_000)
  public var fileDeleteDelay: Duration = .milliseconds(60_000)
  /// Records between two syncs; `.max` is never.
  public var flushMessages: Int64 = .max
  /// Nil: no timed sync.
  public var flushInterval: Duration?
  public var flushPolicy: FlushPolicy = .fsync
  public var indexIntervalBytes: Int = 4096
  public var maxCompactionLag: Duration = .milliseconds(Int64.max)
  public var maxMessageBytes: Int = 1_048_588
  public var timestampAfterMax: Duration = .milliseconds(3_600_000)
  public var timestampBeforeMax: Duration = .milliseconds(Int64.max)
  public var timestampType: TimestampType = .createTime
  public var minCleanableDirtyRatio: Double = 0.5
  public var minCompactionLag: Duration = .zero
  public var minInSyncReplicas: Int = 1
  public var preallocate = false
  public var recordsValidation: RecordsValidation = .records
  /// Nil: no limit.
  public var retentionBytes: Int64?
  /// Nil: for ever.
  public var retention: Duration? = .milliseconds(604_800_000)
  public var segmentBytes: Int = 1 << 30
  public var segmentIndexBytes: Int = 10 << 20
  /// Whether closed segments are compressed, and how.
  public var sealsSegments = true
  public var sealingLevel = 1
  public var sealingFrameBytes = 128 << 10
  public var sealingLag: Duration = .seconds(60)
  public var sealingRecompresses = false
  public var segmentJitter: Duration = .zero
  public var segmentAge: Duration = .milliseconds(604_800_000)
  public var uncleanLeaderElection = false
  /// Replicas that the leaders' and the followers' replication quota hold for.
  public var throttledLeaders = ThrottledReplicas.none
  public var throttledFollowers = ThrottledReplicas.none

  /// Kafka's defaults.
  public init() {}

  /// `overrides` over `defaults`. A value that does not read (possible only in a log that others wrote) leaves the default in place
  /// and is listed in `problems`.
  public init(overrides: ConfigValues, over defaults: TopicConfig, problems: inout [ConfigError]) {
    self = defaults
    for pair in overrides.pairs {
      do throws(ConfigError) { try self.set(pair.name, pair.value) } catch { problems.append(error) }
      guard let definition = ConfigRegistry.topicConfig(pair.name) else { continue }
      var reason = definition.unsupportedReason(pair.value)
      if case .accepted(let text) = definition.status { reason = text }
      if let reason { problems.append(ConfigError(pair.name, "\(pair.name) has no effect: \(reason)")) }
    }
    if let text = overrides["internal.segment.bytes"] { try? self.set("segment.bytes", text) }
  }

  /// Checks what would be a topic's overrides: each name and value, and the values against each other.
  ///
  /// - Parameter existing: the topic's current overrides. Kafka may have written some that Apus rejects; they do not block a change.
  public static func validate(_ overrides: ConfigValues, over defaults: TopicConfig, existing: ConfigValues = [:]) throws(ConfigError) {
    var config = defaults
    for pair in overrides.pairs {
      if existing[pair.name] == pair.value {
        try? config.set(pair.name, pair.value)
        continue
      }
      try config.set(pair.name, pair.value)
      if let reason = ConfigRegistry.topicConfig(pair.name)?.unsupportedReason(pair.value) { throw .invalid(pair.name, pair.value, reason) }
      if pair.name == "compression.gzip.level", config.gzipLevel == 0 { throw .invalid(pair.name, pair.value, "it must be 1 to 9, or -1") }
    }
    try config.validateRelations()
  }

  /// One sentence for each override that has no effect.
  public static func ignoredOverrides(_ overrides: ConfigValues) -> [String] {
    var problems: [ConfigError] = []
    _ = TopicConfig(overrides: overrides, over: TopicConfig(), problems: &problems)
    return problems.map { $0.reason }
  }

  public static func usesTieredStorage(_ overrides: ConfigValues) -> Bool {
    trimmed(overrides["remote.storage.enable"] ?? "").lowercased() == "true"
  }

  func validateRelations() throws(ConfigError) {
    if self.minCompactionLag > self.maxCompactionLag {
      throw ConfigError(
        "min.compaction.lag.ms",
        "min.compaction.lag.ms (\(self.minCompactionLag.wholeMilliseconds)) must not be greater than "
          + "max.compaction.lag.ms (\(self.maxCompactionLag.wholeMilliseconds))")
    }
  }

  /// Sets one config by its topic name.
  mutating func set(_ name: String, _ text: String) throws(ConfigError) {
    guard let definition = ConfigRegistry.topicConfig(name) else { throw ConfigRegistry.unknownTopicConfig(name) }
    try definition.validate(text)
    switch definition.type {
    case .boolean: self.setBoolean(name, try definition.boolean(text))
    case .double: self.minCleanableDirtyRatio = try definition.double(text)
    case .int, .short, .long: self.setInteger(name, try definition.integer(text))
    case .string, .list, .class, .password: self.setText(name, trimmed(text))
    }
  }

  private mutating func setBoolean(_ name: String, _ value: Bool) {
    switch name {
    case "preallocate": self.preallocate = value
    case "segment.zstd.recompress": self.sealingRecompresses = value
    case "unclean.leader.election.enable": self.uncleanLeaderElection = value
    default: break  // of no effect without tiered storage
    }
  }

  private mutating func setInteger(_ name: String, _ value: Int64) {
    switch name {
    case "compression.gzip.level": self.gzipLevel = Int32(value)
    case "compression.lz4.level": self.lz4Level = Int32(value)
    case "compression.zstd.level": self.zstdLevel = Int32(value)
    case "delete.retention.ms": self.deleteRetention = .milliseconds(value)
    case "file.delete.delay.ms": self.fileDeleteDelay = .milliseconds(value)
    case "flush.messages": self.flushMessages = value
    case "flush.ms": self.flushInterval = value == .max ? nil : .milliseconds(value)
    case "index.interval.bytes": self.indexIntervalBytes = Int(value)
    case "max.compaction.lag.ms": self.maxCompactionLag = .milliseconds(value)
    case "max.message.bytes": self.maxMessageBytes = Int(value)
    case "message.timestamp.after.max.ms": self.timestampAfterMax = .milliseconds(value)
    case "message.timestamp.before.max.ms": self.timestampBeforeMax = .milliseconds(value)
    case "min.compaction.lag.ms": self.minCompactionLag = .milliseconds(value)
    case "min.insync.replicas": self.minInSyncReplicas = Int(value)
    case "retention.bytes": self.retentionBytes = value < 0 ? nil : value
    case "retention.ms": self.retention = value < 0 ? nil : .milliseconds(value)
    case "segment.bytes": self.segmentBytes = Int(value)
    case "segment.index.bytes": self.segmentIndexBytes = Int(value)
    case "segment.jitter.ms": self.segmentJitter = .milliseconds(value)
    case "segment.zstd.frame.bytes": self.sealingFrameBytes = Int(value)
    case "segment.zstd.lag.ms": self.sealingLag = .milliseconds(value)
    case "segment.zstd.level": self.sealingLevel = Int(value)
    case "segment.ms": self.segmentAge = .milliseconds(value)
    default: break  // of no effect without tiered storage
    }
  }

  /// The values have passed the definitions' validators, so that each raw value exists.
  private mutating func setText(_ name: String, _ text: String) {
    switch name {
    case "cleanup.policy":
      let elements = configList(text)
      self.cleanupPolicy = CleanupPolicy()
      if elements.contains("delete") { self.cleanupPolicy.insert(.delete) }
      if elements.contains("compact") { self.cleanupPolicy.insert(.compact) }
    case "compression.type": self.compressionType = CompressionType(rawValue: text) ?? .producer
    case "segment.compression": self.sealsSegments = text != "none"
    case "flush.policy": self.flushPolicy = FlushPolicy(rawValue: text) ?? .fsync
    case "message.timestamp.type": self.timestampType = TimestampType(rawValue: text) ?? .createTime
    case "records.validation": self.recordsValidation = RecordsValidation(rawValue: text) ?? .records
    case "follower.replication.throttled.replicas": self.throttledFollowers = ThrottledReplicas(text) ?? .none
    case "leader.replication.throttled.replicas": self.throttledLeaders = ThrottledReplicas(text) ?? .none
    default: break
    }
  }
}
