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

  /// Zero if it cannot be read, or if the segments have grown, because older ones were copied over them.
  func read(beside segments: [Segment]) -> Offset {
    guard let text = try? SmallFile.readText(self.path, on: self.disk), text.last?.isNewline == true else { return .zero }
    let numbers: [Int64] = text.dropLast().split(separator: " ").compactMap { Int64($0) }
    guard numbers.count == 2, numbers[0] > 0, Self.byteCount(of: segments, below: Offset(numbers[0])) <= numbers[1] else { return .zero }
    return Offset(numbers[0])
  }

  func write(_ end: Offset, beside segments: [Segment]) {
    let text: String = "\(end.rawValue) \(Self.byteCount(of: segments, below: end))\n"
    try? SmallFile.replace(self.path, with: Array(text.utf8), on: self.disk, synced: false)
  }

  private static func byteCount(of segments: [Segment], below end: Offset) -> Int64 {
    segments.prefix { $0.baseOffset < end }.reduce(0) { $0 + $1.byteCount }
  }

  func remove() throws(StorageError) { _ = try onDisk { () throws(DiskError) in try SmallFile.remove(self.path, on: self.disk) } }
}
