import Broker
import Observability
import Shares

/// The metrics of the share groups that read from this broker.
enum ShareMetrics {
  private static let groupsMax: Int = 1000

  /// Every scrape has the groups that are blocked, so that an alert can fire.
  static func alarms(_ measures: ShareMeasures) -> [MetricFamily] {
    var blocked: ShareMeasures = measures
    blocked.groups.removeAll { $0.blockedCount == 0 }
    return blocked.groups.isEmpty ? [] : Self.families(blocked).suffix(1)
  }

  static func families(_ measures: ShareMeasures) -> [MetricFamily] {
    var records: MetricFamily = MetricFamily("apus_share_records_total", .counter, "Records of a share group, by what happened to them.")
    var acquired: MetricFamily = MetricFamily("apus_share_acquired_records", .gauge, "Records that the members of a share group hold.")
    var blocked: MetricFamily = MetricFamily(
      "apus_share_blocked_partitions", .gauge, "Partitions for which a share group's state or dead letters cannot be written.")
    for group in measures.groups.prefix(Self.groupsMax) {
      let counts: DeliveryCounts = group.counts
      let outcomes: KeyValuePairs<String, Int64> = [
        "delivered": counts.delivered, "accepted": counts.accepted, "released": counts.released, "rejected": counts.rejected,
        "expired": counts.expired, "exhausted": counts.exhausted, "dead_lettered": counts.deadLettered,
      ]
      for (outcome, count) in outcomes { records.add(Double(count), ("group", group.id), ("outcome", outcome)) }
      acquired.add(Double(group.acquiredCount), ("group", group.id))
      blocked.add(Double(group.blockedCount), ("group", group.id))
    }
    return [MetricFamily("apus_share_sessions", .gauge, "Open share sessions.", measures.sessionCount), records, acquired, blocked]
  }
}
