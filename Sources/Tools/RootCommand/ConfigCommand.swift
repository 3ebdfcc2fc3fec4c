import ArgumentParser
import CommandSupport
import Server

/// `apus config`: a node's static configuration.
struct ConfigCommand: ParsableCommand {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "config", abstract: "Check a node's configuration.", subcommands: [Check.self])

  struct Check: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
      commandName: "check",
      abstract: "Print each effective value with its source, and what is ignored, without starting.",
      discussion: """
        Takes the same options and environment as `apus start`, and loads the same key stores and credentials. It opens no port and \
        changes no data, so it can run beside a running node. Passwords, values from config providers and the values of ignored keys \
        are hidden. Dynamic configs in the cluster's metadata are not shown. A misspelled TLS or SASL key is an error here, \
        even if `apus start` would only warn, unless the correct key is set too.

        With tiered storage, it also tests the object store: it writes, reads, lists and deletes one object below probes/.

        Example:
          apus config check --config server.properties --no-defaults

        Exit codes: 0 valid, possibly with warnings; 64 usage error; 78 invalid configuration, or the object store fails.
        """)

    @OptionGroup var node: NodeOptions
    @Flag(name: .long, help: "Leave out the keys that are not set.")
    var noDefaults: Bool = false
    @Flag(name: .long, help: "Print one JSON object, also if the configuration is invalid.")
    var json: Bool = false
    @Flag(name: .long, help: "Do not test the object store.")
    var noStoreTest: Bool = false

    func run() throws {
      let check = self.node.runner.check(testsStore: !self.noStoreTest)
      let lines = self.json ? [check.json(includesDefaults: !self.noDefaults)] : check.lines(includesDefaults: !self.noDefaults)
      var output = StandardOutput()
      for line in lines { output.line(line) }
      output.flush()
      for error in check.errors { Process.write("apus config check: \(TerminalText.escaped(error))\n", to: 2) }
      if !check.errors.isEmpty { throw ExitCode(StartError.Cause.configuration.rawValue) }
    }
  }
}
