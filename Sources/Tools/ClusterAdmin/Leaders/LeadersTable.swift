import CommandSupport
import JSON
import KafkaClient
import Metadata
import Model

/// Partitions with who leads them and what the log says of it.
package struct LeadersTable {
  struct Row {
    var topic: String
    var partition: PartitionDescription
    var logged: ClusterHistory.Partition?
  }
  let rows: [Row]

  package init(_ topics: [TopicDescription], _ history: ClusterHistory?, unhealthyOnly: Bool) {
    self.rows = topics.flatMap { topic in
      topic.partitions.compactMap { partition in
        let isHealthy = partition.leader != nil && partition.inSyncReplicas.count >= partition.replicas.count
        if unhealthyOnly, isHealthy { return nil }
        var logged = history?.partition(topic.name, PartitionID(partition.partition))
        // What the log says of another moment than the cluster's answer would explain nothing.
        if let epoch = logged?.image.leaderEpoch.rawValue, epoch != partition.leaderEpoch { logged = nil }
        return Row(topic: topic.name, partition: partition, logged: logged)
      }
    }
  }

  private static func time(_ milliseconds: Int64) -> String { TimeArgument.text(milliseconds: milliseconds) }

  package var lines: [String] {
    var table = TextTable([
      ("TOPIC", .left), ("PARTITION", .right), ("LEADER", .right), ("EPOCH", .right), ("REPLICAS", .left), ("IN SYNC", .left),
      ("ELIGIBLE", .left), ("SINCE", .left), ("WHY", .left),
    ])
    for row in self.rows {
      let partition = row.partition
      var why = row.logged.map { HistoryWords.name($0.image.reason) } ?? "-"
      if let leaderless = row.logged?.leaderless { why += ", offline since \(Self.time(leaderless.time))" }
      let lastKnown = partition.lastKnownEligibleLeaderReplicas ?? []
      let eligible = partition.eligibleLeaderReplicas.map { $0.isEmpty ? "-" : ClusterText.list($0) } ?? "?"
      table.add([
        row.topic, "\(partition.partition)", partition.leader.map { "\($0)" } ?? "none", "\(partition.leaderEpoch)",
        ClusterText.list(partition.replicas), ClusterText.list(partition.inSyncReplicas),
        lastKnown.isEmpty ? eligible : eligible + " (last led: \(ClusterText.list(lastKnown)))",
        row.logged?.changed.map { Self.time($0.time) } ?? "-", why,
      ])
    }
    return table.lines
  }

  package var json: JSONValue {
    .array(
      self.rows.map { row in
        let partition = row.partition
        return .object([
          ("topic", .string(row.topic)), ("partition", .integer(Int64(partition.partition))),
          ("leader", ClusterText.json(partition.leader)),
          ("leaderEpoch", .integer(Int64(partition.leaderEpoch))), ("replicas", ClusterText.json(partition.replicas)),
          ("isr", ClusterText.json(partition.inSyncReplicas)), ("elr", ClusterText.json(partition.eligibleLeaderReplicas)),
          ("lastKnownElr", ClusterText.json(partition.lastKnownEligibleLeaderReplicas)),
          ("offline", ClusterText.json(partition.offlineReplicas)), ("changed", ClusterText.json(row.logged?.changed?.time)),
          ("offlineSince", ClusterText.json(row.logged?.leaderless?.time)),
          ("reason", row.logged.map { .string(HistoryWords.name($0.image.reason)) } ?? .null),
        ])
      })
  }
}
