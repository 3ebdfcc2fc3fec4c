import Base
import Compression
import Model
import NIOCore

/// What compaction looks at in a record. The key is there for as long as the closure runs that is given it.
public struct CompactedRecord {
  public let offset: Offset
  /// Nil: it has none.
  public let key: UnsafeRawBufferPointer?
  /// False for a tombstone.
  public let hasValue: Bool
}

/// What is left of a batch without some of its records.
public enum BatchRemainder: Hashable, Sendable {
  /// Every record, and nothing in the batch changes.
  case whole
  /// The batch with the records that are left. It covers the same offsets as before.
  case part(ByteBuffer)
  case nothing
}

// Compaction's view of a batch.
extension RecordBatchView {
  /// However much a batch holds, it was taken with this limit or a lower one.
  private static let decompressedByteCountMax = Int(Int32.max) - BatchHeader.byteCount

  /// Until when the tombstones and markers in the batch stay (KIP-534); nil where that was not decided yet.
  public var deleteHorizon: Timestamp? { self.header.attributes.hasDeleteHorizon ? self.header.baseTimestamp : nil }

  /// Walks the records in their order until `body` returns false.
  public func walk(using workspace: RecordWorkspace, _ body: (CompactedRecord) -> Bool) throws(BatchRefusal) {
    try self.withRecords(using: workspace) { (bytes) throws(BatchRefusal) in
      var position = 0
      for index in 0..<Int(self.header.recordCount) {
        let raw = try Self.record(index, bytes, at: position)
        if !body(self.view(of: raw, bytes)) { return }
        position = raw.end
      }
    }
  }

  /// The batch without the records that `keeps` refuses.
  ///
  /// - Parameters:
  ///   - deleteHorizon: noted in what is left, if it has tombstones and none was noted before. The records keep their timestamps.
  ///   - marksHorizon: it is noted though there are no tombstones: for a marker that has nothing left to mark.
  public func remainder(
    using workspace: RecordWorkspace, deleteHorizon: Timestamp?, marksHorizon: Bool = false, keeps: (CompactedRecord) -> Bool
  ) throws(BatchRefusal) -> BatchRemainder {
    try self.withRecords(using: workspace) { (bytes) throws(BatchRefusal) in
      var (kept, ranges) = (0, [Range<Int>]())
      var (position, hasTombstones) = (0, marksHorizon)
      var maxTimestamp = Timestamp.none
      for index in 0..<Int(self.header.recordCount) {
        let raw = try Self.record(index, bytes, at: position)
        let record = self.view(of: raw, bytes)
        if keeps(record) {
          kept += 1
          hasTombstones = hasTombstones || !record.hasValue && !self.header.attributes.isControl
          maxTimestamp = max(maxTimestamp, Timestamp(self.header.baseTimestamp.rawValue &+ raw.timestampDelta))
          if let last = ranges.last, last.upperBound == position {
            ranges[ranges.count - 1] = last.lowerBound..<raw.end
          } else {
            ranges.append(position..<raw.end)
          }
        }
        position = raw.end
      }
      if kept == 0 { return .nothing }
      let setsHorizon = hasTombstones && self.deleteHorizon == nil && deleteHorizon != nil
      if kept == Int(self.header.recordCount), !setsHorizon { return .whole }
      var header = self.header
      header.recordCount = Int32(kept)
      if !header.attributes.isLogAppendTime { header.maxTimestamp = maxTimestamp }
      var records = ByteBuffer()
      if setsHorizon, let deleteHorizon {
        header.attributes.hasDeleteHorizon = true
        header.baseTimestamp = deleteHorizon
        let shift = self.header.baseTimestamp.rawValue &- deleteHorizon.rawValue
        for range in ranges { try Self.copy(bytes, range, shiftingTimestampsBy: shift, into: &records) }
      } else {
        records.reserveCapacity(ranges.reduce(0) { $0 + $1.count })
        for range in ranges { records.writeBytes(UnsafeRawBufferPointer(rebasing: bytes[range])) }
      }
      return .part(try Self.batch(header, records, workspace))
    }
  }

  /// The batch without any record, which still tells of its offsets and its producer's sequence numbers.
  public func emptied() -> ByteBuffer {
    var header = self.header
    header.attributes.codecNumber = 0
    header.attributes.hasDeleteHorizon = false
    header.recordCount = 0
    header.baseTimestamp = header.maxTimestamp
    return Self.batch(header, body: ByteBuffer())
  }

  /// The same batch without a codec.
  public func uncompressed(using workspace: RecordWorkspace) throws(BatchRefusal) -> ByteBuffer {
    var header = self.header
    header.attributes.codecNumber = 0
    return try self.withRecords(using: workspace) { bytes in Self.batch(header, body: ByteBuffer(bytes: bytes)) }
  }

  // MARK: Parts

  private func view(of raw: RawRecord, _ bytes: UnsafeRawBufferPointer) -> CompactedRecord {
    CompactedRecord(
      offset: self.header.baseOffset + Int64(raw.offsetDelta), key: raw.keyRange.map { UnsafeRawBufferPointer(rebasing: bytes[$0]) },
      hasValue: raw.valueByteCount >= 0)
  }

  private static func record(_ index: Int, _ bytes: UnsafeRawBufferPointer, at position: Int) throws(BatchRefusal) -> RawRecord {
    do { return try RawRecord(bytes, at: position) } catch { throw BatchRefusal(.malformedRecord(index: index, error)) }
  }

  private func withRecords<Result>(
    using workspace: RecordWorkspace, _ body: (UnsafeRawBufferPointer) throws(BatchRefusal) -> Result
  ) throws(BatchRefusal) -> Result {
    guard let codec = self.codec else { throw BatchRefusal(.unknownCodec(self.header.attributes.codecNumber)) }
    return try self.bytes.withUnsafeReadableBytes { (bytes) throws(BatchRefusal) in
      let records = UnsafeRawBufferPointer(rebasing: bytes[BatchHeader.byteCount...])
      // A batch that compaction emptied has no compressed stream either.
      if codec == .none || self.header.recordCount == 0 { return try body(records) }
      return try workspace.withDecompressed(records, codec: codec, limit: Self.decompressedByteCountMax, body)
    }
  }

  /// Copies records whose timestamps count from another base now.
  private static func copy(
    _ bytes: UnsafeRawBufferPointer, _ range: Range<Int>, shiftingTimestampsBy shift: Int64, into records: inout ByteBuffer
  ) throws(BatchRefusal) {
    var position = range.lowerBound
    while position < range.upperBound {
      do throws(RecordFault) {
        var cursor = RecordCursor(bytes, at: position)
        let byteCount = try cursor.signed32()
        var record = try cursor.enter(byteCount)
        let attributes = record.position.load(as: UInt8.self)
        try record.skip(1)
        let delta = try record.signed64() &+ shift
        let rest = UnsafeRawBufferPointer(start: record.position, count: record.remaining)
        let body = 1 + Varint.byteCount(signed: delta) + rest.count
        let total = Varint.byteCount(signed: Int64(body)) + body
        records.writeWithUnsafeMutableBytes(minimumWritableBytes: total) { room in
          var place = 0
          Varint.write(signed: Int64(body), to: room, at: &place)
          room[place] = attributes
          place += 1
          Varint.write(signed: delta, to: room, at: &place)
          UnsafeMutableRawBufferPointer(rebasing: room[place...]).copyMemory(from: rest)
          return total
        }
        position += cursor.position - (bytes.baseAddress.unsafelyUnwrapped + position)
      } catch { throw BatchRefusal(.malformedRecord(index: 0, error)) }
    }
  }

  private static func batch(
    _ header: BatchHeader, _ records: ByteBuffer, _ workspace: RecordWorkspace
  ) throws(BatchRefusal) -> ByteBuffer {
    guard let codec = CompressionCodec(rawValue: header.attributes.codecNumber), codec != .none else {
      return self.batch(header, body: records)
    }
    var body = ByteBuffer()
    do {
      try records.withUnsafeReadableBytes { (bytes) throws(CompressionError) in
        try workspace.compressor.compress(bytes, codec: codec, into: &body)
      }
    } catch { throw BatchRefusal(.compression(error)) }
    return self.batch(header, body: body)
  }

  private static func batch(_ header: BatchHeader, body: ByteBuffer) -> ByteBuffer {
    var header = header
    var batch = ByteBuffer()
    batch.reserveCapacity(BatchHeader.byteCount + body.readableBytes)
    batch.writeRepeatingByte(0, count: BatchHeader.byteCount)
    batch.writeImmutableBuffer(body)
    header.batchLength = Int32(batch.readableBytes - BatchHeader.logOverhead)
    batch.withUnsafeMutableReadableBytes { bytes in
      header.crc = header.checksum(body: UnsafeRawBufferPointer(rebasing: bytes[BatchHeader.byteCount...]))
      header.write(to: bytes)
    }
    return batch
  }
}
