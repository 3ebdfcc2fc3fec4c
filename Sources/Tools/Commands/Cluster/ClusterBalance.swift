import ArgumentParser
import ClusterAdmin
import CommandSupport
import Dispatch
import KafkaClient

/// `apus cluster balance`
struct ClusterBalance: AsyncParsableCommand {
  static let configuration: CommandConfiguration = .init(
    commandName: "balance", abstract: "Even out disk use and write load by moving replicas.",
    discussion: """
      Shows each broker before and after, and the bytes to copy. Nothing changes without --apply. The plan fills new brokers and spreads \
      replicas across racks. It skips brokers that are fenced, slow, in maintenance, cordoned or being decommissioned, and \
      under-replicated partitions.

      Ctrl-C cancels the unfinished moves and removes the throttle. Completed moves stay; run the command again to continue. The --json \
      output is also a plan for `apus cluster reassign apply`.

      Exit codes: 0 success; 1 failed or cancelled, with the reason on stderr; 64 usage error.
      """)

  @Flag(name: .long, help: "Execute the plan and wait for it to complete.") var apply: Bool = false
  @Option(name: .long, help: ArgumentHelp("Replication limit per broker in bytes per second.", valueName: "size"))
  var throttle: ByteCountArgument = .init(50 << 20)
  @Option(name: .long, help: ArgumentHelp("How many partitions move at a time, up to 500.", valueName: "n")) var batchSize: Int = 50
  @Option(name: .long, help: ArgumentHelp("How long to measure write rates; 0s ignores them.", valueName: "duration"))
  var sample: DurationArgument = .init(.seconds(5))
  @Option(name: .long, help: ArgumentHelp("The accepted difference between brokers, relative to the mean.", valueName: "percent"))
  var tolerance: Int = 10
  @Option(name: .long, help: ArgumentHelp("Brokers that neither gain nor lose replicas.", valueName: "ids"))
  var exclude: BrokerListArgument?
  @Option(name: .long, help: ArgumentHelp("Save the current assignment as a rollback plan.", valueName: "file")) var rollback: String?
  @Flag(name: .long, help: "Print a JSON object.") var json: Bool = false
  @OptionGroup var client: ClientOptions

  func validate() throws {
    if self.throttle.byteCount < 1 { throw ValidationError("--throttle must be greater than 0.") }
    if !(1...500).contains(self.batchSize) { throw ValidationError("--batch-size must be between 1 and 500.") }
    if !(1...100).contains(self.tolerance) { throw ValidationError("--tolerance must be between 1 and 100.") }
    if !(.zero ... .seconds(3600)).contains(self.sample.duration) { throw ValidationError("--sample must be between 0s and 1h.") }
  }

  func run() async throws {
    try await ClusterCommand.withAdmin(try ClusterCommand.configuration(self.client)) { admin in
      if StandardError.isTerminal, self.sample.duration > .zero { StandardError.line("measuring write rates for \(self.sample)") }
      let report = try self.plan(try await BalanceSurvey(admin, excluding: self.exclude?.ids ?? [], sample: self.sample.duration))
      var outcome = BalanceRun.Outcome.completed
      if self.apply, !report.moves.moves.isEmpty { outcome = await self.execute(report.moves, admin) }
      if self.json { ClusterText.print(report.json(outcome: self.apply ? outcome.rawValue : "planned")) }
      if outcome != .completed { throw ExitCode.failure }
    }
  }

  /// Prints the plan and saves the rollback file. Swift 6.3.1 crashes in release builds if this is part of the async closure.
  @inline(never)
  private func plan(_ survey: BalanceSurvey) throws -> BalanceReport {
    let report = BalanceReport(survey, tolerance: Double(self.tolerance) / 100)
    let moves = report.moves.moves
    if !self.json { for line in report.lines { ClusterText.print(line) } }
    if moves.isEmpty { return report }
    if let rollback { try ReassignmentFile(Dictionary(uniqueKeysWithValues: moves.map { ($0.id, $0.from) })).write(rollback) }
    if !self.apply, !self.json { ClusterText.print("nothing was changed; add --apply to execute the plan") }
    return report
  }

  private func execute(_ plan: ReassignmentMoves, _ admin: KafkaAdmin) async -> BalanceRun.Outcome {
    let run = BalanceRun(admin: admin, throttle: self.throttle.byteCount) { StandardError.notice($0) }
    let signals = StopSignals.install()
    StopSignals.includeHangup()
    DispatchQueue(label: "signals").async {
      guard signals.wait() != nil else { return }
      run.cancel()
      StandardError.notice("cancelling the unfinished moves and removing the throttle")
    }
    StandardError.line("moving at up to \(self.throttle)/s per broker; Ctrl-C cancels")
    let total = Readable.bytes(plan.byteCount)
    var (line, text, nextLog) = (StatusLine(), "no partition moved", ContinuousClock.now)
    let outcome = await run.execute(plan, batchSize: self.batchSize) { moved, copied in
      text = "\(moved) of \(plan.moves.count) partitions moved, \(Readable.bytes(copied)) of \(total) copied"
      if StandardError.isTerminal {
        line.show(text)
      } else if .now >= nextLog {
        StandardError.line(text)
        nextLog = .now + .seconds(5)
      }
    }
    line.clear()
    StandardError.line("\(outcome.rawValue): \(text)")
    return outcome
  }
}
