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

      It also reports the brokers' disk space, and the problems, causes and warnings of `apus cluster status`. While a cluster responds, \
      this machine's disk is checked only if --data is given or ./apus-data exists.

      The stability check names a broker whose session timed out at least three times in the last 15 minutes. It reads the metadata \
      log, and is rated doubtful if it cannot. In a healthy cluster, it also names share groups that are blocked.

      Exit codes: 0 every check is rated good or doubtful; 1 a check is rated bad; 64 usage error.
      """)

  @Option(name: .long, help: ArgumentHelp("The broker's data directory; it need not exist yet. Default: ./apus-data.", valueName: "dir"))
  var data: String?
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
    let data = self.data ?? "./apus-data"
    if self.machineOnly { return MachineCheck.all(data: data) }
    let (configuration, timeout) = (try self.client.configuration(), self.probe.probeTimeout.duration)
    let cluster = await ClusterCheck.all(configuration, probeTimeout: timeout)
    let isClient = self.data == nil && !Descriptor.isDirectory(data) && cluster.contains { $0.subject == "cluster" && $0.verdict == .good }
    // In an unhealthy cluster, the check would only wait for the brokers that are reported already.
    let isHealthy: Bool = !cluster.contains { $0.verdict == .bad || $0.subject == "health" }
    let features: [Finding] = isHealthy ? await ShareGroupCheck.all(configuration) + MirrorCheck.all(configuration) : []
    return MachineCheck.all(data: isClient ? nil : data) + cluster + features
  }
}
