import ArgumentParser
import CommandSupport
import FoundationEssentials
import KafkaClient

/// Where the cluster is: shared by every client command.
struct ClientOptions: ParsableArguments {
  @Option(
    name: .long,
    help: ArgumentHelp(
      "Comma-separated bootstrap servers. Default: $APUS_BOOTSTRAP, the current context, or 127.0.0.1:9092.",
      valueName: "host:port"))
  var bootstrap: String?

  @Option(
    name: .long, help: ArgumentHelp("The context to use; see `apus context`. Default: $APUS_CONTEXT.", valueName: "name"))
  var context: String?

  @Option(name: .long, help: ArgumentHelp("Timeout for cluster operations, such as 10s or 2m.", valueName: "duration"))
  var timeout: DurationArgument = DurationArgument(.seconds(30))

  func validate() throws {
    if self.bootstrap != nil, self.context != nil { throw ValidationError("Specify --bootstrap or --context, not both.") }
    // A bad address is a mistake on the command line, so it is told as one.
    do { _ = try self.configuration() } catch let error as KafkaError { throw ValidationError("\(error)") }
  }

  func configuration() throws -> ClientConfiguration {
    var configuration = try ClientConfiguration(bootstrap: self.address(ProcessInfo.processInfo.environment), clientID: "apus-cli")
    configuration.operationTimeout = self.timeout.duration
    // A broker that is just starting gets a moment; one that is not there should be told at once.
    configuration.unreachableTimeout = min(.seconds(3), self.timeout.duration)
    configuration.requestTimeout = min(configuration.requestTimeout, self.timeout.duration)
    configuration.connectTimeout = min(configuration.connectTimeout, self.timeout.duration)
    return configuration
  }

  /// What was said last and most clearly counts.
  func address(_ environment: [String: String]) throws(CommandFailure) -> String {
    if let bootstrap { return bootstrap }
    if self.context == nil, let bootstrap = environment["APUS_BOOTSTRAP"] { return bootstrap }
    let name = self.context ?? environment["APUS_CONTEXT"].flatMap { $0.isEmpty ? nil : $0 }
    return try ClientContexts(file: ClientContexts.path(environment)).bootstrap(of: name) ?? "127.0.0.1:9092"
  }
}
