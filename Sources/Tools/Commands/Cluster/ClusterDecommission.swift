import ArgumentParser
import ClusterAdmin
import CommandSupport
import JSON
import KafkaClient

/// `apus cluster decommission`
struct ClusterDecommission: AsyncParsableCommand {
  static let configuration: CommandConfiguration = .init(
    commandName: "decommission", abstract: "Empty a broker that leaves the cluster, and keep new replicas away from it.",
    discussion: """
      The broker gets no new replicas until it is unregistered, also across restarts. Its replicas are copied to other brokers from \
      their leaders, so it may be down or already unregistered. When the command exits with 0, stop the node and run `apus cluster \
      unregister`.

      If no broker fits some replica, because of the replication factor, racks or free space, the command explains why and changes \
      nothing. If it is interrupted, the moves continue; run it again to resume, or with --cancel.

      Exit codes: 0 the node can stop, or --preview or --cancel succeeded; 1 replicas cannot move, or the command failed; 2 the broker is \
      empty, but the node is still a voter; 64 usage error.
      """)

  @Argument(help: ArgumentHelp("The broker ID.", valueName: "node")) var node: Int32
  @Flag(name: .long, help: "Show what would move without changing anything.") var preview: Bool = false
  @Flag(name: .long, help: "Cancel the unfinished moves, and let the broker get new replicas again.") var cancel: Bool = false
  @Option(name: .long, help: ArgumentHelp("Replication limit per broker in bytes per second, such as 50MB.", valueName: "size"))
  var throttle: ByteCountArgument?
  @Flag(name: .long, help: "Move replicas even if their partitions then span fewer racks.") var allowFewerRacks: Bool = false
  @Flag(name: .long, help: "Print a JSON object.") var json: Bool = false
  @OptionGroup var client: ClientOptions

  func validate() throws {
    if self.node < 0 { throw ValidationError("The broker ID must not be negative.") }
    if let throttle, throttle.byteCount < 1 { throw ValidationError("--throttle must be greater than 0.") }
    if self.cancel, self.preview || self.throttle != nil || self.allowFewerRacks {
      throw ValidationError("--cancel cannot be used with --preview, --throttle or --allow-fewer-racks.")
    }
  }

  func run() async throws {
    let report = try await ClusterCommand.withAdmin(try ClusterCommand.configuration(self.client)) { try await self.perform($0) }
    for error in report.errors { StandardError.line("Error: \(error)") }
    // A closed pipe must not end the process before it has set its exit code.
    var output = StandardOutput(endsProcess: false)
    for line in self.json ? [report.json.text] : report.lines { output.line(line) }
    output.flush()
    let isIncomplete = !self.preview && !self.cancel && report.outcome != .completed
    if isIncomplete || report.hasObstacles || report.hasErrors { throw ExitCode.failure }
    if report.outcome == .completed, !report.canStop { throw ExitCode(2) }
  }

  private func perform(_ admin: KafkaAdmin) async throws -> DecommissionReport {
    let run = DecommissionRun(self.node, admin: admin, allowsFewerRacks: self.allowFewerRacks) { StandardError.notice($0) }
    if self.cancel { return try await run.cancel() }
    if self.preview { return try await run.preview() }
    var (line, nextLog) = (StatusLine(), ContinuousClock.now)
    defer { line.clear() }
    return try await run.execute(throttle: self.throttle?.byteCount) { text in
      line.show(text)
      guard !StandardError.isTerminal, .now >= nextLog else { return }
      StandardError.line(text)
      nextLog = .now + .seconds(5)
    }
  }
}
