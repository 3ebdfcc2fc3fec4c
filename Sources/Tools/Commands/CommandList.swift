import ArgumentParser

/// The subcommands that this target adds to `apus`.
package enum CommandList {
  /// In the order of `apus --help`.
  package static var all: [any ParsableCommand.Type] {
    [
      ClusterCommand.self, BrokerCommand.self, TopicCommand.self, GroupCommand.self, TransactionCommand.self, ProduceCommand.self,
      ConsumeCommand.self, UserCommand.self, AclCommand.self, QuotaCommand.self, SecurityCommand.self,
      ContextCommand.self, VerifyCommand.self, ExplainCommand.self, DoctorCommand.self, DebugCommand.self, ConsoleCommand.self,
      BenchCommand.self, LogCommand.self, StorageCommand.self, MigrateCommand.self, ConfigReferenceCommand.self,
    ]
  }
}
