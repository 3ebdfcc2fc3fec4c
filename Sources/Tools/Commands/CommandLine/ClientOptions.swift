import ArgumentParser
import CommandSupport
import FoundationEssentials
import KafkaClient
import Synchronization

/// Where the cluster is: shared by every client command.
package struct ClientOptions: ParsableArguments {
  @Option(
    name: BootstrapFlag.names,
    help: ArgumentHelp(
      """
      Comma-separated bootstrap servers. Alias: --brokers, except in `cluster reassign plan`. Default: $APUS_BOOTSTRAP, the current \
      context, or 127.0.0.1:9092.
      """,
      valueName: "host:port"))
  package var bootstrap: String?

  @Option(
    name: .long, help: ArgumentHelp("The context to use; see `apus context`. Default: $APUS_CONTEXT.", valueName: "name"))
  var context: String?

  @Option(name: .long, help: ArgumentHelp("Timeout for cluster operations, such as 10s or 2m.", valueName: "duration"))
  package var timeout: DurationArgument = DurationArgument(.seconds(30))

  @OptionGroup(title: "Security") var security: SecurityOptions

  /// A command asks for its configuration several times, but must prompt and read its files only once.
  private static let loaded: Mutex<(key: [String?], configuration: ClientConfiguration)?> = Mutex(nil)

  package init() {}

  package func validate() throws {
    if self.bootstrap != nil, self.context != nil { throw ValidationError("Specify --bootstrap or --context, not both.") }
    // A bad address is a mistake on the command line, so it is told as one.
    let address = self.context == nil ? self.bootstrap ?? ProcessInfo.processInfo.environment["APUS_BOOTSTRAP"] : nil
    do { _ = try address.map { try BootstrapServers($0) } } catch { throw ValidationError("\(error)") }
  }

  private static let profile: Mutex<(key: [String?], profile: ClientProfile)?> = Mutex(nil)

  private func key(_ address: String?) -> [String?] {
    [address, self.bootstrap, self.context] + SecurityKey.allCases.map { self.security.settings[$0] }
  }

  /// For this process's environment.
  func sharedProfile(address: String? = nil) throws -> ClientProfile {
    try Self.profile.withLock { known in
      if let known, known.key == self.key(address) { return known.profile }
      let profile = try self.profile(ProcessInfo.processInfo.environment, address: address)
      known = (self.key(address), profile)
      return profile
    }
  }

  /// - Parameter address: replaces --bootstrap.
  package func configuration(address: String? = nil) throws -> ClientConfiguration {
    let key = self.key(address)
    var configuration = try Self.loaded.withLock { loaded in
      if let loaded, loaded.key == key { return loaded.configuration }
      let configuration = try self.sharedProfile(address: address).configuration()
      loaded = (key, configuration)
      return configuration
    }
    configuration.operationTimeout = self.timeout.duration
    // A broker that is just starting gets a moment; one that is not there should be told at once.
    configuration.unreachableTimeout = min(.seconds(3), self.timeout.duration)
    configuration.requestTimeout = min(configuration.requestTimeout, self.timeout.duration)
    configuration.connectTimeout = min(configuration.connectTimeout, self.timeout.duration)
    return configuration
  }

  func profile(_ environment: [String: String], address: String? = nil) throws(CommandFailure) -> ClientProfile {
    try ClientProfile(bootstrap: address ?? self.bootstrap, context: self.context, flags: self.security.settings, environment: environment)
  }
}
