import ArgumentParser
import ClusterAdmin
import CommandSupport
import KafkaClient

/// `apus telemetry`
struct TelemetryCommand: AsyncParsableCommand {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "telemetry", abstract: "Collect and show the latency and errors that clients measure (KIP-714).",
    discussion: "Exit codes: 0 success; 1 request rejected or cluster unreachable; 64 usage error.",
    subcommands: [TelemetrySubscribe.self, TelemetryClients.self, TelemetryList.self, TelemetryUnsubscribe.self])
}

/// `apus telemetry subscribe`
struct TelemetrySubscribe: AsyncParsableCommand {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "subscribe", abstract: "Ask clients to push metrics. Replaces a subscription of the same name.",
    discussion: """
      Example: apus telemetry subscribe billing --match 'client_id=billing-.*' --interval 10s

      Restart the clients that connected while the cluster had no subscription. Others notice within a minute.

      Exit codes: 0 success; 1 request rejected; 64 usage error.
      """)

  @Argument(help: "The subscription's name.") var name: String = ClientSubscriptions.defaultName
  @Option(
    name: .long, parsing: .singleValue,
    help: ArgumentHelp(
      "Such as org.apache.kafka.producer., or * for all; may be repeated. Default: latency and errors.", valueName: "prefix"))
  var metrics: [String] = []
  @Option(name: .long, help: ArgumentHelp("The time between pushes, from 100ms to 1h.", valueName: "duration"))
  var interval: DurationArgument = DurationArgument(ClientSubscriptions.defaultInterval)
  @Option(
    name: .long, parsing: .singleValue,
    help: ArgumentHelp("Only clients whose client_id, client_software_name or so on matches; may be repeated.", valueName: "name=regex"))
  var match: [String] = []
  @OptionGroup var client: ClientOptions

  func validate() throws {
    try NameCheck.validate([self.name])
    guard (.milliseconds(100) ... .seconds(3_600)).contains(self.interval.duration) else {
      throw ValidationError("--interval must be from 100ms to 1h. A number without a unit counts seconds.")
    }
  }

  func run() async throws {
    try await TopicCommand.withAdmin(self.client) { admin in
      let isFirst: Bool = try await MonitoringAdmin(admin).subscriptions().isEmpty
      try await ClientSubscriptions.set(self.name, metrics: self.metrics, interval: self.interval.duration, match: self.match, admin)
      StandardError.line("Note: " + ClientSubscriptions.advice(isFirst: isFirst))
    }
  }
}

/// `apus telemetry clients`
struct TelemetryClients: AsyncParsableCommand {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "clients", abstract: "Show each application's own latency and errors, by client id.",
    discussion: """
      Latencies are the recent average and maximum. A fetch includes its wait for records. AGE is the time since the last push. \
      librdkafka reports neither errors nor retries.

      Exit codes: 0 success; 1 request rejected; 64 usage error.
      """)

  @Flag(name: .long, help: "Print a JSON array.") var json: Bool = false
  @OptionGroup var client: ClientOptions

  func run() async throws {
    try await TopicCommand.withAdmin(self.client) { admin in
      let report: ApplicationsReport = try await ApplicationsReport(admin)
      Listing.print(report, json: self.json)
      if !self.json, report.lines.isEmpty {
        StandardError.line("No client has pushed metrics. That needs a subscription, a client started after it, and one interval.")
      }
    }
  }
}

/// `apus telemetry list`
struct TelemetryList: AsyncParsableCommand {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "list", abstract: "List the subscriptions.", discussion: "Exit codes: 0 success; 1 request rejected; 64 usage error.")

  @Flag(name: .long, help: "Print a JSON array.") var json: Bool = false
  @OptionGroup var client: ClientOptions

  func run() async throws {
    try await TopicCommand.withAdmin(self.client) { Listing.print(try await ClientSubscriptions($0), json: self.json) }
  }
}

/// `apus telemetry unsubscribe`
struct TelemetryUnsubscribe: AsyncParsableCommand {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "unsubscribe", abstract: "Delete a subscription.",
    discussion: "Exit codes: 0 success; 1 unknown subscription or request rejected; 64 usage error.")

  @Argument(help: "The subscription's name.") var name: String = ClientSubscriptions.defaultName
  @OptionGroup var client: ClientOptions

  func run() async throws { try await TopicCommand.withAdmin(self.client) { try await ClientSubscriptions.delete(self.name, $0) } }
}
