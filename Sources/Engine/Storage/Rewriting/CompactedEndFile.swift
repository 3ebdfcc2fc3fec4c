import Environment
import LogCore
import Model

/// Says how far the segments beside it are compacted. The cleaner's checkpoint cannot, once an old copy of a partition's directory is put
/// back: tombstones would expire while the values before them stay.
///
/// A missing or lower offset only repeats a compaction. So a write needs no sync, and may fail.
struct CompactedEndFile: Sendable {
  private let path: String
  private let disk: any DiskPort

  init(of partition: TopicPartition, in store: LogDirectory) {
    (self.path, self.disk) = (store.directory(of: partition) + "/" + LogFileName.compactedEnd, store.disk)
  }

  /// Zero if it cannot be read.
  func read() -> Offset {
    guard let text = try? SmallFile.readText(self.path, on: self.disk), text.last?.isNewline == true else { return .zero }
    return Offset(max(0, Int64(text.dropLast()) ?? 0))
  }

  func write(_ end: Offset) { try? SmallFile.replace(self.path, with: Array("\(end.rawValue)\n".utf8), on: self.disk, synced: false) }

  func remove() throws(StorageError) { _ = try onDisk { () throws(DiskError) in try SmallFile.remove(self.path, on: self.disk) } }
}
