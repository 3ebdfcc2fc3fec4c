import Environment
import LogCore
import Model

/// Lists the segments of a log's compacted part, where a lost one would pass for a gap that compaction has left.
///
/// Invariant: the log has deleted no listed segment, except from the front. So a write needs no sync, and may fail.
struct CompactedSegmentsFile: Sendable {
  private let directory: String
  private let store: LogDirectory
  /// The base offsets in the file, ascending.
  private var listed: [Offset] = []

  init(of partition: TopicPartition, in store: LogDirectory) { (self.directory, self.store) = (store.directory(of: partition), store) }

  private var path: String { self.directory + "/" + LogFileName.compactedSegments }

  /// Skips a line that a power loss has torn.
  mutating func read() throws(StorageError) {
    let text: String = try onDisk { () throws(DiskError) in try SmallFile.readText(self.path, on: self.store.disk) } ?? ""
    self.listed = text.split(omittingEmptySubsequences: false) { $0.isNewline }.dropLast().compactMap { Int64($0).map { Offset($0) } }
  }

  /// The offsets of the first listed segments that are missing between those in `found`, unless they are all below `start`.
  func missingOffsets(among found: [Offset], from start: Offset) -> Range<Offset>? {
    let present: Set<Offset> = Set(found)
    for base in self.listed where !present.contains(base) && base > found.first ?? base {
      if let end = found.first(where: { $0 > base }), end > start { return base..<end }
    }
    return nil
  }

  /// Makes the file list the closed segments that end by `syncedEnd`, and in which compaction may have left gaps. No replacement may be
  /// under way.
  mutating func update(_ segments: LocalSegments, syncedEnd: Offset) {
    let wholeFrom: Offset = segments.wholeFrom
    guard wholeFrom > segments.baseOffset, segments.firstFile != nil else { return }
    var bases: [Offset] = []
    for index in 1..<max(segments.activeIndex, 1) where segments[index].baseOffset < wholeFrom {
      if segments.endOffset(of: index) <= syncedEnd { bases.append(segments[index].baseOffset) }
    }
    guard bases != self.listed, !bases.isEmpty else { return }
    let text: String = bases.map { "\($0.rawValue)\n" }.joined()
    if (try? SmallFile.replace(self.path, with: Array(text.utf8), on: self.store.disk, synced: false)) != nil { self.listed = bases }
  }

  /// Somebody may remove the file, so the next `update` writes it.
  mutating func invalidate() { self.listed = [] }

  /// Removes the file for good, if it lists a segment that the log lacks. Blocks.
  mutating func remove(unlessAllAreIn segments: LocalSegments) throws(StorageError) {
    if self.listed.contains(where: { $0 > segments.baseOffset && segments.index(ofBaseOffset: $0) == nil }) { try self.removeDurably() }
  }

  /// Blocks.
  mutating func removeDurably() throws(StorageError) {
    self.invalidate()
    try onDisk { () throws(DiskError) in if try self.remove() { try self.store.disk.syncDirectory(self.directory) } }
  }

  /// The directory must be synced before a segment is deleted. Returns whether there was a file.
  func remove() throws(DiskError) -> Bool { try SmallFile.remove(self.path, on: self.store.disk) }
}
