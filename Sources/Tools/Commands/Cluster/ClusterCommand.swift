import ArgumentParser
import ClusterAdmin
import CommandSupport
import JSON
import KafkaClient

/// `apus cluster`: looks at a cluster and changes who leads and who holds what.
package struct ClusterCommand: AsyncParsableCommand {
  package static let configuration = CommandConfiguration(
    commandName: "cluster",
    abstract: "Inspect a cluster, explain its elections, and manage leaders, replicas and voters.",
    discussion: """
      Works with any Kafka cluster. `explain` and the reasons in `leaders` read the metadata log, which only Apus brokers serve to \
      clients. `explain` can also read it from a node's data directory. `maintenance` and `decommission` need an Apus controller.

      Exit codes: 0 success; 1 rejected or failed, with the reason on stderr; 64 usage error. Some subcommands add their own.
      """,
    subcommands: [
      ClusterStatus.self, ClusterLeaders.self, ClusterExplain.self, ClusterElect.self, ClusterReassign.self, ClusterDrain.self,
      ClusterBalance.self, ClusterMaintenance.self, ClusterCanStop.self, ClusterVoters.self, ClusterControllers.self,
      ClusterFeatures.self, ClusterDecommission.self, ClusterUnregister.self, ClusterDurability.self, ClusterRestore.self,
      ClusterBucket.self,
    ])

  package init() {}

  /// A client's configuration for looking at a cluster that may be ill: whoever does not answer must not keep the others waiting.
  package static func configuration(_ options: ClientOptions) throws -> ClientConfiguration {
    self.impatient(try options.configuration())
  }
  package static func configuration(_ options: QuorumOptions) throws -> ClientConfiguration {
    self.impatient(try options.configuration())
  }

  private static func impatient(_ configuration: ClientConfiguration) -> ClientConfiguration {
    var configuration = configuration
    configuration.connectTimeout = min(configuration.connectTimeout, .seconds(2))
    configuration.requestTimeout = min(configuration.requestTimeout, .seconds(10))
    return configuration
  }

  package static func withAdmin<Value>(
    _ configuration: ClientConfiguration, _ body: (KafkaAdmin) async throws -> Value
  ) async throws -> Value {
    let admin = KafkaAdmin(configuration)
    let result: Result<Value, any Error>
    do { result = .success(try await body(admin)) } catch { result = .failure(error) }
    await admin.close()
    return try result.get()
  }
}

/// `apus cluster unregister`
struct ClusterUnregister: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "unregister", abstract: "Unregister a broker that is permanently removed.",
    discussion: """
      First move the broker's replicas with `apus cluster decommission`, then stop the broker. Replicas that are still assigned to it \
      stay offline; the command names them, with the repair.

      Exit codes: 0 success; 1 rejected; 64 usage error.
      """)

  @Argument(help: ArgumentHelp("The broker ID.", valueName: "node")) var node: Int32
  @Flag(name: .long, help: "Print a JSON object.") var json = false
  @OptionGroup var confirmation: Confirmation
  @OptionGroup var client: QuorumOptions

  func run() async throws {
    let configuration = try ClusterCommand.configuration(self.client)
    try await ClusterCommand.withAdmin(configuration) { try await self.unregister($0, listsPartitions: !configuration.asksControllers) }
  }

  private func unregister(_ admin: KafkaAdmin, listsPartitions: Bool) async throws {
    // Unregistering needs no right to describe the cluster.
    let left = try? await AssignedReplicas(on: self.node, admin, listsPartitions: listsPartitions)
    if let left, left.count > 0 {
      StandardError.line("Warning: broker \(self.node) is still assigned \(left.text); move them with `\(left.repair)`")
    }
    if let warning = left?.electionWarning { StandardError.line("Warning: \(warning)") }
    try self.confirmation.ask("Unregister broker \(self.node)?")
    try await admin.unregisterBroker(self.node)
    guard self.json else { return }
    ClusterText.print(
      .object([("node", .integer(Int64(self.node))), ("outcome", .string("unregistered")), ("replicasLeft", left?.json ?? .null)]))
  }
}

extension ClusterText {
  package static func print(_ value: JSONValue) { self.print(value.text) }
  package static func print(_ line: String) {
    var output = StandardOutput()
    output.line(line)
    output.flush()
  }
}
