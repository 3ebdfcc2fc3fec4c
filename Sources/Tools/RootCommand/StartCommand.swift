import ArgumentParser
import ClusterAdmin
import CommandSupport
import Server

/// `apus start`: one node, until a signal stops it.
struct StartCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "start",
    abstract: "Start a node.",
    discussion: """
      Without arguments, starts a single node on 127.0.0.1:9092 with its data in ./apus-data.

      When the node accepts clients, it prints one line to standard output:
        apus ready node=<id> listen=<host:port> cluster=<id>
      The log goes to standard error. APUS_LOG_LEVEL sets the level: trace, debug, info, notice, warning, error or critical. \
      To change it at run time, for the whole node or one subject, use `apus broker config --loggers` or Kafka's tools.

      Configuration sources, from lowest to highest precedence: KAFKA_* variables, the --config file, APUS_* variables \
      (APUS_LOG_RETENTION_MS sets log.retention.ms), --set, then --data and --listen. Names, units and defaults follow Apache Kafka. \
      `apus config check` prints the result without starting.

      For a static quorum, set the same controller.quorum.voters=1@host:port,2@host:port,... on every node, and give each voter a \
      controller listener (listeners, controller.listener.names). A new cluster derives its ID from the voters, and forms once \
      all of them are running. A node with an empty disk takes the ID from a majority of the voters, or from --cluster-id.

      For a dynamic quorum, list some controllers in controller.quorum.bootstrap.servers instead. Start the first node with \
      --standalone and the others with its --cluster-id.

      SIGTERM or SIGINT starts a controlled shutdown, which moves leadership to other brokers. A further SIGINT more than a second \
      later exits immediately, and the next start runs log recovery. SIGHUP, SIGQUIT, SIGUSR1 and SIGUSR2 are logged and ignored.

      Exit codes: 0 clean shutdown; 64 usage error; 69 cannot bind a listener; 70 other startup failure; \
      74 unusable data directory; 78 invalid configuration; 130 interrupted by a second signal.
      """)

  @OptionGroup var node: NodeOptions

  func run() throws {
    let signals = StopSignals.install()
    signals.ignoreOthers()
    do throws(StartError) {
      try self.node.runner.serve(until: signals, console: LazyConsoleAnswers.self)
    } catch {
      for line in error.message.split(separator: "\n") { StandardError.line("apus start: \(line)") }
      throw ExitCode(error.cause.rawValue)
    }
  }
}

extension LazyConsoleAnswers: ConsoleBackend {}
