import ArgumentParser
import CommandSupport
import Server

/// `apus quorum`: offline work on the controller quorum.
struct QuorumCommand: ParsableCommand {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "quorum", abstract: "Recover a lost controller quorum.", subcommands: [Recover.self])

  struct Recover: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
      commandName: "recover",
      abstract: "Rebuild a lost quorum on one stopped controller, or move a quorum to new addresses.",
      discussion: """
        Without --confirm, it compares copies of the metadata log, shows what may be lost and changes nothing. Every controller and \
        every broker has a copy. Run it on each machine, or pass their directories: it needs only meta.properties and \
        __cluster_metadata-0.

        With --confirm, the configured controller becomes the only voter, with the newest copy. Stop all nodes first, and confirm on \
        one node only, as the user that runs it. The old voters rejoin as observers. An interrupted run can be repeated.

        Examples:
          apus quorum recover /var/lib/apus
          apus quorum recover --config server.properties /tmp/copy-of-node-4 --confirm

        Exit codes: 0 previewed or recovered; 1 rejected or failed; 64 usage error.
        """)

    @Argument(help: ArgumentHelp("Log directories of other nodes, or copies of them, to compare.", valueName: "dir"))
    var directories: [String] = []
    @Option(name: .long, help: ArgumentHelp("The controller's configuration, as for `apus start`.", valueName: "file"))
    var config: String?
    @Option(name: .long, help: ArgumentHelp("The controller's data directory (log.dirs).", valueName: "dir"))
    var data: String?
    @Option(name: .customLong("set"), help: ArgumentHelp("Override one configuration key; may be repeated.", valueName: "key=value"))
    var overrides: [String] = []
    @Option(name: .long, help: ArgumentHelp("Recover from this directory instead of the newest.", valueName: "dir"))
    var from: String?
    @Flag(name: .long, help: "Perform the recovery.")
    var confirm: Bool = false
    @Flag(name: .long, help: "Print a JSON object.")
    var json: Bool = false

    func run() throws {
      let report: QuorumRecoveryReport
      do {
        var runner = try QuorumRecoveryRunner(
          config: self.config, overrides: self.overrides, data: self.data, directories: self.directories, source: self.from)
        report = try runner.run(isConfirmed: self.confirm)
      } catch { throw CommandFailure(TerminalText.escaped("\(error)")) }
      var output = StandardOutput()
      for line in self.json ? [report.json] : report.lines { output.line(line) }
      output.flush()
    }
  }
}
