import ArgumentParser
import ClusterAdmin
import CommandSupport
import JSON
import KafkaClient

/// Where the cluster is, for what its controllers do themselves.
package struct QuorumOptions: ParsableArguments {
  @OptionGroup var client: ClientOptions
  @Option(
    name: .long,
    help: ArgumentHelp(
      "Comma-separated controllers to connect to instead of brokers. Works with all brokers down.", valueName: "host:port"))
  var bootstrapController: String?

  package init() {}

  package func validate() throws {
    if self.bootstrapController != nil, self.client.bootstrap != nil {
      throw ValidationError("Specify --bootstrap or --bootstrap-controller, not both.")
    }
    do { _ = try self.bootstrapController.map { try BootstrapServers($0) } } catch { throw ValidationError("\(error)") }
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
      A broker lists only the voters. With --bootstrap-controller, the list includes the controllers that are observers (KIP-919).

      Exit codes: 0 success; 1 rejected or failed; 64 usage error.
      """)

  @Flag(name: .long, help: "Print a JSON object.") var json = false
  @OptionGroup var options: QuorumOptions

  private struct Listing: Sendable {
    var id: String?
    var controllerID: Int32?
    /// A single node has no controller address.
    var controllers: [(id: Int32, address: BrokerAddress?)]
  }

  private func list(_ admin: KafkaAdmin) async throws -> Listing {
    let cluster = try await admin.describeCluster()
    if self.options.bootstrapController != nil {
      return Listing(id: cluster.id, controllerID: cluster.controllerID, controllers: cluster.brokers.map { ($0.id, $0.address) })
    }
    let quorum: QuorumDescription = try await admin.describeQuorum()
    return Listing(
      id: cluster.id, controllerID: quorum.leader,
      controllers: quorum.voters.map { voter in (voter.id, quorum.endpoints.first { $0.node == voter.id }?.address) })
  }

  func run() async throws {
    let cluster = try await ClusterCommand.withAdmin(try ClusterCommand.configuration(self.options)) { try await self.list($0) }
    var output = StandardOutput()
    if self.json {
      let controllers = cluster.controllers.map { controller in
        JSONValue.object([("id", .integer(Int64(controller.id))), ("address", controller.address.map { .string("\($0)") } ?? .null)])
      }
      let members: [(String, JSONValue)] = [
        ("cluster", ClusterText.json(cluster.id)), ("active", ClusterText.json(cluster.controllerID)), ("controllers", .array(controllers)),
      ]
      output.line(JSONValue.object(members).text)
    } else {
      var table = TextTable([("CONTROLLER", .right), ("ADDRESS", .left), ("", .left)])
      for controller in cluster.controllers {
        let address: String = controller.address.map { "\($0)" } ?? "-"
        table.add(["\(controller.id)", address, controller.id == cluster.controllerID ? "active" : ""])
      }
      for line in table.lines { output.line(line) }
    }
    output.flush()
  }
}
