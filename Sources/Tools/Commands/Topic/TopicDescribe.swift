import ArgumentParser
import ClusterAdmin
import CommandSupport
import JSON
import KafkaClient

/// `apus topic describe`
struct TopicDescribe: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "describe", abstract: "Show partitions, leaders, replicas, offsets, sizes, configuration and consumers of topics.",
    discussion: """
      A tiered topic has a second table, as of its leaders' last remote.log.manager.task.interval.ms. Records below LOCAL START are only \
      in the object store, and those from UPLOADED END on are only on the brokers. UPLOAD LAG counts the records that are due for upload.

      Exit codes: 0 success; 1 unknown topic or cluster unreachable; 64 usage error.
      """)

  @Argument(help: "Topic names. Default: all.") var names: [String] = []
  @OptionGroup var pattern: TopicPattern
  @Flag(help: "Show only the partitions in this state, as kafka-topics.sh does.") var conditions: [PartitionCondition] = []
  @Flag(name: .long, help: "Print a JSON array of topics.") var json = false
  @OptionGroup var client: ClientOptions

  func validate() throws { try self.pattern.validate(hasNames: !self.names.isEmpty, needsOne: false) }

  func run() async throws {
    try await TopicCommand.withAdmin(self.client) { admin in
      var topics: [TopicDescription] = []
      var hasFailed = false
      let names = try await self.pattern.resolve(admin) ?? self.names
      for result in try await admin.describeTopics(names.isEmpty ? nil : names) {
        switch result {
        case .success(let topic): topics.append(topic)
        case .failure(let error):
          StandardError.line("Error: \(error)")
          hasFailed = true
        }
      }
      if !self.conditions.isEmpty {
        self.list(try await PartitionCondition.select(self.conditions, from: topics, admin))
        if hasFailed { throw ExitCode.failure }
        return
      }
      let measures = try await PartitionMeasures.take(of: topics, admin)
      // That waits for a failed leader to be replaced.
      if !topics.isEmpty { topics = zip(topics, try await admin.describeTopics(topics.map(\.name))).map { (try? $1.get()) ?? $0 } }
      let consumers = await self.consumers(of: topics, admin.cluster.configuration)
      var output = StandardOutput()
      if self.json {
        var described: [JSONValue] = []
        for topic in topics {
          let configs = try await Self.configs(of: topic, admin)
          described.append(TopicReport.json(topic, configs, measures, consumers: consumers.map { $0[topic.name] ?? [] }))
        }
        output.line(JSONValue.array(described).text)
      } else {
        for (index, topic) in topics.enumerated() {
          if index > 0 { output.line("") }
          for line in Self.text(topic, try await Self.configs(of: topic, admin), measures) { output.line(line) }
          guard let groups = consumers?[topic.name] else { continue }
          for line in [""] + GroupOverview.lines(groups) { output.line(line) }
          output.flush()
          for warning in GroupOverview.warnings(groups) { StandardError.line("Warning: \(warning)") }
        }
      }
      output.flush()
      if hasFailed { throw ExitCode.failure }
    }
  }

  /// Without offsets and sizes, which would wait for brokers that are in trouble.
  private func list(_ topics: [TopicDescription]) {
    if self.json { return Listing.print(.array(topics.map { TopicReport.json($0, nil, [:]) })) }
    let rows: [[String]] = topics.flatMap { topic in
      topic.partitions.map { each -> [String] in
        let lists: [String] = [each.replicas, each.inSyncReplicas].map { $0.isEmpty ? "-" : $0.map(String.init).joined(separator: ",") }
        return [topic.name, "\(each.partition)", each.leader.map { "\($0)" } ?? "none"] + lists
      }
    }
    Listing.print(["TOPIC", "PARTITION", "LEADER", "REPLICAS", "ISR"], rows)
  }

  /// Every coordinator is asked, so a short timeout keeps one that is in trouble from delaying the rest of the output.
  private func consumers(of topics: [TopicDescription], _ base: ClientConfiguration) async -> [String: [GroupOverview.Row]]? {
    if topics.isEmpty { return nil }
    var (reader, configuration) = (LagReader(), base)
    (configuration.requestTimeout, configuration.operationTimeout) = (.seconds(3), .seconds(3))
    do {
      return try await ClusterCommand.withAdmin(configuration) {
        try await GroupOverview(topics: Set(topics.map(\.name)), reader: &reader, $0).byTopic
      }
    } catch {
      StandardError.line("Note: the consumers are not shown: \(error)")
      return nil
    }
  }

  /// Producers and consumers may describe a topic, but usually not its configuration.
  private static func configs(of topic: TopicDescription, _ admin: KafkaAdmin) async throws -> [ConfigEntry] {
    do { return try await TopicReport.configs(of: topic, admin) } catch let error as KafkaError where error.isAuthorizationFailure {
      StandardError.line("Note: the configuration is not shown: \(error.message)")
      return []
    }
  }

  private static func text(
    _ topic: TopicDescription, _ configs: [ConfigEntry], _ measures: [TopicPartition: PartitionMeasures]
  ) -> [String] {
    let total = topic.partitions.reduce(Int64(0)) {
      $0 + (measures[TopicPartition(topic: topic.name, partition: $1.partition)]?.byteCount ?? 0)
    }
    let isMeasured = topic.partitions.contains { measures[TopicPartition(topic: topic.name, partition: $0.partition)]?.byteCount != nil }
    let size = isMeasured ? Readable.bytes(total) : "-"
    let replication = topic.partitions.map(\.replicas.count).max() ?? 0
    let id = topic.id.map { "  id \($0)" } ?? ""
    let tiered = topic.partitions.compactMap { measures[TopicPartition(topic: topic.name, partition: $0.partition)]?.tiering }
    let sizeTitle = tiered.isEmpty ? "size" : "local size"
    var lines = [
      "topic \(topic.name)\(id)  partitions \(topic.partitions.count)  replication \(replication)  \(sizeTitle) \(size)"
    ]
    if !configs.isEmpty { lines.append("configs " + configs.map { "\($0.name)=\($0.value ?? "")" }.joined(separator: " ")) }
    var table = TextTable([
      ("PARTITION", .right), ("LEADER", .right), ("REPLICAS", .left), ("ISR", .left), ("START", .right), ("END", .right),
      (sizeTitle.uppercased(), .right),
    ])
    func list(_ nodes: [Int32]) -> String { nodes.map { "\($0)" }.joined(separator: ",") }
    for partition in topic.partitions {
      let measured = measures[TopicPartition(topic: topic.name, partition: partition.partition)]
      table.add([
        "\(partition.partition)", partition.leader.map { "\($0)" } ?? "none", list(partition.replicas), list(partition.inSyncReplicas),
        measured?.start.map { "\($0)" } ?? "-", measured?.end.map { "\($0)" } ?? "-", measured?.byteCount.map(Readable.bytes) ?? "-",
      ])
    }
    return lines + table.lines + (tiered.isEmpty ? [] : [""] + TieredPartition.lines(tiered))
  }
}

extension PartitionCondition: EnumerableFlag {}
