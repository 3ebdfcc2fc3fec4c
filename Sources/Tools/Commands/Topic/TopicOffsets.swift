import ArgumentParser
import ClusterAdmin
import CommandSupport
import JSON
import KafkaClient

/// `apus topic offsets`
struct TopicOffsets: AsyncParsableCommand {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "offsets", abstract: "Show the start and end offsets of partitions, or find the offset at a time.",
    discussion: "Exit codes: 0 success; 1 unknown topic or unavailable partition; 64 usage error.")

  @Argument(help: PartitionSelection.help) var topics: [PartitionSelection] = []
  @OptionGroup var pattern: TopicPattern
  @Option(
    name: .long, parsing: .unconditional, help: ArgumentHelp("Find the first record at or after this time.", valueName: "time"),
    transform: TimeArgument.parse)
  var time: TimeArgument?
  @Flag(name: .long, help: "Find the record with the largest timestamp.") var maxTimestamp: Bool = false
  @Flag(name: .long, help: "Print a JSON array.") var json: Bool = false
  @OptionGroup var client: ClientOptions

  func validate() throws {
    try self.pattern.validate(hasNames: !self.topics.isEmpty, needsOne: true)
    if self.time != nil, self.maxTimestamp { throw ValidationError("Specify --time or --max-timestamp, not both.") }
  }

  func run() async throws {
    try await TopicCommand.withAdmin(self.client) { admin in
      let matches = try await self.pattern.resolve(admin)?.compactMap { PartitionSelection(argument: $0) }
      let partitions = try await PartitionSelection.resolve(matches ?? self.topics, admin)
      var specs: [(key: String, spec: OffsetSpec)] = [("start", .earliest), ("end", .latest)]
      // Negative timestamps have special meanings in the protocol.
      if let time = self.time { specs.append(("offset", .timestamp(max(0, time.milliseconds)))) }
      if self.maxTimestamp { specs.append(("offset", .maxTimestamp)) }
      var columns: [[TopicPartition: Int64]] = []
      for (_, spec) in specs { columns.append(try await admin.offsets(spec, of: partitions)) }
      var table = ResultTable(["topic", "partition"] + specs.map { $0.key })
      for partition in partitions { table.add(partition, columns.map { .nonNegative($0[partition]) }) }
      table.print(json: self.json)
    }
  }
}
