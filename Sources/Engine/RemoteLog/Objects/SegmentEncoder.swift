import Compression
import LogCore
import Model
import NIOCore
import Records
import Tiering
import Wire

/// Builds the parts of one remote segment. Each is a zstd file: `zstd -d` turns them, in order, into a segment in Kafka's format.
struct SegmentEncoder: Sendable {
  /// Its end offset is that of the batches so far.
  private(set) var segment: RemoteSegment
  private var index: RemoteIndexObject
  private let level: Int

  /// zstd only copies the bytes at this level.
  private static var storingLevel: Int { -131_072 }
  static var skippableFrameMagic: UInt32 { 0x184D_2A5A }

  /// - Parameter level: nil for no compression.
  init(_ planned: RemoteSegment, level: Int?, time: Timestamp) {
    self.segment = RemoteSegment(id: planned.id, offsets: planned.baseOffset..<planned.baseOffset)
    self.segment.uploadTime = time
    self.index = RemoteIndexObject(nonce: Int64(bitPattern: planned.id.nonce))
    self.level = level ?? Self.storingLevel
  }

  mutating func encodePart(_ blocks: [LocalBatches], isLast: Bool) throws(TieringFault) -> (name: String, bytes: ByteBuffer) {
    let frames: SeekableFrames = SeekableFrames()
    var part: ByteBuffer = ByteBuffer()
    part.reserveCapacity(blocks.reduce(1_024) { $0 + $1.bytes.readableBytes + $1.bytes.readableBytes / 128 })
    for block in blocks {
      if block.bytes.readableBytes > 0 { try self.append(block, to: &part, frames) }
      self.segment.endOffset = block.endOffset
    }
    if isLast {
      let index: ByteBuffer = RemoteFormat.encode(self.index)
      part.writeMultipleIntegers(Self.skippableFrameMagic, UInt32(index.readableBytes), endianness: .little)
      self.segment.indexBytes = Int32(part.writerIndex)..<Int32(part.writerIndex + index.readableBytes)
      part.writeImmutableBuffer(index)
    }
    self.segment.partCount += 1
    self.segment.storedByteCount += Int64(part.readableBytes)
    return (self.segment.name(ofPart: self.segment.partCount - 1), part)
  }

  private mutating func append(_ block: LocalBatches, to part: inout ByteBuffer, _ frames: SeekableFrames) throws(TieringFault) {
    let (position, size): (Int, Int) = (part.writerIndex, block.bytes.readableBytes)
    let level: Int = block.compressedByteCount > size / 4 * 3 ? Self.storingLevel : self.level
    let checksum: UInt32
    do { checksum = try block.bytes.withUnsafeReadableBytes { try frames.compress($0, level: level, into: &part) } } catch {
      throw TieringFault(.localDisk, "cannot compress records for their upload: \(error)")
    }
    // A transaction that began earlier came with an earlier block.
    for transaction in block.abortedTransactions where self.index.blocks.isEmpty || transaction.firstOffset >= self.segment.endOffset {
      self.index.abortedTransactions.append(
        .init(
          producerId: transaction.producerID.rawValue, firstOffset: transaction.firstOffset.rawValue,
          lastOffset: transaction.lastOffset.rawValue))
    }
    self.index.blocks.append(
      .init(
        endOffset: block.endOffset.rawValue, maxTimestamp: block.maxTimestamp.rawValue, part: self.segment.partCount,
        position: Int32(position), storedSize: Int32(part.writerIndex - position), size: Int32(size), checksum: checksum))
    self.segment.byteCount += Int64(size)
    self.segment.maxTimestamp = max(self.segment.maxTimestamp, block.maxTimestamp)
  }
}
