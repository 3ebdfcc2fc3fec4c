/// The configs of a topic: Kafka 4.2's, and ours: `flush.policy`, `records.validation`, `segment.compression` and `segment.zstd.*`.
///
/// Where the broker has a config of the same meaning, it gives the topics their default (`brokerSynonyms`).
let topicConfigDefinitions: [ConfigDefinition] = [
  .topic("cleanup.policy", .list, "delete", .elements(["compact", "delete"]),
    "The cleanup policy for old segments: delete removes them by age and size; compact keeps the latest record for each key."),
  .topic("compression.gzip.level", .int, "-1", .range(-1...9),
    "The level used when the broker compresses with gzip: 1 to 9, or -1 for the gzip default."),
  .topic("compression.lz4.level", .int, "9", .range(1...17),
    "The level used when the broker compresses with lz4."),
  .topic("compression.type", .string, "producer", .oneOf(compressionTypes),
    "The compression codec for stored batches. The value producer keeps the codec that the producer used."),
  .topic("compression.zstd.level", .int, "3", .range(-131_072...22),
    "The level used when the broker compresses with zstd."),
  .topic("delete.retention.ms", .long, "86400000", .atLeast(0),
    "How long a compacted topic keeps a tombstone, in milliseconds."),
  .topic("file.delete.delay.ms", .long, "60000", .atLeast(0), "How long a removed segment's files stay on disk, in milliseconds."),
  .topic("flush.messages", .long, "9223372036854775807", .atLeast(1),
    "Sync a partition to disk after this many records. Useful with flush.policy=os."),
  .topic("flush.ms", .long, "9223372036854775807", .atLeast(0),
    "Sync a partition to disk this many milliseconds after an append. Useful with flush.policy=os."),
  .topic("flush.policy", .string, "fsync", .oneOf(flushPolicies),
    """
    When a record counts as written for acks=all. With fsync, it must be synced to disk. With os, it only has to reach the page cache, \
    as in Kafka.
    """),
  .topic("follower.replication.throttled.replicas", .list, "", .throttledReplicas,
    "Replicas whose replication is throttled on the followers' side: partition:broker pairs, or *."),
  .topic("index.interval.bytes", .int, "4096", .atLeast(0), "Bytes of log between two entries of the offset index."),
  .topic("leader.replication.throttled.replicas", .list, "", .throttledReplicas,
    "Replicas whose replication is throttled on the leader's side: partition:broker pairs, or *."),
  .topic("local.retention.bytes", .long, "-2", .atLeast(-2),
    "Bytes kept on local disk under tiered storage; -2 is retention.bytes."),
  .topic("local.retention.ms", .long, "-2", .atLeast(-2),
    "Milliseconds kept on local disk under tiered storage; -2 is retention.ms."),
  .topic("max.compaction.lag.ms", .long, "9223372036854775807", .atLeast(1),
    "The maximum time a record remains ineligible for compaction, in milliseconds."),
  .topic("max.message.bytes", .int, "1048588", .atLeast(0),
    """
    The maximum size of a record batch as stored, in bytes. Unlike Kafka, Apus also rejects a batch that decompresses to more than 128 \
    MiB or this value, whichever is larger.
    """),
  .topic("message.timestamp.after.max.ms", .long, "3600000", .atLeast(0),
    "How far a record's timestamp may be ahead of the broker's clock, in milliseconds."),
  .topic("message.timestamp.before.max.ms", .long, "9223372036854775807", .atLeast(0),
    "How far a record's timestamp may be behind the broker's clock, in milliseconds."),
  .topic("message.timestamp.type", .string, "CreateTime", .oneOf(timestampTypes),
    "Whether record timestamps are set by the producer (CreateTime) or by the broker (LogAppendTime)."),
  .topic("min.cleanable.dirty.ratio", .double, "0.5", .fraction(0, 1),
    "The fraction of a log that must be uncompacted before the log is eligible for compaction."),
  .topic("min.compaction.lag.ms", .long, "0", .atLeast(0),
    "The minimum time a record remains uncompacted, in milliseconds."),
  .topic("min.insync.replicas", .int, "1", .atLeast(1), "The minimum ISR size. Below it, produce requests with acks=all are rejected."),
  .topic("preallocate", .boolean, "false", "Whether disk space is preallocated for new segments."),
  .topic("records.validation", .string, "records", .oneOf(recordValidations),
    """
    How compressed batches are validated. With records, the broker decompresses each batch and checks every record, as Kafka does. With \
    batch, it checks only the header and checksum, which saves a third to a half of its CPU time for a compressed produce request. A \
    malformed batch with a valid checksum is then detected only by consumers.
    """),
  .topic("remote.log.copy.disable", .boolean, "false", "Whether a tiered topic stops copying segments to remote storage."),
  .topic("remote.log.delete.on.disable", .boolean, "false", "Whether remote segments are deleted when tiered storage is disabled."),
  .topic("remote.storage.enable", .boolean, "false", .any, status: .unsupported("tiered storage is not supported by this version"),
    "Whether segments move to remote storage."),
  .topic("retention.bytes", .long, "-1", .any,
    "The partition size above which old segments are deleted, in bytes before segment compression; -1 means no limit."),
  .topic("retention.ms", .long, "604800000", .atLeast(-1),
    "How long a record is kept before its segment is deleted, in milliseconds; -1 means no limit."),
  .topic("segment.bytes", .int, "1073741824", .atLeast(14), "The size at which a segment is rolled, in bytes."),
  .topic("segment.compression", .string, "zstd", .oneOf(["zstd", "none"]),
    "The on-disk compression of closed segments: zstd or none. It is transparent to clients."),
  .topic("segment.index.bytes", .int, "10485760", .atLeast(4), "The maximum size of an index file, in bytes."),
  .topic("segment.jitter.ms", .long, "0", .atLeast(0),
    "The maximum random jitter subtracted from segment.ms, so that segments do not all roll at once."),
  .topic("segment.ms", .long, "604800000", .atLeast(1),
    "The age at which a segment is rolled even if it is not full, in milliseconds."),
  .topic("segment.zstd.frame.bytes", .int, "131072", .range(1_024...16_777_216),
    """
    The bytes of a segment compressed into one zstd frame. Larger frames use less disk space, but random reads must decompress more \
    data.
    """),
  .topic("segment.zstd.lag.ms", .long, "60000", .atLeast(0),
    """
    How long a closed segment stays uncompressed, in milliseconds. The delay lets slightly lagging consumers read it without \
    decompression.
    """),
  .topic("segment.zstd.level", .int, "1", .range(-131_072...22), "The zstd compression level for closed segments."),
  .topic("segment.zstd.recompress", .boolean, "false",
    """
    Whether batches that producers compressed with gzip, snappy or lz4 are decompressed before their segment is compressed. This saves \
    disk space but sends more bytes to consumers.
    """),
  .topic("unclean.leader.election.enable", .boolean, "false",
    "Whether a replica outside the ISR can be elected leader as a last resort. Such an election can lose records."),
]

/// Topic configs that are described only where they are set: an internal one of Kafka 4.2, and those that Kafka 4.0 removed.
let unlistedTopicConfigDefinitions: [ConfigDefinition] = [
  .topic("internal.segment.bytes", .int, "1073741824", .atLeast(14), "Overrides segment.bytes."),
  .topic("message.downconversion.enable", .boolean, "true", .any, status: .accepted("records are never converted to older formats"),
    "Removed in Kafka 4.0."),
  .topic("message.format.version", .string, "3.0-IV1", .any, status: .accepted("records are always stored in format 2"),
    "Removed in Kafka 4.0."),
  .topic("message.timestamp.difference.max.ms", .long, "9223372036854775807", .atLeast(0),
    status: .accepted("use message.timestamp.before.max.ms and message.timestamp.after.max.ms"), "Removed in Kafka 4.0."),
]

let compressionTypes = ["uncompressed", "zstd", "lz4", "snappy", "gzip", "producer"]
let timestampTypes = ["CreateTime", "LogAppendTime"]
let flushPolicies = ["fsync", "os"]
let recordValidations = ["batch", "records"]

extension ConfigDefinition {
  fileprivate static func topic(
    _ name: String, _ type: ConfigType, _ defaultValue: String, _ validator: ConfigValidator,
    status: Status = .used, _ documentation: String
  ) -> ConfigDefinition {
    ConfigDefinition(name, type, defaultValue, validator, status: status, isDynamic: true, documentation)
  }
  fileprivate static func topic(_ name: String, _ type: ConfigType, _ defaultValue: String, _ documentation: String) -> ConfigDefinition {
    ConfigDefinition(name, type, defaultValue, .any, isDynamic: true, documentation)
  }
}

/// A broker config that gives a topic config its default, in the unit it is written in.
public struct BrokerSynonym: Sendable, Hashable {
  public var name: String
  /// Milliseconds in one of its units; 1 where the unit is the topic config's own.
  public var factor: Int64
}

/// The broker configs behind each topic config, the first that is set winning
/// (`org.apache.kafka.server.config.ServerTopicConfigSynonyms`).
let topicConfigSynonyms: [String: [BrokerSynonym]] = {
  let same: [(String, String)] = [
    ("cleanup.policy", "log.cleanup.policy"), ("compression.gzip.level", "compression.gzip.level"),
    ("compression.lz4.level", "compression.lz4.level"), ("compression.type", "compression.type"),
    ("compression.zstd.level", "compression.zstd.level"), ("delete.retention.ms", "log.cleaner.delete.retention.ms"),
    ("file.delete.delay.ms", "log.segment.delete.delay.ms"), ("flush.messages", "log.flush.interval.messages"),
    ("flush.policy", "flush.policy"), ("index.interval.bytes", "log.index.interval.bytes"),
    ("local.retention.bytes", "log.local.retention.bytes"), ("local.retention.ms", "log.local.retention.ms"),
    ("max.compaction.lag.ms", "log.cleaner.max.compaction.lag.ms"), ("max.message.bytes", "message.max.bytes"),
    ("message.timestamp.after.max.ms", "log.message.timestamp.after.max.ms"),
    ("message.timestamp.before.max.ms", "log.message.timestamp.before.max.ms"),
    ("message.timestamp.type", "log.message.timestamp.type"), ("min.cleanable.dirty.ratio", "log.cleaner.min.cleanable.ratio"),
    ("min.compaction.lag.ms", "log.cleaner.min.compaction.lag.ms"), ("min.insync.replicas", "min.insync.replicas"),
    ("preallocate", "log.preallocate"), ("records.validation", "records.validation"), ("retention.bytes", "log.retention.bytes"),
    ("segment.bytes", "log.segment.bytes"),
    ("segment.compression", "segment.compression"), ("segment.zstd.frame.bytes", "segment.zstd.frame.bytes"),
    ("segment.zstd.lag.ms", "segment.zstd.lag.ms"), ("segment.zstd.level", "segment.zstd.level"),
    ("segment.zstd.recompress", "segment.zstd.recompress"), ("segment.index.bytes", "log.index.size.max.bytes"),
    ("unclean.leader.election.enable", "unclean.leader.election.enable"),
  ]
  var synonyms: [String: [BrokerSynonym]] = [:]
  for (topic, broker) in same { synonyms[topic] = [BrokerSynonym(name: broker, factor: 1)] }
  let hour: Int64 = 3_600_000
  synonyms["flush.ms"] = [.init(name: "log.flush.interval.ms", factor: 1), .init(name: "log.flush.scheduler.interval.ms", factor: 1)]
  synonyms["retention.ms"] = [
    .init(name: "log.retention.ms", factor: 1), .init(name: "log.retention.minutes", factor: 60_000),
    .init(name: "log.retention.hours", factor: hour),
  ]
  synonyms["segment.ms"] = [.init(name: "log.roll.ms", factor: 1), .init(name: "log.roll.hours", factor: hour)]
  synonyms["segment.jitter.ms"] = [.init(name: "log.roll.jitter.ms", factor: 1), .init(name: "log.roll.jitter.hours", factor: hour)]
  return synonyms
}()
