import ArgumentParser
import ClusterAdmin
import CommandSupport
import JSON
import KafkaClient

/// `apus cluster can-stop`
struct ClusterCanStop: AsyncParsableCommand {
  static let configuration: CommandConfiguration = .init(
    commandName: "can-stop", abstract: "Check that stopping a node or a rack keeps the quorum, min.insync.replicas and min.insync.racks.",
    discussion: """
      Another node counts only if it fetches from the active controller during the check. The check reserves nothing, so check and stop \
      one node or rack at a time. It needs DESCRIBE on the cluster, and DESCRIBE and DESCRIBE_CONFIGS on every topic.

      Exit codes: 0 the node can stop; 1 it cannot; 2 the check could not be completed; 64 usage error; 77 not authenticated, or not \
      authorized to DESCRIBE the cluster.
      """)

  @Argument(help: ArgumentHelp("The broker or controller ID.", valueName: "node")) var node: Int32?
  @Option(name: .long, help: ArgumentHelp("Check all nodes of this rack together.", valueName: "name")) var rack: String?
  @Option(name: .long, help: ArgumentHelp("Repeat the check for up to this long, until it passes.", valueName: "duration"))
  var wait: DurationArgument?
  @Flag(name: .long, help: "Print a JSON object.") var json: Bool = false
  @OptionGroup var probe: ProbeOptions
  @OptionGroup var client: ClientOptions

  func validate() throws {
    if (self.node == nil) == (self.rack == nil) { throw ValidationError("Specify either a node or --rack.") }
  }

  func run() async throws {
    let subject: StopCheck.Subject = self.node.map { .node($0) } ?? .rack(self.rack ?? "")
    let configuration = try ClusterCommand.configuration(self.client)
    let start = ContinuousClock.now
    var check: StopCheck
    var isDenied = false
    while true {
      do throws(KafkaError) {
        check = try await StopCheck.gather(subject, configuration, probeTimeout: self.probe.probeTimeout.duration)
      } catch {
        check = StopCheck(subject, unknown: "\(error)")
        isDenied = error.isAuthenticationFailure || error.isAuthorizationFailure
      }
      if check.canStop || isDenied || .now - start >= self.wait?.duration ?? .zero { break }
      try await Task.sleep(for: .milliseconds(500))
    }
    // A closed pipe must not end the process before it has set its exit code.
    var output = StandardOutput(endsProcess: false)
    for line in self.json ? [check.json.text] : check.lines { output.line(line) }
    output.flush()
    if !check.canStop { throw ExitCode(isDenied ? 77 : check.blockers.isEmpty ? 2 : 1) }
  }
}
