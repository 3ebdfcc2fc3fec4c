import ArgumentParser
import ClusterAdmin
import CommandSupport
import JSON
import KafkaClient

/// `apus cluster drain`
struct ClusterDrain: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "drain",
    abstract: "Move all replicas, or only leadership, off a broker.",
    discussion: """
      By default, each replica is reassigned to another broker, balanced across brokers and racks. With --leaders-only, the broker keeps \
      its replicas and moves to the end of each replica list, so no data is copied. To undo that, pass the --rollback file to `apus \
      cluster reassign apply`, then run `apus cluster elect --preferred --all`.

      A drained broker can get new replicas at any time. To remove a broker from the cluster, use `apus cluster decommission`.

      The command waits for completion. If it is interrupted, the reassignments continue; see `apus cluster reassign status`.

      Exit codes: 0 success; 1 a partition could not be moved, with the reason on stderr; 64 usage error.
      """)

  @Argument(help: ArgumentHelp("The broker ID.", valueName: "node")) var node: Int32
  @Flag(name: .long, help: "Move leadership only and keep the replicas.") var leadersOnly = false
  @Flag(name: .long, help: "Show what would move without changing anything.") var preview = false
  @Option(name: .long, help: ArgumentHelp("Replication limit per broker in bytes per second, such as 50MB.", valueName: "size"))
  var throttle: ByteCountArgument?
  @Option(name: .long, help: ArgumentHelp("Save the current assignment as a rollback plan.", valueName: "file")) var rollback: String?
  @Flag(name: .long, help: "Print the moved and remaining partitions as a JSON object.") var json = false
  @OptionGroup var client: ClientOptions

  func validate() throws {
    if self.leadersOnly, self.throttle != nil { throw ValidationError("--throttle cannot be used with --leaders-only.") }
    if let throttle, throttle.byteCount < 1 { throw ValidationError("--throttle must be greater than 0.") }
  }

  func run() async throws {
    let isDone = try await ClusterCommand.withAdmin(try ClusterCommand.configuration(self.client)) { admin in
      let cluster = try await admin.describeCluster(includingFenced: true)
      // An unregistered broker can still have replicas.
      if !cluster.brokers.contains(where: { $0.id == self.node }),
        try await AssignedReplicas(on: self.node, admin, listsPartitions: true).count == 0
      {
        throw CommandFailure("this cluster has no broker \(self.node)")
      }
      return self.leadersOnly ? try await self.moveLeaders(admin) : try await self.moveReplicas(cluster, admin)
    }
    if !isDone { throw ExitCode.failure }
  }

  private func begin(_ moves: ReassignmentMoves, isResumed: Bool = false) throws -> Bool {
    for line in moves.summary { StandardError.line(line) }
    if self.preview || moves.moves.isEmpty { return false }
    // The file of the first run also has what has moved since.
    if isResumed { return true }
    if let rollback { try ReassignmentFile(Dictionary(uniqueKeysWithValues: moves.moves.map { ($0.id, $0.from) })).write(rollback) }
    return true
  }

  private func moveReplicas(_ cluster: ClusterDescription, _ admin: KafkaAdmin) async throws -> Bool {
    let targets = try ReassignmentRun.targets(cluster, without: [self.node], placements: try await BrokerPlacement.byBroker(admin))
    let survey = try await ReplicaSurvey.take(admin)
    let concerned = survey.assignments.filter { $0.value.contains(self.node) }
    let all = cluster.brokers.map { ReassignmentPlanner.Broker($0.id, rack: $0.rack) }
    let plan: [TopicPartition: [Int32]]
    do throws(ReassignmentPlanner.Failure) {
      // What the broker does not hold counts for the balance and stays where it is.
      plan = try ReassignmentPlanner.replacing(self.node, in: survey.assignments, targets: targets, among: all)
    } catch { throw CommandFailure("\(error)") }
    let leaving = survey.moving.filter { $0.value.removing.contains(self.node) }
    let moves = survey.moves(to: plan.filter { concerned[$0.key] != nil || leaving[$0.key] != nil })
    if let warning = RackLayout(cluster.brokers).spreadWarning(moves) { StandardError.line(warning) }
    guard try self.begin(moves, isResumed: concerned.isEmpty) else {
      self.tell(moves, "planned")
      return true
    }
    let run = ReassignmentRun(admin: admin)
    var refused = try await run.start(moves, throttle: self.throttle?.byteCount)
    try await run.wait(for: moves.moves.map(\.id))
    let missed = try await run.missed(moves.moves.filter { refused[$0.id] == nil }, leaving: self.node)
    refused.merge(missed) { first, _ in first }
    let isClear = self.throttle == nil ? true : await run.clearThrottle(moves)
    let left = try await admin.describePartitions().compactMap { try? $0.get() }.reduce(0) { count, topic in
      count + topic.partitions.count { $0.replicas.contains(self.node) }
    }
    if left > 0 { StandardError.line("Error: broker \(self.node) still holds \(left) partitions (new, or reassignment cancelled)") }
    self.tell(moves, "moved", refused: refused, leftCount: left)
    return refused.isEmpty && isClear && left == 0
  }

  /// - leftCount: partitions that the broker still holds, where it was to be emptied.
  private func tell(
    _ moves: ReassignmentMoves, _ outcome: String, refused: [TopicPartition: KafkaError] = [:], stuck: [(TopicPartition, String)] = [],
    leftCount: Int? = nil
  ) {
    guard self.json else { return }
    ClusterText.print(.object([
      ("node", .integer(Int64(self.node))), ("moves", moves.json(outcome, refused: refused)),
      ("stuck", .array(stuck.map { id, reason in
        .object([("topic", .string(id.topic)), ("partition", .integer(Int64(id.partition))), ("error", .string(reason))])
      })),
      ("left", ClusterText.json(leftCount.map(Int64.init))),
    ]))
  }

  private func moveLeaders(_ admin: KafkaAdmin) async throws -> Bool {
    let topics = try await admin.describePartitions().map { try $0.get() }
    let layout = try await RackLayout(admin, topics: topics.map(\.name)) { StandardError.line($0) }
    let plan = LeaderDrain(self.node, topics, moving: try await admin.listReassignments(), layout: layout)
    for (id, reason) in plan.stuck { StandardError.line("Error: cannot move the leader of \(id): \(reason)") }
    let moves = ReassignmentMoves(from: plan.current, to: plan.target, byteCounts: [:])
    guard try self.begin(moves) || (!self.preview && !plan.elections.isEmpty) else {
      self.tell(moves, "planned", stuck: plan.stuck)
      return plan.stuck.isEmpty
    }
    let run = ReassignmentRun(admin: admin)
    var refused: [TopicPartition: KafkaError] = [:]
    if !moves.moves.isEmpty {
      refused = try await run.start(moves, throttle: nil)
      try await run.wait(for: moves.moves.map(\.id))
    }
    if !plan.elections.isEmpty {
      let results = try await admin.electLeaders(.preferred, plan.elections)
      let failed = run.report(results.filter { $0.value?.kind != .broker(code: 84, name: "ELECTION_NOT_NEEDED") })
      refused.merge(failed) { first, _ in first }
    }
    self.tell(moves, "moved", refused: refused, stuck: plan.stuck)
    return plan.stuck.isEmpty && refused.isEmpty
  }
}
