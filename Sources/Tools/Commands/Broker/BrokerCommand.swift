import ArgumentParser
import CommandSupport
import JSON
import KafkaClient
import Wire

/// `apus broker`
package struct BrokerCommand: AsyncParsableCommand {
  package static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "broker", abstract: "Show and change the configs and log directories of running brokers.",
    discussion: "Exit codes: 0 success; 1 request rejected or cluster unreachable, with the reason on stderr; 64 usage error.",
    subcommands: [BrokerConfigCommand.self, BrokerLogDirs.self, BrokerMoveReplicas.self, BrokerApiVersions.self])

  package init() {}

  /// `selected`, or all live brokers if it is empty. Throws if a selected broker is not live.
  package static func brokers(_ selected: [Int32], _ admin: KafkaAdmin) async throws -> [Int32] {
    let live = try await admin.liveBrokers()
    for id in selected where !live.contains(id) {
      throw CommandFailure("broker \(id) is unknown or down; the live brokers are \(live.map { String($0) }.joined(separator: ", "))")
    }
    return live.filter { selected.isEmpty || selected.contains($0) }
  }
}

/// `apus broker api-versions`
struct BrokerApiVersions: AsyncParsableCommand {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "api-versions", abstract: "Show the API versions that brokers support.",
    discussion: "Exit codes: 0 success; 1 unknown or unreachable broker; 64 usage error.")

  @Argument(help: ArgumentHelp("Broker IDs. Default: all live brokers.", valueName: "node")) var nodes: [Int32] = []
  @Flag(name: .long, help: "Print a JSON array.") var json: Bool = false
  @OptionGroup var client: ClientOptions

  func run() async throws {
    try await TopicCommand.withAdmin(self.client) { admin in
      var table = ResultTable(["broker", "key", "minVersion", "maxVersion", "api"])
      for broker in try await BrokerCommand.brokers(self.nodes, admin) {
        for api in try await admin.apiVersions(of: broker).apiKeys {
          let numbers: [JSONValue] = [api.apiKey, api.minVersion, api.maxVersion].map { .integer(Int64($0)) }
          // Apus does not show its own use of this key to clients.
          let isStreamsApi: Bool = api.apiKey == ApiKey.getReplicaLogInfo.rawValue
          let text: String? = isStreamsApi ? "StreamsGroupTopologyDescriptionUpdate" : ApiKey(rawValue: api.apiKey)?.name
          let name: JSONValue = text.map { .string($0) } ?? .null
          table.add([.integer(Int64(broker))] + numbers + [name])
        }
      }
      table.print(json: self.json)
    }
  }
}
