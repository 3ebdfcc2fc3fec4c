import ArgumentParser
import ClusterAdmin
import CommandSupport
import JSON
import KafkaClient

/// Where the cluster is, for what its controllers do themselves.
struct QuorumOptions: ParsableArguments {
  @OptionGroup var client: ClientOptions
  @Option(
    name: .long,
    help: ArgumentHelp(
      "Comma-separated controllers to connect to instead of brokers. Works with all brokers down.", valueName: "host:port"))
  var bootstrapController: String?

  func validate() throws {
    if self.bootstrapController != nil, self.client.bootstrap != nil {
      throw ValidationError("Specify --bootstrap or --bootstrap-controller, not both.")
    }
    do { _ = try self.bootstrapController.map { try ClientConfiguration(bootstrap: $0) } } catch { throw ValidationError("\(error)") }
  }

  func configuration() throws -> ClientConfiguration {
    var configuration = try self.client.configuration(address: self.bootstrapController)
    configuration.asksControllers = self.bootstrapController != nil
    return configuration
  }
}

/// `apus cluster controllers`
struct ClusterControllers: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "controllers", abstract: "List the registered controllers and show which is active.",
    discussion: """
      Requires --bootstrap-controller, because only controllers serve this list (KIP-919). `apus cluster status` shows the voters.

      Exit codes: 0 success; 1 rejected or failed; 64 usage error.
      """)

  @Flag(name: .long, help: "Print a JSON object.") var json = false
  @OptionGroup var options: QuorumOptions

  func validate() throws {
    if self.options.bootstrapController == nil { throw ValidationError("--bootstrap-controller host:port is required.") }
  }

  func run() async throws {
    let cluster = try await ClusterCommand.withAdmin(try ClusterCommand.configuration(self.options)) { try await $0.describeCluster() }
    var output = StandardOutput()
    if self.json {
      let controllers = cluster.brokers.map {
        JSONValue.object([("id", .integer(Int64($0.id))), ("address", .string("\($0.address)"))])
      }
      let members: [(String, JSONValue)] = [
        ("cluster", ClusterText.json(cluster.id)), ("active", ClusterText.json(cluster.controllerID)), ("controllers", .array(controllers)),
      ]
      output.line(JSONValue.object(members).text)
    } else {
      var table = TextTable([("CONTROLLER", .right), ("ADDRESS", .left), ("", .left)])
      for controller in cluster.brokers {
        table.add(["\(controller.id)", "\(controller.address)", controller.id == cluster.controllerID ? "active" : ""])
      }
      for line in table.lines { output.line(line) }
    }
    output.flush()
  }
}
