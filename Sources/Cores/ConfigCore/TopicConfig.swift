import Base

/// A topic's configuration as the log and the broker use it: resolved over the broker's defaults, typed, built once per change.
public struct TopicConfig: Sendable, Hashable {
  public struct CleanupPolicy: OptionSet, Sendable, Hashable {
    public var rawValue: UInt8
    public init(rawValue: UInt8) { self.rawValue = rawValue }
    fileprivate init(names: [String]) {
      self.init()
      if names.contains("delete") { self.insert(.delete) }
      if names.contains("compact") { self.insert(.compact) }
    }
    public static let delete = CleanupPolicy(rawValue: 1)
    public static let compact = CleanupPolicy(rawValue: 2)
  }
  public enum CompressionType: String, Sendable, Hashable, CaseIterable { case uncompressed, zstd, lz4, snappy, gzip, producer }
  public enum TimestampType: String, Sendable, Hashable, CaseIterable {
    case createTime = "CreateTime"
    case logAppendTime = "LogAppendTime"
  }
  public enum FlushPolicy: String, Sendable, Hashable, CaseIterable { case fsync, os }
  public enum RecordsValidation: String, Sendable, Hashable, CaseIterable { case batch, records }

  public var cleanupPolicy: CleanupPolicy = Keys.topic.cleanupPolicy.defaultValue
  public var compressionType: CompressionType = Keys.topic.compressionType.defaultValue
  /// 1...9, or -1 for the codec's own default.
  public var gzipLevel: Int32 = Keys.topic.compressionGzipLevel.defaultValue
  public var lz4Level: Int32 = Keys.topic.compressionLz4Level.defaultValue
  public var zstdLevel: Int32 = Keys.topic.compressionZstdLevel.defaultValue
  public var deleteRetention: Duration = Keys.topic.deleteRetentionMs.defaultValue
  public var acceptsDeadLetters: Bool = Keys.topic.errorsDeadletterqueueGroupEnable.defaultValue
  public var fileDeleteDelay: Duration = Keys.topic.fileDeleteDelayMs.defaultValue
  /// Records between two syncs; `.max` is never.
  public var flushMessages: Int64 = Keys.topic.flushMessages.defaultValue
  /// Nil: no timed sync.
  public var flushInterval: Duration? = Keys.topic.flushMs.defaultValue
  public var flushPolicy: FlushPolicy = Keys.topic.flushPolicy.defaultValue
  public var indexIntervalBytes: Int = Keys.topic.indexIntervalBytes.defaultValue
  public var maxCompactionLag: Duration = Keys.topic.maxCompactionLagMs.defaultValue
  public var maxMessageBytes: Int = Keys.topic.maxMessageBytes.defaultValue
  public var timestampAfterMax: Duration = Keys.topic.messageTimestampAfterMaxMs.defaultValue
  public var timestampBeforeMax: Duration = Keys.topic.messageTimestampBeforeMaxMs.defaultValue
  public var timestampType: TimestampType = Keys.topic.messageTimestampType.defaultValue
  public var minCleanableDirtyRatio: Double = Keys.topic.minCleanableDirtyRatio.defaultValue
  public var minCompactionLag: Duration = Keys.topic.minCompactionLagMs.defaultValue
  public var minInSyncReplicas: Int = Keys.topic.minInSyncReplicas.defaultValue
  public var minInSyncRacks: Int = Keys.topic.minInSyncRacks.defaultValue
  public var preallocate: Bool = Keys.topic.preallocate.defaultValue
  public var recordsValidation: RecordsValidation = Keys.topic.recordsValidation.defaultValue
  /// Nil: no limit.
  public var retentionBytes: Int64? = Keys.topic.retentionBytes.defaultValue
  /// Nil: for ever.
  public var retention: Duration? = Keys.topic.retentionMs.defaultValue
  public var segmentBytes: Int = Keys.topic.segmentBytes.defaultValue
  public var segmentIndexBytes: Int = Keys.topic.segmentIndexBytes.defaultValue
  /// Whether closed segments are compressed, and how.
  public var sealsSegments: Bool = Keys.topic.segmentCompression.defaultValue
  public var sealingLevel: Int = Keys.topic.segmentZstdLevel.defaultValue
  public var sealingFrameBytes: Int = Keys.topic.segmentZstdFrameBytes.defaultValue
  public var sealingLag: Duration = Keys.topic.segmentZstdLagMs.defaultValue
  public var sealingRecompresses: Bool = Keys.topic.segmentZstdRecompress.defaultValue
  public var retainsFromArrival: Bool = Keys.topic.retentionFromArrival.defaultValue
  public var validatesKeys: Bool = Keys.topic.keySchemaValidation.defaultValue
  public var validatesValues: Bool = Keys.topic.valueSchemaValidation.defaultValue
  public var keySubjects: [String] = Keys.topic.keySchemaSubjects.defaultValue
  public var valueSubjects: [String] = Keys.topic.valueSchemaSubjects.defaultValue
  public var segmentJitter: Duration = Keys.topic.segmentJitterMs.defaultValue
  public var segmentAge: Duration = Keys.topic.segmentMs.defaultValue
  public var uncleanLeaderElection: Bool = Keys.topic.uncleanLeaderElectionEnable.defaultValue
  /// Replicas that the leaders' and the followers' replication quota hold for.
  public var throttledLeaders: ThrottledReplicas = Keys.topic.leaderReplicationThrottledReplicas.defaultValue
  public var throttledFollowers: ThrottledReplicas = Keys.topic.followerReplicationThrottledReplicas.defaultValue
  public var isTiered: Bool = Keys.topic.remoteStorageEnable.defaultValue
  public var remoteCopyIsDisabled: Bool = Keys.topic.remoteLogCopyDisable.defaultValue
  public var deletesRemoteOnDisable: Bool = Keys.topic.remoteLogDeleteOnDisable.defaultValue
  /// As configured, with -1 and -2. `localRetention` and `localRetentionBytes` resolve them.
  public var localRetentionMsSetting: Int64 = Keys.topic.localRetentionMs.defaultValue
  public var localRetentionBytesSetting: Int64 = Keys.topic.localRetentionBytes.defaultValue
  /// Nil: only closed segments are uploaded.
  public var remoteUploadInterval: Duration? = Keys.topic.remoteLogUploadIntervalMs.defaultValue
  /// `<store URL>/topics/<topic ID>`, normalized.
  public var restoreSource: String? = Keys.topic.remoteRestoreSource.defaultValue
  /// How many partitions start from `restoreSource`; -1 for all.
  public var restoredPartitionCount: Int32 = Keys.topic.remoteRestorePartitions.defaultValue
  /// The broker keeps a copy of this compacted topic in its object store. No config key sets it.
  public var isBackedUp: Bool = false
  public var hasObjects: Bool { self.isTiered || self.isBackedUp }
  /// Nil if the topic was never mirrored.
  public var mirroring: TopicMirroring?

  /// The declared defaults.
  @inline(never) public init() {}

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
    if let text = overrides[Keys.topic.internalSegmentBytes.name] { try? self.set(Keys.topic.segmentBytes.name, text) }
    // The controller does not know the default in this broker's file.
    if self.isTiered, self.cleanupPolicy.remove(.compact) != nil { problems.append(Self.tieredCompaction) }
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
      try ConfigRegistry.topicConfig(pair.name)?.checkNotation(pair.value)
      if let reason = ConfigRegistry.topicConfig(pair.name)?.unsupportedReason(pair.value) { throw .invalid(pair.name, pair.value, reason) }
      if pair.name == Keys.topic.compressionGzipLevel.name, config.gzipLevel == 0 {
        throw .invalid(pair.name, pair.value, "it must be 1 to 9, or -1")
      }
    }
    try config.validateRelations()
    var old = defaults
    for pair in existing.pairs { try? old.set(pair.name, pair.value) }
    try config.validateTiering(after: old)
  }

  /// One sentence for each override that has no effect.
  public static func ignoredOverrides(_ overrides: ConfigValues) -> [String] {
    var problems: [ConfigError] = []
    _ = TopicConfig(overrides: overrides, over: TopicConfig(), problems: &problems)
    return problems.map { $0.reason }
  }

  public static func usesTieredStorage(_ overrides: ConfigValues) -> Bool {
    trimmed(overrides[Keys.topic.remoteStorageEnable.name] ?? "").lowercased() == "true"
  }

  func validateRelations() throws(ConfigError) {
    if self.minCompactionLag > self.maxCompactionLag {
      throw ConfigError(
        Keys.topic.minCompactionLagMs.name,
        "min.compaction.lag.ms (\(self.minCompactionLag.wholeMilliseconds)) must not be greater than "
          + "max.compaction.lag.ms (\(self.maxCompactionLag.wholeMilliseconds))")
    }
  }

  /// Sets one config by its topic name.
  mutating func set(_ name: String, _ text: String) throws(ConfigError) {
    guard let key = ConfigRegistry.topicKey(name) else { throw ConfigRegistry.unknownTopicConfig(name) }
    try key.apply(text, to: &self)
  }
}

/// The keys of a topic. Each closure stores the key's value in its field of `TopicConfig`.
public final class TopicKeys: KeyGroup {
  public let cleanupPolicy: TopicKey<TopicConfig.CleanupPolicy> = .init(
    "cleanup.policy", KeyType.list.map { TopicConfig.CleanupPolicy(names: $0) }, "delete", .elements(["compact", "delete"]),
    broker: .keys([.init(Keys.log.cleanupPolicy)]), kafka: .has,
    "The cleanup policy for old segments: delete removes them by age and size; compact keeps the latest record for each key."
  ) { $0.cleanupPolicy = $1 }
  public let compressionGzipLevel: TopicKey<Int32> = .init(
    "compression.gzip.level", .int, "-1", .range(-1...9), broker: .sameName, kafka: .has,
    "The level used when the broker compresses with gzip: 1 to 9, or -1 for the gzip default."
  ) { $0.gzipLevel = $1 }
  public let compressionLz4Level: TopicKey<Int32> = .init(
    "compression.lz4.level", .int, "9", .range(1...17), broker: .sameName, kafka: .has,
    "The level used when the broker compresses with lz4."
  ) { $0.lz4Level = $1 }
  public let compressionType: TopicKey<TopicConfig.CompressionType> = .init(
    "compression.type", .choice, "producer", .cases(of: TopicConfig.CompressionType.self), broker: .sameName, kafka: .has,
    "The compression codec for stored batches. The value producer keeps the codec that the producer used."
  ) { $0.compressionType = $1 }
  public let compressionZstdLevel: TopicKey<Int32> = .init(
    "compression.zstd.level", .int, "3", .range(-131_072...22), broker: .sameName, kafka: .has,
    "The level used when the broker compresses with zstd."
  ) { $0.zstdLevel = $1 }
  public let deleteRetentionMs: TopicKey<Duration> = .init(
    "delete.retention.ms", .long, "86400000", .atLeast(0), broker: .named("log.cleaner.delete.retention.ms"), kafka: .has,
    "How long a compacted topic keeps a tombstone, in milliseconds."
  ) { $0.deleteRetention = $1 }
  public let fileDeleteDelayMs: TopicKey<Duration> = .init(
    "file.delete.delay.ms", .long, "60000", .atLeast(0), broker: .named("log.segment.delete.delay.ms"), kafka: .has,
    "How long a removed segment's files stay on disk, in milliseconds."
  ) { $0.fileDeleteDelay = $1 }
  public let flushMessages: TopicKey<Int64> = .init(
    "flush.messages", .long, "9223372036854775807", .atLeast(1), broker: .named("log.flush.interval.messages"), kafka: .has,
    "Sync a partition to disk after this many records. Useful with flush.policy=os."
  ) { $0.flushMessages = $1 }
  public let flushMs: TopicKey<Duration?> = .init(
    "flush.ms", KeyType<Int64>.long.map { $0 == .max ? nil : .milliseconds($0) }, "9223372036854775807", .atLeast(0),
    broker: .keys([.init(Keys.log.flushIntervalMs), .init(Keys.log.flushSchedulerIntervalMs)]), kafka: .has,
    "Sync a partition to disk this many milliseconds after an append. Useful with flush.policy=os."
  ) { $0.flushInterval = $1 }
  public let flushPolicy: TopicKey<TopicConfig.FlushPolicy> = .init(
    "flush.policy", .choice, "fsync", .cases(of: TopicConfig.FlushPolicy.self), broker: .sameName, kafka: .lacks,
    traits: [.safeValue("fsync")],
    """
    When a record counts as written for acks=all. With fsync, it must be synced to disk. With os, it only has to reach the page cache, as \
    in Kafka.
    """
  ) { $0.flushPolicy = $1 }
  public let followerReplicationThrottledReplicas: TopicKey<ThrottledReplicas> = .init(
    "follower.replication.throttled.replicas", .throttledReplicas, "", .throttledReplicas, broker: .none, kafka: .has,
    "Replicas whose replication is throttled on the followers' side: partition:broker pairs, or *."
  ) { $0.throttledFollowers = $1 }
  public let indexIntervalBytes: TopicKey<Int> = .init(
    "index.interval.bytes", .int, "4096", .atLeast(0), broker: .named("log.index.interval.bytes"), kafka: .has,
    "Bytes of log between two entries of the offset index."
  ) { $0.indexIntervalBytes = $1 }
  public let keySchemaSubjects: TopicKey<[String]> = .init(
    "key.schema.subjects", .list, "", broker: .none, kafka: .lacks,
    "The subjects for key.schema.validation, instead of TOPIC-key. A name that ends with * is a prefix."
  ) { $0.keySubjects = $1 }
  public let keySchemaValidation: TopicKey<Bool> = .init(
    "key.schema.validation", .boolean, "false", broker: .none, kafka: .lacks,
    "Whether each produced key must carry the ID of a schema of the subject TOPIC-key."
  ) { $0.validatesKeys = $1 }
  public let leaderRacks: TopicKey<[String]> = .init(
    "leader.racks", .list, "", broker: .sameName, kafka: .lacks, traits: [.controllerOnly, .sameOnAllBrokers],
    "The racks in which leaders should be, best first. A replica elsewhere leads only if none of theirs can.")
  public let leaderReplicationThrottledReplicas: TopicKey<ThrottledReplicas> = .init(
    "leader.replication.throttled.replicas", .throttledReplicas, "", .throttledReplicas, broker: .none, kafka: .has,
    "Replicas whose replication is throttled on the leader's side: partition:broker pairs, or *."
  ) { $0.throttledLeaders = $1 }
  public let localRetentionBytes: TopicKey<Int64> = .init(
    "local.retention.bytes", .long, "-2", .atLeast(-2), broker: .keys([.init(Keys.log.localRetentionBytes)]), kafka: .has,
    "Bytes kept on local disk under tiered storage; -2 is retention.bytes."
  ) { $0.localRetentionBytesSetting = $1 }
  public let localRetentionMs: TopicKey<Int64> = .init(
    "local.retention.ms", .long, "-2", .atLeast(-2), broker: .keys([.init(Keys.log.localRetentionMs)]), kafka: .has,
    "Milliseconds kept on local disk under tiered storage; -2 is retention.ms."
  ) { $0.localRetentionMsSetting = $1 }
  public let maxCompactionLagMs: TopicKey<Duration> = .init(
    "max.compaction.lag.ms", .long, "9223372036854775807", .atLeast(1), broker: .named("log.cleaner.max.compaction.lag.ms"), kafka: .has,
    "The maximum time a record remains ineligible for compaction, in milliseconds."
  ) { $0.maxCompactionLag = $1 }
  public let maxMessageBytes: TopicKey<Int> = .init(
    "max.message.bytes", .int, "1048588", .atLeast(0), broker: .named("message.max.bytes"), kafka: .has,
    """
    The maximum size of a record batch as stored, in bytes. Unlike Kafka, Apus also rejects a batch that decompresses to more than 128 \
    MiB or this value, whichever is larger.
    """
  ) { $0.maxMessageBytes = $1 }
  public let messageTimestampAfterMaxMs: TopicKey<Duration> = .init(
    "message.timestamp.after.max.ms", .long, "3600000", .atLeast(0), broker: .named("log.message.timestamp.after.max.ms"), kafka: .has,
    "How far a record's timestamp may be ahead of the broker's clock, in milliseconds."
  ) { $0.timestampAfterMax = $1 }
  public let messageTimestampBeforeMaxMs: TopicKey<Duration> = .init(
    "message.timestamp.before.max.ms", .long, "9223372036854775807", .atLeast(0), broker: .named("log.message.timestamp.before.max.ms"),
    kafka: .has,
    "How far a record's timestamp may be behind the broker's clock, in milliseconds."
  ) { $0.timestampBeforeMax = $1 }
  public let messageTimestampType: TopicKey<TopicConfig.TimestampType> = .init(
    "message.timestamp.type", .choice, "CreateTime", .cases(of: TopicConfig.TimestampType.self),
    broker: .named("log.message.timestamp.type"), kafka: .has,
    "Whether record timestamps are set by the producer (CreateTime) or by the broker (LogAppendTime)."
  ) { $0.timestampType = $1 }
  public let minCleanableDirtyRatio: TopicKey<Double> = .init(
    "min.cleanable.dirty.ratio", .double, "0.5", .fraction(0, 1), broker: .named("log.cleaner.min.cleanable.ratio"), kafka: .has,
    "The fraction of a log that must be uncompacted before the log is eligible for compaction."
  ) { $0.minCleanableDirtyRatio = $1 }
  public let minCompactionLagMs: TopicKey<Duration> = .init(
    "min.compaction.lag.ms", .long, "0", .atLeast(0), broker: .named("log.cleaner.min.compaction.lag.ms"), kafka: .has,
    "The minimum time a record remains uncompacted, in milliseconds."
  ) { $0.minCompactionLag = $1 }
  public let minInSyncRacks: TopicKey<Int> = .init(
    "min.insync.racks", .int, "1", .atLeast(1), broker: .sameName, kafka: .lacks,
    traits: [.replicaCount, .sameOnAllBrokers, .initialValueOnly],
    """
    The minimum number of racks in the ISR. Below it, produce requests with acks=all are rejected. A controller's file gives the default \
    of a new cluster; change it later with `apus broker config`.
    """
  ) { $0.minInSyncRacks = $1 }
  public let minInSyncReplicas: TopicKey<Int> = .init(
    "min.insync.replicas", .int, "1", .atLeast(1), broker: .sameName, kafka: .has, traits: [.replicaCount, .controllerDurability],
    "The minimum ISR size. Below it, produce requests with acks=all are rejected."
  ) { $0.minInSyncReplicas = $1 }
  public let preallocate: TopicKey<Bool> = .init(
    "preallocate", .boolean, "false", broker: .keys([.init(Keys.log.preallocate)]), kafka: .has,
    "Whether disk space is preallocated for new segments."
  ) { $0.preallocate = $1 }
  public let recordsValidation: TopicKey<TopicConfig.RecordsValidation> = .init(
    "records.validation", .choice, "records", .cases(of: TopicConfig.RecordsValidation.self), broker: .sameName, kafka: .lacks,
    """
    How compressed batches are validated. With records, the broker decompresses each batch and checks every record, as Kafka does. With \
    batch, it checks only the header and checksum, which saves a third to a half of its CPU time for a compressed produce request. A \
    malformed batch with a valid checksum is then detected only by consumers.
    """
  ) { $0.recordsValidation = $1 }
  public let remoteLogCopyDisable: TopicKey<Bool> = .init(
    "remote.log.copy.disable", .boolean, "false", broker: .none, kafka: .has,
    "Whether a tiered or compacted topic stops copying segments to remote storage."
  ) { $0.remoteCopyIsDisabled = $1 }
  public let remoteLogDeleteOnDisable: TopicKey<Bool> = .init(
    "remote.log.delete.on.disable", .boolean, "false", broker: .none, kafka: .has,
    "Whether remote segments are deleted when tiered storage is disabled. A compacted topic then has no backup."
  ) { $0.deletesRemoteOnDisable = $1 }
  public let remoteLogUploadIntervalMs: TopicKey<Duration?> = .init(
    "remote.log.upload.interval.ms", KeyType<Int64>.long.map { $0 < 0 ? nil : .milliseconds($0) }, "600000", .atLeast(-1),
    broker: .sameName, kafka: .lacks,
    "How long committed records may wait for their upload, in milliseconds; -1 waits until their segment is closed."
  ) { $0.remoteUploadInterval = $1 }
  public let remoteRestorePartitions: TopicKey<Int32> = .init(
    "remote.restore.partitions", .int, "-1", .atLeast(-1), broker: .none, kafka: .lacks, traits: [.unlisted],
    "How many partitions start from remote.restore.source; -1 for all."
  ) { $0.restoredPartitionCount = $1 }
  public let remoteRestoreSource: TopicKey<String?> = .init(
    "remote.restore.source", .restoreSource, "", broker: .none, kafka: .lacks, traits: [.unlisted],
    "The remote log that a restored topic starts from. It can be set only when the topic is created, with ALTER on the cluster."
  ) { $0.restoreSource = $1 }
  public let remoteStorageEnable: TopicKey<Bool> = .init(
    "remote.storage.enable", .boolean, "false", broker: .none, kafka: .has,
    "Whether records are copied to the object store, so that local.retention.ms and local.retention.bytes apply."
  ) { $0.isTiered = $1 }
  public let retentionBytes: TopicKey<Int64?> = .init(
    "retention.bytes", KeyType<Int64>.long.map { $0 < 0 ? nil : $0 }, "-1", broker: .named("log.retention.bytes"), kafka: .has,
    "The partition size above which old segments are deleted, in bytes before segment compression; -1 means no limit. "
      + "With compaction, tombstones and records that await compaction do not count."
  ) { $0.retentionBytes = $1 }
  public let retentionFromArrival: TopicKey<Bool> = .init(
    "retention.from.arrival", .boolean, "false", broker: .none, kafka: .lacks,
    "Whether retention.ms counts from when a record was stored, if that is later than its timestamp. A mirror of Redpanda sets it."
  ) { $0.retainsFromArrival = $1 }
  public let retentionMs: TopicKey<Duration?> = .init(
    "retention.ms", KeyType<Int64>.long.map { $0 < 0 ? nil : .milliseconds($0) }, "604800000", .atLeast(-1),
    broker: .keys([
      .init(Keys.log.retentionMs), .init(Keys.log.retentionMinutes, factor: 60_000), .init(Keys.log.retentionHours, factor: 3_600_000),
    ]),
    kafka: .has,
    "How long a record is kept before its segment is deleted, in milliseconds; -1 means no limit."
  ) { $0.retention = $1 }
  public let segmentBytes: TopicKey<Int> = .init(
    "segment.bytes", .int, "1073741824", .atLeast(14), broker: .named("log.segment.bytes"), kafka: .has,
    "The size at which a segment is rolled, in bytes."
  ) { $0.segmentBytes = $1 }
  public let segmentCompression: TopicKey<Bool> = .init(
    "segment.compression", KeyType.string.map { $0 != "none" }, "zstd", .oneOf(["zstd", "none"]), broker: .sameName, kafka: .lacks,
    "The on-disk compression of closed segments: zstd or none. It is transparent to clients."
  ) { $0.sealsSegments = $1 }
  public let segmentIndexBytes: TopicKey<Int> = .init(
    "segment.index.bytes", .int, "10485760", .atLeast(4), broker: .named("log.index.size.max.bytes"), kafka: .has,
    "The maximum size of an index file, in bytes."
  ) { $0.segmentIndexBytes = $1 }
  public let segmentJitterMs: TopicKey<Duration> = .init(
    "segment.jitter.ms", .long, "0", .atLeast(0),
    broker: .keys([.init(Keys.log.rollJitterMs), .init(Keys.log.rollJitterHours, factor: 3_600_000)]), kafka: .has,
    "The maximum random jitter subtracted from segment.ms, so that segments do not all roll at once."
  ) { $0.segmentJitter = $1 }
  public let segmentMs: TopicKey<Duration> = .init(
    "segment.ms", .long, "604800000", .atLeast(1), broker: .keys([.init(Keys.log.rollMs), .init(Keys.log.rollHours, factor: 3_600_000)]),
    kafka: .has,
    "The age at which a segment is rolled even if it is not full, in milliseconds."
  ) { $0.segmentAge = $1 }
  public let segmentZstdFrameBytes: TopicKey<Int> = .init(
    "segment.zstd.frame.bytes", .int, "131072", .range(1024...16_777_216), broker: .sameName, kafka: .lacks,
    """
    The bytes of a segment compressed into one zstd frame. Larger frames use less disk space, but random reads must decompress more data.
    """
  ) { $0.sealingFrameBytes = $1 }
  public let segmentZstdLagMs: TopicKey<Duration> = .init(
    "segment.zstd.lag.ms", .long, "60000", .atLeast(0), broker: .sameName, kafka: .lacks,
    """
    How long a closed segment stays uncompressed, in milliseconds. The delay lets slightly lagging consumers read it without \
    decompression.
    """
  ) { $0.sealingLag = $1 }
  public let segmentZstdLevel: TopicKey<Int> = .init(
    "segment.zstd.level", .int, "1", .range(-131_072...22), broker: .sameName, kafka: .lacks, traits: [.reservesPrefix("segment.zstd.")],
    "The zstd compression level for closed segments."
  ) { $0.sealingLevel = $1 }
  public let segmentZstdRecompress: TopicKey<Bool> = .init(
    "segment.zstd.recompress", .boolean, "false", broker: .sameName, kafka: .lacks,
    """
    Whether batches that producers compressed with gzip, snappy or lz4 are decompressed before their segment is compressed. This saves \
    disk space but sends more bytes to consumers. It has no effect while retention.bytes is set.
    """
  ) { $0.sealingRecompresses = $1 }
  public let uncleanLeaderElectionEnable: TopicKey<Bool> = .init(
    "unclean.leader.election.enable", .boolean, "false", broker: .sameName, kafka: .has,
    traits: [.safeValue("false"), .controllerOnly, .controllerDurability],
    "Whether a replica outside the ISR can be elected leader as a last resort. Such an election can lose records."
  ) { $0.uncleanLeaderElection = $1 }
  public let valueSchemaSubjects: TopicKey<[String]> = .init(
    "value.schema.subjects", .list, "", broker: .none, kafka: .lacks,
    "The subjects for value.schema.validation, instead of TOPIC-value. A name that ends with * is a prefix."
  ) { $0.valueSubjects = $1 }
  public let valueSchemaValidation: TopicKey<Bool> = .init(
    "value.schema.validation", .boolean, "false", broker: .none, kafka: .lacks,
    "Whether each produced value must carry the ID of a schema of the subject TOPIC-value."
  ) { $0.validatesValues = $1 }
  public let internalSegmentBytes: TopicKey<Int> = .init(
    "internal.segment.bytes", .int, "1073741824", .atLeast(14), broker: .none, kafka: .has, traits: [.unlisted],
    "Overrides segment.bytes.")
  public let errorsDeadletterqueueGroupEnable: TopicKey<Bool> = .init(
    "errors.deadletterqueue.group.enable", .boolean, "false", broker: .none, kafka: .since("4.4"),
    traits: [.unlisted], "Whether share groups may write dead letters to the topic."
  ) { $0.acceptsDeadLetters = $1 }
  public let maxDecompressedMessageBytes: TopicKey<Int> = .init(
    "max.decompressed.message.bytes", .int, "2147483639", .atLeast(1), broker: .sameName, kafka: .since("4.4"),
    status: .accepted("Apus limits a decompressed batch, not a record, to 128 MiB or max.message.bytes if that is larger"),
    traits: [.unlisted], "The largest record of a compressed batch, in bytes after decompression.")
  public let remoteCopyLagBytes: TopicKey<Int> = .init(
    "remote.copy.lag.bytes", .long, "-1", .atLeast(-1), broker: .named("log.remote.copy.lag.bytes"), kafka: .since("4.4"),
    status: .notInTiering, traits: [.unlisted], "How many bytes follow a segment before it is copied to remote storage.")
  public let remoteCopyLagMs: TopicKey<Int64> = .init(
    "remote.copy.lag.ms", .long, "0", .atLeast(-1), broker: .named("log.remote.copy.lag.ms"), kafka: .since("4.4"),
    status: .notInTiering, traits: [.unlisted], "How old a segment is before it is copied to remote storage, in milliseconds.")
  public let messageDownconversionEnable: TopicKey<Bool> = .init(
    "message.downconversion.enable", .boolean, "true", broker: .none, kafka: .has,
    status: .accepted("records are never converted to older formats"), traits: [.unlisted],
    "Removed in Kafka 4.0.")
  public let messageFormatVersion: TopicKey<String> = .init(
    "message.format.version", .string, "3.0-IV1", broker: .none, kafka: .has, status: .accepted("records are always stored in format 2"),
    traits: [.unlisted],
    "Removed in Kafka 4.0.")
  public let messageTimestampDifferenceMaxMs: TopicKey<Duration> = .init(
    "message.timestamp.difference.max.ms", .long, "9223372036854775807", .atLeast(0), broker: .none, kafka: .has,
    status: .accepted("use message.timestamp.before.max.ms and message.timestamp.after.max.ms"), traits: [.unlisted],
    "Removed in Kafka 4.0.")
}
