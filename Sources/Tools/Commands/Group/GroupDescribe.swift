import ArgumentParser
import ClusterAdmin
import CommandSupport
import JSON
import KafkaClient

/// `apus group describe`
struct GroupDescribe: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "describe", abstract: "Show a group's members, committed offsets and lag.",
    discussion: """
      LAG is the end offset minus the committed offset. BEHIND is the age of the oldest record in the lag.

      In a share group, all records before START are finished, LAG counts the unfinished ones, and ACQUIRED those that members hold. \
      OLDEST, DELIVERIES and WAITS-FOR describe the oldest unacknowledged record. Kafka brokers do not report the last four columns.

      Exit codes: 0 success; 1 group not found or cluster unreachable; 64 usage error.
      """)

  @Argument(help: "Group id.") var name: String
  @Flag(name: .long, help: "Print a JSON object.") var json = false
  @OptionGroup var client: ClientOptions

  func run() async throws {
    try await TopicCommand.withAdmin(self.client) { admin in
      let group = try await admin.describeGroup(self.name)
      if group.isShareGroup {
        let report: ShareGroupReport = try await ShareGroupReport(group, admin)
        return self.json ? Listing.print(report.json) : ShareGroupText.print(report)
      }
      let rows = try await GroupReport.rows(of: group, admin)
      let now = WallClock.milliseconds()
      var output = StandardOutput()
      if self.json { return output.line(GroupReport.json(group, rows, now: now).text) }
      output.line("Group \(group.name): \(group.state), \(group.members.count) members"
        + (group.assignor.isEmpty ? "" : ", assigned by \(group.assignor)") + ", coordinated by broker \(group.coordinator)")
      for line in Self.table(rows, now: now).lines { output.line(line) }
      for member in group.members where member.partitions.isEmpty { output.line("\(member.id) (\(member.clientID)) has no partitions") }
    }
  }

  static func table(_ rows: [GroupReport.Row], now: Int64) -> TextTable {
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
}
