import Environment
import LogCore
import Model
import Synchronization

/// Writes `.apus_synced`. Its version tells the next start whether the last broker maintained the write-ahead log.
final class SyncedMarker: Sendable {
  private let disk: any DiskPort
  private let names: DirectoryNames
  /// Whether this process has written the file durably. Held while it is written.
  private let isWritten = Mutex(false)
  private var path: String { self.names.path + "/" + LogDirectoryFile.synced }

  init(disk: any DiskPort, names: DirectoryNames) { (self.disk, self.names) = (disk, names) }

  func write(_ epoch: BrokerEpoch) throws(DiskError) {
    try self.isWritten.withLock { isWritten throws(DiskError) in try self.write(epoch, &isWritten) }
  }

  /// Rewrites an earlier process's file with the same epoch. An old version would make the next start discard the write-ahead log.
  func upgrade() throws(DiskError) {
    try self.isWritten.withLock { isWritten throws(DiskError) in
      guard !isWritten, let text = try SmallFile.readText(self.path, on: self.disk) else { return }
      try self.write(LogDirectoryFile.brokerEpoch(of: text) ?? .unknown, &isWritten)
    }
  }

  private func write(_ epoch: BrokerEpoch, _ isWritten: inout Bool) throws(DiskError) {
    try SmallFile.replace(self.path, with: LogDirectoryFile.text(writeAheadEpoch: epoch), on: self.disk)
    try self.names.sync()
    isWritten = true
  }
}
