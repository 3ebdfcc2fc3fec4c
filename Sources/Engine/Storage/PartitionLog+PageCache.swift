import Environment
import LogCore
import Model

// An event loop that reads or sends bytes outside the page cache waits for the disk, and so do all its connections.
extension PartitionLog {
  /// Reads this close to the log's end are assumed to be cached, so that followers and consumers that keep up pay for no check.
  private static var cachedTailByteCount: Int64 { 4 << 20 }
  private static var prefetchChunkByteCount: Int { 256 << 10 }

  /// What has to be loaded into the page cache to read from `offset` in a segment that is not sealed. Nil if nothing.
  mutating func uncachedRead(from offset: Offset, maxBytes: Int, in index: Int) -> ColdRead? {
    if self.isCached(from: offset, maxBytes: maxBytes, in: index) { return nil }
    // The copy shares this, so that the checksums it verifies count for the log.
    _ = self.segments[index].checkedBytes()
    let copy = self.copyForReading()
    return ColdRead { () throws(StorageError) in
      var log = copy
      try log.prefetch(from: offset, maxBytes: maxBytes)
    }
  }

  /// True also after an error, which the read itself reports.
  private mutating func isCached(from offset: Offset, maxBytes: Int, in index: Int) -> Bool {
    let byteCount = self.segments[index].byteCount
    let isActive = index == self.activeIndex
    // Only what this process wrote or checked can be assumed to be cached.
    let tailStart = isActive ? max(byteCount - Self.cachedTailByteCount, self.segments[index].trustedFrom) : byteCount
    if tailStart == 0 { return true }
    var start: Int64 = 0
    if let known = self.boundaries[offset], known.segmentBaseOffset == self.segments[index].baseOffset {
      start = known.position
    } else if offset > self.segments[index].baseOffset {
      if !isActive, let file = try? self.segments[index].offsetIndex.slot.open(), let size = try? file.byteCount(), !file.isCached(0..<size)
      {
        return false
      }
      start = max(0, (try? self.segments[index].offsetIndex.last { $0.offset <= offset })?.position ?? 0)
    }
    guard start < min(tailStart, byteCount) else { return true }
    // Opening a file may wait for the disk too.
    guard let file = self.segments[index].unsyncedFile ?? self.segments[index].log.fileIfOpen else { return false }
    return file.isCached(start..<start + min(Int64(max(maxBytes, 1)), byteCount - start))
  }

  private mutating func prefetch(from offset: Offset, maxBytes: Int) throws(StorageError) {
    let slice = try self.read(from: offset, maxBytes: maxBytes, upTo: self.logEndOffset, minOneBatch: true)
    guard let file = slice.file else { return }
    for done in stride(from: 0, to: slice.byteCount, by: Self.prefetchChunkByteCount) {
      let count = min(Self.prefetchChunkByteCount, slice.byteCount - done)
      _ = try onDisk { () throws(DiskError) in try SmallFile.bytes(of: file, at: slice.position + Int64(done), count: count) }
    }
  }
}
