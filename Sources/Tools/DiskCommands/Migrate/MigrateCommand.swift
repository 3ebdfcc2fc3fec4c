import ArgumentParser

/// `apus migrate`
struct MigrateCommand: AsyncParsableCommand {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "migrate", abstract: "Switch a cluster from Kafka to Apus, or back.",
    subcommands: [MigrateCheck.self, MigrateStatus.self, MigrateFinalize.self, MigrateExport.self])
}
