import AccessControl
import ConfigCore

extension ChangeTable {
  /// The names of the quotas in `otherKeys`.
  static let quotaNames: [String] = QuotaKey.allCases.map { $0.rawValue }

  static func makeOtherRows() -> [(name: String, row: Row)] {
    var table = Builder()
    Self.addGroupKeys(to: &table)
    let metrics: ClientMetricsKeys = Keys.clientMetrics
    table.add([metrics.metrics, metrics.intervalMs, metrics.match], .harmless("It only selects the metrics that clients push."))
    for key in QuotaKey.allCases { table.add(names: [key.rawValue], Self.row(ofQuota: key)) }
    for key in MirrorSettings.Key.allCases { table.add(names: [key.rawValue], Self.row(ofMirrorKey: key)) }
    table.add(names: [ConfigOverrides.prefix + "*"], .elsewhere("`MirrorChangeDrill` sets and removes an override of `retention.ms`."))
    return table.rows
  }

  private static func addGroupKeys(to table: inout Builder) {
    let group: GroupKeys = Keys.group
    table.add(
      [group.consumerHeartbeatIntervalMs, group.consumerSessionTimeoutMs, group.shareHeartbeatIntervalMs, group.shareSessionTimeoutMs],
      .harmless("It only decides when a silent member is removed."))
    // `QueueCheck` relies on locks of at least 1 s, and on at most four deliveries.
    table.add([group.shareRecordLockDurationMs], .valuesOn(.shareGroup, ["2000", nil]))
    table.add([group.shareDeliveryCountLimit], .valuesOn(.shareGroup, ["2", "3", nil]))
    table.add([group.sharePartitionMaxRecordLocks], .valuesOn(.shareGroup, ["300", nil]))
    table.add([group.shareRenewAcknowledgeEnable], .valuesOn(.shareGroup, ["false", nil]))
    table.add([group.shareAutoOffsetReset], .valuesOn(.shareGroup, ["latest", "by_duration:PT1S", "earliest"]))
    table.add([group.shareIsolationLevel], .valuesOn(.shareGroup, ["read_committed", nil]))
    // No letter can be written to the first, so its records must stay unfinished.
    table.add([group.deadLetterTopicName], .valuesOn(.shareGroup, ["dlq.missing", QueueWorkload.deadLetterTopic]))
    table.add([group.deadLetterCopyRecord], .harmless("It only decides whether a dead letter repeats a record, which stays in its log."))

    table.add(names: ["consumer.assignment.interval.ms", "consumer.assignor.offload.enable"], .harmless(Self.noEffect))
    table.add(names: ["share.assignment.interval.ms", "share.assignor.offload.enable"], .harmless(Self.noEffect))
    let streams: Row = .harmless("Apus rejects the key, because it does not support Streams groups.")
    table.add([group.streamsHeartbeatIntervalMs, group.streamsSessionTimeoutMs], streams)
    table.add([group.streamsInitialRebalanceDelayMs, group.streamsNumStandbyReplicas], streams)
    table.add(names: ["streams.acceptable.recovery.lag", "streams.assignment.interval.ms", "streams.assignor.name"], streams)
    table.add(names: ["streams.assignor.offload.enable", "streams.num.warmup.replicas"], streams)
    table.add(names: ["streams.rack.aware.assignment.tags", "streams.task.offset.interval.ms"], streams)
  }

  private static func row(ofQuota key: QuotaKey) -> Row {
    switch key {
    case .consumerByteRate:
      return .elsewhere("The `security` condition sets and removes it.")
    case .producerByteRate, .requestPercentage, .controllerMutationRate, .connectionCreationRate:
      return .harmless("A quota only delays or rejects a client's requests.")
    }
  }

  private static func row(ofMirrorKey key: MirrorSettings.Key) -> Row {
    switch key {
    case .paused, .throttle:
      return .elsewhere("The `mirror` condition changes it around a resync and a promotion.")
    case .acls:
      return .harmless("It only decides whether ACLs are copied.")
    case .interval:
      return .harmless("It only decides how often topics, configs, ACLs and group offsets are compared with the source.")
    case .source, .topics, .excludedTopics, .groups:
      return .elsewhere("`MirrorChangeDrill` changes it while a topic is being copied.")
    case .replicationFactor:
      return .harmless("It only gives the replication factor of copies that are created later.")
    }
  }
}
