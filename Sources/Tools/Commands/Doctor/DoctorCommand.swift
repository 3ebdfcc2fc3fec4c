import ArgumentParser
import CommandSupport
import JSON

/// `apus doctor`: looks for what makes clusters fail or crawl.
struct DoctorCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "doctor",
    abstract: "Check the machine and the cluster, and suggest fixes.",
    discussion: """
      Checks this machine's open file limit, memory, clock, disk space and fsync latency, then connects to each broker at its advertised \
      address. Run it on a broker machine and on a client machine.

      It also reports the problems that `apus cluster status` finds, such as a lost quorum or a damaged internal topic.

      Exit codes: 0 every check is rated good or doubtful; 1 a check is rated bad; 64 usage error.
      """)

  @Option(name: .long, help: ArgumentHelp("The broker's data directory; it need not exist yet.", valueName: "dir")) var data = "./apus-data"
  @Flag(name: .long, help: "Check only this machine and skip the cluster.") var machineOnly = false
  @Flag(name: .long, help: "Print a JSON array.") var json = false
  @OptionGroup var probe: ProbeOptions
  @OptionGroup var client: ClientOptions

  func run() async throws {
    let findings = try await self.findings()
    var output = StandardOutput()
    if self.json {
      output.line(JSONValue.array(findings.map(\.json)).text)
    } else {
      for line in findings.flatMap(\.lines) { output.unescaped(line) }
    }
    output.flush()
    if findings.contains(where: { $0.verdict == .bad }) { throw ExitCode.failure }
  }

  func findings() async throws -> [Finding] {
    if self.machineOnly { return MachineCheck.all(data: self.data) }
    let (configuration, timeout) = (try self.client.configuration(), self.probe.probeTimeout.duration)
    return MachineCheck.all(data: self.data) + (await ClusterCheck.all(configuration, probeTimeout: timeout))
  }
}
