import ArgumentParser
import ClusterAdmin
import CommandSupport
import JSON
import KafkaClient
import Model

/// `apus group describe`
struct GroupDescribe: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "describe", abstract: "Show the members, committed offsets and lag of groups.",
    discussion: """
      LAG is the end offset minus the committed offset. BEHIND is the age of the oldest record in the lag.

      In a share group, all records before START are finished, LAG counts the unfinished ones, and ACQUIRED those that members hold. \
      OLDEST, DELIVERIES and WAITS-FOR describe the oldest unacknowledged record. Kafka brokers do not report the last four columns.

      For a Streams group on Kafka, the members are not shown.

      Exit codes: 0 success; 1 a group was not found, or cluster unreachable; 64 usage error.
      """)

  @Argument(help: "Group ids.") var ids: [String] = []
  @Option(name: .long, parsing: .singleValue, help: ArgumentHelp("A group id, as in Kafka's script.", valueName: "id"))
  var group: [String] = []
  @Flag(name: .long, help: "Describe every group.") var allGroups: Bool = false
  @Flag(name: .long, help: "Print a JSON object; with several ids or --all-groups, an array of them.") var json = false
  @OptionGroup var client: ClientOptions

  private var names: [String] { self.ids + self.group }

  func validate() throws { if self.names.isEmpty != self.allGroups { throw ValidationError("Specify either group ids or --all-groups.") } }

  func run() async throws {
    try await TopicCommand.withAdmin(self.client) { admin in
      if self.names.count == 1 {
        if let document = try await self.describe(self.names[0], admin) { Listing.print(document) }
        return
      }
      var (documents, hasFailed): ([JSONValue?], Bool) = ([], false)
      for name in self.allGroups ? try await admin.listGroups().map(\.name) : self.names {
        do { documents.append(try await self.describe(name, isFirst: documents.isEmpty, admin)) } catch let error as KafkaError
          where error.code != nil
        {
          // It was deleted after the listing.
          if self.allGroups, error.code == .groupIdNotFound { continue }
          StandardError.line("Error: \(error)")
          hasFailed = true
        }
      }
      if self.json { Listing.print(.array(documents.compactMap { $0 })) }
      if hasFailed { throw ExitCode.failure }
    }
  }

  /// Prints the text, or returns the JSON.
  private func describe(_ name: String, isFirst: Bool = true, _ admin: KafkaAdmin) async throws -> JSONValue? {
    let group: GroupDescription
    do throws(KafkaError) { group = try await admin.describeGroup(name) } catch {
      guard error.code == .groupIdNotFound, let report = try await StreamsGroupReport(name, admin) else { throw error }
      for problem in report.rows.compactMap(\.problem).prefix(5) { StandardError.line("Warning: group \(name): \(problem)") }
      let now: Int64 = WallClock.milliseconds()
      if self.json { return report.json(now: now) }
      var output: StandardOutput = StandardOutput()
      if !isFirst { output.line("") }
      for line in [report.title] + Self.table(report.rows, now: now).lines { output.line(line) }
      return nil
    }
    var output = StandardOutput()
    if !isFirst, !self.json { output.line("") }
    if group.isShareGroup {
      let report: ShareGroupReport = try await ShareGroupReport(group, admin)
      if self.json { return report.json }
      output.flush()
      ShareGroupText.print(report)
      return nil
    }
    var reader = LagReader()
    let rows = try await GroupReport.rows(of: group, reader: &reader, admin)
    let now = WallClock.milliseconds()
    for problem in rows.compactMap(\.problem).prefix(5) { StandardError.line("Warning: group \(name): \(problem)") }
    if self.json { return GroupReport.json(group, rows, now: now) }
    output.line("Group \(group.name): \(group.state), \(group.members.count) members"
      + (group.assignor.isEmpty ? "" : ", assigned by \(group.assignor)") + ", coordinated by broker \(group.coordinator)")
    for line in Self.table(rows, now: now).lines { output.line(line) }
    for member in group.members where member.partitions.isEmpty { output.line("\(member.id) (\(member.clientID)) has no partitions") }
    return nil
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
        row.lag == 0 ? "0s" : row.oldest.map { Readable.age(max(0, now - $0)) } ?? "-", row.member?.id ?? "-", row.member?.host ?? "-",
      ])
    }
    return table
  }
}
