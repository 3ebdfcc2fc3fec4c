import ArgumentParser
import BuildInfo
import CommandSupport

/// The simulator and the election harness. Users reach it through `apus`, so its help uses that name.
@main
struct ApusLab: AsyncParsableCommand {
  static let configuration: CommandConfiguration = .init(
    commandName: "apus", abstract: "The Apus simulator and election harness.", version: BuildInfo.versionAndCommit,
    subcommands: [SimCommand.self, ElectionsCommand.self, ControllerBenchCommand.self])

  static func main() async { await self.runAsRoot(Array(CommandLine.arguments.dropFirst())) }
}
