import ArgumentParser
import ClusterAdmin
import CommandSupport
import Dispatch
import KafkaClient
import Wire

/// `apus cluster durability`
struct ClusterDurability: AsyncParsableCommand {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "durability", abstract: "Show which durability settings are not in effect, and put them into effect.",
    discussion: """
      Compares the nodes' files with the voters, the dynamic configs and the topics. Run it after you add nodes or change the files.

      --apply makes running controllers voters, adds replicas to internal topics and to the topics that you select, and then raises \
      min.insync.replicas to the files' value. Clients keep running. It needs every broker up, lowers no setting for good, and leaves \
      other dynamic configs as they are. Ctrl-C cancels the unfinished copies; repeat the command to continue.

      Exit codes: 0 shown, or every planned change was made; 1 rejected, cancelled or failed; 64 usage error.
      """)

  @Flag(name: .long, help: "Make the changes.") var apply: Bool = false
  @Option(
    name: .long, parsing: .singleValue, help: ArgumentHelp("Also add replicas to this existing topic; may be repeated.", valueName: "name"))
  var topic: [String] = []
  @Flag(name: .long, help: "Also add replicas to all existing topics that have too few.") var allTopics: Bool = false
  @Option(name: .long, help: ArgumentHelp("Limit each broker's copying to this many bytes per second, such as 50MB.", valueName: "size"))
  var throttle: ByteCountArgument?
  @Flag(name: .long, help: "Print a JSON object.") var json: Bool = false
  @OptionGroup var confirmation: Confirmation
  @OptionGroup var probe: ProbeOptions
  @OptionGroup var client: ClientOptions

  func validate() throws {
    if self.allTopics, !self.topic.isEmpty { throw ValidationError("Specify --topic or --all-topics, not both.") }
    if !self.apply, self.allTopics || !self.topic.isEmpty || self.throttle != nil {
      throw ValidationError("--topic, --all-topics and --throttle require --apply.")
    }
    if let throttle, throttle.byteCount < 1 { throw ValidationError("--throttle must be greater than 0.") }
  }

  private var topics: DurabilityPlan.Topics { self.allTopics ? .all : .named(self.topic) }

  func run() async throws {
    let configuration = try ClusterCommand.configuration(self.client)
    var state = try await self.gather(configuration)
    var applied: [String] = []
    if self.apply {
      let features = try await ClusterCommand.withAdmin(configuration) { try await $0.apiVersions(of: nil).finalizedFeatures }
      let isStatic = !features.contains { $0.name == "kraft.version" && $0.maxVersionLevel > 0 }
      let plan = try DurabilityPlan(state, topics: self.topics, isQuorumStatic: isStatic)
      applied = plan.lines
      if !applied.isEmpty {
        try self.confirmation.ask("Make these changes?", details: applied)
        try await Self.execute(plan, configuration, throttle: self.throttle?.byteCount)
        state = try await self.gather(configuration, after: applied)
      }
    }
    let report = try DurabilityReport(state)
    if self.json { return ClusterText.print(report.json(applied: applied)) }
    for line in report.lines { ClusterText.print(line) }
  }

  /// Brokers learn of a change a moment after the controller, so this waits for up to five seconds until they show the applied ones.
  private func gather(_ configuration: ClientConfiguration, after applied: [String] = []) async throws -> ClusterState {
    let deadline = ContinuousClock.now + .seconds(5)
    while true {
      let state = try await ClusterState.gather(configuration, probeTimeout: self.probe.probeTimeout.duration)
      let left = (try? DurabilityPlan(state, topics: self.topics))?.lines ?? applied
      if !left.contains(where: applied.contains) || .now >= deadline { return state }
      try await Task.sleep(for: .milliseconds(200))
    }
  }

  private static func execute(_ plan: DurabilityPlan, _ configuration: ClientConfiguration, throttle: Int?) async throws {
    let signals = StopSignals.install()
    StopSignals.includeHangup()
    let work = Task {
      var line = StatusLine()
      defer { line.clear() }
      let show: ([ReassignmentProgress]) -> Void = { line.show(ReassignmentProgress.lines($0).last ?? "") }
      try await ClusterCommand.withAdmin(configuration) { admin in
        try await DurabilityRun(
          admin: admin, throttle: throttle, timeout: configuration.operationTimeout, log: StandardError.notice,
          progress: StandardError.isTerminal ? show : nil
        ).execute(plan)
      }
    }
    DispatchQueue(label: "signals").async { if signals.wait() != nil { work.cancel() } }
    do { try await work.value } catch {
      throw work.isCancelled ? CommandFailure("cancelled; repeat the command to continue") : error
    }
  }
}
