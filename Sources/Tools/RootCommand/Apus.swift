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
      First steps: run `apus start`, and in another terminal:
        apus topic create orders
        echo hello | apus produce orders
        apus consume orders --from-beginning --exit-at-end
        apus cluster status

      The client commands work with any Kafka broker. Set its address with --bootstrap or APUS_BOOTSTRAP.

      Messages cite pages of the manual. It is installed in share/doc/apus, for example /usr/share/doc/apus/Docs.

      Shell completion: `apus --generate-completion-script bash` (or zsh, fish) prints a script to source.

      Exit codes: 0 success; 1 failure, with the reason on stderr; 64 usage error. `apus start` and `apus cluster status` list additional \
      codes in their help.
      """,
    version: BuildInfo.versionAndCommit,
    groupedSubcommands: CommandList.groups(
      node: [StartCommand.self, ConfigCommand.self, QuorumCommand.self, HealthCommand.self] + DiskCommandList.all,
      lab: [SimEntry.self, ElectionsEntry.self])
  )

  package init() {}

  /// The entry point. Its name differs from ArgumentParser's `main()`, so that a call cannot resolve to that one.
  @MainActor package static func runProcess() async {
    let arguments = Array(CommandLine.arguments.dropFirst())
    if arguments.first == WorkerProcess.commandName { WorkerProcess.serve(Array(arguments[1...])) }
    if LabLauncher.handles(arguments) { self.exit(withError: LabLauncher.exec(arguments)) }
    if arguments.first == KafkaScripts.commandName { self.exit(withError: ExitCode(await KafkaScripts.run(Array(arguments[1...])))) }
    CommandList.prepareProcess(for: arguments)
    do { await self.runAsRoot(try CommandTranslation.translate(arguments, root: self)) } catch { self.exit(escaping: error) }
  }
}
