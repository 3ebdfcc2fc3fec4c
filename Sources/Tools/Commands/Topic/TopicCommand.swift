import ArgumentParser
import ClusterAdmin
import CommandSupport
import ConfigCore
import JSON
import KafkaClient
import Model

/// `apus topic`: creates, lists, describes, alters and deletes topics.
package struct TopicCommand: AsyncParsableCommand {
  package static let configuration = CommandConfiguration(
    commandName: "topic",
    abstract: "Create, list, describe, alter and delete topics.",
    discussion: "Exit codes: 0 success; 1 request rejected or cluster unreachable, with the reason on stderr; 64 usage error.",
    subcommands: [
      TopicCreate.self, TopicList.self, TopicDescribe.self, TopicConfigCommand.self, TopicOffsets.self, TopicAlter.self,
      TopicDeleteRecords.self, TopicDelete.self,
    ])

  package init() {}

  /// Runs `body` with an administration client and closes it afterwards.
  package static func withAdmin(_ options: ClientOptions, _ body: (KafkaAdmin) async throws -> Void) async throws {
    try await ClusterCommand.withAdmin(try options.configuration(), body)
  }

  /// Requests for configs retry an unknown topic until their timeout. This waits only as long as a broker may lag behind a creation.
  static func requireTopics(_ names: [String], _ admin: KafkaAdmin) async throws {
    let deadline: ContinuousClock.Instant = .now + .seconds(2)
    while true {
      var missing: KafkaError?
      for case .failure(let error) in try await admin.describeTopics(names) where error.code == .unknownTopicOrPartition { missing = error }
      guard let missing else { return }
      if deadline < .now { throw missing }
      try await Task.sleep(for: .milliseconds(100))
    }
  }
}

/// `apus topic create`
struct TopicCreate: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "create", abstract: "Create topics.",
    discussion: """
      Example: apus topic create orders --partitions 6 --config retention.ms=7d --config segment.bytes=1GiB

      Exit codes: 0 all topics created (or already exist, with --if-not-exists); 1 a topic was rejected; 64 usage error.
      """)

  @Argument(help: "Topic names.") var names: [String]
  @Option(name: [.short, .long], help: ArgumentHelp("Partitions per topic. Default: the controller's num.partitions.", valueName: "n"))
  var partitions: Int32?
  @Option(
    name: [.short, .long],
    help: ArgumentHelp("Replication factor. Default: the controller's default.replication.factor.", valueName: "n"))
  var replicationFactor: Int16?
  @Option(name: .long, help: ArgumentHelp("The brokers of each partition, such as 1:2,2:3 for two partitions.", valueName: "list"))
  var replicaAssignment: String?
  @Option(
    name: [.short, .long, .customLong("set")], parsing: .singleValue,
    help: ArgumentHelp("A topic config to set; may be repeated.", valueName: "key=value"))
  var config: [PairArgument] = []
  @Flag(name: .long, help: "Skip topics that already exist.") var ifNotExists = false
  @Flag(name: .long, help: "Validate the request without applying it.") var validateOnly = false
  @OptionGroup var client: ClientOptions

  func validate() throws {
    if self.names.isEmpty { throw ValidationError("Specify at least one topic.") }
    if let partitions, partitions < 1 { throw ValidationError("--partitions must be at least 1.") }
    if let replicationFactor, replicationFactor < 1 { throw ValidationError("--replication-factor must be at least 1.") }
    if self.replicaAssignment != nil, self.partitions != nil || self.replicationFactor != nil {
      throw ValidationError("--replica-assignment cannot be used with --partitions or --replication-factor.")
    }
    _ = (try Self.assignments(in: self.replicaAssignment), try ConfigUnits.convert(self.config))
  }

  static func assignments(in text: String?) throws -> [Int32: [Int32]] {
    var assignments: [Int32: [Int32]] = [:]
    for replicas in text?.replacing(", ", with: ",").split(separator: ",", omittingEmptySubsequences: false) ?? [] {
      assignments[Int32(assignments.count)] = try replicas.split(separator: ":", omittingEmptySubsequences: false).map { field in
        guard let id = Int32(field) else { throw ValidationError("--replica-assignment: '\(field)' is not a broker ID.") }
        return id
      }
    }
    return assignments
  }

  func run() async throws {
    try await TopicCommand.withAdmin(self.client) { admin in
      let configs = try ConfigUnits.convert(self.config)
      let assignments = try Self.assignments(in: self.replicaAssignment)
      let topics = self.names.map {
        NewTopic($0, partitions: self.partitions, replicationFactor: self.replicationFactor, assignments: assignments, configs: configs)
      }
      var hasFailed = false
      for result in try await admin.createTopics(topics, validateOnly: self.validateOnly) {
        guard case .failure(let error) = result else { continue }
        if self.ifNotExists, error.kind == .broker(code: 36, name: "TOPIC_ALREADY_EXISTS") { continue }
        StandardError.line("Error: \(error)")
        hasFailed = true
      }
      if hasFailed { throw ExitCode.failure }
    }
  }
}

/// `apus topic list`
struct TopicList: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "list", abstract: "List topics, one name per line.",
    discussion: "Exit codes: 0 success; 1 cluster unreachable; 64 usage error.")

  @Flag(name: .long, help: "Print a JSON array of names.") var json = false
  @Flag(name: .long, help: "Also show partitions, sizes and rates. With --json, print objects.") var long: Bool = false
  @Flag(name: .long, help: "Exclude internal topics.") var excludeInternal = false
  @OptionGroup var pattern: TopicPattern
  @OptionGroup var client: ClientOptions

  func run() async throws {
    try await TopicCommand.withAdmin(self.client) { admin in
      let topics = try await admin.describeTopics().compactMap { try? $0.get() }
      let names = try self.pattern.filter(topics.filter { !self.excludeInternal || !$0.isInternal }.map(\.name))
      if self.long {
        let wanted: Set<String> = Set(names)
        return Listing.print(await TopicUsage(topics.filter { wanted.contains($0.name) }, admin), json: self.json)
      }
      var output = StandardOutput()
      if self.json {
        output.line(JSONValue.array(names.map(JSONValue.string)).text)
      } else {
        for name in names { output.line(name) }
      }
    }
  }
}

/// `apus topic alter`
struct TopicAlter: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "alter", abstract: "Change a topic's configuration or add partitions.",
    discussion: """
      Example: apus topic alter orders --config retention.ms=1h --delete-config cleanup.policy --partitions 12

      --dry-run changes nothing and shows what retention would delete.

      Exit codes: 0 success; 1 request rejected; 64 usage error.
      """)

  @Argument(help: "Topic name.") var name: String
  @Option(
    name: [.long, .customLong("set")], parsing: .singleValue,
    help: ArgumentHelp("A topic config to set; may be repeated.", valueName: "key=value"))
  var config: [PairArgument] = []
  @Option(
    name: [.long, .customLong("delete")], parsing: .singleValue,
    help: ArgumentHelp("A topic config to reset to its default; may be repeated.", valueName: "key"))
  var deleteConfig: [String] = []
  @Option(
    name: .long, help: ArgumentHelp("New partition count. It can only increase, and keys may map to other partitions.", valueName: "n"))
  var partitions: Int32?
  @Flag(name: .long, help: "Validate the request without applying it.") var validateOnly = false
  @Flag(name: .long, help: "Validate the request and show which records retention would delete.") var dryRun = false
  @Flag(name: .long, help: "With --dry-run: print a JSON object.") var json = false
  @OptionGroup var confirmation: Confirmation
  @OptionGroup var client: ClientOptions

  func validate() throws {
    if self.config.isEmpty, self.deleteConfig.isEmpty, self.partitions == nil {
      throw ValidationError("Specify --config, --delete-config or --partitions.")
    }
    _ = try self.changes()
    if self.json, !self.dryRun { throw ValidationError("--json requires --dry-run.") }
    for pair in self.config where self.deleteConfig.contains(pair.name) {
      throw ValidationError("'\(pair.name)' cannot be both set and deleted.")
    }
  }

  private func changes() throws -> [String: ConfigChange] {
    var changes = try ConfigUnits.convert(self.config).mapValues { ConfigChange.set($0) }
    for name in self.deleteConfig { changes[name] = .delete }
    return changes
  }

  func run() async throws {
    try await TopicCommand.withAdmin(self.client) { admin in
      let changes = try self.changes()
      try await TopicCommand.requireTopics([self.name], admin)
      if !self.validateOnly, !self.dryRun { try await Self.confirm(changes, to: self.name, self.confirmation, admin) }
      try await self.alter(changes, admin)
      if self.dryRun { try await self.preview(changes, admin) }
    }
  }

  /// Asks if retention would delete records after the change, or if the change turns compaction on.
  static func confirm(_ changes: [String: ConfigChange], to topic: String, _ confirmation: Confirmation, _ admin: KafkaAdmin) async throws {
    guard confirmation.isNeeded, let details = try await RetentionPreview.risk(of: changes, to: topic, admin) else { return }
    try confirmation.ask("This change can delete records of \(topic). Apply it?", details: details)
  }

  private func alter(_ changes: [String: ConfigChange], _ admin: KafkaAdmin) async throws {
    let validateOnly = self.validateOnly || self.dryRun
    if !changes.isEmpty { try await admin.alterConfigs(.topic(self.name), changes, validateOnly: validateOnly) }
    guard let partitions = self.partitions else { return }
    try await admin.createPartitions(self.name, count: partitions, validateOnly: validateOnly)
  }

  private func preview(_ changes: [String: ConfigChange], _ admin: KafkaAdmin) async throws {
    let report = try await RetentionPreview.report(self.name, after: changes, now: WallClock.milliseconds(), admin)
    var output = StandardOutput()
    for line in self.json ? [report.json.text] : report.lines { output.line(line) }
  }
}

/// `apus topic delete`
struct TopicDelete: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "delete", abstract: "Delete topics and their records.",
    discussion: """
      --pattern skips internal topics. Preview it with `apus topic list --exclude-internal --pattern`.

      Exit codes: 0 all topics deleted (or missing, with --if-exists); 1 a deletion was rejected; 64 usage error.
      """)

  @Argument(help: "Topic names.") var names: [String] = []
  @OptionGroup var pattern: TopicPattern
  @Flag(name: .long, help: "Skip topics that do not exist.") var ifExists = false
  @OptionGroup var confirmation: Confirmation
  @OptionGroup var client: ClientOptions

  func validate() throws { try self.pattern.validate(hasNames: !self.names.isEmpty, needsOne: true) }

  func run() async throws {
    try await TopicCommand.withAdmin(self.client) { admin in
      let names = try await self.pattern.resolve(admin, includesInternal: false, allowsNone: self.ifExists) ?? self.names
      if names.isEmpty { return }
      try self.confirmation.ask(
        "Delete \(names.joined(separator: ", ")) with all records? This cannot be undone.",
        details: names.compactMap(TopicReport.internalUse))
      var hasFailed = false
      for case let error? in try await admin.deleteTopics(names) {
        if self.ifExists, error.kind == .broker(code: 3, name: "UNKNOWN_TOPIC_OR_PARTITION") { continue }
        StandardError.line("Error: \(error)")
        hasFailed = true
      }
      if hasFailed { throw ExitCode.failure }
    }
  }
}
