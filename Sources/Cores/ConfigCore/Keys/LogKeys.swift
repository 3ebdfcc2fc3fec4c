/// The broker keys for partition logs. `TopicKeys` declares those that differ from a topic key only in name.
public final class LogKeys: KeyGroup {
  public let walBytes: BrokerKey<Int> = .init(
    "log.wal.bytes", .int, "16777216", .range(0...268_435_456), kafka: .lacks,
    "The size to which each log directory's write-ahead log grows, in bytes. With 0, every flush syncs its segment instead.")
  public let walEntryMaxBytes: BrokerKey<Int> = .init(
    "log.wal.entry.max.bytes", .int, "49152", .range(0...1_048_576), kafka: .lacks,
    "The largest flush of one partition that goes through the write-ahead log, in bytes. A larger one syncs its segment.")
  public let diskReserveBytes: BrokerKey<Int> = .init(
    "disk.reserve.bytes", .long, "268435456", .atLeast(0), kafka: .lacks,
    """
    The free space to keep on the disk of each log directory, in bytes. Below it, leadership of the disk's partitions moves to other \
    brokers, or produce requests are rejected.
    """)
  public let scrubIntervalMs: BrokerKey<Duration> = .init(
    "log.scrub.interval.ms", .long, "604800000", .atLeast(1), kafka: .lacks,
    "The period in which a broker reads all of its log data once to detect on-disk corruption, in milliseconds.")
  public let scrubIOMaxBytesPerSecond: BrokerKey<Double> = .init(
    "log.scrub.io.max.bytes.per.second", .double, "20971520", kafka: .lacks,
    "The maximum read rate of log scrubbing, in bytes per second.")
  public let replicaAlterLogDirsIOMaxBytesPerSecond: BrokerKey<Int> = .init(
    "replica.alter.log.dirs.io.max.bytes.per.second", .long, "9223372036854775807", .atLeast(1), dynamic: .cluster, kafka: .has,
    traits: [.defaultIfInvalid],
    "The maximum rate at which replicas move between log directories, in bytes per second.")
  public let segmentCacheBytes: BrokerKey<Int> = .init(
    "segment.cache.bytes", .long, "67108864", .atLeast(0), kafka: .lacks,
    "The size of the in-memory cache for data decompressed from compressed segments, in bytes.")
  public let cleanupPolicy: BrokerKey<[String]> = .init(
    "log.cleanup.policy", .list, "delete", .elements(["compact", "delete"]), dynamic: .cluster, kafka: .has, traits: [.protectsNode],
    "The default cleanup policy for old segments: delete, compact, or both.")
  public let cleanerBackoffMs: BrokerKey<Duration> = .init(
    "log.cleaner.backoff.ms", .long, "15000", .atLeast(0), dynamic: .cluster, kafka: .has,
    "How long the log cleaner waits between checks for logs to compact, in milliseconds.")
  public let cleanerDedupeBufferSize: BrokerKey<Int> = .init(
    "log.cleaner.dedupe.buffer.size", .long, "134217728", .atLeast(0), dynamic: .cluster, kafka: .has,
    "The total memory for key deduplication across all log.cleaner.threads, in bytes. Each key uses 16 bytes.")
  public let cleanerEnable: BrokerKey<Bool> = .init(
    "log.cleaner.enable", .boolean, "true", dynamic: .cluster, kafka: .has,
    "Whether topics with cleanup.policy=compact are compacted.")
  public let cleanerIOBufferLoadFactor: BrokerKey<Double> = .init(
    "log.cleaner.io.buffer.load.factor", .double, "0.9", .fraction(0.1, 0.95), dynamic: .cluster, kafka: .has, traits: [.clampedToRange],
    "The maximum load factor of the deduplication buffer. A higher value fits more keys per pass but is slower.")
  public let cleanerIOMaxBytesPerSecond: BrokerKey<Double> = .init(
    "log.cleaner.io.max.bytes.per.second", .double, "1.7976931348623157E308", dynamic: .cluster, kafka: .has,
    "The maximum combined read and write rate of the log cleaner, in bytes per second.")
  public let cleanerThreads: BrokerKey<Int> = .init(
    "log.cleaner.threads", .int, "1", .range(1...256), dynamic: .cluster, kafka: .has, traits: [.clampedToRange, .kafkaMinimum(1)],
    "The number of logs compacted concurrently.")
  public let flushIntervalMs: BrokerKey<Duration> = .init(
    "log.flush.interval.ms", .long, nil, dynamic: .cluster, kafka: .has,
    "Sync a partition to disk this many milliseconds after an append; by default log.flush.scheduler.interval.ms.")
  public let flushSchedulerIntervalMs: BrokerKey<Duration> = .init(
    "log.flush.scheduler.interval.ms", .long, "9223372036854775807", kafka: .has,
    "How often the broker checks for partitions that need a flush, in milliseconds.")
  public let numRecoveryThreadsPerDataDir: BrokerKey<Int> = .init(
    "num.recovery.threads.per.data.dir", .int, "2", .atLeast(1), dynamic: .cluster, kafka: .has, traits: [.threadCount],
    "The number of logs loaded concurrently at startup, including recovery after an unclean shutdown.")
  public let flushOffsetCheckpointIntervalMs: BrokerKey<Duration> = .init(
    "log.flush.offset.checkpoint.interval.ms", .int, "60000", .atLeast(0), kafka: .has,
    "How often recovery points are checkpointed, in milliseconds.")
  public let flushStartOffsetCheckpointIntervalMs: BrokerKey<Duration> = .init(
    "log.flush.start.offset.checkpoint.interval.ms", .int, "60000", .atLeast(0), kafka: .has,
    "How often log start offsets are checkpointed, in milliseconds.")
  public let localRetentionBytes: BrokerKey<Int> = .init(
    "log.local.retention.bytes", .long, "-2", .atLeast(-2), dynamic: .cluster, kafka: .has,
    "Bytes kept on local disk under tiered storage; -2 is the topic's retention.bytes.")
  public let localRetentionMs: BrokerKey<Int> = .init(
    "log.local.retention.ms", .long, "-2", .atLeast(-2), dynamic: .cluster, kafka: .has,
    "Milliseconds kept on local disk under tiered storage; -2 is the topic's retention.ms.")
  public let preallocate: BrokerKey<Bool> = .init(
    "log.preallocate", .boolean, "false", dynamic: .cluster, kafka: .has, status: .accepted("segments grow as they are written"),
    "Whether disk space is preallocated for new segments.")
  public let retentionCheckIntervalMs: BrokerKey<Duration> = .init(
    "log.retention.check.interval.ms", .long, "300000", .atLeast(1), kafka: .has,
    "How often the broker checks for segments past retention, in milliseconds.")
  public let retentionHours: BrokerKey<Int> = .init(
    "log.retention.hours", .int, "168", kafka: .has,
    "The retention time in hours, used if neither log.retention.minutes nor log.retention.ms is set.")
  public let retentionMinutes: BrokerKey<Int> = .init(
    "log.retention.minutes", .int, nil, kafka: .has,
    "The retention time in minutes, used if log.retention.ms is not set.")
  public let retentionMs: BrokerKey<Int> = .init(
    "log.retention.ms", .long, nil, dynamic: .cluster, kafka: .has,
    "How long a record is kept before its segment is deleted, in milliseconds; -1 means no limit.")
  public let rollHours: BrokerKey<Int> = .init(
    "log.roll.hours", .int, "168", .atLeast(1), kafka: .has,
    "The age at which a segment is rolled, in hours, used if log.roll.ms is not set.")
  public let rollJitterHours: BrokerKey<Int> = .init(
    "log.roll.jitter.hours", .int, "0", .atLeast(0), kafka: .has,
    "The maximum random jitter subtracted from the segment roll time, in hours.")
  public let rollJitterMs: BrokerKey<Duration> = .init(
    "log.roll.jitter.ms", .long, nil, dynamic: .cluster, kafka: .has, traits: [.kafkaMinimum(0)],
    "The maximum random jitter subtracted from the segment roll time, in milliseconds.")
  public let rollMs: BrokerKey<Duration> = .init(
    "log.roll.ms", .long, nil, dynamic: .cluster, kafka: .has, traits: [.kafkaMinimum(1)],
    "The age at which a segment is rolled even if it is not full, in milliseconds.")
  public let replicaHighWatermarkCheckpointIntervalMs: BrokerKey<Duration> = .init(
    "replica.high.watermark.checkpoint.interval.ms", .long, "5000", kafka: .has,
    "How often high watermarks are checkpointed, in milliseconds.")
}
