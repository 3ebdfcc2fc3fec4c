import Base
import ConfigCore
import Controller
import Environment
import LogCore
import Metadata
import Model
import Raft
import Storage
import Synchronization

/// Writes the roster of every log directory, each time with a higher generation.
final class DirectoryRosters: Sendable {
  private let node: NodeContext
  private let directories: ServedDirectories
  private let quorum: RaftDriver
  /// Held during a write. A failed write may still have reached the disk, so its generation is not used again.
  private let generation: Mutex<Int64>

  init(node: NodeContext, directories: ServedDirectories, quorum: RaftDriver) {
    (self.node, self.directories, self.quorum) = (node, directories, quorum)
    self.generation = Mutex(directories.all.map { $0.generation.generation }.max() ?? 0)
  }

  /// Takes over the IDs that the controller has given to old copies. Call it before any log is opened.
  func recognizeOldCopies(in image: MetadataImage) {
    guard let registered = image.broker(self.node.config.nodeID)?.logDirectories else { return }
    for directory in self.directories.forPartitions {
      let id = DirectoryGeneration.idOfOldCopy(of: directory.id, incarnation: self.node.incarnationID)
      guard registered.contains(id) else { continue }
      self.directories.noteOldCopy(directory, newID: id)
      self.node.events.record(.logDirectoryReplaced(path: directory.path, isOldCopy: true, lackedRoster: directory.lackedRoster))
    }
  }

  /// Returns the generations that are durable now. Blocks.
  func advance() -> [DirectoryGeneration] {
    self.generation.withLock { generation in
      if self.node.isShuttingDown { return [] }
      generation += 1
      let (disk, log) = (self.node.environment.disk, self.quorum.machine.log)
      var voters = log.voters.voters.map { $0.key.node }.ordered()
      if log.version >= .dynamicVoters, voters != [self.node.config.nodeID] { voters = [] }
      let present = self.directories.all.map { DirectoryRoster.Entry(id: $0.id, path: $0.path, mountPoint: disk.mountPoint(of: $0.path)) }
      let entries = present + self.directories.former
      for directory in self.directories.all {
        let roster = DirectoryRoster(
          owner: directory.store.metaProperties, registeredID: directory.id, generation: generation, voters: voters, entries: entries)
        // A higher generation elsewhere would make the metadata log directory look like an old copy.
        if !self.write(roster, in: directory), directory === self.directories.metadata { break }
      }
      return self.directories.generations
    }
  }

  private func write(_ roster: DirectoryRoster, in directory: ServedDirectory) -> Bool {
    if directory.health.hasFailed { return false }
    do throws(DiskError) {
      try roster.write(in: directory.path, on: self.node.environment.disk)
      try directory.store.syncNames()
    } catch {
      self.node.events.record(.checkpointFailed(logDirectory: directory.path, cause: .disk(error)))
      return false
    }
    directory.generation = DirectoryGeneration(roster.registeredID, roster.generation)
    return true
  }
}
