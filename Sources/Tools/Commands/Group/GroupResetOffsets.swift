import ArgumentParser
import ClusterAdmin
import CommandSupport
import JSON
import KafkaClient

/// `apus group reset-offsets`
struct GroupResetOffsets: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "reset-offsets", abstract: "Reset a group's committed offsets.",
    discussion: """
      The group must have no active members. Without --topic, every partition with a committed offset is reset.

      For a share group, this sets the start offsets. Every record from there on is delivered again, even if it was accepted.

      Examples:
        apus group reset-offsets billing --to-earliest --dry-run
        apus group reset-offsets billing --topic orders --to-time 2026-11-23T00:00:00Z
        apus group reset-offsets billing --to-current --export >offsets.csv
        apus group reset-offsets billing --from-file offsets.csv

      Exit codes: 0 success; 1 request rejected, for example because the group has active members; 64 usage error.
      """)

  @Argument(help: "Group id.") var name: String
  @Option(
    name: .long, parsing: .singleValue, help: ArgumentHelp("Reset this topic, or topic:0,2; may be repeated.", valueName: "name"))
  var topic: [PartitionSelection] = []
  @Flag(name: .long, help: "Reset every partition with a committed offset. This is the default.") var allTopics: Bool = false
  @Flag(name: .long, help: "Reset to the earliest offset.") var toEarliest = false
  @Flag(name: .long, help: "Reset to the latest offset.") var toLatest = false
  @Option(name: .long, help: ArgumentHelp("Reset to this offset.", valueName: "n")) var toOffset: Int64?
  @Option(
    name: [.long, .customLong("shift-by")], parsing: .unconditional,
    help: ArgumentHelp("Shift offsets by n; may be negative.", valueName: "n"))
  var by: Int64?
  @Option(
    name: .long, help: ArgumentHelp("Reset to this long ago: 1h30m, or PT1H30M as in Kafka.", valueName: "duration"),
    transform: TimeArgument.parseAge)
  var byDuration: TimeArgument?
  @Option(
    name: [.long, .customLong("to-datetime")], parsing: .unconditional,
    help: ArgumentHelp("Reset to a timestamp: 2026-11-23T17:46:00Z, epoch seconds or milliseconds, or -1h30m.", valueName: "time"),
    transform: TimeArgument.parse)
  var toTime: TimeArgument?
  @Flag(name: .long, help: "Keep the committed offset, or use the latest where there is none.") var toCurrent: Bool = false
  @Option(
    name: .long, help: ArgumentHelp("Reset the partitions in this CSV file of [group,]topic,partition,offset.", valueName: "file"))
  var fromFile: String?
  @Flag(name: .long, help: "If the group does not exist, create it as a share group.") var share: Bool = false
  @Flag(name: .long, help: "Print the new offsets as CSV for --from-file, without committing them.") var export: Bool = false
  @Flag(name: .long, help: "Show the new offsets without committing them.") var dryRun = false
  @Flag(name: .long, help: "Commit the new offsets. This is the default, unlike in Kafka's script.") var execute: Bool = false
  @Flag(name: .long, help: "Print a JSON array of partitions.") var json = false
  @OptionGroup var confirmation: Confirmation
  @OptionGroup var client: ClientOptions

  func validate() throws {
    let ways: [Bool] = [
      self.toEarliest, self.toLatest, self.toOffset != nil, self.by != nil, self.toTime != nil, self.toCurrent, self.fromFile != nil,
      self.byDuration != nil,
    ]
    guard ways.count(where: { $0 }) == 1 else {
      throw ValidationError(
        "Specify exactly one of --to-earliest, --to-latest, --to-offset, --by, --by-duration, --to-time, --to-current or --from-file.")
    }
    if self.allTopics, !self.topic.isEmpty { throw ValidationError("Specify --topic or --all-topics, not both.") }
    if self.execute, self.dryRun || self.export { throw ValidationError("--execute cannot be used with --dry-run or --export.") }
    if self.export, self.json { throw ValidationError("Specify --export or --json, not both.") }
    if let toOffset, toOffset < 0 { throw ValidationError("An offset cannot be negative.") }
  }

  func run() async throws {
    let listed = try self.fromFile.map { try OffsetCSV.read($0, group: self.name) }
    try await TopicCommand.withAdmin(self.client) { admin in
      let offsets: GroupOffsets = try await GroupOffsets(self.name, isShareGroup: self.share, admin)
      let committed = offsets.current
      var partitions = offsets.partitions
      if !self.topic.isEmpty { partitions = try await PartitionSelection.resolve(self.topic, admin) }
      if let listed {
        partitions = self.topic.isEmpty ? listed.keys.sorted() : partitions.filter { listed[$0] != nil }
        if partitions.isEmpty { throw CommandFailure("the file has no offsets for the partitions of --topic") }
      }
      if partitions.isEmpty {
        throw CommandFailure("group \(self.name) has no committed offsets: specify its topics with --topic")
      }
      if let obstacle = offsets.obstacle, !self.dryRun, !self.export {
        throw CommandFailure(obstacle + RemainingMembers.advice(offsets.group))
      }
      let plan = try await OffsetResetPlan(self.target(listed), of: partitions, offsets, admin)
      let targets = plan.targets
      if offsets.group == nil, committed.isEmpty { StandardError.line("Note: group \(self.name) does not exist yet; a reset creates it.") }
      for warning in plan.warnings { StandardError.line("Warning: \(warning)") }
      if self.export {
        var output = StandardOutput()
        for partition in partitions { output.line(OffsetCSV.line(partition, targets[partition]!)) }
        return
      }
      let table = offsets.table(of: partitions, to: targets)
      var refused: [TopicPartition: KafkaError] = [:]
      if !self.dryRun {
        try self.confirmation.ask("Reset the offsets of group \(self.name)?", details: table.lines)
        let results = try await offsets.set(targets)
        refused = results.compactMapValues { $0 }
        for (_, error) in refused.sorted(by: { $0.key < $1.key }) { StandardError.line("Error: \(error)") }
      }
      var output = StandardOutput()
      if self.json { output.line(Self.json(targets, from: committed, self.dryRun ? "planned" : "set", refused: refused).text) }
      if !refused.isEmpty { throw ExitCode.failure }
      if !self.json { for line in table.lines { output.line(line) } }
      if self.dryRun { StandardError.line("Nothing was changed (--dry-run)\(offsets.obstacle.map { "; \($0)" } ?? "").") }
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

  private func target(_ listed: [TopicPartition: Int64]?) -> OffsetResetPlan.Target {
    if let listed { return .listed(listed) }
    if let toOffset { return .offset(toOffset) }
    if let by { return .shift(by) }
    if let time = self.toTime ?? self.byDuration { return .time(time.milliseconds) }
    return self.toEarliest ? .earliest : self.toLatest ? .latest : .current
  }
}
