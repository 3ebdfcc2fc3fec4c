import Model

/// A broker's configuration as Apus uses it: typed, checked as a whole, built at start and after each dynamic change.
public struct BrokerConfig: Sendable, Hashable {
  public var nodeID: NodeID
  public var rack: String?
  /// At least one; this version serves exactly one.
  public var logDirectories: [String]
  public var metadataLogDirectory: String
  public var metadataSegmentBytes: Int
  public var metadataSegmentAge: Duration

  public var cluster: ClusterConfig
  /// What is bound for clients and other brokers. Controller listeners are in `cluster`.
  public var listeners: [Listener]
  /// What clients are told, by listener name; a host of `""` and a port of 0 stand for what was bound.
  public var advertisedListeners: [Listener]
  public var interBrokerListenerName: String
  /// The first listener, if the inter-broker listener is another one and is not set explicitly. Older versions replicate over it.
  public var interBrokerFallbackName: String?
  /// Event loops for clients; nil is one per processor.
  public var networkThreads: Int?
  public var requestBytesMax: Int
  /// Nil leaves the buffer to the system.
  public var receiveBufferBytes: Int?
  public var sendBufferBytes: Int?
  public var listenBacklog: Int
  /// Nil: never.
  public var connectionsIdleMax: Duration?
  public var connectionsMax: Int
  public var connectionsPerAddressMax: Int
  /// By address or host name.
  public var connectionsPerAddressOverrides: [String: Int]
  /// Nil: no limit over all connections.
  public var queuedRequestBytesMax: Int?
  public var queuedResponseBytesMax: Int?
  public var connectionsStallMax: Duration
  public var decodedRequestBytesMax: Int

  public var autoCreateTopics: Bool
  public var deleteTopicsEnabled: Bool
  public var numPartitions: Int32
  public var defaultReplicationFactor: Int16
  public var fetchBytesMax: Int
  public var fetchSessionsMax: Int
  public var describedPartitionsMax: Int
  public var producerIDExpiration: Duration
  public var producerIDExpirationCheckInterval: Duration
  /// How many logs are opened at one time.
  public var recoveryThreads: Int
  public var retentionCheckInterval: Duration
  public var rewriting: RewritingSettings
  public var scrubbing: ScrubSettings
  /// `disk.reserve.bytes`: with less room left on its disk, a log directory takes no records of clients. 0: none is kept.
  public var diskReserveBytes: Int64
  public var writeAheadBytes: Int
  public var writeAheadEntryBytesMax: Int
  /// Bytes a second at which replicas are copied from one log directory to another; infinite: no limit.
  public var replicaMoveRate: Double
  public var recoveryPointCheckpointInterval: Duration
  public var logStartOffsetCheckpointInterval: Duration
  public var highWatermarkCheckpointInterval: Duration

  public var replicaFetchers: Int
  public var replicaFetchBytesMin: Int
  public var replicaFetchWaitMax: Duration
  /// Of one partition, and of all together.
  public var replicaFetchBytesMax: Int
  public var replicaFetchResponseBytesMax: Int
  public var replicaFetchBackoff: Duration
  public var replicaLagTimeMax: Duration
  public var replicaSilenceTimeMax: Duration
  public var replicaSocketTimeout: Duration
  /// Over how many windows of which length throttled replication is limited.
  public var replicationQuotaWindowCount: Int
  public var replicationQuotaWindow: Duration
  /// Consumers are sent to a replica in their rack (KIP-392).
  public var readsByRack: Bool

  public var security: SecurityConfig
  public var console: ConsoleConfig
  public var groups: GroupConfig
  public var transactions: TransactionConfig

  /// What a topic without overrides gets.
  public var topicDefaults: TopicConfig

  public init(_ layers: BrokerConfigLayers) throws(ConfigError) {
    let reader = BrokerConfigReader(layers: layers)
    self.nodeID = try reader.nodeID()
    self.rack = reader.text("broker.rack")
    self.logDirectories = try reader.logDirectories()
    try CordonedLogDirectories.check(layers.staticConfig[CordonedLogDirectories.key], among: self.logDirectories)
    self.metadataLogDirectory = reader.metadataLogDirectory(self.logDirectories)
    self.metadataSegmentBytes = try reader.int("metadata.log.segment.bytes")
    self.metadataSegmentAge = try reader.duration("metadata.log.segment.ms")

    let listeners = try ListenerConfig(reader)
    (self.listeners, self.advertisedListeners) = (listeners.bound, listeners.advertised)
    self.interBrokerListenerName = listeners.interBrokerName
    self.interBrokerFallbackName = listeners.interBrokerFallbackName
    self.cluster = try ClusterConfig(reader, nodeID: self.nodeID, listeners: listeners)
    self.networkThreads = reader.isSet("num.network.threads") ? try reader.int("num.network.threads") : nil
    self.security = try SecurityConfig(reader, listeners: listeners, cluster: self.cluster)
    self.console = try ConsoleConfig(reader, security: self.security, listeners: listeners)
    self.requestBytesMax = try reader.int("socket.request.max.bytes")
    self.receiveBufferBytes = reader.isSet("socket.receive.buffer.bytes") ? try reader.limit("socket.receive.buffer.bytes") : nil
    self.sendBufferBytes = reader.isSet("socket.send.buffer.bytes") ? try reader.limit("socket.send.buffer.bytes") : nil
    self.listenBacklog = try reader.int("socket.listen.backlog.size")
    self.connectionsIdleMax = try reader.limit("connections.max.idle.ms").map { .milliseconds($0) }
    self.connectionsMax = try reader.int("max.connections")
    self.connectionsPerAddressMax = try reader.int("max.connections.per.ip")
    self.connectionsPerAddressOverrides = try reader.connectionOverrides()
    // As in Kafka, 0 disables the limit too.
    self.queuedRequestBytesMax = try reader.limit("queued.max.request.bytes").flatMap { $0 > 0 ? $0 : nil }
    self.queuedResponseBytesMax = try reader.limit("queued.max.response.bytes").flatMap { $0 > 0 ? $0 : nil }
    self.connectionsStallMax = try reader.duration("connections.max.stall.ms")
    self.decodedRequestBytesMax = try reader.int("socket.request.max.decoded.bytes")

    self.autoCreateTopics = try reader.boolean("auto.create.topics.enable")
    self.deleteTopicsEnabled = try reader.boolean("delete.topic.enable")
    self.numPartitions = Int32(try reader.int("num.partitions"))
    self.defaultReplicationFactor = Int16(try reader.int("default.replication.factor"))
    self.fetchBytesMax = try reader.int("fetch.max.bytes")
    self.fetchSessionsMax = try reader.int("max.incremental.fetch.session.cache.slots")
    self.describedPartitionsMax = try reader.int("max.request.partition.size.limit")
    self.producerIDExpiration = try reader.duration("producer.id.expiration.ms")
    self.producerIDExpirationCheckInterval = try reader.duration("producer.id.expiration.check.interval.ms")
    self.recoveryThreads = try reader.int("num.recovery.threads.per.data.dir")
    self.retentionCheckInterval = try reader.duration("log.retention.check.interval.ms")
    self.rewriting = try RewritingSettings(reader)
    self.scrubbing = try ScrubSettings(reader)
    let moveRate = try reader.int("replica.alter.log.dirs.io.max.bytes.per.second")
    self.replicaMoveRate = moveRate == .max ? .infinity : Double(moveRate)
    self.writeAheadBytes = try reader.int("log.wal.bytes")
    self.writeAheadEntryBytesMax = try reader.int("log.wal.entry.max.bytes")
    self.diskReserveBytes = Int64(try reader.int("disk.reserve.bytes"))
    self.recoveryPointCheckpointInterval = try reader.duration("log.flush.offset.checkpoint.interval.ms")
    self.logStartOffsetCheckpointInterval = try reader.duration("log.flush.start.offset.checkpoint.interval.ms")
    self.highWatermarkCheckpointInterval = try reader.duration("replica.high.watermark.checkpoint.interval.ms")
    self.replicaFetchers = try reader.int("num.replica.fetchers")
    self.replicaFetchBytesMin = try reader.int("replica.fetch.min.bytes")
    self.replicaFetchWaitMax = try reader.duration("replica.fetch.wait.max.ms")
    self.replicaFetchBytesMax = try reader.int("replica.fetch.max.bytes")
    self.replicaFetchResponseBytesMax = try reader.int("replica.fetch.response.max.bytes")
    self.replicaFetchBackoff = try reader.duration("replica.fetch.backoff.ms")
    self.replicaLagTimeMax = try reader.duration("replica.lag.time.max.ms")
    self.replicaSilenceTimeMax = try reader.duration("replica.silence.time.max.ms")
    self.replicaSocketTimeout = try reader.duration("replica.socket.timeout.ms")
    self.replicationQuotaWindowCount = try reader.int("replication.quota.window.num")
    self.replicationQuotaWindow = .seconds(try reader.int("replication.quota.window.size.seconds"))
    self.readsByRack = reader.text("replica.selector.class") == rackAwareSelector
    try reader.checkReplicaTimes(wait: self.replicaFetchWaitMax, lag: self.replicaLagTimeMax, socket: self.replicaSocketTimeout)
    self.groups = try GroupConfig(reader)
    self.transactions = try TransactionConfig(reader)
    self.topicDefaults = try layers.topicDefaults()
  }
}
