import NIOCore
import Records

/// Reads a segment batch by batch, never more of it than one batch and a chunk. A length is believed only as far as the file goes.
package struct BatchReader: ~Copyable {
  private static let chunkByteCount = 1 << 20
  private let file: SegmentBytes
  private var buffer = ByteBuffer()
  /// Of the first byte in `buffer`.
  private var position: Int64 = 0

  package init(_ path: String, isSealed: Bool = false) throws(DumpFailure) { self.file = try SegmentBytes(path, isSealed: isSealed) }

  /// The next batch and where it begins; nil at the end of the file. Throws what makes it impossible to go on.
  package mutating func next() throws(DumpFailure) -> (position: Int64, bytes: ByteBuffer)? {
    let left = self.file.byteCount - self.position
    if left == 0 { return nil }
    guard left >= Int64(BatchHeader.byteCount) else {
      throw self.torn("the last \(left) bytes are an incomplete batch header")
    }
    try self.fill(BatchHeader.byteCount)
    let header = self.buffer.withUnsafeReadableBytes { BatchHeader(reading: $0) }
    guard let header, header.totalByteCount >= BatchHeader.byteCount else {
      throw DumpFailure("invalid batch length \(header?.batchLength ?? 0): the rest of the file cannot be read", at: self.position)
    }
    guard Int64(header.totalByteCount) <= left else {
      throw self.torn("the batch size is \(header.totalByteCount) bytes, but only \(left) bytes remain in the file")
    }
    try self.fill(header.totalByteCount)
    defer { self.position += Int64(header.totalByteCount) }
    guard let bytes = self.buffer.readSlice(length: header.totalByteCount) else {
      throw DumpFailure("the file was truncated while being read", at: self.position)
    }
    return (self.position, bytes)
  }

  private func torn(_ reason: String) -> DumpFailure {
    var failure = DumpFailure(reason + " (torn write)", at: self.position)
    failure.isTorn = true
    return failure
  }

  /// Has at least `byteCount` bytes in the buffer.
  private mutating func fill(_ byteCount: Int) throws(DumpFailure) {
    if self.buffer.readableBytes >= byteCount { return }
    // What was handed out keeps its memory; the rest moves to a buffer of its own.
    var fresh = ByteBuffer()
    fresh.reserveCapacity(max(byteCount, Self.chunkByteCount))
    fresh.writeImmutableBuffer(self.buffer)
    self.buffer = fresh
    while self.buffer.readableBytes < byteCount {
      let count = try self.file.read(atLeast: byteCount - self.buffer.readableBytes, into: &self.buffer)
      if count == 0 { throw DumpFailure("the file was truncated while being read", at: self.position) }
    }
  }
}
