/// The broker configs that Apus acts on. Names, types and limits are Kafka 4.2's; defaults as well, except where "Default in Apus" is said.
let brokerConfigDefinitions: [ConfigDefinition] = (
  identityConfigs + clusterConfigs + networkConfigs + consoleConfigs + topicConfigs + logConfigs + replicationConfigs + groupConfigs
    + transactionConfigs + securityConfigDefinitions
).map { definition in
  guard let reason = withoutEffect[definition.name] else { return definition }
  var definition = definition
  definition.status = .accepted(reason)
  return definition
}

/// Keys that are read and checked, yet change nothing in this version.
private let withoutEffect: [String: String] = {
  let tiering = "tiered storage is not supported by this version"
  return [
    "log.local.retention.bytes": tiering, "log.local.retention.ms": tiering,
    "log.preallocate": "space is reserved as a log grows",
  ]
}()

private let identityConfigs: [ConfigDefinition] = [
  // Kafka has no default here and refuses to start: Apus starts with no file at all.
  .broker("node.id", .int, "1", .atLeast(0), "The ID of this node, unique within the cluster. Default in Apus: 1."),
  .broker("broker.id", .int, "-1", "The former name of node.id; -1 means not set."),
  .broker("broker.rack", .string, nil, "The rack or zone of this broker. Replicas are spread across racks."),
  .broker("log.dir", .string, "./apus-data",
    "The directory for partition data, used if log.dirs is not set. Default in Apus: ./apus-data."),
  .broker("log.dirs", .string, nil,
    """
    Comma-separated directories for partition data, one per disk. If a disk fails, only its replicas go offline, and their leadership \
    moves to other brokers.
    """),
  .dynamic("cordoned.log.dirs", .list, "", .any,
    """
    The entries of log.dirs that get no new replicas, or * for all. A broker whose directories are all cordoned is left out when replicas \
    are placed. Existing replicas keep working. It cannot be a cluster default.
    """),
  .broker("metadata.log.dir", .string, nil,
    "The directory of the metadata log; by default the first of log.dirs."),
  .broker("metadata.log.segment.bytes", .int, "1073741824", .atLeast(12),
    "The size at which a metadata log segment is rolled, in bytes."),
  .broker("metadata.log.segment.ms", .long, "604800000", .atLeast(1),
    "The age at which a metadata log segment is rolled, in milliseconds."),
]

private let networkConfigs: [ConfigDefinition] = [
  .broker("listeners", .list, "PLAINTEXT://127.0.0.1:9092",
    "Comma-separated addresses to listen on, each as NAME://host:port. Default in Apus: loopback only."),
  .broker("advertised.listeners", .list, nil, "The addresses advertised to clients. Defaults to listeners."),
  .broker("listener.security.protocol.map", .string, defaultSecurityProtocolMap,
    "Maps listener names to security protocols: PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL."),
  .broker("inter.broker.listener.name", .string, nil,
    "The listener for traffic between brokers. Defaults to the one named by security.inter.broker.protocol. "
      + "If that one is missing or unreachable, Apus uses the first listener."),
  .broker("security.inter.broker.protocol", .string, "PLAINTEXT", .oneOf(securityProtocols),
    "The name of the listener between brokers, if inter.broker.listener.name is not set."),
  .broker("num.network.threads", .int, "3", .atLeast(1),
    "The number of event loop threads for client connections. Default in Apus: one per CPU."),
  .broker("socket.request.max.bytes", .int, "104857600", .atLeast(1), "The largest request accepted, in bytes."),
  .broker("socket.receive.buffer.bytes", .int, "102400", .atLeast(-1),
    "SO_RCVBUF for client connections. If unset or -1, the OS default applies."),
  .broker("socket.send.buffer.bytes", .int, "102400", .atLeast(-1),
    "SO_SNDBUF for client connections. If unset or -1, the OS default applies."),
  .broker("socket.listen.backlog.size", .int, "50", .atLeast(1), "The maximum number of connections waiting to be accepted."),
  .broker("connections.max.idle.ms", .long, "600000",
    "Connections with no request for this many milliseconds are closed. A negative value disables the timeout."),
  .broker("max.connections", .int, "2147483647", .atLeast(0),
    "The maximum number of client connections. The inter-broker listener is exempt if the broker has another listener for clients."),
  .broker("max.connections.per.ip", .int, "2147483647", .atLeast(0), "The maximum number of connections from one IP address."),
  .broker("max.connections.per.ip.overrides", .string, "",
    "Overrides of max.connections.per.ip, as comma-separated host:limit pairs. Host names are resolved at startup."),
  .broker("queued.max.request.bytes", .long, "268435456",
    """
    The memory for requests across all connections, in bytes. A request over 64 KiB waits until it fits. -1 disables the limit. \
    Default in Apus: 256 MiB.
    """),
  .broker("queued.max.response.bytes", .long, "134217728", .atLeast(-1),
    "The memory for unsent responses across all connections, in bytes. Fetch responses shrink as it fills. -1 disables the limit."),
  .broker("connections.max.stall.ms", .int, "30000", .atLeast(1),
    """
    A connection is closed if a partial request, or a response held in memory, makes no progress for this many milliseconds. While \
    memory is scarce, a sixth of this time applies.
    """),
  .broker("socket.request.max.decoded.bytes", .int, "16777216", .atLeast(1_048_576),
    "The largest decoded size of a request: its strings, plus 64 bytes per array element. Record batches do not count."),
]

private let consoleConfigs: [ConfigDefinition] = [
  .broker("http.listener", .string, "127.0.0.1:9644",
    """
    The HOST:PORT on which the node serves metrics, health checks and the console. An empty value disables HTTP. If this key is not set \
    and the default port is in use, the node starts without HTTP.
    """),
  .broker("console.enable", .boolean, "true", .any,
    "Whether http.listener serves the web console. /metrics, /healthz and /readyz are served either way."),
  .broker("console.writes.enable", .boolean, "false", .any,
    """
    Whether the console can create and delete topics, produce records and elect leaders. On a cluster without authentication, anyone \
    who can reach the port can make these changes.
    """),
  .broker("console.hosts", .list, "",
    """
    Additional host names under which browsers may open the console. IP addresses, localhost and other names without a dot are always \
    allowed.
    """),
]

private let topicConfigs: [ConfigDefinition] = [
  .broker("auto.create.topics.enable", .boolean, "true", "Whether a topic is created automatically when a client requests it by name."),
  .broker("delete.topic.enable", .boolean, "true", "Whether topics may be deleted."),
  .broker("num.partitions", .int, "1", .atLeast(1), "The default number of partitions for new topics."),
  .broker("default.replication.factor", .int, "1", .range(1...32_767), "The default replication factor for new topics."),
  .broker("fetch.max.bytes", .int, "57671680", .atLeast(1024),
    "The maximum size of a Fetch response, in bytes. The first batch is returned even if it is larger."),
  .broker("max.incremental.fetch.session.cache.slots", .int, "1000", .atLeast(0),
    "The maximum number of cached incremental fetch sessions."),
  .broker("max.request.partition.size.limit", .int, "2000", .atLeast(1),
    "The maximum number of partitions in a DescribeTopicPartitions response."),
  .broker("producer.id.expiration.ms", .int, "86400000", .atLeast(1),
    "How long the state of an idempotent producer is kept after its last batch, in milliseconds."),
  .broker("producer.id.expiration.check.interval.ms", .int, "600000", .atLeast(1),
    "How often the broker removes expired producer IDs, in milliseconds."),
]

private let logConfigs: [ConfigDefinition] = [
  .dynamic("flush.policy", .string, "fsync", .oneOf(flushPolicies),
    """
    When a record counts as written for acks=all. With fsync, it must be synced to disk. With os, it only has to reach the page cache, \
    as in Kafka.
    """),
  .dynamic("records.validation", .string, "records", .oneOf(recordValidations),
    """
    How compressed batches are validated. With records, the broker decompresses each batch and checks every record, as Kafka does. With \
    batch, it checks only the header and checksum, which saves a third to a half of its CPU time for a compressed produce request. A \
    malformed batch with a valid checksum is then detected only by consumers.
    """),
  .dynamic("message.max.bytes", .int, "1048588", .atLeast(0),
    """
    The maximum size of a record batch as stored, in bytes. Unlike Kafka, Apus also rejects a batch that decompresses to more than 128 \
    MiB or this value, whichever is larger.
    """),
  .dynamic("min.insync.replicas", .int, "1", .atLeast(1), "The minimum ISR size. Below it, produce requests with acks=all are rejected."),
  .dynamic("unclean.leader.election.enable", .boolean, "false", .any,
    "Whether a replica outside the ISR can be elected leader as a last resort. Such an election can lose records."),
  .dynamic("compression.type", .string, "producer", .oneOf(compressionTypes),
    "The compression codec for stored batches. The value producer keeps the codec that the producer used."),
  .dynamic("compression.gzip.level", .int, "-1", .range(-1...9),
    "The level used when the broker compresses with gzip: 1 to 9, or -1 for the gzip default."),
  .dynamic("compression.lz4.level", .int, "9", .range(1...17), "The level used when the broker compresses with lz4."),
  .dynamic("compression.zstd.level", .int, "3", .range(-131_072...22), "The level used when the broker compresses with zstd."),
  .dynamic("segment.compression", .string, "zstd", .oneOf(["zstd", "none"]),
    "The on-disk compression of closed segments: zstd or none. It is transparent to clients."),
  .dynamic("segment.zstd.frame.bytes", .int, "131072", .range(1_024...16_777_216),
    """
    The bytes of a segment compressed into one zstd frame. Larger frames use less disk space, but random reads must decompress more \
    data.
    """),
  .dynamic("segment.zstd.lag.ms", .long, "60000", .atLeast(0),
    """
    How long a closed segment stays uncompressed, in milliseconds. The delay lets slightly lagging consumers read it without \
    decompression.
    """),
  .dynamic("segment.zstd.level", .int, "1", .range(-131_072...22), "The zstd compression level for closed segments."),
  .dynamic("segment.zstd.recompress", .boolean, "false", .any,
    """
    Whether batches that producers compressed with gzip, snappy or lz4 are decompressed before their segment is compressed. This saves \
    disk space but sends more bytes to consumers.
    """),
  .broker("log.wal.bytes", .int, "16777216", .range(0...268_435_456),
    "The size to which each log directory's write-ahead log grows, in bytes. With 0, every flush syncs its segment instead."),
  .broker("log.wal.entry.max.bytes", .int, "49152", .range(0...1_048_576),
    "The largest flush of one partition that goes through the write-ahead log, in bytes. A larger one syncs its segment."),
  .broker("disk.reserve.bytes", .long, "268435456", .atLeast(0),
    """
    The free space to keep on the disk of each log directory, in bytes. Below it, leadership of the disk's partitions moves to other \
    brokers, or produce requests are rejected.
    """),
  .broker("log.scrub.interval.ms", .long, "604800000", .atLeast(1),
    "The period in which a broker reads all of its log data once to detect on-disk corruption, in milliseconds."),
  .broker("log.scrub.io.max.bytes.per.second", .double, "20971520",
    "The maximum read rate of log scrubbing, in bytes per second."),
  .broker("replica.alter.log.dirs.io.max.bytes.per.second", .long, "9223372036854775807", .atLeast(1),
    "The maximum rate at which replicas move between log directories, in bytes per second."),
  .broker("segment.cache.bytes", .long, "67108864", .atLeast(0),
    "The size of the in-memory cache for data decompressed from compressed segments, in bytes."),
  .dynamic("log.cleanup.policy", .list, "delete", .elements(["compact", "delete"]),
    "The default cleanup policy for old segments: delete, compact, or both."),
  .dynamic("log.cleaner.backoff.ms", .long, "15000", .atLeast(0),
    "How long the log cleaner waits between checks for logs to compact, in milliseconds."),
  .dynamic("log.cleaner.dedupe.buffer.size", .long, "134217728", .atLeast(0),
    "The total memory for key deduplication across all log.cleaner.threads, in bytes. Each key uses 16 bytes."),
  .dynamic("log.cleaner.enable", .boolean, "true", .any, "Whether topics with cleanup.policy=compact are compacted."),
  .dynamic("log.cleaner.io.buffer.load.factor", .double, "0.9", .fraction(0.1, 0.95),
    "The maximum load factor of the deduplication buffer. A higher value fits more keys per pass but is slower."),
  .dynamic("log.cleaner.io.max.bytes.per.second", .double, "1.7976931348623157E308", .any,
    "The maximum combined read and write rate of the log cleaner, in bytes per second."),
  .dynamic("log.cleaner.threads", .int, "1", .range(1...256), "The number of logs compacted concurrently."),
  .dynamic("log.cleaner.delete.retention.ms", .long, "86400000", .atLeast(0),
    "How long a compacted topic keeps a tombstone, in milliseconds."),
  .dynamic("log.cleaner.max.compaction.lag.ms", .long, "9223372036854775807", .atLeast(1),
    "The maximum time a record remains ineligible for compaction, in milliseconds."),
  .dynamic("log.cleaner.min.cleanable.ratio", .double, "0.5", .fraction(0, 1),
    "The fraction of a log that must be uncompacted before the log is eligible for compaction."),
  .dynamic("log.cleaner.min.compaction.lag.ms", .long, "0", .atLeast(0),
    "The minimum time a record remains uncompacted, in milliseconds."),
  .dynamic("log.flush.interval.messages", .long, "9223372036854775807", .atLeast(1),
    "Sync a partition to disk after this many records. Useful with flush.policy=os."),
  .dynamic("log.flush.interval.ms", .long, nil, .any,
    "Sync a partition to disk this many milliseconds after an append; by default log.flush.scheduler.interval.ms."),
  .broker("log.flush.scheduler.interval.ms", .long, "9223372036854775807",
    "How often the broker checks for partitions that need a flush, in milliseconds."),
  .broker("num.recovery.threads.per.data.dir", .int, "2", .atLeast(1),
    "The number of logs loaded concurrently at startup, including recovery after an unclean shutdown."),
  .broker("log.flush.offset.checkpoint.interval.ms", .int, "60000", .atLeast(0),
    "How often recovery points are checkpointed, in milliseconds."),
  .broker("log.flush.start.offset.checkpoint.interval.ms", .int, "60000", .atLeast(0),
    "How often log start offsets are checkpointed, in milliseconds."),
  .dynamic("log.index.interval.bytes", .int, "4096", .atLeast(0), "Bytes of log between two entries of the offset index."),
  .dynamic("log.index.size.max.bytes", .int, "10485760", .atLeast(4), "The maximum size of an index file, in bytes."),
  .dynamic("log.local.retention.bytes", .long, "-2", .atLeast(-2),
    "Bytes kept on local disk under tiered storage; -2 is log.retention.bytes."),
  .dynamic("log.local.retention.ms", .long, "-2", .atLeast(-2),
    "Milliseconds kept on local disk under tiered storage; -2 is log.retention.ms."),
  .dynamic("log.message.timestamp.after.max.ms", .long, "3600000", .atLeast(0),
    "How far a record's timestamp may be ahead of the broker's clock, in milliseconds."),
  .dynamic("log.message.timestamp.before.max.ms", .long, "9223372036854775807", .atLeast(0),
    "How far a record's timestamp may be behind the broker's clock, in milliseconds."),
  .dynamic("log.message.timestamp.type", .string, "CreateTime", .oneOf(timestampTypes),
    "Whether record timestamps are set by the producer (CreateTime) or by the broker (LogAppendTime)."),
  .dynamic("log.preallocate", .boolean, "false", .any, "Whether disk space is preallocated for new segments."),
  .dynamic("log.retention.bytes", .long, "-1", .any,
    "The partition size above which old segments are deleted, in bytes before segment compression; -1 means no limit."),
  .broker("log.retention.check.interval.ms", .long, "300000", .atLeast(1),
    "How often the broker checks for segments past retention, in milliseconds."),
  .broker("log.retention.hours", .int, "168",
    "The retention time in hours, used if neither log.retention.minutes nor log.retention.ms is set."),
  .broker("log.retention.minutes", .int, nil, "The retention time in minutes, used if log.retention.ms is not set."),
  .dynamic("log.retention.ms", .long, nil, .any,
    "How long a record is kept before its segment is deleted, in milliseconds; -1 means no limit."),
  .broker("log.roll.hours", .int, "168", .atLeast(1),
    "The age at which a segment is rolled, in hours, used if log.roll.ms is not set."),
  .broker("log.roll.jitter.hours", .int, "0", .atLeast(0), "The maximum random jitter subtracted from the segment roll time, in hours."),
  .dynamic("log.roll.jitter.ms", .long, nil, .any, "The maximum random jitter subtracted from the segment roll time, in milliseconds."),
  .dynamic("log.roll.ms", .long, nil, .any, "The age at which a segment is rolled even if it is not full, in milliseconds."),
  .dynamic("log.segment.bytes", .int, "1073741824", .atLeast(14),
    "The size at which a segment is rolled, in bytes."),
  .dynamic("log.segment.delete.delay.ms", .long, "60000", .atLeast(0),
    "How long a removed segment's files stay on disk, in milliseconds."),
  .broker("replica.high.watermark.checkpoint.interval.ms", .long, "5000",
    "How often high watermarks are checkpointed, in milliseconds."),
]

private let replicationConfigs: [ConfigDefinition] = [
  .broker("num.replica.fetchers", .int, "1", .atLeast(1), "The number of replica fetcher connections to each source broker."),
  .broker("replica.fetch.min.bytes", .int, "1", .atLeast(0),
    "The minimum bytes a leader accumulates before it responds to a follower fetch."),
  .broker("replica.fetch.wait.max.ms", .int, "500", .atLeast(1),
    "How long a leader waits for replica.fetch.min.bytes, in milliseconds. Must not exceed replica.lag.time.max.ms."),
  .broker("replica.fetch.max.bytes", .int, "1048576", .atLeast(0),
    "The maximum bytes per partition in a follower fetch. The first batch is returned even if it is larger."),
  .broker("replica.fetch.response.max.bytes", .int, "10485760", .atLeast(0),
    "The maximum bytes across all partitions in a follower fetch."),
  .broker("replica.fetch.backoff.ms", .int, "1000", .atLeast(0),
    "The maximum backoff before a failed partition fetch is retried, in milliseconds. The first retries wait less."),
  .broker("replica.lag.time.max.ms", .long, "30000", .atLeast(1),
    "How long a follower may lag behind the leader before it is removed from the ISR, in milliseconds."),
  .broker("replica.silence.time.max.ms", .long, "1000", .atLeast(4),
    """
    How long producers wait for an unresponsive follower, in milliseconds. Applies only if a majority of the replicas remains in the ISR \
    without that follower.
    """),
  .broker("replica.socket.timeout.ms", .int, "30000", .atLeast(1),
    "The timeout for a follower's requests to the leader, in milliseconds. Must be at least replica.fetch.wait.max.ms."),
  .dynamic("leader.replication.throttled.rate", .long, "9223372036854775807", .atLeast(0),
    """
    The maximum bytes per second that this broker sends to followers outside the ISR, for replicas listed in \
    leader.replication.throttled.replicas. Must be set dynamically; it has no effect in a file.
    """),
  .dynamic("follower.replication.throttled.rate", .long, "9223372036854775807", .atLeast(0),
    """
    The maximum bytes per second that this broker fetches for replicas listed in follower.replication.throttled.replicas while they are \
    outside the ISR. Must be set dynamically; it has no effect in a file.
    """),
  .broker("replication.quota.window.num", .int, "11", .atLeast(1),
    "The number of sample windows used to measure the throttled replication rate."),
  .broker("replication.quota.window.size.seconds", .int, "1", .atLeast(1),
    "The length of each replication quota sample window, in seconds."),
  .broker("replica.selector.class", .string, nil, .oneOf(replicaSelectors),
    "Which replica consumers read from: by default the leader, or one in their rack (RackAwareReplicaSelector, KIP-392)."),
]

let rackAwareSelector = "org.apache.kafka.common.replica.RackAwareReplicaSelector"
private let replicaSelectors = ["org.apache.kafka.common.replica.LeaderSelector", rackAwareSelector]
let securityProtocols = ["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"]
private let defaultSecurityProtocolMap = "SASL_SSL:SASL_SSL,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT"

extension ConfigDefinition {
  static func broker(
    _ name: String, _ type: ConfigType, _ defaultValue: String?, _ validator: ConfigValidator, _ documentation: String
  ) -> ConfigDefinition {
    ConfigDefinition(name, type, defaultValue, validator, documentation)
  }
  static func broker(_ name: String, _ type: ConfigType, _ defaultValue: String?, _ documentation: String) -> ConfigDefinition {
    ConfigDefinition(name, type, defaultValue, .any, documentation)
  }
  fileprivate static func dynamic(
    _ name: String, _ type: ConfigType, _ defaultValue: String?, _ validator: ConfigValidator, _ documentation: String
  ) -> ConfigDefinition {
    ConfigDefinition(name, type, defaultValue, validator, isDynamic: true, documentation)
  }
}
