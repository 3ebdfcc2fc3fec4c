/// What the coordinators of groups take from the broker's configuration.
public struct GroupConfig: Hashable, Sendable {
  public var initialRebalanceDelay: Duration
  public var sessionTimeoutMin: Duration
  public var sessionTimeoutMax: Duration
  public var membersMax: Int
  /// Of groups whose coordinator assigns (KIP-848).
  public var consumerSession: Duration
  public var consumerHeartbeatInterval: Duration
  public var consumersMax: Int
  /// The first is for groups whose members name none.
  public var assignors: [String]
  /// In lower case: disabled, upgrade, downgrade or bidirectional.
  public var migrationPolicy: String
  public var offsetMetadataBytesMax: Int
  public var offsetRetention: Duration
  public var offsetRetentionCheckInterval: Duration
  public var offsetsTopicSegmentBytes: Int
  public var offsetsLoadBufferBytes: Int

  init(_ reader: BrokerConfigReader) throws(ConfigError) {
    self.initialRebalanceDelay = try reader.duration("group.initial.rebalance.delay.ms")
    self.sessionTimeoutMin = try reader.duration("group.min.session.timeout.ms")
    self.sessionTimeoutMax = try reader.duration("group.max.session.timeout.ms")
    if self.sessionTimeoutMin > self.sessionTimeoutMax {
      throw .invalid(
        "group.min.session.timeout.ms", reader.text("group.min.session.timeout.ms") ?? "",
        "it must not be greater than group.max.session.timeout.ms")
    }
    self.membersMax = try reader.int("group.max.size")
    self.consumerSession = try reader.duration("group.consumer.session.timeout.ms")
    self.consumerHeartbeatInterval = try reader.duration("group.consumer.heartbeat.interval.ms")
    if self.consumerHeartbeatInterval >= self.consumerSession {
      throw .invalid(
        "group.consumer.heartbeat.interval.ms", reader.text("group.consumer.heartbeat.interval.ms") ?? "",
        "it must be less than group.consumer.session.timeout.ms")
    }
    self.consumersMax = try reader.int("group.consumer.max.size")
    // Kafka also takes the names of their classes.
    self.assignors = configList(reader.text("group.consumer.assignors") ?? "").map { assignorClasses[$0] ?? $0 }
    if self.assignors.isEmpty { throw .invalid("group.consumer.assignors", "", "at least one assignor is required") }
    self.migrationPolicy = (reader.text("group.consumer.migration.policy") ?? "").lowercased()
    self.offsetMetadataBytesMax = try reader.int("offset.metadata.max.bytes")
    self.offsetRetention = .seconds(60 * (try reader.int("offsets.retention.minutes")))
    self.offsetRetentionCheckInterval = try reader.duration("offsets.retention.check.interval.ms")
    self.offsetsTopicSegmentBytes = try reader.int("offsets.topic.segment.bytes")
    self.offsetsLoadBufferBytes = try reader.int("offsets.load.buffer.size")
  }
}

private let assignorClasses = [
  "org.apache.kafka.coordinator.group.assignor.UniformAssignor": "uniform",
  "org.apache.kafka.coordinator.group.assignor.RangeAssignor": "range",
]

let groupConfigs: [ConfigDefinition] = [
  .broker("group.initial.rebalance.delay.ms", .int, "3000", .atLeast(0),
    "How long the coordinator waits for more members before the first rebalance of an empty group, in milliseconds."),
  .broker("group.min.session.timeout.ms", .int, "6000", .atLeast(1),
    "The minimum session timeout a group member may request, in milliseconds."),
  .broker("group.max.session.timeout.ms", .int, "1800000", .atLeast(1),
    "The maximum session timeout a group member may request, in milliseconds."),
  .broker("group.max.size", .int, "2147483647", .atLeast(1), "The maximum number of members in a classic group."),
  .broker("group.consumer.session.timeout.ms", .int, "45000", .atLeast(1),
    "The session timeout for members that use group.protocol=consumer, in milliseconds."),
  .broker("group.consumer.heartbeat.interval.ms", .int, "1000", .atLeast(1),
    "The heartbeat interval for members that use group.protocol=consumer, in milliseconds. Default in Apus: 1000."),
  .broker("group.consumer.max.size", .int, "2147483647", .atLeast(1),
    "The maximum number of members in a group that uses group.protocol=consumer."),
  .broker("group.consumer.assignors", .list, "uniform,range", .elements(["uniform", "range"] + assignorClasses.keys.sorted()),
    "The server-side assignors available with group.protocol=consumer. The first is the default."),
  .broker("group.consumer.migration.policy", .string, "bidirectional",
    .oneOf(["disabled", "upgrade", "downgrade", "bidirectional"]),
    """
    Whether a non-empty group can switch protocols: from classic to consumer (upgrade), back (downgrade), both ways (bidirectional), or \
    not at all (disabled).
    """),
  .broker("offset.metadata.max.bytes", .int, "4096", .atLeast(0), "The maximum size of the metadata in an offset commit, in bytes."),
  .broker("offsets.retention.minutes", .int, "10080", .atLeast(1),
    "How long committed offsets are kept after the last member has left the group, in minutes."),
  .broker("offsets.retention.check.interval.ms", .long, "600000", .atLeast(1),
    "How often the coordinator removes expired offsets, in milliseconds."),
  .broker("offsets.topic.num.partitions", .int, "50", .atLeast(1), "The number of partitions of __consumer_offsets at creation."),
  .broker("offsets.topic.replication.factor", .short, "3", .range(1...32_767),
    """
    The replication factor of __consumer_offsets. If set, the topic is not created until that many brokers are registered. If not \
    set, Apus starts with the available brokers and adds replicas, up to 3, as brokers join.
    """),
  .broker("offsets.topic.segment.bytes", .int, "104857600", .atLeast(1),
    "The segment size of __consumer_offsets, in bytes."),
  .broker("offsets.load.buffer.size", .int, "5242880", .atLeast(1),
    "The read size used when a coordinator loads groups from __consumer_offsets, in bytes."),
]
