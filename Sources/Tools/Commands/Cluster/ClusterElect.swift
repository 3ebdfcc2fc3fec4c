import ArgumentParser
import ClusterAdmin
import CommandSupport
import JSON
import KafkaClient

/// `apus cluster elect`
struct ClusterElect: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "elect",
    abstract: "Run a leader election, or preview each candidate's data loss.",
    discussion: """
      --preferred elects the first replica of each partition if it is in the ISR. No data is lost. --unclean elects a leader for \
      partitions with no in-sync replica left. That can lose records, so run --preview first.

      The preview requests the log end offset of every replica. LOSES COMMITTED counts the known committed records that the candidate \
      lacks. LACKS IN ALL counts all records it lacks, compared with the leader or, without one, the longest reachable log. Both are lower \
      bounds: logs may have diverged, and unreachable replicas are not counted. In an unclean election, Apus picks the reachable replica \
      with the highest leader epoch, then the longest log. Apache Kafka picks the first live replica.

      Exit codes: 0 every election succeeded or was not needed; 1 an election failed; 64 usage error.
      """)

  enum Kind: EnumerableFlag { case preferred, unclean }

  @Flag(help: "The election type.") var kind: Kind
  @Option(name: .long, help: ArgumentHelp("The topic.", valueName: "name")) var topic: String?
  @Option(name: .long, parsing: .singleValue, help: ArgumentHelp("Only this partition of the topic; may be repeated.", valueName: "n"))
  var partition: [Int32] = []
  @Flag(name: .long, help: "Select all partitions in the cluster.") var all = false
  @Flag(name: .long, help: "Show the expected result without running the election.") var preview = false
  @Flag(name: .long, help: "Print a JSON array.") var json = false
  @OptionGroup var confirmation: Confirmation
  @OptionGroup var client: ClientOptions

  func validate() throws {
    if self.all == (self.topic != nil) { throw ValidationError("Specify either --topic or --all.") }
    if self.topic == nil, !self.partition.isEmpty { throw ValidationError("--partition needs --topic.") }
    if self.partition.contains(where: { $0 < 0 }) { throw ValidationError("The partition number must not be negative.") }
  }

  func run() async throws {
    if self.kind == .unclean, !self.preview { try self.confirmation.ask("An unclean election can lose committed records. Run it?") }
    let isDone = try await ClusterCommand.withAdmin(try ClusterCommand.configuration(self.client)) { admin in
      let partitions = try await self.partitions(admin)
      return self.preview ? try await self.show(partitions, admin) : try await self.elect(Array(partitions.keys), admin)
    }
    if !isDone { throw ExitCode.failure }
  }

  private var type: ElectionType { self.kind == .preferred ? .preferred : .unclean }

  private func partitions(_ admin: KafkaAdmin) async throws -> [TopicPartition: PartitionDescription] {
    var found: [TopicPartition: PartitionDescription] = [:]
    for result in try await admin.describePartitions(self.topic.map { [$0] }) {
      let topic = try result.get()
      for partition in topic.partitions where self.partition.isEmpty || self.partition.contains(partition.partition) {
        found[TopicPartition(topic: topic.name, partition: partition.partition)] = partition
      }
      for number in self.partition where !topic.partitions.contains(where: { $0.partition == number }) {
        throw KafkaError(.invalidArgument, "topic \(topic.name) has no partition \(number): it has \(topic.partitions.count)")
      }
    }
    return found
  }

  // MARK: Preview

  private func show(_ partitions: [TopicPartition: PartitionDescription], _ admin: KafkaAdmin) async throws -> Bool {
    var partitions = partitions
    if self.kind == .preferred {
      let layout = try await RackLayout(admin, topics: Set(partitions.keys.map(\.topic)).sorted()) { StandardError.line($0) }
      for (id, each) in partitions {
        partitions[id]?.replicas = layout.leaderOrder(each.replicas, topic: id.topic, partition: id.partition)
      }
    }
    // With --all, those where something would happen.
    let concerned = partitions.filter { _, partition in
      !self.all || (self.kind == .preferred ? partition.leader != partition.replicas.first : partition.leader == nil)
    }
    let previews = await ElectionPreview.gather(concerned, self.type, admin)
    var output = StandardOutput()
    if self.json {
      output.line(JSONValue.array(previews.map(\.json)).text)
      return true
    }
    if previews.isEmpty { output.line("no partition needs this election") }
    var table = TextTable(ElectionPreview.columns)
    for preview in previews { for row in preview.rows { table.add(row) } }
    if !previews.isEmpty { for line in table.lines { output.line(line) } }
    for preview in previews { output.line("\(preview.id): \(preview.outcome)") }
    return true
  }

  // MARK: Election

  private func elect(_ partitions: [TopicPartition], _ admin: KafkaAdmin) async throws -> Bool {
    let results = try await admin.electLeaders(self.type, self.all ? nil : partitions)
    var isDone = true
    var output = StandardOutput()
    var lines: [JSONValue] = []
    for (id, error) in results.sorted(by: { $0.key < $1.key }) {
      let isNeeded = error?.kind != .broker(code: 84, name: "ELECTION_NOT_NEEDED")
      if let error, isNeeded {
        isDone = false
        StandardError.line("Error: \(id): \(error)")
      }
      let outcome = error == nil ? "elected" : isNeeded ? "refused" : "not needed"
      if self.json {
        lines.append(.object([
          ("topic", .string(id.topic)), ("partition", .integer(Int64(id.partition))), ("outcome", .string(outcome)),
          ("error", ClusterText.json(error.map { "\($0)" })),
        ]))
      } else if error == nil {
        output.line("\(id): elected")
      }
    }
    if self.json { output.line(JSONValue.array(lines).text) }
    let held = results.values.count { $0 == nil }
    if !self.json, held == 0, isDone { output.line("no election was needed") }
    return isDone
  }
}
