/// The broker keys for share groups (KIP-932) and their dead-letter topics (KIP-1191).
public final class ShareKeys: KeyGroup {
  public let sessionTimeoutMs: BrokerKey<Duration> = .init(
    "group.share.session.timeout.ms", .int, "45000", .atLeast(1), kafka: .has, traits: [.defaultIfOutOfRange],
    "How long a share group member can miss heartbeats before it is removed, in milliseconds.")
  public let heartbeatIntervalMs: BrokerKey<Duration> = .init(
    "group.share.heartbeat.interval.ms", .int, "5000", .atLeast(1), kafka: .has, traits: [.defaultIfOutOfRange],
    "The heartbeat interval for share group members, in milliseconds.")
  public let recordLockDurationMs: BrokerKey<Duration> = .init(
    "group.share.record.lock.duration.ms", .int, "30000", .range(1000...3_600_000), kafka: .has, traits: [.clampedToRange],
    "How long a share group member holds a record before it is delivered again, in milliseconds.")
  public let deliveryCountLimit: BrokerKey<Int> = .init(
    "group.share.delivery.count.limit", .int, "5", .range(2...25), kafka: .has, traits: [.clampedToRange],
    "The maximum number of times that a share group delivers a record.")
  public let partitionMaxRecordLocks: BrokerKey<Int> = .init(
    "group.share.partition.max.record.locks", .int, "2000", .range(100...10_000), kafka: .has, traits: [.clampedToRange],
    "How many offsets past its oldest unfinished record a share group reads in a partition.")
  public let maxSize: BrokerKey<Int> = .init(
    "group.share.max.size", .int, "200", .range(1...1000), kafka: .has, traits: [.clampedToRange],
    "The maximum number of members in a share group.")
  public let maxShareSessions: BrokerKey<Int> = .init(
    "group.share.max.share.sessions", .int, "2000", .atLeast(1), kafka: .has, traits: [.defaultIfOutOfRange],
    "The maximum number of share sessions on a broker.")

  public let minSessionTimeoutMs: BrokerKey<Int> = bound("min", "session.timeout.ms", "45000")
  public let maxSessionTimeoutMs: BrokerKey<Int> = bound("max", "session.timeout.ms", "60000")
  public let minHeartbeatIntervalMs: BrokerKey<Int> = bound("min", "heartbeat.interval.ms", "5000")
  public let maxHeartbeatIntervalMs: BrokerKey<Int> = bound("max", "heartbeat.interval.ms", "15000")
  public let minRecordLockDurationMs: BrokerKey<Int> = bound("min", "record.lock.duration.ms", "15000")
  public let maxRecordLockDurationMs: BrokerKey<Int> = bound("max", "record.lock.duration.ms", "60000")
  public let minDeliveryCountLimit: BrokerKey<Int> = bound("min", "delivery.count.limit", "2", kafka: .since("4.3"))
  public let maxDeliveryCountLimit: BrokerKey<Int> = bound("max", "delivery.count.limit", "10", kafka: .since("4.3"))
  public let minPartitionMaxRecordLocks: BrokerKey<Int> = bound("min", "partition.max.record.locks", "100", kafka: .since("4.3"))
  public let maxPartitionMaxRecordLocks: BrokerKey<Int> = bound("max", "partition.max.record.locks", "4000", kafka: .since("4.3"))

  public let stateTopicNumPartitions: BrokerKey<Int> = .init(
    "share.coordinator.state.topic.num.partitions", .int, "50", .atLeast(1), kafka: .has, traits: [.defaultIfOutOfRange],
    "The number of partitions of __share_group_state at creation.")
  public let stateTopicReplicationFactor: BrokerKey<Int> = .init(
    "share.coordinator.state.topic.replication.factor", .short, "3", .range(1...32_767), kafka: .has, traits: [.defaultIfOutOfRange],
    """
    The replication factor of __share_group_state. If set, the topic is not created until that many brokers are registered. If not set, \
    Apus starts with the available brokers and adds replicas, up to 3, as brokers join.
    """)
  public let stateTopicMinISR: BrokerKey<Int> = .init(
    "share.coordinator.state.topic.min.isr", .short, "2", .atLeast(1), kafka: .has, traits: [.defaultIfOutOfRange],
    "The min.insync.replicas of __share_group_state. If not set, a topic created with one replica gets it once it has grown to 3.")
  public let stateTopicSegmentBytes: BrokerKey<Int> = .init(
    "share.coordinator.state.topic.segment.bytes", .int, "104857600", .atLeast(1), kafka: .has, traits: [.defaultIfOutOfRange],
    "The segment size of __share_group_state, in bytes.")
  public let stateTopicPruneIntervalMs: BrokerKey<Duration> = .init(
    "share.coordinator.state.topic.prune.interval.ms", .int, "300000", .atLeast(1), kafka: .has, traits: [.defaultIfOutOfRange],
    "How often outdated records of __share_group_state are deleted, in milliseconds. A busy partition is pruned sooner.")
  public let loadBufferSize: BrokerKey<Int> = .init(
    "share.coordinator.load.buffer.size", .int, "5242880", .atLeast(1), kafka: .has, traits: [.defaultIfOutOfRange],
    "The read size used when a coordinator loads __share_group_state, in bytes.")
  public let writeTimeoutMs: BrokerKey<Duration> = .init(
    "share.coordinator.write.timeout.ms", .int, "5000", .atLeast(1), kafka: .has, traits: [.defaultIfOutOfRange],
    "How long a broker waits for a share coordinator before it reports an acknowledgement as failed, in milliseconds.")

  public let deadLetterTopicPrefix: BrokerKey<String> = .init(
    "errors.deadletterqueue.topic.name.prefix", .string, "dlq.", dynamic: .cluster, kafka: .since("4.4"), traits: [.emptyMeansNone],
    "The prefix that the name of a dead-letter topic must have.")
  public let deadLetterAutoCreate: BrokerKey<Bool> = .init(
    "errors.deadletterqueue.auto.create.topics.enable", .boolean, "false", dynamic: .cluster, kafka: .since("4.4"),
    "Whether a broker creates a missing dead-letter topic.")
}

private func bound(_ side: String, _ name: String, _ defaultValue: String, kafka: KafkaSupport = .has) -> BrokerKey<Int> {
  BrokerKey("group.share.\(side).\(name)", .int, defaultValue, kafka: kafka, "The \(side)imum of the group key share.\(name).")
}
