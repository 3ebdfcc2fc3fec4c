import ConfigCore
import Environment
import LogCore
import Model
import Storage
import Synchronization

/// Deletes logs: renames them at once, and removes the files when no reader can need them.
final class LogRemover: Sendable {
  private let node: NodeContext
  private let directories: ServedDirectories
  private let background: BackgroundWork
  /// Logs that were renamed since the last `completeDeletions`.
  private let renamed: Mutex<[(name: TopicPartition, home: ServedDirectory, removal: DirectoryRemoval)]> = Mutex([])

  init(node: NodeContext, directories: ServedDirectories, background: BackgroundWork) {
    self.node = node
    self.directories = directories
    self.background = background
  }

  /// Renames the partition's directory. `completeDeletions` has to follow, as after `deleteUnopened`.
  func delete(_ partition: Partition, telling code: ErrorCode = .unknownTopicOrPartition) {
    self.delete(partition.topicPartition, partition.topicID) { () throws(StorageError) in
      try partition.delete(id: self.node.randomID(), telling: code)
    }
  }

  /// Deletes a partition whose log could not be opened, if what lies there is the topic's.
  func deleteUnopened(_ name: TopicPartition, _ topicID: KafkaUUID, _ config: TopicConfig) {
    let store = self.directories.home(of: name).store
    self.delete(name, topicID) { () throws(StorageError) in
      do throws(DiskError) {
        if try self.node.environment.disk.kind(of: store.directory(of: name)) == nil { return nil }
      } catch {
        throw .disk(error)
      }
      if let stored = try store.topicID(of: name), stored != topicID { return nil }
      let removal = store.removal(of: name, id: self.node.randomID(), delay: config.fileDeleteDelay)
      try removal.mark(writesCheckpoints: false)
      return removal
    }
  }

  private func delete(
    _ name: TopicPartition, _ topicID: KafkaUUID, _ mark: () throws(StorageError) -> DirectoryRemoval?
  ) {
    let home = self.directories.home(of: name)
    do throws(StorageError) {
      let removal = try mark()
      self.directories.forget(name)
      guard let removal else { return }
      home.noteRename()
      home.leftovers.add(removal.path)
      self.node.events.record(.partitionDeleted(name, topicID: topicID))
      self.renamed.withLock { $0.append((name, home, removal)) }
    } catch {
      // A directory that belongs to no topic is set aside by the next start, or when one of this name is made. A replica that comes
      // back goes on with it where it is: anywhere else it would have to wait for the rename that has just failed.
      if home.health.hasFailed { self.directories.forget(name) }
      self.node.events.record(.backgroundWorkFailed(what: "deleting \(name)", cause: error))
    }
  }

  /// Makes the renames durable, with one sync for each log directory, and schedules the removals.
  ///
  /// The checkpoint files list every partition, so a deletion leaves them to their next periodic write, or at the latest to its removal.
  func completeDeletions() {
    let renamed = self.renamed.withLock { exchange(&$0, with: []) }
    for directory in self.directories.forPartitions {
      let own = renamed.filter { $0.home === directory }
      guard let name = own.first?.name else { continue }
      let mayDefer = own.allSatisfy { $0.removal.mayDeferCheckpoints }
      self.background.soon {
        do throws(DiskError) { try directory.syncRenames() } catch {
          self.node.events.record(.backgroundWorkFailed(what: "deleting \(name)", cause: .disk(error)))
        }
        if mayDefer { return }
        self.removeCheckpoints(of: name.description) { () throws(StorageError) in try directory.store.writeCheckpoints() }
      }
    }
    for log in renamed { self.remove(log.removal) }
  }

  private func removeCheckpoints(of name: String, _ write: () throws(StorageError) -> Void) {
    do throws(StorageError) { try write() } catch {
      self.node.events.record(.backgroundWorkFailed(what: "removing the checkpoints of \(name)", cause: error))
    }
  }

  /// Deletes the renamed files of removed segments when no reader can need them any more.
  func remove(_ removal: SegmentRemoval) {
    self.background.after(removal.delay) {
      do throws(DiskError) { try removal.remove() } catch {
        self.node.events.record(.backgroundWorkFailed(what: "removing old segments", cause: .disk(error)))
      }
    }
  }

  /// Removes directories of deleted partitions after their delay.
  func remove(_ removal: DirectoryRemoval) {
    self.background.after(removal.delay) {
      self.removeCheckpoints(of: removal.path) { () throws(StorageError) in try removal.writeCheckpoints() }
      self.reportLink(removal.path)
      for directory in self.directories.forPartitions { directory.leftovers.remove(removal.path) }
      do throws(DiskError) { try removal.run() } catch {
        self.node.events.record(.backgroundWorkFailed(what: "removing \(removal.path)", cause: .disk(error)))
      }
    }
  }

  /// A removal does not follow symbolic links, so it frees no space behind one.
  private func reportLink(_ path: String) {
    guard case .link(let target)? = try? self.node.environment.disk.placement(of: path) else { return }
    self.node.events.record(.storageNotice(.linkTargetKept(path: path, target: target)))
  }

  /// Drops the checkpoints of logs that an earlier process deleted. Without the renamed directories, which `removeLeftovers` removes next,
  /// they would look like those of lost logs.
  func forgetDeleted(_ listing: LogDirectory.Listing, in directory: ServedDirectory, except lost: [TopicPartition]) {
    if listing.deleted.isEmpty { return }
    let present = Set(listing.partitions + lost)
    let names = listing.deleted.compactMap { LogFileName.partition(ofDeletedDirectory: $0) }.filter { !present.contains($0) }
    for name in names { directory.store.forgetCheckpoints(of: name) }
    self.background.soon {
      self.removeCheckpoints(of: "deleted partitions in \(directory.path)") { () throws(StorageError) in
        for name in names { try directory.store.writeCheckpoints(ifListing: name) }
      }
    }
  }

  /// Directories of deleted partitions that an earlier process did not get to remove.
  func removeLeftovers(_ paths: [String]) {
    for path in paths {
      for directory in self.directories.forPartitions { directory.leftovers.remove(path) }
      self.background.soon {
        self.reportLink(path)
        do throws(DiskError) { try self.node.environment.disk.removeTree(path) } catch {
          self.node.events.record(.backgroundWorkFailed(what: "removing \(path)", cause: .disk(error)))
        }
      }
    }
  }
}
