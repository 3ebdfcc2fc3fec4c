import ArgumentParser
import BuildInfo
import ClusterAdmin
import CommandSupport
import Console
import Dispatch
import JSON
import KafkaClient
import Logging
import NIONetwork
import Observability

/// `apus console`: the pages that every node has, for any cluster.
struct ConsoleCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "console",
    abstract: "Serve the web console for any Kafka cluster.",
    discussion: """
      Every Apus node serves the console at http.listener (http://127.0.0.1:9644/). Use this command for other Kafka clusters, or when a \
      browser cannot reach the nodes. The console is read-only unless --writes is set. It has no login of its own: every visitor acts \
      with the credentials of this command.

      Exit codes: 0 stopped by a signal; 64 usage error; 69 cannot listen on the address.
      """)

  @Option(name: .long, help: ArgumentHelp("The address to listen on; port 0 picks a free one.", valueName: "host:port"))
  var listen = ListenArgument(host: "127.0.0.1", port: 9645)
  @Flag(name: .long, help: "Allow the console to change topics, groups, users, ACLs and quotas, elect leaders and produce records.")
  var writes = false
  @Option(name: .long, help: ArgumentHelp("An additional allowed host name; may be repeated.", valueName: "name"))
  var host: [String] = []
  @Flag(name: .long, help: "With TLS or SASL, allow a --listen address that other machines can reach.") var shareCredentials: Bool = false
  @OptionGroup var registry: RegistryOptions
  @OptionGroup var client: ClientOptions

  func run() async throws {
    let client = try self.client.configuration()
    if client.tls != nil || client.sasl != nil, !["127.0.0.1", "::1", "localhost"].contains(self.listen.host), !self.shareCredentials {
      throw ValidationError("Anyone who reaches \(self.listen) would act with your credentials. Use 127.0.0.1, or add --share-credentials.")
    }
    let answers = LazyConsoleAnswers(secure: { ($0.tls, $0.sasl) = (client.tls, client.sasl) }, { client.bootstrap })
    let registry = try self.registry.optionalClient(self.client)
    let startedAt = WallClock.milliseconds()
    let source = ConsoleSource(
      metrics: { _ in (PrometheusText.contentType, PrometheusText.render(ProcessMeasures.families(startedAt: startedAt))) },
      health: { (true, .object([("ready", .bool(true))])) }, flight: nil,
      answer: { (question) throws(ConsoleRefusal) in try await answers.answer(question, registry: registry) })
    let signals = StopSignals.install()
    let server: ConsoleServer
    var settings = ConsoleServer.Settings(
      host: self.listen.host, port: self.listen.port, allowsWrites: self.writes, hosts: self.host.map { $0.lowercased() },
      about: [("version", .string(BuildInfo.version)), ("node", .null)])
    (settings.adviceOnHosts, settings.adviceOnWrites) = ("allow it with --host", "--writes")
    do {
      server = try await ConsoleServer(
        settings, source, log: Logger(label: "apus") { _ in StderrLog(level: .warning) })
    } catch {
      StandardError.line("Error: cannot listen on \(self.listen): \(SocketErrorText.reason(error)); choose another address with --listen")
      throw ExitCode(69)
    }
    var output = StandardOutput()
    output.line("apus console ready url=http://\(ListenArgument(host: self.listen.host, port: server.port))/")
    output.flush()
    await withUnsafeContinuation { continuation in
      DispatchQueue(label: "signals").async {
        while signals.wait() == nil {}
        continuation.resume()
      }
    }
    await server.stop()
    await answers.close()
  }
}
