import ArgumentParser
import Base
import ClusterAdmin
import CommandSupport
import JSON
import KafkaClient

/// `apus cluster status`
struct ClusterStatus: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "status",
    abstract: "Show the health of the controller quorum, brokers and partitions.",
    discussion: """
      LAG is the number of metadata log records that a controller or broker is behind. FETCHED is the time since its last fetch. CAUGHT UP \
      is the time since it was last caught up. SYNC, REQUEST and REPLICATION are the latencies that each broker last reported.

      Every broker is probed. Without an active controller, the last known metadata is shown and marked as stale. A damaged internal \
      topic is reported with the commands that repair it; run them in order. Only topics that you may describe are counted.

      "causes" names the faults behind the problems. "warnings" lists slow or nearly full disks, wrong clocks, blocked share groups, \
      upload lag, and durability settings that are not in effect (see `apus cluster durability`). Warnings do not change the exit code.

      Exit codes: 0 healthy; 1 degraded (an under-replicated partition, a fenced, stopping, demoted or unreachable broker, a lagging \
      voter, a follower that cannot connect, a full or offline log directory, a failing object store, mirror or schema registry, or a \
      damaged internal topic); 2 unavailable (a partition without a live leader, no active controller, or no reachable broker); 64 usage \
      error; 77 not authenticated, or not authorized to DESCRIBE the cluster.
      """)

  @Flag(name: .long, help: "Print a JSON object.") var json = false
  @Option(name: .long, help: ArgumentHelp("How long a voter may lag before the cluster counts as degraded.", valueName: "duration"))
  var lagMax = DurationArgument(.seconds(2))
  @OptionGroup var probe: ProbeOptions
  @OptionGroup var client: ClientOptions

  func run() async throws {
    let configuration = try ClusterCommand.configuration(self.client)
    var state: ClusterState
    do throws(KafkaError) {
      state = try await ClusterState.gather(configuration, probeTimeout: self.probe.probeTimeout.duration)
    } catch {
      let isDenied = error.isAuthenticationFailure || error.isAuthorizationFailure
      if self.json {
        var output = StandardOutput()
        output.line((isDenied ? ClusterStatusReport.unknown("\(error)") : ClusterStatusReport.unavailable("\(error)")).text)
      }
      StandardError.line("Error: \(error)")
      throw ExitCode(isDenied ? 77 : ClusterHealth.Verdict.unavailable.rawValue)
    }
    state.shareGroupWarnings = await BlockedShareGroups.warnings(state, configuration, timeout: self.probe.probeTimeout.duration)
    let report = ClusterStatusReport(state, lagMax: self.lagMax.duration.wholeMilliseconds)
    var output = StandardOutput()
    if self.json { output.line(report.json.text) } else { for line in report.lines { output.line(line) } }
    output.flush()
    if report.health.verdict != .healthy { throw ExitCode(report.health.verdict.rawValue) }
  }
}
