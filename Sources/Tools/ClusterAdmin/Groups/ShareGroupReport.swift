import Base
import JSON
import KafkaClient

/// A share group's lag, and what holds each partition back, as `apus group describe` and the console report them.
package struct ShareGroupReport {
  package struct Row {
    package var partition: TopicPartition
    package var offsets: SharePartitionOffsets
    /// The age of the record at the start offset.
    package var lagMs: Int64?
    /// Nil also if the holder has left the group.
    package var holder: GroupDescription.Member?

    package var problem: String? { self.offsets.problem ?? self.offsets.error?.description }
  }

  package let group: GroupDescription
  package private(set) var rows: [Row] = []

  /// A partition without a leader has a row too.
  package init(_ group: GroupDescription, _ admin: KafkaAdmin) async throws {
    self.group = group
    self.addRows(try await admin.shareGroups.offsets(group.name))
    var reader: LagReader = LagReader()
    let known: [Int] = self.rows.indices.filter { self.rows[$0].offsets.lag != nil }
    let positions: [GroupProgress.Position] = known.map { .init(self.rows[$0].partition, committed: self.rows[$0].offsets.startOffset) }
    let logs: [GroupReport.Row] = await reader.read([GroupProgress(group.name, positions)], admin).rows[0] ?? []
    for (index, log) in zip(known, logs) {
      if self.rows[index].offsets.endOffset == nil { self.rows[index].offsets.endOffset = log.end }
      self.rows[index].lagMs = self.rows[index].offsets.lag == 0 ? 0 : log.oldest.map { max(0, WallClock.milliseconds() - $0) }
    }
  }

  private mutating func addRows(_ offsets: [TopicPartition: SharePartitionOffsets]) {
    var partitions: Set<TopicPartition> = Set(offsets.keys)
    for member in self.group.members { partitions.formUnion(member.partitions) }
    for partition in partitions.sorted() {
      let own: SharePartitionOffsets = offsets[partition] ?? SharePartitionOffsets()
      self.rows.append(Row(partition: partition, offsets: own, holder: self.group.members.first { $0.id == own.oldest?.holder }))
    }
  }

  /// Has every key of a consumer group, so that scripts can read both: `committed` is the start offset, and `member` the holder.
  package var json: JSONValue { GroupReport.json(self.group, offsets: self.rows.map(Self.json)) }

  private static func json(_ row: Row) -> JSONValue {
    let offsets: SharePartitionOffsets = row.offsets
    let start: JSONValue = ClusterText.json(offsets.startOffset)
    var oldest: JSONValue = .null
    if let record = offsets.oldest {
      oldest = .object([
        ("offset", .integer(record.offset)), ("state", .string(record.state.rawValue)),
        ("deliveryCount", .integer(Int64(record.deliveryCount))), ("member", ClusterText.json(record.holder)),
        ("clientId", ClusterText.json(row.holder?.clientID)), ("host", ClusterText.json(row.holder?.host)),
        ("lockRemainingMs", ClusterText.json(record.lockRemaining?.wholeMilliseconds)),
      ])
    }
    return .object([
      ("topic", .string(row.partition.topic)), ("partition", .integer(Int64(row.partition.partition))), ("start", start),
      ("committed", start), ("end", ClusterText.json(offsets.endOffset)), ("lag", ClusterText.json(offsets.lag)),
      ("lagMs", ClusterText.json(row.lagMs)), ("member", ClusterText.json(offsets.oldest?.holder)),
      ("acquired", ClusterText.json(offsets.acquiredCount)), ("oldest", oldest), ("problem", ClusterText.json(row.problem)),
    ])
  }
}
