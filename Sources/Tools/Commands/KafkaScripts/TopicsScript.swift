import ArgumentParser
import ClusterAdmin
import CommandSupport
import ConfigCore
import KafkaClient
import Model

/// `kafka-topics`. It also accepts units in `--config`, `--config` with `--alter`, and several `--topic`.
struct TopicsScript: KafkaScript {
  private typealias UsageError = ScriptArguments.UsageError

  private static let filters: [String] = PartitionCondition.allCases.map { $0.rawValue }

  static let syntax: String =
    "list create describe alter delete topic= partitions= replication-factor= replica-assignment= config|c= if-exists if-not-exists "
    + "exclude-internal topics-with-overrides " + Self.filters.joined(separator: " ")
  static let usageExitCode: Int32 = 64

  private let arguments: ScriptArguments
  private let admin: KafkaAdmin

  static func run(_ arguments: ScriptArguments) async throws {
    let action = try arguments.choice(of: ["list", "create", "describe", "alter", "delete"])
    if !arguments.has("topic"), action != "list", action != "describe" { throw UsageError("--\(action) requires --topic") }
    if action != "create" { try arguments.reject(["replication-factor", "replica-assignment", "if-not-exists"], with: action) }
    if action != "create", action != "alter" { try arguments.reject(["partitions", "config"], with: action) }
    if action != "describe" { try arguments.reject(Self.filters + ["topics-with-overrides"], with: action) }
    try arguments.reject(["partitions", "replication-factor"], with: "replica-assignment")
    if action == "alter", !arguments.has("partitions"), !arguments.has("config") { throw UsageError("--alter requires --partitions") }
    do {
      try await ScriptClient.withAdmin(arguments) { try await TopicsScript(arguments: arguments, admin: $0).run(action) }
    } catch let error where error is KafkaError || error is CommandFailure {
      // Scripts search standard output for "already exists".
      KafkaScripts.print(["Error while executing topic command : \((error as? KafkaError)?.message ?? "\(error)")"])
      throw error
    }
  }

  private func run(_ action: String) async throws {
    let partitions = try self.arguments.integer("partitions", in: 1...Int(Int32.max)).map { Int32($0) }
    let configs = try self.configs()
    if action == "create" { return try await self.create(partitions: partitions, configs: configs) }
    let isRequired = action != "list" && !self.arguments.has("if-exists")
    let names = try await self.selection(isRequired: isRequired, isChange: action == "delete" || action == "alter")
    switch action {
    case "list": KafkaScripts.print(names.isEmpty ? [""] : names)
    case "describe": try await self.describe(names)
    case "delete": if !names.isEmpty { for case let error? in try await self.admin.deleteTopics(names) { throw error } }
    default:
      for name in names {
        if !configs.isEmpty { try await self.admin.alterConfigs(.topic(name), configs.mapValues { .set($0) }) }
        if let partitions { try await self.admin.createPartitions(name, count: partitions) }
      }
    }
  }

  private func configs() throws(UsageError) -> [String: String] {
    var configs: [String: String] = [:]
    for text in self.arguments.values("config") {
      guard let pair = PairArgument(argument: text) else { throw UsageError("--config must have the form key=value") }
      let key = trimmed(pair.name)
      do { configs[key] = try ConfigUnits.convert(trimmed(pair.value), of: key) } catch { throw UsageError(error.message) }
    }
    return configs
  }

  private func create(partitions: Int32?, configs: [String: String]) async throws {
    let factor = try self.arguments.integer("replication-factor", in: 1...Int(Int16.max)).map { Int16($0) }
    let assignments: [Int32: [Int32]]
    do { assignments = try TopicCreate.assignments(in: self.arguments.value("replica-assignment")) } catch { throw UsageError("\(error)") }
    let topics = self.arguments.values("topic").map {
      NewTopic($0, partitions: partitions, replicationFactor: factor, assignments: assignments, configs: configs)
    }
    for result in try await self.admin.createTopics(topics) {
      do throws(KafkaError) { KafkaScripts.print(["Created topic \(try result.get().name)."]) } catch {
        if error.code != .topicAlreadyExists || !self.arguments.has("if-not-exists") { throw error }
      }
    }
  }

  /// `--topic` is a regular expression, unless a topic has that name. A pattern never selects an internal topic for a change.
  private func selection(isRequired: Bool, isChange: Bool) async throws -> [String] {
    let all = try await self.admin.describeTopics().compactMap { try? $0.get() }
    let topics = all.filter { !$0.isInternal || !self.arguments.has("exclude-internal") }
    guard self.arguments.has("topic") else { return topics.map { $0.name } }
    var names: Set<String> = []
    for text in self.arguments.values("topic") {
      var matching = topics.filter { $0.name == text }
      if matching.isEmpty {
        guard let pattern = try? Regex(text.filter { !" \"'".contains($0) }.replacing(",", with: "|")) else {
          throw UsageError("--topic \(text) is not a regular expression")
        }
        matching = try topics.filter { try !(isChange && $0.isInternal) && pattern.wholeMatch(in: $0.name) != nil }
        if isChange, !matching.isEmpty { StandardError.line("Note: \(text) matches \(matching.map { $0.name }.joined(separator: ", "))") }
      }
      if matching.isEmpty, isRequired { throw CommandFailure("Topic '\(text)' does not exist as expected") }
      names.formUnion(matching.map { $0.name })
    }
    return names.sorted()
  }

  private func describe(_ names: [String]) async throws {
    let filters = PartitionCondition.allCases.filter { self.arguments.has($0.rawValue) }
    let hasOnlyOverrides = self.arguments.has("topics-with-overrides")
    // As in Kafka, the right to list reassignments is optional.
    let moves = (try? await self.admin.listReassignments()) ?? [:]
    var output = StandardOutput()
    func print(_ fields: [String]) { output.unescaped(fields.map(TerminalText.escaped).joined(separator: "\t")) }
    func list(_ brokers: [Int32]?) -> String { brokers?.map { "\($0)" }.joined(separator: ",") ?? "N/A" }
    for result in try await self.admin.describePartitions(names) {
      let topic = try result.get()
      let configs = try await self.configs(of: topic.name)
      let overrides = configs.filter { $0.source != .defaultValue }.map { "\($0.name)=\($0.value ?? "null")" }
      let minimum = configs.first { $0.name == Keys.topic.minInSyncReplicas.name }?.value.flatMap { Int($0) } ?? 1
      for partition in topic.partitions {
        let move = moves[TopicPartition(topic: topic.name, partition: partition.partition)]
        let factor = move?.original.count ?? partition.replicas.count
        if partition == topic.partitions.first, filters.isEmpty, !hasOnlyOverrides || !overrides.isEmpty {
          let counts = ["PartitionCount: \(topic.partitions.count)", "ReplicationFactor: \(factor)"]
          print(["Topic: \(topic.name)", "TopicId: \(topic.id ?? "")"] + counts + ["Configs: \(overrides.joined(separator: ","))"])
        }
        let isSelected = filters.isEmpty || filters.contains { $0.holds(for: partition, factor: factor, minimum: minimum) }
        guard isSelected, !hasOnlyOverrides else { continue }
        let leader = partition.leader.map { "\($0)" } ?? "none"
        var fields = ["", "Topic: \(topic.name)", "Partition: \(partition.partition)", "Leader: \(leader)"]
        fields += ["Replicas: \(list(partition.replicas))", "Isr: \(list(partition.inSyncReplicas))"]
        if let move { fields += ["Adding Replicas: \(list(move.adding))", "Removing Replicas: \(list(move.removing))"] }
        fields += ["Elr: \(list(partition.eligibleLeaderReplicas))", "LastKnownElr: \(list(partition.lastKnownEligibleLeaderReplicas))"]
        print(fields)
      }
    }
  }

  private func configs(of topic: String) async throws -> [ConfigEntry] {
    do throws(KafkaError) { return try await self.admin.describeConfigs(.topic(topic)) } catch {
      guard error.isAuthorizationFailure else { throw error }
      StandardError.line("Note: the configuration is not shown: \(error.message)")
      return []
    }
  }
}
