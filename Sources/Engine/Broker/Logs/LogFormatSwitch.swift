import Environment
import Metadata
import Storage
import Synchronization

/// Keeps the log directories readable by Kafka while the cluster is adopted, and ends that when it is finalized.
final class LogFormatSwitch: Sendable {
  private let node: NodeContext
  private let directories: ServedDirectories
  /// The state that the directories have on disk; nil until the first image, and after a failure. Held while they are changed.
  private let isAdopted: Mutex<Bool?> = Mutex(nil)

  init(node: NodeContext, directories: ServedDirectories) { (self.node, self.directories) = (node, directories) }

  /// Blocks if the state has changed. The next image retries after a failure.
  func apply(_ image: MetadataImage) {
    guard image.metadataVersion > 0 else { return }
    if image.hasKafkaOrigin { for directory in self.directories.all { directory.store.noteKafkaOrigin() } }
    self.isAdopted.withLock { isAdopted in
      if isAdopted == image.isAdopted { return }
      isAdopted = image.isAdopted
      let markers = MigrationMarkers(metadataLogDirectory: self.directories.metadata.path, on: self.node.environment.disk)
      for directory in self.directories.all where !directory.health.hasFailed {
        do throws(DiskError) {
          if image.isAdopted {
            directory.store.keepKafkaFormat(!self.node.environment.makes(.leavesKafkaFormat))
            try markers.markAdopted(directory.path, newToken: self.node.randomID())
          } else if directory.store.format.keepsKafkaFormat {
            try markers.markFinalized(directory.path)
            directory.store.keepKafkaFormat(false)
          }
        } catch {
          isAdopted = nil
          self.node.events.record(.backgroundWorkFailed(what: "storing the migration state in \(directory.path)", cause: .disk(error)))
        }
      }
    }
  }
}
