import Environment
import LogCore
import Model

// A log that was copied only in part can lack both values of a compacted key: the one that was removed, and the one that replaced it.
extension PartitionLog {
  /// The log has gaps from its source, and has not reached the records that may have replaced them.
  public var isIncompleteCopy: Bool { self.isDownloading || self.copiedGapsEnd > self.logEndOffset }

  /// Its records in the object store may be compacted. It does not know up to where.
  public var mayHaveRemoteGaps: Bool { self.hasRemoteRecords && self.compactionMarks != nil }

  private var copiedGapsEnd: Offset { self.store.checkpoints.copiedGapsEnd(of: self.topicPartition) }

  /// As `compactedEnd`, but it does not follow the log end offset after a damaged checkpoint.
  public var notedCompactedEnd: Offset {
    min(self.compactedEnd, max(self.store.checkpoints.compactedEnd(of: self.topicPartition), self.copiedGapsEnd))
  }

  /// Comes before a download of the backup cuts the log. Blocks.
  public mutating func beginDownload() throws(StorageError) {
    guard !self.isDownloading else { return }
    try onDisk { () throws(DiskError) in
      try SmallFile.replace(self.directory + "/" + LogFileName.downloadMarker, with: [], on: self.store.disk)
      try self.store.disk.syncDirectory(self.directory)
    }
    self.isDownloading = true
  }

  /// Syncs the log first. Blocks.
  public mutating func endDownload() throws(StorageError) {
    guard self.isDownloading else { return }
    if let ticket = try self.beginFlush() {
      try onDisk { () throws(DiskError) in try ticket.run(isSynced: false) }
      _ = self.completeFlush(ticket)
    }
    try onDisk { () throws(DiskError) in
      let path: String = self.directory + "/" + LogFileName.downloadMarker
      if try self.store.disk.kind(of: path) != nil { try self.store.disk.removeFile(path) }
      try self.store.disk.syncDirectory(self.directory)
    }
    self.isDownloading = false
  }
}
