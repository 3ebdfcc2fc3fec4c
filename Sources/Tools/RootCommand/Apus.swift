import ArgumentParser
import BuildInfo
import CommandSupport
import Commands
import DiskCommands
import SchemaRegistry

/// The main executable: broker, client and benchmark.
package struct Apus: AsyncParsableCommand {
  package static let configuration = CommandConfiguration(
    commandName: "apus",
    abstract: "A Kafka-compatible broker with a command-line client and benchmarks.",
    discussion: """
      The client commands work with any Kafka broker. Set its address with --bootstrap or APUS_BOOTSTRAP.

      Shell completion: `apus --generate-completion-script bash` (or zsh, fish) prints a script to source.

      Exit codes: 0 success; 1 failure, with the reason on stderr; 64 usage error. `apus start` and `apus cluster status` list additional \
      codes in their help.
      """,
    version: BuildInfo.versionAndCommit,
    subcommands: [StartCommand.self, ConfigCommand.self, QuorumCommand.self] + CommandList.all(including: DiskCommandList.all)
      + [SimEntry.self, ElectionsEntry.self, HealthCommand.self]
  )

  package init() {}

  /// The entry point. Its name differs from ArgumentParser's `main()`, so that a call cannot resolve to that one.
  @MainActor package static func runProcess() async {
    let arguments = Array(CommandLine.arguments.dropFirst())
    if arguments.first == WorkerProcess.commandName { WorkerProcess.serve(Array(arguments[1...])) }
    if LabLauncher.handles(arguments) { self.exit(withError: LabLauncher.exec(arguments)) }
    if arguments.first == KafkaScripts.commandName { self.exit(withError: ExitCode(await KafkaScripts.run(Array(arguments[1...])))) }
    CommandList.prepareProcess(for: arguments)
    await self.runAsRoot(BootstrapFlag.resolvingAlias(in: arguments))
  }
}
