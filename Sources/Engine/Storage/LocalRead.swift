import Environment
import LogCore
import Model
import NIOCore
import Records

/// One read from a log's local segments. The parameters are those of `PartitionLog.read`, which has checked the offsets.
///
/// It returns nothing that this process has neither written nor verified. A sealed segment's frames are verified at every read, other
/// batches at their first.
struct LocalRead: Sendable {
  let offset: Offset
  /// Above `offset`, and at most `readableEnd`.
  let end: Offset
  let minOneBatch: Bool
  /// Up to where the log could be read at all.
  let readableEnd: Offset
  let epochs: LeaderEpochCache

  private var emptySlice: LogSlice { LogSlice(file: nil, position: 0, byteCount: 0, nextOffset: self.offset) }

  func slice(
    of segments: inout LocalSegments, maxBytes: Int, mayBlock: Bool, memoryByteCountMax: Int
  ) throws(StorageError) -> LogSlice {
    var index = segments.index(for: self.offset)
    while true {
      let isSealed = segments[index].sealed != nil
      if isSealed, memoryByteCountMax == 0 { return self.emptySlice }
      let maxBytes = isSealed ? min(maxBytes, memoryByteCountMax) : maxBytes
      if !mayBlock, let cold = try self.coldRead(in: index, of: &segments, maxBytes: maxBytes) {
        var slice = self.emptySlice
        slice.cold = cold
        return slice
      }
      if let slice = try self.slice(in: index, of: &segments, maxBytes: maxBytes) { return slice }
      // Compaction may have removed the records from here to the segment's end.
      index += 1
      guard index < segments.count else { return self.emptySlice }
      if self.offset < segments[index].baseOffset, self.offset >= segments.wholeFrom {
        let short = segments[index - 1]
        throw .corrupt(path: short.log.path, position: short.byteCount, reason: "gap before the next segment")
      }
      guard segments[index].baseOffset < self.end else { return self.emptySlice }
    }
  }

  /// Nil if the segment has no batch that ends at `offset` or later.
  ///
  /// - Parameter start: where the batch begins that holds `offset`, if that is known.
  private func slice(
    in index: Int, of segments: inout LocalSegments, maxBytes: Int, startingAt start: Int64? = nil
  ) throws(StorageError) -> LogSlice? {
    let segmentEnd = segments.endOffset(of: index)
    let start = if let start { start } else { try segments.position(of: self.offset, in: index) }
    guard start < segments[index].byteCount else { return nil }
    let limit = self.end >= segmentEnd ? segments[index].byteCount : try segments.position(of: self.end, in: index)
    var slice = LogSlice(file: nil, position: start, byteCount: 0, nextOffset: self.offset)
    guard limit > start else { return slice }
    var stop: Boundary
    if limit - start <= Int64(maxBytes) {
      stop = Boundary(offset: min(self.end, segmentEnd), segmentBaseOffset: segments[index].baseOffset, position: limit)
    } else {
      let cut = try segments.boundary(
        atOrBefore: start + Int64(maxBytes), from: start, limit: limit, minOneBatch: self.minOneBatch, in: index)
      guard let cut else { return slice }
      stop = cut
    }
    // Usually all frames are intact, and this is the whole check of a sealed segment.
    let memory = try segments[index].sealed?.intactPieces(at: start, count: Int(stop.position - start))
    var intactEnd = stop.position
    do throws(StorageError) {
      if memory == nil { intactEnd = try self.intactEnd(from: start, upTo: stop.position, in: index, of: &segments) }
    } catch {
      guard let next = try self.position(after: error, at: start, in: index, of: segments) else { throw error }
      return try self.slice(in: index, of: &segments, maxBytes: maxBytes, startingAt: next)
    }
    if intactEnd < stop.position {
      // The batches before the damage can still be read.
      let cut = try segments.boundary(atOrBefore: intactEnd, from: start, limit: intactEnd, minOneBatch: true, in: index)
      guard let cut else { return slice }
      stop = cut
    }
    segments.rememberRead(stop, insteadOf: self.offset)
    slice.byteCount = Int(stop.position - start)
    switch try segments[index].content() {
    case .plain(let file):
      (slice.file, slice.tail) = (file, segments[index].tail)
      segments.lentEnd = max(segments.lentEnd, stop.offset)
    case .sealed(let sealed): slice.memory = if let memory { memory } else { try sealed.pieces(at: start, count: slice.byteCount) }
    }
    slice.nextOffset = stop.offset
    return slice
  }

  // MARK: Checksums

  /// Up to where, at most `end`, the batches from `start` on are intact. Throws `.corrupt` if the first is damaged.
  private func intactEnd(
    from start: Int64, upTo end: Int64, in index: Int, of segments: inout LocalSegments
  ) throws(StorageError) -> Int64 {
    if let sealed = segments[index].sealed {
      let intactEnd = try sealed.intactEnd(from: start, upTo: end)
      // This throws with the cause.
      if intactEnd <= start { try sealed.load(start..<start + 1) }
      return intactEnd
    }
    let unchecked = min(end, segments[index].trustedFrom)
    if start >= unchecked { return end }
    let checked = segments.checkedBytes(of: index)
    if checked.end(from: start) >= unchecked { return end }
    do throws(StorageError) {
      try segments[index].check(
        from: start, upTo: unchecked, holding: self.offset, segments.expectedHeaders(of: index, epochs: self.epochs))
      return end
    } catch {
      guard error.damagedFile != nil, checked.end(from: start) > start else { throw error }
      return checked.end(from: start)
    }
  }

  /// Where `offset` is, if the damaged batch at `position` only claims to hold it. Nil: it does hold it.
  private func position(
    after damage: StorageError, at position: Int64, in index: Int, of segments: LocalSegments
  ) throws(StorageError) -> Int64? {
    guard damage.damagedFile != nil else { return nil }
    var segment = segments[index]
    var scan = SegmentScan(segment, segments.expectedHeaders(of: index, epochs: self.epochs), from: position)
    guard let next = try scan.following(), next.offset <= self.offset else { return nil }
    return try segment.position(of: self.offset, from: try segment.cursor(from: next.position), wholeFrom: Offset(.max))
  }

  // MARK: Work for a lane

  // An event loop that reads or sends bytes outside the page cache waits for the disk, and so do all its connections.

  /// Reads this close to the log's end are assumed to be cached, so that followers and consumers that keep up pay for no check.
  private static var cachedTailByteCount: Int64 { 4 << 20 }
  private static var prefetchChunkByteCount: Int { 256 << 10 }

  /// What has to be decompressed, cached or verified before the read can run without blocking; nil if nothing.
  private func coldRead(in index: Int, of segments: inout LocalSegments, maxBytes: Int) throws(StorageError) -> ColdRead? {
    guard let sealed = segments[index].sealed else {
      if let uncached = self.uncachedRead(in: index, of: &segments, maxBytes: maxBytes) { return uncached }
      return try self.uncheckedRead(in: index, of: &segments, maxBytes: maxBytes)
    }
    let known = segments.rememberedPosition(of: self.offset, in: index)
    let start = if let known { known } else { try segments.indexedPosition(before: self.offset, in: index, repairs: true) }
    // The batch may begin up to one index interval after the entry.
    let reach = start + Int64(maxBytes) + Int64(segments.config.indexIntervalBytes)
    let range = start..<min(reach, max(segments[index].byteCount, start + 1))
    return sealed.holds(range) ? nil : ColdRead { () throws(StorageError) in try sealed.load(range) }
  }

  private func uncheckedRead(in index: Int, of segments: inout LocalSegments, maxBytes: Int) throws(StorageError) -> ColdRead? {
    if segments[index].trustedFrom == 0 { return nil }
    let start = try segments.position(of: self.offset, in: index)
    let end = min(start + Int64(max(maxBytes, 1)), segments[index].byteCount, segments[index].trustedFrom)
    guard start < end, segments.checkedBytes(of: index).end(from: start) < end else { return nil }
    let (segment, expected, offset) = (segments[index], segments.expectedHeaders(of: index, epochs: self.epochs), self.offset)
    return ColdRead { () throws(StorageError) in try segment.check(from: start, upTo: end, holding: offset, expected) }
  }

  private func uncachedRead(in index: Int, of segments: inout LocalSegments, maxBytes: Int) -> ColdRead? {
    if self.isCached(in: index, of: &segments, maxBytes: maxBytes) { return nil }
    // The copy shares this, so that the checksums it verifies count for the log.
    _ = segments.checkedBytes(of: index)
    let copy = segments.copyForReading()
    let ahead = LocalRead(offset: self.offset, end: self.readableEnd, minOneBatch: true, readableEnd: self.readableEnd, epochs: self.epochs)
    return ColdRead { () throws(StorageError) in
      var segments = copy
      try ahead.prefetch(from: &segments, maxBytes: maxBytes)
    }
  }

  /// True also after an error, which the read itself reports.
  private func isCached(in index: Int, of segments: inout LocalSegments, maxBytes: Int) -> Bool {
    let byteCount = segments[index].byteCount
    let isActive = index == segments.activeIndex
    // Only what this process wrote or checked can be assumed to be cached.
    let tailStart = isActive ? max(byteCount - Self.cachedTailByteCount, segments[index].trustedFrom) : byteCount
    if tailStart == 0 { return true }
    var start: Int64 = 0
    if let known = segments.rememberedPosition(of: self.offset, in: index) {
      start = known
    } else if self.offset > segments[index].baseOffset {
      if !isActive, let file = try? segments[index].offsetIndex.slot.open(), let size = try? file.byteCount(), !file.isCached(0..<size) {
        return false
      }
      start = max(0, (try? segments.indexedPosition(before: self.offset, in: index, repairs: false)) ?? 0)
    }
    guard start < min(tailStart, byteCount) else { return true }
    // Opening a file may wait for the disk too.
    guard let file = segments[index].unsyncedFile ?? segments[index].log.fileIfOpen else { return false }
    return file.isCached(start..<start + min(Int64(max(maxBytes, 1)), byteCount - start))
  }

  private func prefetch(from segments: inout LocalSegments, maxBytes: Int) throws(StorageError) {
    let slice = try self.slice(of: &segments, maxBytes: maxBytes, mayBlock: true, memoryByteCountMax: .max)
    guard let file = slice.file else { return }
    for done in stride(from: 0, to: slice.byteCount, by: Self.prefetchChunkByteCount) {
      let count = min(Self.prefetchChunkByteCount, slice.byteCount - done)
      _ = try onDisk { () throws(DiskError) in try SmallFile.bytes(of: file, at: slice.position + Int64(done), count: count) }
    }
  }
}
