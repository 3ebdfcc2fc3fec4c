import Controller
import Environment
import Model
import NIOCore
import Records

/// The metadata log as clients see it: the same offsets and sizes, without credentials, ACLs, quotas and sensitive configs.
/// All reads block.
enum MetadataLogView {
  static func records(in slice: RecordSlice) throws(MetadataLogError) -> ByteBuffer {
    let stored: ByteBuffer
    switch slice {
    case .memory(let pieces): stored = pieces.reduce(into: ByteBuffer()) { $0.writeImmutableBuffer($1) }
    case .file(let part):
      do { stored = try part.file.readWhole(at: part.position, byteCount: part.byteCount) } catch { throw MetadataLogError("\(error)") }
    }
    return try MetadataRedaction.redact(batches: stored)
  }

  /// A part of a snapshot, and the snapshot's size. The client chooses `position`, so batch boundaries are found from the file's start.
  static func snapshot(
    of quorum: RaftDriver, endOffset: Offset, epoch: LeaderEpoch, from position: Int64, byteCountMax: Int
  ) throws(MetadataLogError) -> (bytes: ByteBuffer, byteCount: Int64) {
    func read(_ position: Int64, _ count: Int) throws(MetadataLogError) -> (bytes: ByteBuffer, byteCount: Int64) {
      try quorum.readSnapshot(endOffset: endOffset, epoch: epoch, from: position, byteCountMax: count)
    }
    let corrupt = MetadataLogError("the snapshot has an invalid batch length")
    let size = try read(position, 1).byteCount
    let count = min(size - position, Int64(byteCountMax))
    var (start, end): (Int64, Int64) = (0, 0)
    while end < position + count {
      if end <= position { start = end }
      let header = try read(end, BatchHeader.byteCount).bytes.withUnsafeReadableBytes { BatchHeader(reading: $0) }
      guard let header, header.totalByteCount >= BatchHeader.byteCount else { throw corrupt }
      end += Int64(header.totalByteCount)
    }
    let batches = try MetadataRedaction.redact(batches: try read(start, Int(end - start)).bytes)
    guard let part = batches.getSlice(at: batches.readerIndex + Int(position - start), length: Int(count)) else { throw corrupt }
    return (part, size)
  }
}
