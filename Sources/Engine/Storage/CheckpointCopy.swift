import Environment
import LogCore
import Model

/// A second copy of a checkpoint file that the logs cannot rebuild, used if that file is missing or corrupt. Nothing in a log shows a
/// deletion that ends within a segment, or that tombstones were removed, so deleted records would return.
///
/// Invariant: a write of the checkpoint is complete only once the copy is the same, or gone. All methods block.
struct CheckpointCopy: Sendable {
  private let path: String
  private let names: DirectoryNames
  private let disk: any DiskPort

  init(named name: String, in names: DirectoryNames, on disk: any DiskPort) {
    self.path = names.path + "/" + name
    self.names = names
    self.disk = disk
  }

  /// Nil if it is missing or corrupt.
  ///
  /// - Parameter isCurrent: false if an earlier release has run here. It does not update the copy, so that is removed.
  func read(isCurrent: Bool) throws(StorageError) -> [TopicPartition: Offset]? {
    try onDisk { () throws(DiskError) -> [TopicPartition: Offset]? in
      if isCurrent { return try SmallFile.readText(self.path, on: self.disk).flatMap(CheckpointText.offsets) }
      if try SmallFile.remove(self.path, on: self.disk) { try self.names.sync() }
      return nil
    }
  }

  /// Durable once the directory is synced. A full disk goes without a copy, because deleting records is how it gets space.
  func write(_ offsets: [TopicPartition: Offset]) throws(DiskError) {
    do throws(DiskError) {
      if !offsets.isEmpty { return try SmallFile.replace(self.path, with: CheckpointText.text(of: offsets), on: self.disk) }
    } catch {
      guard error.kind == .noSpace else { throw error }
    }
    _ = try SmallFile.remove(self.path, on: self.disk)
  }
}
