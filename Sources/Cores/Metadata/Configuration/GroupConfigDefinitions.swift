/// The configs of a group in Kafka 4.2, in the order of their names. Those of single groups are shown; the broker's count for all.
let groupConfigDefinitions: [ConfigDefinition] = [
  .init("consumer.heartbeat.interval.ms", .int, "1000", .atLeast(1), "The heartbeat interval for consumer group members, in milliseconds."),
  .init("consumer.session.timeout.ms", .int, "45000", .atLeast(1),
    "How long a consumer group member can miss heartbeats before it is removed, in milliseconds."),
  .init("share.auto.offset.reset", .string, "latest", .any,
    "Where a share group begins to read a partition: latest, earliest or by_duration."),
  .init("share.heartbeat.interval.ms", .int, "5000", .atLeast(1), "The heartbeat interval for share group members, in milliseconds."),
  .init("share.isolation.level", .string, "read_uncommitted", .oneOf(["read_committed", "read_uncommitted"]),
    "Whether a share group sees records of transactions that are not committed."),
  .init("share.record.lock.duration.ms", .int, "30000", .atLeast(1000),
    "How long a share group member holds the acquisition lock on a record, in milliseconds."),
  .init("share.session.timeout.ms", .int, "45000", .atLeast(1),
    "How long a share group member can miss heartbeats before it is removed, in milliseconds."),
  .init("streams.heartbeat.interval.ms", .int, "5000", .atLeast(1), "The heartbeat interval for streams group members, in milliseconds."),
  .init("streams.initial.rebalance.delay.ms", .int, "3000", .atLeast(0),
    "How long a new streams group waits for more members, in milliseconds."),
  .init("streams.num.standby.replicas", .int, "0", .atLeast(0), "Standby replicas of each task of a streams group."),
  .init("streams.session.timeout.ms", .int, "45000", .atLeast(1),
    "How long a streams group member can miss heartbeats before it is removed, in milliseconds."),
]

/// The configs of a subscription to clients' metrics (KIP-714). This version takes no metrics and only shows them.
let clientMetricsConfigDefinitions: [ConfigDefinition] = [
  .init("interval.ms", .int, "300000", .range(100...3_600_000), "How often a client sends its metrics, in milliseconds."),
  .init("match", .list, "", .any, "The clients to match, as name=pattern pairs. An empty list matches all clients."),
  .init("metrics", .list, "", .any, "The name prefixes of the metrics to collect."),
]
