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

  /// Nil if it is not set: the number then follows the CPUs.
  public var replicaFetchers: Int?
  public var replicaFetchReadAheadBytes: Int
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
  public var monitoring: MonitoringConfig
  public var audit: AuditConfig
  public var groups: GroupConfig
  public var shares: ShareConfig
  public var transactions: TransactionConfig
  /// Nil if tiered storage is off.
  public var tiering: TieringConfig?
  public var floating: FloatingConfig?

  /// What a topic without overrides gets.
  public var topicDefaults: TopicConfig

  public init(_ layers: BrokerConfigLayers) throws(ConfigError) {
    let reader = BrokerConfigReader(layers: layers)
    self.nodeID = try reader.nodeID()
    self.rack = reader.text(Keys.node.brokerRack)
    self.logDirectories = try reader.logDirectories()
    try CordonedLogDirectories.check(layers.staticConfig[CordonedLogDirectories.key], among: self.logDirectories)
    self.metadataLogDirectory = reader.metadataLogDirectory(self.logDirectories)
    self.metadataSegmentBytes = try reader.read(Keys.node.metadataLogSegmentBytes)
    self.metadataSegmentAge = try reader.read(Keys.node.metadataLogSegmentMs)

    let listeners = try ListenerConfig(reader)
    (self.listeners, self.advertisedListeners) = (listeners.bound, listeners.advertised)
    self.interBrokerListenerName = listeners.interBrokerName
    self.interBrokerFallbackName = listeners.interBrokerFallbackName
    self.floating = try FloatingConfig(reader, listeners: listeners)
    self.cluster = try ClusterConfig(reader, nodeID: self.nodeID, listeners: listeners)
    self.networkThreads = reader.isSet(Keys.network.numNetworkThreads) ? try reader.read(Keys.network.numNetworkThreads) : nil
    self.security = try SecurityConfig(reader, listeners: listeners, cluster: self.cluster)
    self.monitoring = try MonitoringConfig(reader)
    self.audit = try AuditConfig(reader)
    self.console = try ConsoleConfig(reader, security: self.security, listeners: listeners)
    self.requestBytesMax = try reader.read(Keys.network.socketRequestMaxBytes)
    let (receiveBuffer, sendBuffer) = (Keys.network.socketReceiveBufferBytes, Keys.network.socketSendBufferBytes)
    self.receiveBufferBytes = reader.isSet(receiveBuffer) ? try reader.limit(receiveBuffer) : nil
    self.sendBufferBytes = reader.isSet(sendBuffer) ? try reader.limit(sendBuffer) : nil
    self.listenBacklog = try reader.read(Keys.network.socketListenBacklogSize)
    self.connectionsIdleMax = try reader.limit(Keys.network.connectionsMaxIdleMs).map { .milliseconds($0) }
    self.connectionsMax = try reader.read(Keys.network.maxConnections)
    self.connectionsPerAddressMax = try reader.read(Keys.network.maxConnectionsPerIP)
    self.connectionsPerAddressOverrides = try reader.connectionOverrides()
    // As in Kafka, 0 disables the limit too.
    self.queuedRequestBytesMax = try reader.limit(Keys.network.queuedMaxRequestBytes).flatMap { $0 > 0 ? $0 : nil }
    self.queuedResponseBytesMax = try reader.limit(Keys.network.queuedMaxResponseBytes).flatMap { $0 > 0 ? $0 : nil }
    self.connectionsStallMax = try reader.read(Keys.network.connectionsMaxStallMs)
    self.decodedRequestBytesMax = try reader.read(Keys.network.socketRequestMaxDecodedBytes)

    self.autoCreateTopics = try reader.read(Keys.requests.autoCreateTopicsEnable)
    self.deleteTopicsEnabled = try reader.read(Keys.requests.deleteTopicEnable)
    self.numPartitions = Int32(try reader.read(Keys.requests.numPartitions))
    self.defaultReplicationFactor = Int16(try reader.read(Keys.requests.defaultReplicationFactor))
    self.fetchBytesMax = try reader.read(Keys.requests.fetchMaxBytes)
    self.fetchSessionsMax = try reader.read(Keys.requests.maxIncrementalFetchSessionCacheSlots)
    self.describedPartitionsMax = try reader.read(Keys.requests.maxRequestPartitionSizeLimit)
    self.producerIDExpiration = try reader.read(Keys.requests.producerIDExpirationMs)
    self.producerIDExpirationCheckInterval = try reader.read(Keys.requests.producerIDExpirationCheckIntervalMs)
    self.recoveryThreads = try reader.read(Keys.log.numRecoveryThreadsPerDataDir)
    self.retentionCheckInterval = try reader.read(Keys.log.retentionCheckIntervalMs)
    self.rewriting = try RewritingSettings(reader)
    self.scrubbing = try ScrubSettings(reader)
    let moveRate = try reader.read(Keys.log.replicaAlterLogDirsIOMaxBytesPerSecond)
    self.replicaMoveRate = moveRate == .max ? .infinity : Double(moveRate)
    self.writeAheadBytes = try reader.read(Keys.log.walBytes)
    self.writeAheadEntryBytesMax = try reader.read(Keys.log.walEntryMaxBytes)
    self.diskReserveBytes = Int64(try reader.read(Keys.log.diskReserveBytes))
    self.recoveryPointCheckpointInterval = try reader.read(Keys.log.flushOffsetCheckpointIntervalMs)
    self.logStartOffsetCheckpointInterval = try reader.read(Keys.log.flushStartOffsetCheckpointIntervalMs)
    self.highWatermarkCheckpointInterval = try reader.read(Keys.log.replicaHighWatermarkCheckpointIntervalMs)
    self.replicaFetchers = reader.isSet(Keys.replication.numReplicaFetchers) ? try reader.read(Keys.replication.numReplicaFetchers) : nil
    self.replicaFetchReadAheadBytes = try reader.read(Keys.replication.fetchReadAheadBytes)
    self.replicaFetchBytesMin = try reader.read(Keys.replication.fetchMinBytes)
    self.replicaFetchWaitMax = try reader.read(Keys.replication.fetchWaitMaxMs)
    self.replicaFetchBytesMax = try reader.read(Keys.replication.fetchMaxBytes)
    self.replicaFetchResponseBytesMax = try reader.read(Keys.replication.fetchResponseMaxBytes)
    self.replicaFetchBackoff = try reader.read(Keys.replication.fetchBackoffMs)
    self.replicaLagTimeMax = try reader.read(Keys.replication.lagTimeMaxMs)
    self.replicaSilenceTimeMax = try reader.read(Keys.replication.silenceTimeMaxMs)
    self.replicaSocketTimeout = try reader.read(Keys.replication.socketTimeoutMs)
    self.replicationQuotaWindowCount = try reader.read(Keys.replication.quotaWindowNum)
    self.replicationQuotaWindow = .seconds(try reader.read(Keys.replication.quotaWindowSizeSeconds))
    self.readsByRack = reader.text(Keys.replication.selectorClass) == rackAwareSelector
    try reader.checkReplicaTimes(wait: self.replicaFetchWaitMax, lag: self.replicaLagTimeMax, socket: self.replicaSocketTimeout)
    self.groups = try GroupConfig(reader)
    self.shares = try ShareConfig(reader)
    self.transactions = try TransactionConfig(reader)
    self.tiering = try TieringConfig(reader, isBroker: self.cluster.isBroker)
    self.topicDefaults = try layers.topicDefaults()
  }
}
