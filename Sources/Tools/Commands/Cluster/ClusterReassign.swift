import ArgumentParser
import ClusterAdmin
import CommandSupport
import JSON
import KafkaClient

/// `apus cluster reassign`
struct ClusterReassign: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "reassign",
    abstract: "Plan, execute, monitor and cancel partition reassignments.",
    discussion: """
      Plans use the JSON format of kafka-reassign-partitions.sh.

      Exit codes: 0 success; 1 rejected or failed, with the reason on stderr; 64 usage error.
      """,
    subcommands: [ReassignPlan.self, ReassignApply.self, ReassignStatus.self, ReassignCancel.self, ReassignUnthrottle.self])
}

/// Broker ids with commas between them.
struct BrokerListArgument: ExpressibleByArgument, Hashable {
  var ids: [Int32]
  init?(argument: String) {
    let parts = argument.split(separator: ",", omittingEmptySubsequences: false).map { Int32($0) }
    let ids = parts.compactMap { $0 }
    guard ids.count == parts.count, !ids.isEmpty, ids.allSatisfy({ $0 >= 0 }), Set(ids).count == ids.count else { return nil }
    self.ids = ids
  }
}

/// `apus cluster reassign plan`
struct ReassignPlan: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "plan",
    abstract: "Generate a balanced plan with minimal data movement, without executing it.",
    discussion: """
      The plan spreads each partition's replicas across racks where possible, and balances replicas and leaders across brokers. New \
      brokers are included by default. To empty brokers, list them in --drain. Brokers that are being decommissioned are emptied too, \
      and cordoned brokers get no new replicas.

      The plan is written to --out, or to stdout with a summary on stderr. With --json, stdout has the plan and the summary in one object, \
      which `apply` also accepts. --rollback saves the current assignment so that the reassignment can be reverted.

      Exit codes: 0 success; 1 no plan could be generated; 64 usage error.
      """)

  @Option(name: .long, parsing: .singleValue, help: ArgumentHelp("Only this topic; may be repeated.", valueName: "name"))
  var topic: [String] = []
  @Option(name: .long, help: ArgumentHelp("The brokers to assign replicas to. Default: all live brokers.", valueName: "ids"))
  var brokers: BrokerListArgument?
  @Option(name: .long, help: ArgumentHelp("Brokers to empty.", valueName: "ids")) var drain: BrokerListArgument?
  @Option(name: .long, help: ArgumentHelp("Only add replicas, until each partition has at least this many.", valueName: "n"))
  var replicationFactor: Int?
  @Option(name: .long, help: ArgumentHelp("Write the plan to this file.", valueName: "file")) var out: String?
  @Option(name: .long, help: ArgumentHelp("Save the current assignment as a rollback plan.", valueName: "file")) var rollback: String?
  @Flag(name: .long, help: "Print the plan and its summary as a JSON object.") var json = false
  @OptionGroup var client: ClientOptions

  func validate() throws {
    guard let replicationFactor else { return }
    if replicationFactor < 1 { throw ValidationError("--replication-factor must be greater than 0.") }
    if self.drain != nil { throw ValidationError("Specify --replication-factor or --drain, not both.") }
  }

  func run() async throws {
    try await ClusterCommand.withAdmin(try ClusterCommand.configuration(self.client)) { admin in
      let cluster = try await admin.describeCluster(includingFenced: true)
      let placements = try await BrokerPlacement.byBroker(admin)
      let targets = try ReassignmentRun.targets(cluster, only: self.brokers?.ids, without: self.drain?.ids ?? [], placements: placements)
      let survey = try await ReplicaSurvey.take(admin, topics: self.topic.isEmpty ? nil : self.topic)
      let plan: [TopicPartition: [Int32]]
      do throws(ReassignmentPlanner.Failure) {
        if let factor = self.replicationFactor {
          let all = cluster.brokers.map { ReassignmentPlanner.Broker($0.id, rack: $0.rack) }
          plan = try ReassignmentPlanner.growing(survey.assignments, to: factor, targets: targets, among: all)
        } else {
          plan = try ReassignmentPlanner.plan(survey.assignments, targets: targets, byteCounts: survey.byteCountsByPartition)
        }
      } catch { throw CommandFailure("\(error)") }
      let moves = ReassignmentMoves(from: survey.assignments, to: plan, byteCounts: survey.byteCountsByPartition)
      if let warning = RackLayout(cluster.brokers).spreadWarning(moves) { StandardError.line(warning) }
      try self.write(moves, survey)
    }
  }

  private func write(_ moves: ReassignmentMoves, _ survey: ReplicaSurvey) throws {
    for (broker, reason) in survey.silent {
      StandardError.line("Warning: broker \(broker) did not report its replica sizes: \(reason)")
    }
    if let rollback {
      try ReassignmentFile(Dictionary(uniqueKeysWithValues: moves.moves.map { ($0.id, $0.from) })).write(rollback)
    }
    let file = ReassignmentFile(Dictionary(uniqueKeysWithValues: moves.moves.map { ($0.id, $0.to) }))
    if let out { try file.write(out) }
    var output = StandardOutput()
    if self.json || self.out == nil {
      for line in moves.summary { StandardError.line(line) }
      output.line((self.json ? Self.json(file, moves) : file.json).text)
    } else {
      for line in moves.summary { output.line(line) }
    }
  }

  /// The plan with a `summary` beside its partitions, which readers of plans pass over, `kafka-reassign-partitions.sh` among them.
  static func json(_ file: ReassignmentFile, _ moves: ReassignmentMoves) -> JSONValue {
    let plan = file.json
    return .object([
      ("version", plan["version"] ?? .null), ("partitions", plan["partitions"] ?? .null), ("summary", Self.summary(moves)),
    ])
  }

  /// What `ReassignmentMoves.summary` says in words, and each move.
  private static func summary(_ moves: ReassignmentMoves) -> JSONValue {
    var brokers: [JSONValue] = []
    for broker in Set(moves.moves.flatMap { $0.from + $0.to }).sorted() {
      let gained = moves.moves.filter { $0.to.contains(broker) && !$0.from.contains(broker) }
      let lostCount = moves.moves.count { $0.from.contains(broker) && !$0.to.contains(broker) }
      if gained.isEmpty, lostCount == 0 { continue }
      let byteCount = gained.reduce(Int64(0)) { $0 + $1.byteCount }
      brokers.append(.object([
        ("id", .integer(Int64(broker))), ("gets", .integer(Int64(gained.count))), ("bytes", .integer(byteCount)),
        ("givesUp", .integer(Int64(lostCount))),
      ]))
    }
    return .object([
      ("partitions", .integer(Int64(moves.moves.count))), ("replicas", .integer(Int64(moves.replicaCount))),
      ("bytes", .integer(moves.byteCount)), ("withoutCopy", .integer(Int64(moves.moves.count { $0.adding.isEmpty }))),
      ("brokers", .array(brokers)), ("moves", moves.json("planned")),
    ])
  }
}

/// `apus cluster reassign apply`
struct ReassignApply: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "apply",
    abstract: "Execute a reassignment plan.",
    discussion: """
      Without --wait, the command returns once the reassignments have started. The throttle then remains until `apus cluster reassign \
      status` finds this plan complete, or until you run `apus cluster reassign unthrottle`. With --wait, the throttle is removed on \
      completion.

      Exit codes: 0 started, or completed with --wait; 1 a request was rejected; 64 usage error.
      """)

  @Argument(help: ArgumentHelp("The plan file, or - for stdin.", valueName: "file")) var file: String
  @Option(
    name: .long,
    help: ArgumentHelp(
      "Limit on each broker's inbound and outbound reassignment traffic in bytes per second, such as 50MB.", valueName: "size"))
  var throttle: ByteCountArgument?
  @Flag(name: .long, help: "Wait for the reassignments to complete.") var wait = false
  @Flag(name: .long, help: "Print the reassignments as a JSON array.") var json = false
  @OptionGroup var client: ClientOptions

  func validate() throws {
    if let throttle, throttle.byteCount < 1 { throw ValidationError("--throttle must be greater than 0.") }
  }

  func run() async throws {
    let plan = try ReassignmentFile.read(self.file)
    let isDone = try await ClusterCommand.withAdmin(try ClusterCommand.configuration(self.client)) { admin in
      let brokers = try await admin.describeCluster(includingFenced: true).brokers
      let known = Set(brokers.map(\.id))
      for (id, replicas) in plan.assignments.sorted(by: { $0.key < $1.key }) {
        for replica in replicas where !known.contains(replica) {
          throw CommandFailure("the plan assigns \(id) to unknown broker \(replica)")
        }
      }
      let survey = try await ReplicaSurvey.take(admin, topics: Set(plan.assignments.keys.map(\.topic)).sorted())
      for id in plan.assignments.keys.sorted() where survey.assignments[id] == nil {
        throw CommandFailure("\(id) is in the plan but does not exist")
      }
      let moves = survey.moves(to: plan.assignments)
      if let warning = RackLayout(brokers).spreadWarning(moves) { StandardError.line(warning) }
      for line in moves.summary { StandardError.line(line) }
      let run = ReassignmentRun(admin: admin)
      var refused = moves.moves.isEmpty ? [:] : try await run.start(moves, throttle: self.throttle?.byteCount)
      var isClear = true
      if self.wait, !moves.moves.isEmpty {
        try await run.wait(for: moves.moves.map(\.id))
        let missed = try await run.missed(moves.moves.filter { refused[$0.id] == nil })
        refused.merge(missed) { first, _ in first }
        if self.throttle != nil { isClear = await run.clearThrottle(moves) }
      }
      if self.json { ClusterText.print(moves.json(self.wait ? "moved" : "begun", refused: refused)) }
      return refused.isEmpty && isClear
    }
    if !isDone { throw ExitCode.failure }
  }
}

/// `apus cluster reassign status`
struct ReassignStatus: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "status",
    abstract: "Show the progress of ongoing reassignments.",
    discussion: """
      With a plan file, the command also verifies each partition's assignment. If the cluster has no reassignment in progress, it then \
      removes the throttle set by `apply`, like kafka-reassign-partitions.sh --verify.

      Exit codes: 0 complete or in progress; 1 a partition differs from the plan and is not being reassigned; 64 usage error.
      """)

  @Argument(help: ArgumentHelp("The plan file, or - for stdin.", valueName: "file")) var file: String?
  @Flag(name: .long, help: "Do not remove the throttle.") var preserveThrottles = false
  @Flag(name: .long, help: "Print a JSON object.") var json = false
  @OptionGroup var client: ClientOptions

  func run() async throws {
    let plan = try self.file.map { try ReassignmentFile.read($0) }
    let (progress, strays, problems) = try await ClusterCommand.withAdmin(try ClusterCommand.configuration(self.client)) { admin in
      let ids = plan.map { $0.assignments.keys.sorted() }
      let under = try await admin.listReassignments(ids)
      let topics = Set((ids ?? []).map(\.topic)).union(under.keys.map(\.topic)).sorted()
      let survey = topics.isEmpty ? ReplicaSurvey() : try await ReplicaSurvey.take(admin, topics: topics)
      let strays = (plan?.assignments ?? [:]).filter { under[$0.key] == nil && survey.assignments[$0.key] != $0.value }
      let problems = try await self.unthrottle(plan, under.isEmpty, topics: topics.filter { survey.has($0) }, admin)
      return (
        survey.progress(under), strays.map { ($0.key, survey.assignments[$0.key] ?? [], $0.value) }.sorted { $0.0 < $1.0 }, problems
      )
    }
    var output = StandardOutput()
    if self.json {
      let missed = strays.map { id, has, wants in
        JSONValue.object([
          ("topic", .string(id.topic)), ("partition", .integer(Int64(id.partition))), ("replicas", ClusterText.json(has)),
          ("planned", ClusterText.json(wants)),
        ])
      }
      output.line(JSONValue.object([("underWay", .array(progress.map(\.json))), ("elsewhere", .array(missed))]).text)
    } else {
      for line in ReassignmentProgress.lines(progress) { output.line(line) }
      if plan != nil, strays.isEmpty, progress.isEmpty { output.line("all partitions match the plan") }
    }
    output.flush()
    for (id, has, wants) in strays {
      StandardError.line("Error: \(id) is on \(ClusterText.list(has)), not on \(ClusterText.list(wants)), and is not being reassigned")
    }
    for problem in problems { StandardError.line("Error: \(problem)") }
    if !strays.isEmpty || !problems.isEmpty { throw ExitCode.failure }
  }

  /// Takes the throttle off the topics of the plan and off all brokers, if nothing is under way any more: the rates are the brokers', and
  /// would go for every reassignment.
  private func unthrottle(
    _ plan: ReassignmentFile?, _ planIsDone: Bool, topics: [String], _ admin: KafkaAdmin
  ) async throws -> [String] {
    if plan == nil || !planIsDone || self.preserveThrottles { return [] }
    if !(try await admin.listReassignments(nil)).isEmpty { return [] }
    let brokers = try await admin.describeCluster().brokers.map(\.id)
    return await ReplicationThrottle.clear(topics: topics, brokers: brokers, admin)
  }
}

/// `apus cluster reassign cancel`
struct ReassignCancel: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "cancel", abstract: "Cancel all ongoing reassignments, or those in a plan.",
    discussion: """
      Also removes the throttle. Cancelling a move of self-repair pauses self-repair for an hour.

      Exit codes: 0 success; 1 a request was rejected; 64 usage error.
      """)

  @Argument(help: ArgumentHelp("The plan file, or - for stdin.", valueName: "file")) var file: String?
  @Flag(name: .long, help: "Cancel all ongoing reassignments.") var all = false
  @Flag(name: .long, help: "Print the cancelled reassignments as a JSON array.") var json = false
  @OptionGroup var client: ClientOptions

  func validate() throws {
    if self.all == (self.file != nil) { throw ValidationError("Specify either a plan file or --all.") }
  }

  func run() async throws {
    let plan = try self.file.map { try ReassignmentFile.read($0) }
    let isDone = try await ClusterCommand.withAdmin(try ClusterCommand.configuration(self.client)) { admin in
      let under = try await admin.listReassignments(plan.map { $0.assignments.keys.sorted() })
      if under.isEmpty, plan == nil {
        if self.json { ClusterText.print(.array([])) } else { ClusterText.print("no reassignment is in progress") }
        return true
      }
      let run = ReassignmentRun(admin: admin)
      let refused = under.isEmpty ? [:] : run.report(try await admin.alterReassignments(under.mapValues { _ in nil }))
      if self.json {
        let moves = ReassignmentMoves(from: under.mapValues(\.target), to: under.mapValues(\.original), byteCounts: [:])
        ClusterText.print(moves.json("cancelled", refused: refused))
      } else if refused.isEmpty {
        ClusterText.print(under.isEmpty ? "no reassignment is in progress" : "\(under.count) cancelled")
      } else {
        ClusterText.print("\(under.count - refused.count) cancelled, \(refused.count) not")
      }
      // What of the plan has ended by itself was throttled too.
      let names = Set((plan?.assignments ?? [:]).keys.map(\.topic)).union(under.keys.map(\.topic)).sorted()
      let topics = try await admin.describePartitions(names).compactMap { try? $0.get().name }
      let brokers = try await admin.describeCluster().brokers.map(\.id) + under.values.flatMap(\.replicas)
      let isClear = await run.clearThrottle(topics: topics, brokers: brokers)
      return refused.isEmpty && isClear
    }
    if !isDone { throw ExitCode.failure }
  }
}

/// `apus cluster reassign unthrottle`
struct ReassignUnthrottle: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "unthrottle", abstract: "Remove reassignment throttles.",
    discussion: "Exit codes: 0 success; 1 a request was rejected; 64 usage error.")

  @Option(name: .long, parsing: .singleValue, help: ArgumentHelp("Only this topic; may be repeated.", valueName: "name"))
  var topic: [String] = []
  @Flag(name: .long, help: "Print the result for each broker and topic as a JSON object.") var json = false
  @OptionGroup var client: ClientOptions

  /// A broker or a topic, and why its limit is still set; nil: it is not.
  typealias Outcome<Name> = (name: Name, problem: String?)

  func run() async throws {
    let (brokers, topics) = try await ClusterCommand.withAdmin(try ClusterCommand.configuration(self.client)) { admin in
      let names = try await admin.describeTopics(self.topic.isEmpty ? nil : self.topic).map { try $0.get().name }
      let ids = try await admin.describeCluster().brokers.map(\.id)
      // One by one, to know what became of each.
      var brokers: [Outcome<Int32>] = []
      for id in ids {
        let problems = await ReplicationThrottle.clear(topics: [], brokers: [id], admin)
        brokers.append((name: id, problem: problems.first))
      }
      var topics: [Outcome<String>] = []
      for name in names {
        let problems = await ReplicationThrottle.clear(topics: [name], brokers: [], admin)
        topics.append((name: name, problem: problems.first))
      }
      return (brokers, topics)
    }
    if self.json { ClusterText.print(Self.json(brokers: brokers, topics: topics)) }
    let problems = brokers.compactMap { $0.problem } + topics.compactMap { $0.problem }
    for problem in problems { StandardError.line("Error: \(problem)") }
    if !problems.isEmpty { throw ExitCode.failure }
  }

  static func json(brokers: [Outcome<Int32>], topics: [Outcome<String>]) -> JSONValue {
    func entry(_ key: String, _ name: JSONValue, _ problem: String?) -> JSONValue {
      .object([(key, name), ("outcome", .string(problem == nil ? "unthrottled" : "refused")), ("error", ClusterText.json(problem))])
    }
    return .object([
      ("brokers", .array(brokers.map { entry("id", .integer(Int64($0.name)), $0.problem) })),
      ("topics", .array(topics.map { entry("topic", .string($0.name), $0.problem) })),
    ])
  }
}

extension ReassignmentRun {
  /// A run that reports problems on stderr.
  init(admin: KafkaAdmin) { self.init(admin: admin, log: StandardError.line) }

  /// Waits for the reassignments, and shows their progress if stderr is a terminal.
  func wait(for partitions: [TopicPartition]) async throws {
    guard StandardError.isTerminal else { return try await self.wait(for: partitions, progress: nil) }
    var line = StatusLine()
    try await self.wait(for: partitions) { line.show(ReassignmentProgress.lines($0).last ?? "") }
    line.clear()
  }
}
