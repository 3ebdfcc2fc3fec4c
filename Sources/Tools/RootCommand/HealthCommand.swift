import ArgumentParser
import CommandSupport
import Server

/// `apus health`: the health check of the container images.
struct HealthCommand: ParsableCommand {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "health", abstract: "Check the node of this container, without a login.",
    discussion: "Exit codes: 0 healthy; 1 starting, stopping or not responding; 69 no node runs in this container.", shouldDisplay: false)

  func run() throws {
    let report = HealthSocket.ask()
    Process.write(TerminalText.escaped(report?.text ?? "no node runs in this container") + "\n", to: 1)
    if report?.isHealthy != true { throw ExitCode(report == nil ? 69 : 1) }
  }
}
