import ArgumentParser
import ClusterAdmin
import CommandSupport
import JSON
import KafkaClient

/// `apus group delete-offsets`
struct GroupDeleteOffsets: AsyncParsableCommand {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "delete-offsets", abstract: "Delete a group's committed offsets for topics that it no longer subscribes to.",
    discussion: """
      A share group must have no members, and its offsets are deleted for whole topics only.

      Exit codes: 0 success; 1 a deletion was rejected, or there is no such offset; 64 usage error.
      """)

  @Argument(help: "Group id.") var name: String
  @Option(name: .long, parsing: .singleValue, help: PartitionSelection.help) var topic: [PartitionSelection]
  @Flag(name: .long, help: "Print a JSON array.") var json: Bool = false
  @OptionGroup var confirmation: Confirmation
  @OptionGroup var client: ClientOptions

  func run() async throws {
    try await TopicCommand.withAdmin(self.client) { admin in
      let offsets: GroupOffsets = try await GroupOffsets(self.name, admin)
      let committed = offsets.current
      let partitions = try offsets.deletable(
        await PartitionSelection.resolve(self.topic, admin), areWholeTopics: self.topic.allSatisfy { $0.partitions.isEmpty })
      if partitions.isEmpty { throw CommandFailure("group \(TerminalText.escaped(self.name)) has no committed offsets there") }
      func table(without errors: [TopicPartition: KafkaError]) -> ResultTable {
        var table = ResultTable(["topic", "partition", "offset"])
        for partition in partitions where errors[partition] == nil { table.add(partition, [.nonNegative(committed[partition]?.offset)]) }
        table.errors = partitions.compactMap { errors[$0] }
        return table
      }
      try self.confirmation.ask("Delete these offsets of group \(self.name)?", details: table(without: [:]).lines)
      try table(without: await offsets.delete(partitions)).finish(json: self.json)
    }
  }
}
