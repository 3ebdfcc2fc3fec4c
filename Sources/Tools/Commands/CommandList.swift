import ArgumentParser
import CPosix

/// The subcommands that this target adds to `apus`.
package enum CommandList {
  /// The sections of `apus --help`. The parameters are the commands of other targets.
  package static func groups(node: [any ParsableCommand.Type], lab: [any ParsableCommand.Type]) -> [CommandGroup] {
    [
      CommandGroup(
        name: "Client",
        subcommands: [
          TopicCommand.self, ProduceCommand.self, ConsumeCommand.self, GroupCommand.self, TransactionCommand.self, SchemaCommand.self,
          ContextCommand.self,
        ]),
      CommandGroup(name: "Node", subcommands: node + [ConfigReferenceCommand.self, NodeLabelCommand.self]),
      CommandGroup(name: "Cluster", subcommands: [ClusterCommand.self, BrokerCommand.self, MirrorCommand.self, ConsoleCommand.self]),
      CommandGroup(
        name: "Security",
        subcommands: [SecurityCommand.self, UserCommand.self, TokenCommand.self, AclCommand.self, QuotaCommand.self, AuditCommand.self]),
      CommandGroup(name: "Diagnostic", subcommands: [DoctorCommand.self, ExplainCommand.self, DebugCommand.self, TelemetryCommand.self]),
      CommandGroup(name: "Testing", subcommands: [VerifyCommand.self, BenchCommand.self] + lab),
    ]
  }

  /// Sets up the process for the command in `arguments`. Must run before any thread starts.
  package static func prepareProcess(for arguments: [String]) {
    // The task that fills the producer's buffer moves between threads. With an arena for each, each would grow to the buffer's size.
    if arguments.first == ProduceCommand.configuration.commandName { apus_share_malloc_arena() }
  }
}
