import Environment
import LogCore

/// The replacement of segments that is under way in a log. There is at most one, and it lasts until its marker file is gone.
struct PendingReplacement: Sendable {
  private var markerPath: String?

  var isUnderWay: Bool { self.markerPath != nil }
  func isUnderWay(markerPath: String) -> Bool { self.markerPath == markerPath }

  /// Returns false if another one is under way.
  mutating func begin(markerPath: String) -> Bool {
    guard self.markerPath == nil else { return false }
    self.markerPath = markerPath
    return true
  }

  mutating func end() { self.markerPath = nil }

  /// Removes the marker before a truncation, so that the replacement cannot bring back what is cut off. The caller has closed `gate`, so
  /// no commit follows. Blocks.
  mutating func revoke(in directory: String, of store: LogDirectory, gate: SnapshotGate) throws(StorageError) {
    guard let marker = self.markerPath else { return }
    try onDisk { () throws(DiskError) in
      // First make durable whatever of it is in place.
      try gate.syncing { () throws(DiskError) in try store.syncDirectory(directory) }
      if let swap = LogFileName.parse(String(marker.dropFirst(directory.count + 1).dropLast(SwapRecovery.suffix.count))) {
        try SwapFiles(directory: directory, disk: store.disk, gate: gate).revoke(swap.offset)
      }
      try SegmentReplacement.remove(marker, store.disk)
      try gate.syncing { () throws(DiskError) in try store.syncDirectory(directory) }
    }
    self.markerPath = nil
  }
}
