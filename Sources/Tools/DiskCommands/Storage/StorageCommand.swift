import ArgumentParser

/// `apus storage`: inspects and repairs a node's log directories.
struct StorageCommand: AsyncParsableCommand {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "storage", abstract: "Inspect and repair a node's log directories.",
    subcommands: [StorageStatus.self, StorageGiveUp.self, StorageStrays.self, StorageRestore.self, StorageDetach.self])
}
