import Environment
import LogCore
import Model
import NIOCore
import Records

/// Walks the batch headers of a plain segment that Kafka may have written, up to the first thing that is not a batch of format 2.
struct SegmentOutline {
  /// Where the walk ended.
  private(set) var position: Int64
  private(set) var nextOffset: Offset
  /// Zeros follow, as in a preallocated file.
  private(set) var endsInZeros: Bool = false
  /// Set if what follows is not damage, but data that Apus cannot read.
  private(set) var unsupported: String?

  /// Reads the batches that start in `start..<limit`. Blocks.
  init(_ file: any DiskFile, baseOffset: Offset, from start: Int64 = 0, limit: Int64 = .max) throws(DiskError) {
    (self.position, self.nextOffset) = (start, baseOffset)
    let end = try file.byteCount()
    var (window, windowStart) = ([UInt8](), start)
    while self.position < min(end, limit) {
      if self.position + Int64(BatchHeader.byteCount) > windowStart + Int64(window.count) {
        (window, windowStart) = (try SmallFile.bytes(of: file, at: self.position, count: 16 << 10), self.position)
      }
      let bytes = window.dropFirst(Int(self.position - windowStart))
      guard let header = bytes.withUnsafeBytes({ BatchHeader(reading: $0) }), header.magic >= 2, header.hasPossibleOffsets,
        header.baseOffset >= self.nextOffset, header.totalByteCount >= BatchHeader.byteCount,
        Int64(header.totalByteCount) <= end - self.position
      else {
        self.endsInZeros = bytes.prefix(BatchHeader.byteCount).allSatisfy { $0 == 0 }
        self.unsupported = try Self.oldFormat(of: file, at: self.position).map { "message format \($0)" }
        return
      }
      if header.magic > 2 { self.unsupported = "the unknown message format \(header.magic)" }
      if header.lastOffset - baseOffset > Int64(Int32.max) { self.unsupported = "an offset that overflows the segment's index" }
      if self.unsupported != nil { return }
      self.position += Int64(header.totalByteCount)
      self.nextOffset = header.nextOffset
    }
  }

  /// 0 or 1 if a message of that format starts at `position`. Its key and value must fill its length exactly, which damage does not do.
  static func oldFormat(of file: any DiskFile, at position: Int64) throws(DiskError) -> Int8? {
    func length(at offset: Int64) throws(DiskError) -> Int64? {
      let value = ByteBuffer(bytes: try SmallFile.bytes(of: file, at: position + offset, count: 4)).getInteger(at: 0, as: Int32.self)
      return value.flatMap { $0 < -1 ? nil : Int64(max($0, 0)) }
    }
    // offset i64 | length i32 | crc u32 | magic i8 | attributes i8 | timestamp i64 (format 1) | key | value
    guard let magic = try SmallFile.bytes(of: file, at: position + 16, count: 1).first, magic < 2 else { return nil }
    let keyStart: Int64 = magic == 0 ? 18 : 26
    guard let total = try length(at: 8), let key = try length(at: keyStart), let value = try length(at: keyStart + 4 + key),
      12 + total == keyStart + 8 + key + value, position + 12 + total <= (try file.byteCount())
    else { return nil }
    return Int8(magic)
  }
}
