import KafkaClient
import Observability

/// The series for each partition that a group reads, from one reading of the lag.
struct PartitionLagMetrics: Sendable {
  var groups: [GroupProgress] = []
  /// See `LagReader.Result`.
  var rows: [[GroupReport.Row]?] = []
  /// Milliseconds since 1970.
  var readAt: Int64 = 0

  var families: [MetricFamily] {
    var records: MetricFamily = .init("apus_group_partition_lag_records", .gauge, "A group's lag in one partition, in records.")
    var seconds: MetricFamily = .init("apus_group_partition_lag_seconds", .gauge, "Age of the oldest record in that lag, in seconds.")
    for (group, rows) in zip(self.groups, self.rows) {
      for row in rows ?? [] {
        let labels: [(name: String, value: String)] = Self.labels(("group", group.group), row)
        if let lag = row.lag { records.add(Double(lag), labels: labels) }
        if let age = row.lagMilliseconds(now: self.readAt) { seconds.add(Double(age) / 1_000, labels: labels) }
      }
    }
    return [records, seconds]
  }

  /// kafka_exporter's, which leave out share groups.
  var kafkaFamilies: [MetricFamily] {
    var members: MetricFamily = .init("kafka_consumergroup_members", .gauge, "Members of the group.")
    for group in self.groups { if let count = group.memberCount { members.add(Double(count), ("consumergroup", group.group)) } }
    // It is negative there if the commit is past the end.
    let lags: [MetricFamily] = self.withSum("lag", "Lag") { row in row.end.flatMap { end in row.committed.map { end &- $0 } } }
    return [members] + lags + self.withSum("current_offset", "Committed offset") { $0.committed }
  }

  private func withSum(_ name: String, _ meaning: String, _ value: (GroupReport.Row) -> Int64?) -> [MetricFamily] {
    var each: MetricFamily = .init("kafka_consumergroup_\(name)", .gauge, "\(meaning) of the group in a partition.")
    var sums: MetricFamily = .init("kafka_consumergroup_\(name)_sum", .gauge, "\(meaning) of the group, summed over a topic.")
    for (group, rows) in zip(self.groups, self.rows) where group.memberCount != nil {
      var byTopic: [String: Double] = [:]
      for row in rows ?? [] {
        guard let number = value(row).map(Double.init) else { continue }
        each.add(number, labels: Self.labels(("consumergroup", group.group), row))
        byTopic[row.partition.topic, default: 0] += number
      }
      for (topic, sum) in byTopic { sums.add(sum, ("consumergroup", group.group), ("topic", topic)) }
    }
    return [each, sums]
  }

  private static func labels(_ group: (name: String, value: String), _ row: GroupReport.Row) -> [(name: String, value: String)] {
    [group, ("topic", row.partition.topic), ("partition", String(row.partition.partition))]
  }
}
