import Environment
import LogCore
import Model

/// Says that a download of the backup has cut the log. The log is partial until it reaches `endOffset`, or follows a later leader.
struct DownloadMarker: Sendable {
  let endOffset: Offset
  /// The leader epoch in which the download began.
  let epoch: LeaderEpoch

  var text: String { "\(self.endOffset.rawValue) \(self.epoch.rawValue)\n" }

  init(endOffset: Offset, epoch: LeaderEpoch) { (self.endOffset, self.epoch) = (endOffset, epoch) }

  /// A damaged file stands for a download that nothing but its own end completes.
  init(text: String) {
    let numbers: [Int64] = text.split(whereSeparator: \.isWhitespace).compactMap { Int64($0) }
    self.endOffset = numbers.count == 2 ? Offset(numbers[0]) : .max
    self.epoch = LeaderEpoch(numbers.count == 2 ? Int32(clamping: numbers[1]) : .max)
  }
}

extension PartitionLog {
  /// Records that this log had are now only in the backup. It must not lead before it has downloaded them.
  public var isPartial: Bool {
    guard let marker = self.download, self.logEndOffset < marker.endOffset else { return false }
    return self.leaderEpochs.epoch(at: self.logEndOffset + -1) ?? .unknown < marker.epoch
  }

  /// Comes before a download cuts the log. Blocks.
  public mutating func beginDownload(upTo end: Offset, in epoch: LeaderEpoch) throws(StorageError) {
    let marker: DownloadMarker = DownloadMarker(endOffset: end, epoch: epoch)
    try onDisk { () throws(DiskError) in
      try SmallFile.replace(self.directory + "/" + LogFileName.downloadMarker, with: marker.text, on: self.store.disk)
      try self.store.disk.syncDirectory(self.directory)
    }
    self.download = marker
  }

  /// Syncs the log first. Blocks.
  public mutating func endDownload() throws(StorageError) {
    guard self.download != nil else { return }
    if let ticket = try self.beginFlush() {
      try onDisk { () throws(DiskError) in try ticket.run(isSynced: false) }
      _ = self.completeFlush(ticket)
    }
    try onDisk { () throws(DiskError) in
      let path: String = self.directory + "/" + LogFileName.downloadMarker
      if try self.store.disk.kind(of: path) != nil { try self.store.disk.removeFile(path) }
      try self.store.disk.syncDirectory(self.directory)
    }
    self.download = nil
  }
}
