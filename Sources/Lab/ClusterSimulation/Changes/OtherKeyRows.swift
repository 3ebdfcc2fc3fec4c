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
    table.add(
      names: [ConfigOverrides.prefix + "*"],
      .notSimulated("The checkers expect a copy to equal its source. See Tests/Mirrors/test_vendors.py."))
    return table.rows
  }

  private static func addGroupKeys(to table: inout Builder) {
    let group: GroupKeys = Keys.group
    table.add(
      [group.consumerHeartbeatIntervalMs, group.consumerSessionTimeoutMs, group.shareHeartbeatIntervalMs, group.shareSessionTimeoutMs],
      .harmless("It only decides when a silent member is removed."))
    table.add(
      [group.shareRecordLockDurationMs, group.sharePartitionMaxRecordLocks, group.shareRenewAcknowledgeEnable],
      .notSimulated("`QueueCheck` assumes fixed limits for locks. See Tests/Differential/cases_shares.py."))
    table.add(
      [group.shareAutoOffsetReset, group.shareIsolationLevel, group.shareDeliveryCountLimit],
      .notSimulated("`QueueCheck` assumes one rule for which records are delivered. See Tests/Shares/test_share_consumer.py."))
    table.add(
      [group.deadLetterTopicName, group.deadLetterCopyRecord],
      .notSimulated("The `share-groups` condition sets it once, and expects every dead letter. See Tests/Shares/test_dead_letters.py."))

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
      return .notSimulated("A simulated mirror keeps the value that it was created with. See Tests/Mirrors/test_copying.py.")
    case .replicationFactor:
      return .harmless("It only gives the replication factor of copies that are created later.")
    }
  }
}
