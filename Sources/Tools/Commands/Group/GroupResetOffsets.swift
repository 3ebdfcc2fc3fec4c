import ArgumentParser
import CommandSupport
import JSON
import KafkaClient

/// `apus group reset-offsets`
struct GroupResetOffsets: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "reset-offsets", abstract: "Reset a group's committed offsets.",
    discussion: """
      The group must have no active members. Without --topic, every partition with a committed offset is reset.

      Examples:
        apus group reset-offsets billing --to-earliest --dry-run
        apus group reset-offsets billing --topic orders --to-time 2026-11-23T00:00:00Z

      Exit codes: 0 success; 1 request rejected, for example because the group has active members; 64 usage error.
      """)

  @Argument(help: "Group id.") var name: String
  @Option(
    name: .long, parsing: .singleValue, help: ArgumentHelp("Reset this topic, or topic:0,2; may be repeated.", valueName: "name"))
  var topic: [PartitionSelection] = []
  @Flag(name: .long, help: "Reset to the earliest offset.") var toEarliest = false
  @Flag(name: .long, help: "Reset to the latest offset.") var toLatest = false
  @Option(name: .long, help: ArgumentHelp("Reset to this offset.", valueName: "n")) var toOffset: Int64?
  @Option(name: .long, parsing: .unconditional, help: ArgumentHelp("Shift offsets by n; may be negative.", valueName: "n")) var by: Int64?
  @Option(
    name: .long, parsing: .unconditional,
    help: ArgumentHelp("Reset to a timestamp: 2026-11-23T17:46:00Z, epoch seconds or milliseconds, or -1h30m.", valueName: "time"),
    transform: TimeArgument.parse)
  var toTime: TimeArgument?
  @Flag(name: .long, help: "Show the new offsets without committing them.") var dryRun = false
  @Flag(name: .long, help: "Print a JSON array of partitions.") var json = false
  @OptionGroup var confirmation: Confirmation
  @OptionGroup var client: ClientOptions

  func validate() throws {
    let ways = [self.toEarliest, self.toLatest, self.toOffset != nil, self.by != nil, self.toTime != nil].count { $0 }
    if ways != 1 { throw ValidationError("Specify exactly one of --to-earliest, --to-latest, --to-offset, --by or --to-time.") }
    if let toOffset, toOffset < 0 { throw ValidationError("An offset cannot be negative.") }
  }

  func run() async throws {
    try await TopicCommand.withAdmin(self.client) { admin in
      let committed = try await admin.groupOffsets(self.name)
      var partitions = committed.keys.sorted()
      if !self.topic.isEmpty { partitions = try await PartitionSelection.resolve(self.topic, admin) }
      if partitions.isEmpty {
        throw CommandFailure("group \(self.name) has no committed offsets: specify its topics with --topic")
      }
      // A group that has never had one is none to describe.
      let memberCount = (try? await admin.describeGroup(self.name))?.members.count ?? 0
      let isUsed = "group \(self.name) has \(memberCount) member\(memberCount == 1 ? "" : "s"): stop all consumers to reset its offsets"
      if memberCount > 0, !self.dryRun { throw CommandFailure(isUsed) }
      let targets = try await self.targets(partitions, committed, admin)
      var table = TextTable([("TOPIC", .left), ("PARTITION", .right), ("FROM", .right), ("TO", .right)])
      for partition in partitions {
        table.add([
          partition.topic, "\(partition.partition)", committed[partition].map { "\($0.offset)" } ?? "-", "\(targets[partition]!)",
        ])
      }
      var refused: [TopicPartition: KafkaError] = [:]
      if !self.dryRun {
        try self.confirmation.ask("Reset the offsets of group \(self.name)?", details: table.lines)
        let results = try await admin.setGroupOffsets(self.name, targets.mapValues { CommittedGroupOffset(offset: $0) })
        refused = results.compactMapValues { $0 }
        for (_, error) in refused.sorted(by: { $0.key < $1.key }) { StandardError.line("Error: \(error)") }
      }
      var output = StandardOutput()
      if self.json { output.line(Self.json(targets, from: committed, self.dryRun ? "planned" : "set", refused: refused).text) }
      if !refused.isEmpty { throw ExitCode.failure }
      if !self.json { for line in table.lines { output.line(line) } }
      if self.dryRun { StandardError.line("Nothing was changed (--dry-run)\(memberCount > 0 ? "; \(isUsed)" : "").") }
    }
  }

  /// What became of each partition: `outcome`, or what it was refused with.
  static func json(
    _ targets: [TopicPartition: Int64], from committed: [TopicPartition: CommittedGroupOffset], _ outcome: String,
    refused: [TopicPartition: KafkaError] = [:]
  ) -> JSONValue {
    var entries: [JSONValue] = []
    for (partition, offset) in targets.sorted(by: { $0.key < $1.key }) {
      let error = refused[partition]
      entries.append(.object([
        ("topic", .string(partition.topic)), ("partition", .integer(Int64(partition.partition))),
        ("from", committed[partition].map { .integer($0.offset) } ?? .null), ("to", .integer(offset)),
        ("outcome", .string(error == nil ? outcome : "refused")), ("error", error.map { .string("\($0)") } ?? .null),
      ]))
    }
    return .array(entries)
  }

  /// Where each partition goes, never beyond what there is.
  private func targets(
    _ partitions: [TopicPartition], _ committed: [TopicPartition: CommittedGroupOffset], _ admin: KafkaAdmin
  ) async throws -> [TopicPartition: Int64] {
    func offsets(_ spec: OffsetSpec) async throws -> [TopicPartition: Int64] { try await admin.offsets(spec, of: partitions) }
    let (first, end) = (try await offsets(.earliest), try await offsets(.latest))
    if self.toEarliest { return first }
    if self.toLatest { return end }
    // No record from that time on: the end.
    if let toTime { return try await offsets(.timestamp(toTime.milliseconds)).merging(end) { $0 < 0 ? $1 : $0 } }
    return Dictionary(uniqueKeysWithValues: partitions.map { partition in
      let (sum, hasOverflown) = (committed[partition]?.offset ?? end[partition]!).addingReportingOverflow(self.by ?? 0)
      let wanted = self.toOffset ?? (hasOverflown ? end[partition]! : sum)
      return (partition, min(max(wanted, first[partition]!), end[partition]!))
    })
  }
}
