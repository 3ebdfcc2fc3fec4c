import ArgumentParser
import CPosix

/// The subcommands that this target adds to `apus`.
package enum CommandList {
  /// In the order of `apus --help`, with `diskCommands` at their place in it.
  package static func all(including diskCommands: [any ParsableCommand.Type]) -> [any ParsableCommand.Type] {
    let before: [any ParsableCommand.Type] = [
      ClusterCommand.self, BrokerCommand.self, TopicCommand.self, GroupCommand.self, TransactionCommand.self, ProduceCommand.self,
      ConsumeCommand.self, UserCommand.self, TokenCommand.self, AclCommand.self, QuotaCommand.self, SecurityCommand.self,
      ContextCommand.self, VerifyCommand.self, ExplainCommand.self, DoctorCommand.self, DebugCommand.self, ConsoleCommand.self,
      TelemetryCommand.self, BenchCommand.self,
    ]
    let after: [any ParsableCommand.Type] = [MirrorCommand.self, SchemaCommand.self, ConfigReferenceCommand.self, NodeLabelCommand.self]
    return before + diskCommands + after
  }

  /// Sets up the process for the command in `arguments`. Must run before any thread starts.
  package static func prepareProcess(for arguments: [String]) {
    // The task that fills the producer's buffer moves between threads. With an arena for each, each would grow to the buffer's size.
    if arguments.first == ProduceCommand.configuration.commandName { apus_share_malloc_arena() }
  }
}
