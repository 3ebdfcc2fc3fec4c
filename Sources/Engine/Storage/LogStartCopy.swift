import Environment
import LogCore
import Model

/// A second copy of `log-start-offset-checkpoint`, used if that file is missing or corrupt. Nothing in a log shows a deletion that ends
/// within a segment, so those records would return.
///
/// Invariant: a log is cut below its start, or created again, only once the copy has no higher offset for it. All methods block.
struct LogStartCopy: Sendable {
  let path: String
  private let names: DirectoryNames
  private let disk: any DiskPort

  init(in names: DirectoryNames, on disk: any DiskPort) {
    self.path = names.path + "/" + LogDirectoryFile.logStartCopy
    self.names = names
    self.disk = disk
  }

  /// Nil if it is missing or corrupt.
  ///
  /// - Parameter isCurrent: false if Kafka or an earlier release may have run here. They do not update the copy, so it is removed.
  func read(isCurrent: Bool) throws(DiskError) -> [TopicPartition: Offset]? {
    if isCurrent { return try SmallFile.readText(self.path, on: self.disk).flatMap(CheckpointText.offsets) }
    if try SmallFile.remove(self.path, on: self.disk) { try self.names.sync() }
    return nil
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
