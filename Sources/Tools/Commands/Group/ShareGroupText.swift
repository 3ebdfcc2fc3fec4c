import Base
import ClusterAdmin
import CommandSupport
import KafkaClient

/// The output of `apus group describe` for a share group.
enum ShareGroupText {
  static func print(_ report: ShareGroupReport) {
    let group: GroupDescription = report.group
    var output: StandardOutput = StandardOutput()
    let count: String = group.members.count == 1 ? "1 member" : "\(group.members.count) members"
    output.line("Share group \(group.name): \(group.state), \(count), coordinated by broker \(group.coordinator)")
    var table: TextTable = TextTable([
      ("TOPIC", .left), ("PARTITION", .right), ("START", .right), ("END", .right), ("LAG", .right), ("BEHIND", .right),
      ("ACQUIRED", .right), ("OLDEST", .right), ("DELIVERIES", .right), ("WAITS-FOR", .left),
    ])
    for row in report.rows {
      let offsets: SharePartitionOffsets = row.offsets
      table.add([
        row.partition.topic, "\(row.partition.partition)", Self.text(offsets.startOffset), Self.text(offsets.endOffset),
        Self.text(offsets.lag), row.lagMs.map(Readable.age) ?? "-", Self.text(offsets.acquiredCount),
        Self.text(offsets.oldest?.offset), Self.text(offsets.oldest.map { Int64($0.deliveryCount) }), Self.cause(row),
      ])
    }
    for line in table.lines { output.line(line) }
    for row in report.rows { if let problem = row.problem { output.line("Problem in \(row.partition): \(problem)") } }
    if group.members.isEmpty { return }
    table = TextTable([("MEMBER", .left), ("CLIENT", .left), ("HOST", .left), ("PARTITIONS", .right)])
    for member in group.members { table.add([member.id, member.clientID, member.host, "\(member.partitions.count)"]) }
    for line in [""] + table.lines { output.line(line) }
  }

  private static func text(_ value: Int64?) -> String { value.map { "\($0)" } ?? "-" }

  private static func cause(_ row: ShareGroupReport.Row) -> String {
    guard let oldest = row.offsets.oldest else { return "-" }
    switch oldest.state {
    case .available: return "a fetch"
    case .archiving: return "the dead-letter topic"
    case .acquired:
      let holder: String = row.holder.map { "\($0.clientID) at \($0.host)" } ?? "a former member"
      return "\(holder) (\(oldest.holder ?? "-")), lock expires in \(Readable.age(oldest.lockRemaining?.wholeMilliseconds ?? 0))"
    }
  }
}
