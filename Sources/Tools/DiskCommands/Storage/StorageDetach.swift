import ArgumentParser
import CommandSupport
import Environment
import LogCore
import Model
import PosixDisk
import Storage

/// `apus storage detach`
struct StorageDetach: ParsableCommand {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "detach", abstract: "Let log directories start with other metadata than they last ran with.",
    discussion: """
      A node does not start if its metadata log is missing, or older than its other log directories, and no other controller can \
      correct it. Use this command on the stopped node if the right metadata is gone for good. It deletes nothing. At the next start, \
      partitions that the metadata does not know are kept as strays; see `apus storage restore`.

      Exit codes: 0 success; 1 a path is no log directory, or a node is using it; 64 usage error.
      """)

  @Argument(help: ArgumentHelp("The log directories.", valueName: "directory")) var directories: [String]
  @OptionGroup var confirmation: Confirmation

  func run() throws {
    let disk = PosixDisk()
    var (rosters, locks): ([(path: String, roster: DirectoryRoster)], [PosixLock]) = ([], [])
    defer { withExtendedLifetime(locks) {} }
    do {
      for path in self.directories where !rosters.contains(where: { $0.path == path }) {
        let found = try DirectoryLayout.Directory(path, on: disk)
        guard let owner = found.properties ?? found.roster?.owner, owner.directoryID != .zero else {
          throw CommandFailure("\(path) is no log directory: it has no meta.properties with a directory.id")
        }
        do throws(DiskError) { locks.append(try disk.lock(path + "/" + LogDirectoryFile.lock)) } catch {
          if error.kind != .locked { throw error }
          throw CommandFailure("log directory \(path) is in use: stop its node first")
        }
        // The directory of another node is a new one to the controller.
        let kept = found.roster.flatMap { $0.owner.nodeID == owner.nodeID ? $0 : nil }
        let id = kept?.registeredID ?? owner.directoryID
        rosters.append((path, DirectoryRoster(owner: owner, registeredID: id, generation: kept?.generation ?? 0)))
      }
      try self.confirmation.ask("Let these directories start with other or empty metadata?", details: rosters.map { $0.path })
      var output = StandardOutput()
      for (path, roster) in rosters {
        try roster.write(in: path, on: disk)
        try disk.syncDirectory(path)
        output.line("Detached \(TerminalText.escaped(path)).")
      }
    } catch {
      throw error as? CommandFailure ?? CommandFailure("\(error)")
    }
  }
}
