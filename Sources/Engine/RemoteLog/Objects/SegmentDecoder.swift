import Compression
import Environment
import Model
import NIOCore
import Records
import Tiering
import Wire

/// Verifies what was downloaded of a remote segment. The manifest names the index by its nonce, and the index each block by its checksum,
/// so neither damage nor another intact object passes.
public enum SegmentDecoder {
  public static func index(_ bytes: ByteBuffer, of segment: RemoteSegment, name: String) throws(TieringFault) -> RemoteIndexObject {
    let index: RemoteIndexObject = try RemoteFormat.decode(bytes, name: name)
    let sizes: ClosedRange<Int32> = 1...Int32(StoredObject.byteCountMax)
    guard UInt64(bitPattern: index.nonce) == segment.id.nonce,
      index.blocks.allSatisfy({ $0.position >= 0 && sizes.contains($0.size) && sizes.contains($0.storedSize) })
    else { throw .corrupt(name, "its index belongs to another segment") }
    return index
  }

  /// The batches of a restored segment get leader epoch 0. Clients would take the source's epochs as proof that their metadata is stale.
  public static func batches(
    _ frame: ByteBuffer, of block: RemoteIndexObject.Block, isRestored: Bool, name: String
  ) throws(TieringFault) -> ByteBuffer {
    guard frame.readableBytes == block.storedSize, frame.getInteger(at: frame.writerIndex - 4, endianness: .little) == block.checksum else {
      throw .corrupt(name, "the frame at byte \(block.position) is not the one that was uploaded")
    }
    var batches: ByteBuffer = ByteBuffer()
    do { try frame.withUnsafeReadableBytes { try SeekableFrames().decompress($0, byteCount: Int(block.size), into: &batches) } } catch {
      throw .corrupt(name, "the frame at byte \(block.position): \(error)")
    }
    var position: Int = 0
    while isRestored, let header = batches.batchHeader(at: position) {
      batches.setInteger(Int32(0), at: position + Self.leaderEpochPosition)
      position += header.totalByteCount
    }
    return batches
  }

  /// The batch's checksum does not cover it.
  static var leaderEpochPosition: Int { 12 }
}

extension ByteBuffer {
  /// Nil unless a whole batch begins there.
  func batchHeader(at position: Int) -> BatchHeader? {
    self.withUnsafeReadableBytes { bytes in
      guard let header = BatchHeader(reading: UnsafeRawBufferPointer(rebasing: bytes[position...])), header.hasPossibleOffsets,
        header.totalByteCount >= BatchHeader.byteCount, header.totalByteCount <= bytes.count - position
      else { return nil }
      return header
    }
  }
}
