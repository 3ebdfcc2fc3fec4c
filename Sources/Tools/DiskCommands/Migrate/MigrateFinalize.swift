import ArgumentParser
import ClusterAdmin
import CommandSupport
import Commands
import JSON
import KafkaClient
import Metadata

/// `apus migrate finalize`
struct MigrateFinalize: AsyncParsableCommand {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "finalize", abstract: "End the migration from Kafka and enable the features that Kafka cannot read.",
    discussion: """
      Until then, any node can restart as Kafka. Afterwards, Apus compresses segments and accepts its own configs and feature upgrades. \
      Going back then requires stopping the cluster and running `apus migrate export` on every node.

      The controller rejects the command while a broker or voter is registered as Kafka. The command changes nothing in a cluster that \
      is already finalized or that Apus created. It requires ALTER on the cluster.

      Exit codes: 0 success; 1 rejected or failed; 64 usage error.
      """)

  @Flag(name: .long, help: "Check whether the migration can be finalized, without changing anything.") var dryRun: Bool = false
  @Flag(name: .long, help: "Print a JSON object.") var json: Bool = false
  @OptionGroup var confirmation: Confirmation
  @OptionGroup var client: QuorumOptions

  func run() async throws {
    if !self.dryRun { try self.confirmation.ask("Finalize the migration? Going back to Kafka will then need downtime.") }
    try await ClusterCommand.withAdmin(try ClusterCommand.configuration(self.client)) { admin in
      do throws(KafkaError) {
        let update = FeatureUpdate(MigrationVersion.feature, level: MigrationVersion.finalized)
        try await admin.updateFeatures([update], validateOnly: self.dryRun)
      } catch {
        // A controller that knows the feature names the nodes instead.
        guard case .broker(_, "INVALID_UPDATE_VERSION") = error.kind, error.message.contains(MigrationVersion.feature) else { throw error }
        throw CommandFailure("cannot finalize the migration: the active controller runs Kafka or an older Apus")
      }
    }
    if self.json { return ClusterText.print(.object([("outcome", .string(self.dryRun ? "ready" : "finalized"))])) }
    ClusterText.print(
      self.dryRun ? "The migration can be finalized." : "The migration is finalized. Going back needs `apus migrate export`.")
  }
}
