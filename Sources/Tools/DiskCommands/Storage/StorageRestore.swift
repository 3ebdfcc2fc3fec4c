import ArgumentParser
import CommandSupport
import Environment
import LogCore
import Model
import PosixDisk
import Storage

/// `apus storage restore`
struct StorageRestore: AsyncParsableCommand {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "restore", abstract: "Make strays the logs of their partitions again, while the node is stopped.",
    discussion: """
      Restores each stray that has everything its partition's current log has, if this broker is the only replica. Records keep their \
      offsets. For every other stray it prints the choices. A replaced log becomes a stray. If it is interrupted, run it again.

      If the partition's files are missing after a crash and the write-ahead log has records that the stray lacks, the stray is not \
      restored. --replace gives those records up. No other record is deleted.

      --topic copies the records into another topic, also from a topic that was deleted. Create that topic first, with one replica on this \
      broker and retention.ms=-1. --stray also accepts the path of a partition directory elsewhere, such as in a backup, and copies it.

      Example: apus storage restore /disk1/apus /disk2/apus

      Exit codes: 0 success; 1 failure, or a stray was not restored; 64 usage error.
      """)

  @Argument(help: "All directories of one node: its metadata.log.dir first, if it has one, and then log.dirs in order.")
  var directories: [String]
  @Option(name: .long, parsing: .singleValue, help: ArgumentHelp("Restore only this stray; may be repeated.", valueName: "name or path"))
  var stray: [String] = []
  @Flag(name: .long, help: "With --stray: also replace a log that has other records. Its offsets are given out again.")
  var replace: Bool = false
  @Option(name: .long, help: ArgumentHelp("With --stray: copy the records into this topic.", valueName: "name"))
  var topic: String?
  @Option(name: .long, help: ArgumentHelp("With --topic: the partition to copy into. Default: the stray's number.", valueName: "n"))
  var partition: Int32?

  func validate() throws {
    if self.stray.isEmpty, self.replace || self.topic != nil { throw ValidationError("--replace and --topic need --stray.") }
    if self.partition != nil, self.topic == nil { throw ValidationError("--partition needs --topic.") }
  }

  func run() async throws {
    let remaining: Int
    do { remaining = try self.restore() } catch { throw CommandFailure(TerminalText.escaped("\(error)")) }
    if remaining > 0 { throw CommandFailure("\(remaining) stray(s) were not restored, and are unchanged") }
  }

  /// Returns how many strays need a decision.
  private func restore() throws -> Int {
    let (directories, metadata) = try NodeStrays.directories(self.directories)
    var stores: [Storage.LogDirectory] = []
    let result = Result { () throws -> Int in
      for directory in directories { stores.append(try Self.open(directory, metadata: metadata)) }
      let node = try NodeStrays(directories, metadata: metadata)
      let restorer = try StrayRestorer(node, stores: stores, replaces: self.replace)
      return try restorer.run(self.select(in: node))
    }
    let closings = stores.map { store in Result { try store.closeAfterCommand() } }
    let remaining = try result.get()
    for closing in closings { try closing.get() }
    return remaining
  }

  /// Takes the lock and replays the write-ahead log.
  private static func open(_ directory: FormattedDirectory, metadata: FormattedDirectory) throws -> Storage.LogDirectory {
    if try MigrationMarkers(metadataLogDirectory: metadata.path, on: PosixDisk()).needsAdoption(directory.path) {
      throw CommandFailure("Kafka used \(directory.path) last: stop Kafka, and start and stop Apus on it first")
    }
    let identity = directory.identity
    var generator = SystemRandomNumberGenerator()
    do throws(StorageError) {
      let store = try Storage.LogDirectory.open(
        disk: PosixDisk(), path: directory.path, nodeID: identity.nodeID, clusterID: identity.clusterID, newClusterID: identity.clusterID,
        generator: &generator)
      for notice in store.notices { StandardError.line("\(notice)") }
      return store
    } catch {
      guard case .directoryInUse = error else { throw error }
      throw CommandFailure("\(directory.path) is in use: stop the node first")
    }
  }

  private func select(in node: NodeStrays) throws -> [Stray] {
    let all = try node.find()
    if self.stray.isEmpty { return all }
    var selected: [Stray] = []
    for argument in self.stray {
      let named = all.filter { $0.name[...] == argument.split(separator: "/").last }
      let match = named.count == 1 ? named.first : named.first { $0.path == argument }
      var stray = try match ?? Self.outside(argument, of: node)
      if let topic = self.topic {
        let partition = self.partition.map { PartitionID($0) } ?? stray.partition.partition
        stray.target = try node.target(topic: topic, partition: partition, for: stray)
      }
      if !selected.contains(where: { $0.path == stray.path }) { selected.append(stray) }
    }
    return selected
  }

  /// A partition directory anywhere else, such as in a backup or under a mount point.
  private static func outside(_ path: String, of node: NodeStrays) throws -> Stray {
    let parts = path.split(separator: "/")
    let parent = (path.hasPrefix("/") ? "/" : "./") + parts.dropLast().joined(separator: "/")
    guard Descriptor.isDirectory(path), let name = parts.last, let stray = node.stray(String(name), in: parent) else {
      throw CommandFailure("\(path) does not name one stray or a partition directory; `apus storage strays` prints the paths of strays")
    }
    // Its last records may be only in the write-ahead log beside it.
    if try PosixDisk().kind(of: parent + "/" + LogDirectoryFile.writeAheadLogs[0]) != nil {
      let directory = try FormattedDirectory(parent)
      try self.open(directory, metadata: directory).closeUncleanly()
    }
    return stray
  }
}
