import ArgumentParser
import CommandSupport
import JSON
import KafkaClient

/// `apus group describe`
struct GroupDescribe: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "describe", abstract: "Show a group's members, committed offsets and lag.",
    discussion: """
      LAG is the end offset minus the committed offset. BEHIND is the age of the oldest record in the lag.

      Exit codes: 0 success; 1 group not found or cluster unreachable; 64 usage error.
      """)

  @Argument(help: "Group id.") var name: String
  @Flag(name: .long, help: "Print a JSON object.") var json = false
  @OptionGroup var client: ClientOptions

  /// One partition that the group reads or has read.
  struct Row {
    var partition: TopicPartition
    var committed: Int64?
    var end: Int64?
    /// When the oldest record was written that has not been read; 0 where that says a time before 1970.
    var oldest: Int64?
    var member: GroupDescription.Member?

    var lag: Int64? { self.end.flatMap { end in self.committed.map { max(0, end - $0) } } }
  }

  func run() async throws {
    try await TopicCommand.withAdmin(self.client) { admin in
      let group = try await admin.describeGroup(self.name)
      let rows = try await Self.rows(of: group, admin)
      let now = WallClock.milliseconds()
      var output = StandardOutput()
      if self.json { return output.line(Self.json(group, rows, now: now).text) }
      output.line("Group \(group.name): \(group.state), \(group.members.count) members"
        + (group.assignor.isEmpty ? "" : ", assigned by \(group.assignor)") + ", coordinated by broker \(group.coordinator)")
      for line in Self.table(rows, now: now).lines { output.line(line) }
      for member in group.members where member.partitions.isEmpty { output.line("\(member.id) (\(member.clientID)) has no partitions") }
    }
  }

  static func rows(of group: GroupDescription, _ admin: KafkaAdmin) async throws -> [Row] {
    let offsets = try await admin.groupOffsets(group.name)
    var members: [TopicPartition: GroupDescription.Member] = [:]
    for member in group.members { for partition in member.partitions { members[partition] = member } }
    let partitions = Set(offsets.keys).union(members.keys)
    let ends = try await admin.listOffsets(Dictionary(uniqueKeysWithValues: partitions.map { ($0, .latest) }))
    var rows = partitions.sorted().map { partition in
      Row(
        partition: partition, committed: offsets[partition]?.offset, end: try? ends[partition]?.get().offset, member: members[partition])
    }
    let lagging = rows.filter { $0.lag ?? 0 > 0 }
    let starts = try await admin.listOffsets(Dictionary(uniqueKeysWithValues: lagging.map { ($0.partition, .earliest) }))
    // What was committed may have been deleted since.
    let oldest = lagging.map { ($0.partition, max($0.committed ?? 0, (try? starts[$0.partition]?.get().offset) ?? 0)) }
    let times = try await admin.timestamps(at: Dictionary(uniqueKeysWithValues: oldest))
    for index in rows.indices { rows[index].oldest = times[rows[index].partition].map { max(0, $0) } }
    return rows
  }

  static func table(_ rows: [Row], now: Int64) -> TextTable {
    var table = TextTable([
      ("TOPIC", .left), ("PARTITION", .right), ("COMMITTED", .right), ("END", .right), ("LAG", .right), ("BEHIND", .right),
      ("MEMBER", .left), ("HOST", .left),
    ])
    func text(_ value: Int64?) -> String { value.map { "\($0)" } ?? "-" }
    for row in rows {
      table.add([
        row.partition.topic, "\(row.partition.partition)", text(row.committed), text(row.end), text(row.lag),
        row.lag == 0 ? "0s" : row.oldest.map { Self.age(now - $0) } ?? "-", row.member?.id ?? "-", row.member?.host ?? "-",
      ])
    }
    return table
  }

  /// Seconds, and above two minutes minutes, and so on.
  static func age(_ milliseconds: Int64) -> String {
    let seconds = max(0, milliseconds) / 1000
    return switch seconds {
    case ..<120: "\(seconds)s"
    case ..<7_200: "\(seconds / 60)m"
    case ..<172_800: "\(seconds / 3_600)h"
    default: "\(seconds / 86_400)d"
    }
  }

  static func json(_ group: GroupDescription, _ rows: [Row], now: Int64) -> JSONValue {
    func number(_ value: Int64?) -> JSONValue { value.map { .integer($0) } ?? .null }
    return .object([
      ("name", .string(group.name)), ("state", .string(group.state)), ("type", .string(group.type)), ("assignor", .string(group.assignor)),
      ("coordinator", .integer(Int64(group.coordinator))),
      ("members", .array(group.members.map { member in
        .object([
          ("id", .string(member.id)), ("instance", member.instanceID.map { .string($0) } ?? .null), ("clientId", .string(member.clientID)),
          ("host", .string(member.host)), ("partitions", .array(member.partitions.map { .string("\($0)") })),
        ])
      })),
      ("offsets", .array(rows.map { row in
        .object([
          ("topic", .string(row.partition.topic)), ("partition", .integer(Int64(row.partition.partition))),
          ("committed", number(row.committed)), ("end", number(row.end)), ("lag", number(row.lag)),
          ("lagMs", number(row.lag == 0 ? 0 : row.oldest.map { max(0, now - $0) })),
          ("member", row.member.map { .string($0.id) } ?? .null),
        ])
      })),
    ])
  }
}
