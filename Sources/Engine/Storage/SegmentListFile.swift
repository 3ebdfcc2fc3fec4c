import Base
import Environment
import LogCore
import Model

/// Lists the files of a log whose loss nothing else shows in time. A missing segment would pass for a gap that compaction has left, or for
/// the end of the previous one. A missing transaction index would mean that nothing was aborted.
///
/// Invariant: the log has neither emptied a listed segment, nor deleted one except from the front. So a write needs no sync, and may fail.
struct SegmentListFile: Sendable {
  private struct Entry: Hashable {
    let baseOffset: Offset
    let kind: LogFileName.Kind
  }

  private let directory: String
  private let store: LogDirectory
  private var written: Set<Entry> = []
  /// Of the file, if lines can be appended to it.
  private var byteCount: Int64?

  init(of partition: TopicPartition, in store: LogDirectory) { (self.directory, self.store) = (store.directory(of: partition), store) }

  private var path: String { self.directory + "/" + LogFileName.segmentList }

  /// Skips the lines that a power loss has torn.
  mutating func read() throws(StorageError) {
    let text: String = try onDisk { () throws(DiskError) in try SmallFile.readText(self.path, on: self.store.disk) } ?? ""
    for line in text.split(whereSeparator: { $0.isNewline }) {
      if let (offset, kind) = LogFileName.parse(String(line)) { self.written.insert(Entry(baseOffset: offset, kind: kind)) }
    }
    if text.last?.isNewline == true { self.byteCount = Int64(text.utf8.count) }
  }

  /// The base offsets, ascending.
  func listed(_ kind: LogFileName.Kind) -> [Offset] { self.written.filter { $0.kind == kind }.map { $0.baseOffset }.ordered() }

  /// The offsets of the first closed segment that is missing or was emptied, unless they are all below `start`. Segments from `syncedEnd`
  /// on may not have been durable.
  func missingOffsets(in segments: LocalSegments, from start: Offset, syncedEnd: Offset) -> Range<Offset>? {
    guard segments.count > 1 else { return nil }
    for base in self.listed(.log) where base >= segments.baseOffset && base < min(syncedEnd, segments.active.baseOffset) {
      let end: Offset = segments.endOffset(of: segments.index(for: base))
      if !Self.has(base, in: segments), end > start { return base..<end }
    }
    return nil
  }

  private static func has(_ baseOffset: Offset, in segments: LocalSegments) -> Bool {
    segments.index(ofBaseOffset: baseOffset).map { segments[$0].byteCount > 0 } ?? false
  }

  /// Adds the segments that begin below `syncedEnd`. No replacement may be under way.
  mutating func update(_ segments: LocalSegments, syncedEnd: Offset) {
    var entries: [Entry] = []
    for index in 0..<segments.count where segments[index].baseOffset < syncedEnd {
      let base: Offset = segments[index].baseOffset
      if segments[index].byteCount > 0, segments.count > 1 { entries.append(Entry(baseOffset: base, kind: .log)) }
      if segments[index].transactionIndex.mayHaveWrittenEntries { entries.append(Entry(baseOffset: base, kind: .transactionIndex)) }
    }
    guard !self.written.isSuperset(of: entries), segments.firstFile != nil else { return }
    // Retention leaves its lines behind.
    if self.byteCount == nil || self.written.count > 2 * entries.count + 64 { self.invalidate() }
    do throws(DiskError) { try self.append(entries.filter { !self.written.contains($0) }) } catch { self.invalidate() }
  }

  private mutating func append(_ entries: [Entry]) throws(DiskError) {
    let bytes: [UInt8] = Array(entries.map { LogFileName.name($0.baseOffset, $0.kind) + "\n" }.joined().utf8)
    if self.byteCount == nil { _ = try self.remove() }
    try SmallFile.write(bytes, to: self.store.disk.open(self.path, .create), at: self.byteCount ?? 0)
    self.byteCount = (self.byteCount ?? 0) + Int64(bytes.count)
    self.written.formUnion(entries)
  }

  /// Somebody may remove the file, so the next `update` starts another.
  mutating func invalidate() { (self.written, self.byteCount) = ([], nil) }

  /// Removes the file for good, if it lists a segment that the log lacks. Blocks.
  mutating func remove(unlessAllAreIn segments: LocalSegments) throws(StorageError) {
    let isOutdated: Bool = self.listed(.log).contains { $0 >= segments.baseOffset && !Self.has($0, in: segments) }
    if isOutdated { try self.removeDurably() }
  }

  /// Blocks.
  mutating func removeDurably() throws(StorageError) {
    self.invalidate()
    try onDisk { () throws(DiskError) in if try self.remove() { try self.store.disk.syncDirectory(self.directory) } }
  }

  /// The directory must be synced before a segment is deleted. Returns whether there was a file.
  func remove() throws(DiskError) -> Bool { try SmallFile.remove(self.path, on: self.store.disk) }
}

extension PartitionLog {
  mutating func listSegments(syncedEnd: Offset) {
    if self.state == .online, !self.replacement.isUnderWay { self.segmentList.update(self.segments, syncedEnd: syncedEnd) }
  }

  /// For a log that is being opened. Blocks.
  mutating func rebuildLostTransactionIndexes() throws(StorageError) {
    var isRebuilt: Bool = false
    for base in self.segmentList.listed(.transactionIndex) {
      guard let index = self.segments.index(ofBaseOffset: base) else { continue }
      if self.segments[index].transactionIndex.mayHaveWrittenEntries { continue }
      try self.rebuildTransactionIndex(ofSegment: base, reason: "the file is missing or empty")
      isRebuilt = true
    }
    // A truncation may have emptied one, whose line would stay.
    if isRebuilt { try self.segmentList.removeDurably() }
  }

  /// Replaces a segment's transaction index by what its markers say. Blocks.
  mutating func rebuildTransactionIndex(ofSegment baseOffset: Offset, reason: String) throws(StorageError) {
    guard let index = self.segments.index(ofBaseOffset: baseOffset) else { return }
    let transactions: [AbortedTransaction] = try self.producers.markedTransactions(of: index, in: &self.segments)
    try self.segments.replaceTransactionIndex(of: index, with: transactions, reason: reason)
  }
}
