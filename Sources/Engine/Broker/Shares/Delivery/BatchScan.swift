import Environment
import LogCore
import Model
import NIOCore
import Records
import Shares

/// The first batches of a log slice, found from their headers alone, so that the records can still go out by `sendfile`.
struct BatchScan {
  private let slice: RecordSlice
  private(set) var batches: [LogBatch] = []
  /// Where each batch begins in the slice, and where the last ends.
  private var positions: [Int] = [0]

  /// Reads until it has passed `recordCount` deliverable offsets from `offset` on.
  ///
  /// - Parameter deliveredEnd: the records below this were delivered before. A consumer may have failed on their checksum.
  /// - Parameter mayHaveGap: whether compaction can have removed the batch at an offset.
  init(
    _ slice: RecordSlice, from offset: Offset, recordCount: Int64, aborted: [AbortedTransaction], deliveredEnd: Offset = .zero,
    mayHaveGap: (Offset) -> Bool
  ) throws(DiskError) {
    self.slice = slice
    let total: Int = slice.byteCount
    var (position, wanted, window, windowSize): (Int, Int64, ByteBuffer, Int) = (0, recordCount, ByteBuffer(), BatchHeader.byteCount)
    // No checksum covers a base offset. Only the next header can show that a gap is not one.
    var checksGap: Bool = false
    while wanted > 0 || checksGap, position < total {
      if window.readableBytes < BatchHeader.byteCount { window = try slice.part(position..<min(total, position + windowSize)).bytes() }
      guard let header = window.withUnsafeReadableBytes({ BatchHeader(reading: $0) }), header.magic == 2, header.hasPossibleOffsets,
        header.totalByteCount >= BatchHeader.byteCount, header.totalByteCount <= total - position,
        header.baseOffset >= self.batches.last?.range.upperBound ?? .zero
      else { throw DiskError(.io, operation: "find a valid batch header after offset \(offset) in", path: "a segment") }
      let isAborted: Bool =
        header.attributes.isTransactional
        && aborted.contains {
          $0.producerID == header.producerID && $0.firstOffset <= header.baseOffset && header.baseOffset <= $0.lastOffset
        }
      let isDeliverable: Bool = !isAborted && !header.attributes.isControl && header.recordCount > 0
      // No consumer verifies what the group skips, and damage must not use up a record's deliveries. Only a file is unverified.
      if case .file = slice {
        let expected: Offset = self.batches.last?.range.upperBound ?? offset
        var isIntact: Bool = header.baseOffset <= expected || mayHaveGap(expected)
        checksGap = wanted > 0 && header.baseOffset > expected
        let lacksRecords: Bool = header.nextOffset - header.baseOffset != Int64(header.recordCount)
        if isIntact, !isDeliverable || lacksRecords || max(offset, header.baseOffset) < deliveredEnd {
          let isRead: Bool = window.readableBytes >= header.totalByteCount
          let bytes: ByteBuffer = isRead ? window : try slice.part(position..<position + header.totalByteCount).bytes()
          isIntact = (try? RecordBatchView(frontOf: bytes).checkChecksum()) != nil
        }
        guard isIntact else { throw DiskError(.io, operation: "find an intact batch at offset \(expected) in", path: "a segment") }
      }
      if isDeliverable { wanted -= header.nextOffset - max(offset, header.baseOffset) }
      position += header.totalByteCount
      self.batches.append(LogBatch(header.baseOffset..<header.nextOffset, isDeliverable: isDeliverable))
      self.positions.append(position)
      window.moveReaderIndex(forwardBy: min(window.readableBytes, header.totalByteCount))
      // One read covers many small batches.
      windowSize = header.totalByteCount < 4 << 10 ? 32 << 10 : BatchHeader.byteCount
    }
    // The file may go on after the slice.
    guard checksGap, let end = self.batches.last?.range.upperBound,
      let bytes = try? slice.part(total..<total + BatchHeader.byteCount).bytes(),
      let next = bytes.withUnsafeReadableBytes({ BatchHeader(reading: $0) }), next.magic == 2, next.baseOffset < end
    else { return }
    throw DiskError(.io, operation: "find valid offsets after \(offset) in", path: "a segment")
  }

  /// The batches from the first acquired record to the last.
  func records(_ acquired: [StateBatch]) -> RecordSlice? {
    guard let start = acquired.first?.range.lowerBound, let end = acquired.last?.range.upperBound,
      let first = self.batches.firstIndex(where: { $0.range.upperBound > start }),
      let last = self.batches.lastIndex(where: { $0.range.lowerBound < end })
    else { return nil }
    return self.slice.part(self.positions[first]..<self.positions[last + 1])
  }
}

extension RecordSlice {
  fileprivate func part(_ range: Range<Int>) -> RecordSlice {
    switch self {
    case .file(var slice):
      (slice.position, slice.byteCount) = (slice.position + Int64(range.lowerBound), range.count)
      return .file(slice)
    case .memory(let pieces):
      var start: Int = 0
      return .memory(
        pieces.compactMap { piece in
          defer { start += piece.readableBytes }
          let inside: Range<Int> = range.clamped(to: start..<start + piece.readableBytes)
          guard !inside.isEmpty, let part = piece.getSlice(at: piece.readerIndex + inside.lowerBound - start, length: inside.count) else {
            return nil
          }
          // A small part would keep its whole decompressed frame alive.
          return inside.count < piece.readableBytes / 2 ? part.withUnsafeReadableBytes { ByteBuffer(bytes: $0) } : part
        })
    }
  }

  func bytes() throws(DiskError) -> ByteBuffer {
    switch self {
    case .file(let slice): try slice.bytes()
    case .memory(let pieces): pieces.dropFirst().reduce(into: pieces.first ?? ByteBuffer()) { $0.writeImmutableBuffer($1) }
    }
  }
}
