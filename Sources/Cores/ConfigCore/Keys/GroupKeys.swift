/// The keys of one group. Each overrides the broker key `group.<name>`.
public final class GroupKeys: KeyGroup {
  public let consumerHeartbeatIntervalMs: ResourceKey<Duration> = .init(
    "consumer.heartbeat.interval.ms", .int, "1000", .atLeast(1), kafka: .has,
    "The heartbeat interval for consumer group members, in milliseconds.")
  public let consumerSessionTimeoutMs: ResourceKey<Duration> = .init(
    "consumer.session.timeout.ms", .int, "45000", .atLeast(1), kafka: .has,
    "How long a consumer group member can miss heartbeats before it is removed, in milliseconds.")
  public let shareAutoOffsetReset: ResourceKey<String> = .init(
    "share.auto.offset.reset", .string, "latest", kafka: .has,
    "Where a share group begins to read a partition: latest, earliest or by_duration.")
  public let shareHeartbeatIntervalMs: ResourceKey<Duration> = .init(
    "share.heartbeat.interval.ms", .int, "5000", .atLeast(1), kafka: .has,
    "The heartbeat interval for share group members, in milliseconds.")
  public let shareIsolationLevel: ResourceKey<String> = .init(
    "share.isolation.level", .string, "read_uncommitted", .oneOf(["read_committed", "read_uncommitted"]), kafka: .has,
    "Whether a share group sees records of transactions that are not committed.")
  public let shareRecordLockDurationMs: ResourceKey<Duration> = .init(
    "share.record.lock.duration.ms", .int, "30000", .atLeast(1000), kafka: .has,
    "How long a share group member holds the acquisition lock on a record, in milliseconds.")
  public let shareSessionTimeoutMs: ResourceKey<Duration> = .init(
    "share.session.timeout.ms", .int, "45000", .atLeast(1), kafka: .has,
    "How long a share group member can miss heartbeats before it is removed, in milliseconds.")
  public let shareDeliveryCountLimit: ResourceKey<Int> = .init(
    "share.delivery.count.limit", .int, "5", .range(2...25), kafka: .since("4.3"),
    "The maximum number of times that a share group delivers a record.")
  public let sharePartitionMaxRecordLocks: ResourceKey<Int> = .init(
    "share.partition.max.record.locks", .int, "2000", .range(100...10_000), kafka: .since("4.3"),
    "How many offsets past its oldest unfinished record a share group reads in a partition.")
  public let shareRenewAcknowledgeEnable: ResourceKey<Bool> = .init(
    "share.renew.acknowledge.enable", .boolean, "true", kafka: .since("4.3"),
    "Whether share group members may renew their locks.")
  public let deadLetterTopicName: ResourceKey<String> = .init(
    "errors.deadletterqueue.topic.name", .string, "", kafka: .since("4.4"),
    "The topic that receives a share group's rejected and exhausted records. Empty for none.")
  public let deadLetterCopyRecord: ResourceKey<Bool> = .init(
    "errors.deadletterqueue.copy.record.enable", .boolean, "false", kafka: .since("4.4"),
    "Whether a dead letter has the record's key, value and headers, or only names its origin.")
  public let streamsHeartbeatIntervalMs: ResourceKey<Duration> = .init(
    "streams.heartbeat.interval.ms", .int, "5000", .atLeast(1), kafka: .has, status: noStreamsGroups,
    "The heartbeat interval for streams group members, in milliseconds.")
  public let streamsInitialRebalanceDelayMs: ResourceKey<Duration> = .init(
    "streams.initial.rebalance.delay.ms", .int, "3000", .atLeast(0), kafka: .has, status: noStreamsGroups,
    "How long a new streams group waits for more members, in milliseconds.")
  public let streamsNumStandbyReplicas: ResourceKey<Int> = .init(
    "streams.num.standby.replicas", .int, "0", .atLeast(0), kafka: .has, status: noStreamsGroups,
    "Standby replicas of each task of a streams group.")
  public let streamsSessionTimeoutMs: ResourceKey<Duration> = .init(
    "streams.session.timeout.ms", .int, "45000", .atLeast(1), kafka: .has, status: noStreamsGroups,
    "How long a streams group member can miss heartbeats before it is removed, in milliseconds.")
}

/// The keys of a subscription to clients' metrics (KIP-714).
public final class ClientMetricsKeys: KeyGroup {
  public let intervalMs: ResourceKey<Duration> = .init(
    "interval.ms", .int, "300000", .range(100...3_600_000), kafka: .has,
    "How often a client sends its metrics, in milliseconds.")
  public let match: ResourceKey<[String]> = .init(
    "match", .list, "", kafka: .has,
    "The clients to match, as name=pattern pairs. An empty list matches all clients.")
  public let metrics: ResourceKey<[String]> = .init(
    "metrics", .list, "", kafka: .has,
    "The name prefixes of the metrics to collect, or * for all.")
}

private let noStreamsGroups: ConfigDefinition.Status = .unsupported("Streams groups are not supported")
