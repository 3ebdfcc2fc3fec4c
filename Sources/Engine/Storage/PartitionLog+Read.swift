import Environment
import LogCore
import Model
import NIOCore
import Records

/// What has to be read and decompressed before something can be read without waiting.
public struct ColdRead: Sendable {
  /// Blocks, without the lock of the log's owner.
  public let load: @Sendable () throws(StorageError) -> Void
}

/// A run of whole batches in one segment: to be sent from its file, or read into memory, where those of a sealed segment are.
///
/// The file stays open as long as the slice lives, also when its segment is deleted meanwhile.
public struct LogSlice<File: DiskFile>: Sendable {
  /// Nil if the slice is empty.
  public var file: File?
  /// The first byte of the slice in the file.
  public var position: Int64
  public var byteCount: Int
  /// The offset after the last batch of the slice: where to read on. The requested offset if the slice is empty.
  public var nextOffset: Offset
  /// The slice itself, if it comes from a sealed segment.
  public var memory: ByteBuffer?
  /// There is something, but it would have to be waited for.
  public var cold: ColdRead?

  public var isEmpty: Bool { self.byteCount == 0 }

  /// Reads the slice's bytes into memory.
  public func bytes() throws(DiskError) -> [UInt8] {
    if let memory { return Array(memory.readableBytesView) }
    guard let file = self.file else { return [] }
    return try SmallFile.bytes(of: file, at: self.position, count: self.byteCount)
  }
}

extension PartitionLog {
  /// The whole batches from the one that holds `offset` on, up to `maxBytes`, below `end`, within one segment.
  ///
  /// - Parameters:
  ///   - end: exclusive: the high watermark, the last stable offset or the log's end. A batch that reaches beyond is left out.
  ///   - minOneBatch: returns the first batch whole even if it is larger than `maxBytes` (KIP-74). Otherwise the slice is empty then.
  ///   - memoryByteCountMax: lowers `maxBytes` for a sealed segment, whose slice is held in memory. With 0 that slice is empty.
  ///   - isPatient: may read and decompress what lies in a sealed segment. Otherwise the slice is empty then, and `cold`.
  ///
  /// The first batch may begin before `offset`. An empty slice: nothing is there yet. Throws `.offsetOutOfRange` unless
  /// `logStartOffset <= offset <= logEndOffset`.
  public mutating func read(
    from offset: Offset, maxBytes: Int, upTo end: Offset, minOneBatch: Bool, isPatient: Bool = true, memoryByteCountMax: Int = .max
  ) throws(StorageError) -> LogSlice<Disk.File> {
    guard offset >= self.logStartOffset, offset <= self.logEndOffset else {
      throw .offsetOutOfRange(requested: offset, logStartOffset: self.logStartOffset, logEndOffset: self.logEndOffset)
    }
    var end = min(end, self.logEndOffset)
    switch self.state {
    case .online: break
    case .deleted: throw .notFound(path: self.directory)
    case .offline(let reason):
      // After a failed sync only what was synced before is what it seems to be.
      guard offset < self.flushedOffset else { throw .offline(path: self.directory, reason: reason) }
      end = min(end, self.flushedOffset)
    }
    guard offset < end, maxBytes > 0 || minOneBatch else {
      return LogSlice(file: nil, position: 0, byteCount: 0, nextOffset: offset)
    }
    var index = self.segmentIndex(for: offset)
    while true {
      let isSealed = self.segments[index].sealed != nil
      if isSealed, memoryByteCountMax == 0 { return LogSlice(file: nil, position: 0, byteCount: 0, nextOffset: offset) }
      let maxBytes = isSealed ? min(maxBytes, memoryByteCountMax) : maxBytes
      if !isPatient, let cold = try self.coldRead(from: offset, maxBytes: maxBytes, in: index) {
        var slice = LogSlice<Disk.File>(file: nil, position: 0, byteCount: 0, nextOffset: offset)
        slice.cold = cold
        return slice
      }
      if let slice = try self.read(from: offset, maxBytes: maxBytes, upTo: end, minOneBatch: minOneBatch, segment: index) { return slice }
      // Compaction may have removed the records from here to the segment's end: the next one goes on.
      index += 1
      guard index < self.segments.count, self.segments[index].baseOffset < end else {
        return LogSlice(file: nil, position: 0, byteCount: 0, nextOffset: offset)
      }
      if offset < self.segments[index].baseOffset, offset >= self.store.checkpoints.wholeFrom(self.topicPartition) {
        let short = self.segments[index - 1]
        throw .corrupt(path: short.log.path, position: short.byteCount, reason: "gap before the next segment")
      }
    }
  }

  /// What is missing in memory of a sealed segment to read from `offset` on, or of another is not cached or checked yet; nil if nothing.
  private mutating func coldRead(from offset: Offset, maxBytes: Int, in index: Int) throws(StorageError) -> ColdRead? {
    guard let sealed = self.segments[index].sealed else {
      if let uncached = self.uncachedRead(from: offset, maxBytes: maxBytes, in: index) { return uncached }
      return try self.uncheckedRead(from: offset, maxBytes: maxBytes, in: index)
    }
    let start: Int64
    if let known = self.boundaries[offset], known.segmentBaseOffset == self.segments[index].baseOffset {
      start = known.position
    } else {
      start = try self.withIndexes(of: index) { segment throws(StorageError) in
        try segment.offsetIndex.last { $0.offset <= offset }?.position ?? 0
      }
    }
    // Behind the entry comes the batch, and what is read ends where another batch does.
    let range = start..<min(start + Int64(maxBytes) + Int64(self.config.indexIntervalBytes), max(self.segments[index].byteCount, start + 1))
    return sealed.holds(range) ? nil : ColdRead { () throws(StorageError) in try sealed.load(range) }
  }

  /// Nil if the segment has no batch that ends at `offset` or later.
  ///
  /// - Parameter start: where the batch begins that holds `offset`, if that is known.
  private mutating func read(
    from offset: Offset, maxBytes: Int, upTo end: Offset, minOneBatch: Bool, segment index: Int, startingAt start: Int64? = nil
  ) throws(StorageError) -> LogSlice<Disk.File>? {
    let baseOffset = self.segments[index].baseOffset
    let segmentEnd = index == self.activeIndex ? self.logEndOffset : self.segments[index + 1].baseOffset
    let start = if let start { start } else { try self.position(of: offset, in: index) }
    guard start < self.segments[index].byteCount else { return nil }
    let limit = end >= segmentEnd ? self.segments[index].byteCount : try self.position(of: end, in: index)
    var slice = LogSlice<Disk.File>(file: nil, position: start, byteCount: 0, nextOffset: offset)
    guard limit > start else { return slice }
    var stop: Boundary
    if limit - start <= Int64(maxBytes) {
      stop = Boundary(offset: min(end, segmentEnd), segmentBaseOffset: baseOffset, position: limit)
    } else {
      let cut = try self.boundary(atOrBefore: start + Int64(maxBytes), from: start, limit: limit, minOneBatch: minOneBatch, in: index)
      guard let cut else { return slice }
      stop = cut
    }
    // A frame is checked whenever it is read: most of the time that is all there is to do.
    let memory = try self.segments[index].sealed?.intactBytes(at: start, count: Int(stop.position - start))
    var intactEnd = stop.position
    do throws(StorageError) {
      if memory == nil { intactEnd = try self.intactEnd(from: start, upTo: stop.position, holding: offset, in: index) }
    } catch {
      guard let next = try self.position(of: offset, behind: error, at: start, in: index) else { throw error }
      return try self.read(from: offset, maxBytes: maxBytes, upTo: end, minOneBatch: minOneBatch, segment: index, startingAt: next)
    }
    if intactEnd < stop.position {
      // What lies in front of something damaged can be read all the same.
      let cut = try self.boundary(atOrBefore: intactEnd, from: start, limit: intactEnd, minOneBatch: true, in: index)
      guard let cut else { return slice }
      stop = cut
    }
    self.boundaries.rememberRead(stop, insteadOf: offset)
    slice.byteCount = Int(stop.position - start)
    switch try self.segments[index].content() {
    case .plain(let file): slice.file = file
    case .sealed(let sealed): slice.memory = if let memory { memory } else { try sealed.bytes(at: start, count: slice.byteCount) }
    }
    slice.nextOffset = stop.offset
    return slice
  }

  /// Where the batch that holds `offset` begins in a segment, or the first one after it. The segment's end if there is none.
  mutating func position(of offset: Offset, in index: Int) throws(StorageError) -> Int64 {
    let baseOffset = self.segments[index].baseOffset
    if offset <= baseOffset { return 0 }
    if index == self.activeIndex, offset >= self.logEndOffset { return self.segments[index].byteCount }
    if let known = self.boundaries[offset], known.segmentBaseOffset == baseOffset { return known.position }
    let (checkpoints, partition) = (self.store.checkpoints, self.topicPartition)
    return try self.withIndexes(of: index) { segment throws(StorageError) in
      let cursor = try segment.cursor(atLast: { $0.offset <= offset })
      return try segment.position(of: offset, from: cursor, wholeFrom: checkpoints.wholeFrom(partition))
    }
  }

  /// The last batch boundary at or before `target`, which lies between `start` (a boundary) and `limit`. If the first batch goes
  /// beyond `target`: its end with `minOneBatch`, otherwise nil.
  private mutating func boundary(
    atOrBefore target: Int64, from start: Int64, limit: Int64, minOneBatch: Bool, in index: Int
  ) throws(StorageError) -> Boundary? {
    try self.withIndexes(of: index) { segment throws(StorageError) in
      var cursor = try segment.cursor(atLast: { $0.position <= target && $0.position < limit }, upTo: limit)
      if cursor.position < start { cursor = try segment.cursor(from: start, to: limit) }
      let origin = cursor.position
      var last: BatchHeader?
      do throws(StorageError) {
        while let header = try cursor.peek(), cursor.position + Int64(header.totalByteCount) <= target {
          last = header
          _ = try cursor.next()
        }
      } catch {
        // What lies in front of something damaged can be read.
        guard error.damage != nil, last != nil else { throw error }
      }
      if let last { return Boundary(offset: last.nextOffset, segmentBaseOffset: segment.baseOffset, position: cursor.position) }
      // The batch at `origin` itself goes beyond the target, so `origin` is the boundary, if it is not where we start.
      guard let first = try cursor.next() else { return nil }
      if origin > start { return Boundary(offset: first.baseOffset, segmentBaseOffset: segment.baseOffset, position: origin) }
      guard minOneBatch else { return nil }
      return Boundary(offset: first.nextOffset, segmentBaseOffset: segment.baseOffset, position: cursor.position)
    }
  }

  /// Runs a look-up. If it finds an index file missing or wrong, the segment's indexes are made anew and it is run again. Not where it is
  /// the log that is damaged.
  mutating func withIndexes<Result>(
    of index: Int, _ lookUp: (inout Segment<Disk>) throws(StorageError) -> Result
  ) throws(StorageError) -> Result {
    do {
      return try lookUp(&self.segments[index])
    } catch {
      guard let (path, reason) = error.damage, path != self.segments[index].log.path else { throw error }
      try self.segments[index].rebuildIndexes(interval: self.config.indexIntervalBytes)
      self.pendingNotices.append(.indexRebuilt(path: path, reason: reason))
      return try lookUp(&self.segments[index])
    }
  }
}
