import ArgumentParser
import ClusterAdmin
import CommandSupport
import JSON
import KafkaClient

/// `apus topic delete-records`
struct TopicDeleteRecords: AsyncParsableCommand {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "delete-records", abstract: "Delete the oldest records of partitions.",
    discussion: """
      Records that arrive after the command has started are kept.

      Examples:
        apus topic delete-records orders:0 --before-offset 1000
        apus topic delete-records orders --before-time -7d --dry-run

      Exit codes: 0 success; 1 a deletion was rejected, or an offset is past the end; 64 usage error.
      """)

  @Argument(help: PartitionSelection.help) var topics: [PartitionSelection] = []
  @Option(name: .long, help: ArgumentHelp("Delete the records below this offset.", valueName: "n")) var beforeOffset: Int64?
  @Option(
    name: .long, parsing: .unconditional, help: ArgumentHelp("Delete up to the first record at or after this time.", valueName: "time"),
    transform: TimeArgument.parseStrictly)
  var beforeTime: TimeArgument?
  @Flag(name: .long, help: "Delete all records.") var all: Bool = false
  @Option(name: .long, help: ArgumentHelp("Read partitions and offsets from a file for kafka-delete-records.sh.", valueName: "file"))
  var offsetJsonFile: String?
  @Flag(name: .long, help: "Show the new start offsets without deleting anything.") var dryRun: Bool = false
  @Flag(name: .long, help: "Print a JSON array.") var json: Bool = false
  @OptionGroup var confirmation: Confirmation
  @OptionGroup var client: ClientOptions

  func validate() throws {
    guard [self.beforeOffset != nil, self.beforeTime != nil, self.all, self.offsetJsonFile != nil].count(where: { $0 }) == 1 else {
      throw ValidationError("Specify exactly one of --before-offset, --before-time, --all or --offset-json-file.")
    }
    if self.topics.isEmpty == (self.offsetJsonFile == nil) { throw ValidationError("Specify either topics or --offset-json-file.") }
    if self.beforeOffset ?? 0 < 0 { throw ValidationError("An offset cannot be negative; use --all to delete all records.") }
  }

  func run() async throws {
    let listed = try self.offsetJsonFile.map(Self.read)
    try await TopicCommand.withAdmin(self.client) { admin in
      let plan = try await self.plan(listed, admin)
      var preview = ResultTable(["topic", "partition", "oldStart", "newStart", "end"])
      var table = preview
      for step in plan { preview.add(step.partition, [.integer(step.start), .integer(step.target), .integer(step.end)]) }
      if self.dryRun {
        preview.print(json: self.json)
        return StandardError.line("Nothing was deleted (--dry-run).")
      }
      try self.confirmation.ask("Delete the records below NEW-START? This cannot be undone.", details: preview.lines)
      var bar = ProgressBar("partitions")
      for first in stride(from: 0, to: plan.count, by: 100) {
        bar.show(first, of: plan.count)
        let steps = plan[first...].prefix(100)
        do throws(KafkaError) {
          let results = try await admin.deleteRecords(before: Dictionary(steps.map { ($0.partition, $0.target) }) { $1 })
          for step in steps {
            switch results[step.partition] ?? .failure(KafkaError(.malformed, "the response has no entry for \(step.partition)")) {
            case .success(let start): table.add(step.partition, [.integer(step.start), .integer(start), .integer(step.end)])
            case .failure(let error): table.errors.append(error)
            }
          }
        } catch {
          table.errors.append(error)
          break
        }
      }
      bar.clear()
      try table.finish(json: self.json)
    }
  }

  private func plan(_ listed: [TopicPartition: Int64]?, _ admin: KafkaAdmin) async throws -> [RecordDeletion] {
    if let listed { return try await RecordDeletion.plan(before: listed, admin) }
    let offsets = Dictionary(try await PartitionSelection.resolve(self.topics, admin).map { ($0, self.beforeOffset ?? -1) }) { $1 }
    return try await RecordDeletion.plan(before: offsets, time: self.beforeTime?.milliseconds, admin)
  }

  /// Reads `{"version":1,"partitions":[{"topic":"orders","partition":0,"offset":10}]}`. The offset -1 is the end.
  private static func read(_ path: String) throws -> [TopicPartition: Int64] {
    let text = try TextFile.read(path)
    let file: JSONValue
    do { file = try JSONParser.parse(text) } catch { throw CommandFailure("\(path) is not valid JSON: \(error)") }
    guard file["version"] ?? .integer(1) == .integer(1) else { throw CommandFailure("\(path): only version 1 is supported") }
    guard case .array(let entries)? = file["partitions"], !entries.isEmpty else { throw CommandFailure("\(path) lists no partitions") }
    var offsets: [TopicPartition: Int64] = [:]
    for (index, entry) in entries.enumerated() {
      guard case .string(let topic)? = entry["topic"], case .integer(let wide)? = entry["partition"], let number = Int32(exactly: wide),
        number >= 0, case .integer(let offset)? = entry["offset"], offset >= -1
      else { throw CommandFailure("\(path): entry \(index + 1) needs a topic, a partition number and an offset of at least -1") }
      guard offsets.updateValue(offset, forKey: TopicPartition(topic: topic, partition: number)) == nil else {
        throw CommandFailure("\(path): entry \(index + 1) repeats a partition")
      }
    }
    return offsets
  }
}
