import Mirroring
import Model
import NIOCore
import Records

/// Turns fetched batches into local ones. Only the leader epoch, the producer ID and with it the checksum change.
public struct BatchTranslator {
  /// An offset in a segment is at most this far from the segment's start.
  private static var spanMax: Int64 { Int64(Int32.max) }
  /// Each filler takes a segment.
  private static var fillerCountMax: Int64 { 4_096 }
  /// It stays in the CPU's cache, and appending it holds the partition lock briefly.
  private static var chunkByteCount: Int { 512 << 10 }

  private var batches: BatchSequence
  private var offsets: Range<Offset>
  private let epoch: LeaderEpoch
  private let mask: ProducerIDMask

  public init(_ records: ByteBuffer, offsets: Range<Offset>, epoch: LeaderEpoch, mask: ProducerIDMask) {
    (self.batches, self.offsets, self.epoch, self.mask) = (BatchSequence(records), offsets, epoch, mask)
  }

  /// Whether the batch only moved the log end towards a distant first offset.
  public static func isFullFiller(_ header: BatchHeader) -> Bool {
    header.recordCount == 0 && header.nextOffset - header.baseOffset == Self.spanMax
  }

  /// Replaces the contents of `chunk`. Returns where the log must end before it, or nil when all is done.
  public mutating func next(into chunk: inout ByteBuffer) throws(MirrorFault) -> Offset? {
    let start: Offset = self.offsets.lowerBound
    chunk.clear()
    while !self.offsets.isEmpty, chunk.readableBytes < Self.chunkByteCount {
      let batch: RecordBatchView?
      do { batch = try self.batches.next() } catch { throw MirrorFault(error, at: self.offsets.lowerBound) }
      guard let batch else {
        try self.fill(to: self.offsets.upperBound, &chunk)
        break
      }
      if batch.header.nextOffset <= self.offsets.lowerBound { continue }
      if batch.header.lastOffset - self.offsets.lowerBound > Self.spanMax { try self.fill(to: batch.header.baseOffset, &chunk) }
      let position: Int = chunk.writerIndex
      chunk.writeImmutableBuffer(batch.bytes)
      self.finish(batch.header, at: position, &chunk)
    }
    return chunk.readableBytes == 0 ? nil : start
  }

  /// Empty batches, like those that compaction leaves, move the log end on all replicas without a truncation.
  private mutating func fill(to end: Offset, _ chunk: inout ByteBuffer) throws(MirrorFault) {
    guard (end - self.offsets.lowerBound) / Self.spanMax < Self.fillerCountMax else {
      throw MirrorFault(.invalidRecords, "the source continues at offset \(end), and a copy can skip at most 2^43 offsets")
    }
    while self.offsets.lowerBound < end {
      let start: Offset = self.offsets.lowerBound
      let header: BatchHeader = BatchHeader(filling: start..<start + min(end - start, Self.spanMax), epoch: self.epoch)
      chunk.writeRepeatingByte(0, count: BatchHeader.byteCount)
      self.finish(header, at: chunk.writerIndex - BatchHeader.byteCount, &chunk)
    }
  }

  private mutating func finish(_ source: BatchHeader, at position: Int, _ chunk: inout ByteBuffer) {
    var header: BatchHeader = source
    (header.partitionLeaderEpoch, header.producerID) = (self.epoch, self.mask.apply(to: source.producerID))
    chunk.withUnsafeMutableReadableBytes { bytes in
      if header.producerID != source.producerID || header.recordCount == 0 {
        header.crc = header.checksum(body: UnsafeRawBufferPointer(rebasing: bytes[(position + BatchHeader.byteCount)...]))
      }
      header.write(to: UnsafeMutableRawBufferPointer(rebasing: bytes[position...]))
    }
    self.offsets = min(header.nextOffset, self.offsets.upperBound)..<self.offsets.upperBound
  }
}

extension MirrorFault {
  init(_ error: RecordError, at offset: Offset) { self.init(.invalidRecords, "cannot use the batch at offset \(offset): \(error)") }
}
