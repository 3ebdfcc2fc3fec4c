import Compression
import Environment
import LogCore
import Model
import NIOCore
import Records

/// What the headers of a segment's batches have to say where no checksum covers them.
struct ExpectedHeaders: Hashable, Sendable {
  /// Where the next segment begins.
  var endOffset: Offset
  /// From here on each batch goes on where the one in front of it ends. Below, compaction may have left gaps.
  var wholeFrom: Offset
  var leaderEpochs: LeaderEpochCache
  var format: LogFormat

  /// The leader epoch that the batch at `offset` must have; nil if that is not certain.
  func epoch(at offset: Offset) -> LeaderEpoch? {
    !self.format.epochsMatchCompactedBatches && offset < self.wholeFrom ? nil : self.leaderEpochs.epoch(at: offset)
  }
}

/// Reads the batches of a segment one after the other, whole, and holds each against its checksum and what else it has to be.
struct BatchReader: Sendable {
  private static var windowByteCount: Int64 { 1 << 20 }
  /// A length above this is believed only if another batch follows: a wrong one must not cost a gigabyte of memory.
  private static var unquestionedByteCount: Int64 { 8 << 20 }
  private let segment: Segment
  private let expected: ExpectedHeaders
  /// Where the next batch begins.
  private(set) var position: Int64
  /// The lowest offset that it may have.
  private(set) var nextOffset: Offset
  /// An offset that the first batch is to hold, and not to begin with.
  private var heldOffset: Offset?
  /// What was read from `position` on.
  private var window = ByteBuffer()

  init(_ segment: Segment, _ expected: ExpectedHeaders) {
    (self.segment, self.expected, self.position, self.nextOffset) = (segment, expected, 0, segment.baseOffset)
  }

  /// From a batch in the middle of the segment on, which begins with an offset.
  init(_ segment: Segment, _ expected: ExpectedHeaders, from position: Int64, startOffset: Offset) {
    (self.segment, self.expected, self.position, self.nextOffset) = (segment, expected, position, startOffset)
  }

  /// From a batch in the middle of the segment on, which holds an offset or is the first behind it.
  init(_ segment: Segment, _ expected: ExpectedHeaders, from position: Int64, holding offset: Offset) {
    (self.segment, self.expected, self.position, self.nextOffset) = (segment, expected, position, offset)
    self.heldOffset = offset
  }

  /// Nil at the end. Throws `.corrupt` where the bytes are not what was written, and stays in front of them.
  mutating func next() throws(StorageError) -> RecordBatchView? {
    guard self.position < self.segment.byteCount else { return nil }
    var (batch, readCount) = (RecordBatchView?.none, 0)
    while batch == nil {
      do throws(RecordError) { batch = try RecordBatchView(frontOf: self.window) } catch {
        guard case .incomplete(let expected, let available) = error, readCount < 3, try self.mayHave(Int64(expected), available) else {
          throw self.corrupt("\(error)")
        }
        try self.read(Int64(expected))
        readCount += 1
      }
    }
    do throws(RecordError) { try batch!.checkChecksum() } catch { throw self.corrupt("\(error)") }
    try self.checkUncovered(batch!.header)
    self.window.moveReaderIndex(forwardBy: batch!.header.totalByteCount)
    self.position += Int64(batch!.header.totalByteCount)
    self.nextOffset = batch!.header.nextOffset
    return batch
  }

  private mutating func checkUncovered(_ header: BatchHeader) throws(StorageError) {
    let isWhole = self.nextOffset >= self.expected.wholeFrom
    let isInOrder: Bool
    if let held = self.heldOffset {
      isInOrder = header.lastOffset >= held && (!isWhole || header.baseOffset <= held)
    } else {
      isInOrder = isWhole ? header.baseOffset == self.nextOffset : header.baseOffset >= self.nextOffset
    }
    guard isInOrder, header.nextOffset <= self.expected.endOffset else {
      throw self.corrupt("a batch has offsets \(header.baseOffset) to \(header.lastOffset), expected \(self.nextOffset)")
    }
    if let epoch = self.expected.epoch(at: header.baseOffset), epoch != header.partitionLeaderEpoch {
      throw self.corrupt("a batch has leader epoch \(header.partitionLeaderEpoch), expected \(epoch)")
    }
    if header.baseOffset > self.nextOffset, self.segment.sealed == nil, try self.isShifted(header) {
      throw self.corrupt("a batch has offsets \(header.baseOffset) to \(header.lastOffset), which later batches have")
    }
    self.heldOffset = nil
  }

  /// Whether the gap before this batch comes from a damaged base offset. One overlap alone could be the next batch's fault, unless it is as
  /// large as the gap.
  private func isShifted(_ header: BatchHeader) throws(StorageError) -> Bool {
    guard let next = try self.header(after: header.totalByteCount), next.baseOffset < header.nextOffset else { return false }
    if next.baseOffset == self.nextOffset + (header.nextOffset - header.baseOffset) { return true }
    return try self.header(after: header.totalByteCount + next.totalByteCount).map { $0.baseOffset < header.nextOffset } == true
  }

  private func header(after byteCount: Int) throws(StorageError) -> BatchHeader? {
    guard let bytes = self.window.getSlice(at: self.window.readerIndex + byteCount, length: BatchHeader.byteCount) else {
      return self.position + Int64(byteCount) < self.segment.byteCount ? try self.segment.header(at: self.position + Int64(byteCount)) : nil
    }
    return bytes.withUnsafeReadableBytes { BatchHeader(reading: $0) }.flatMap { $0.totalByteCount >= BatchHeader.byteCount ? $0 : nil }
  }

  private func corrupt(_ reason: String) -> StorageError {
    .corrupt(path: self.segment.log.path, position: self.position, reason: reason)
  }

  // MARK: Reading

  /// Whether the next batch can be as long as it says.
  private func mayHave(_ byteCount: Int64, _ available: Int) throws(StorageError) -> Bool {
    let rest = self.segment.byteCount - self.position
    guard available < rest, byteCount <= rest else { return false }
    if byteCount <= Self.unquestionedByteCount || byteCount == rest { return true }
    var cursor = try self.segment.cursor(from: self.position + byteCount)
    do throws(StorageError) { return try cursor.peek() != nil } catch {
      if error.damage != nil { return false }
      throw error
    }
  }

  private mutating func read(_ needed: Int64) throws(StorageError) {
    if let sealed = self.segment.sealed { return try self.read(sealed) }
    let count = Int(min(max(needed, Self.windowByteCount), self.segment.byteCount - self.position))
    let file = try onDisk { () throws(DiskError) in try self.segment.file() }
    self.window.clear(minimumCapacity: count)
    var failure: DiskError?
    let position = self.position
    self.window.writeWithUnsafeMutableBytes(minimumWritableBytes: count) { room in
      do throws(DiskError) { return try file.read(into: UnsafeMutableRawBufferPointer(rebasing: room[..<count]), at: position) } catch {
        failure = error
        return 0
      }
    }
    if let failure { throw .disk(failure) }
    try self.checkLength(count)
  }

  /// Frames end where batches do. Past the cache: who reads everything once would only push others out of it.
  private mutating func read(_ sealed: SealedFile) throws(StorageError) {
    let table = try sealed.table()
    guard let index = table.frame(at: self.position), table.frames[index].start == self.position else { return try self.checkLength(1) }
    self.window = try sealed.read(table.frames[index])
  }

  private func checkLength(_ count: Int) throws(StorageError) {
    guard self.window.readableBytes == count else { throw self.corrupt("the file is shorter than expected") }
  }
}
