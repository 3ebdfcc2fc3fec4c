import ArgumentParser

/// The subcommands of `apus` that open a data directory.
package enum DiskCommandList {
  /// In the order of `apus --help`.
  package static var all: [any ParsableCommand.Type] { [LogCommand.self, StorageCommand.self, MigrateCommand.self] }
}
