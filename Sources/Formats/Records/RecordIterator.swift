import Base
import Model
import NIOCore

/// One record of a batch. Its key, value and headers are slices made when asked for, so that looking at offsets costs no slice.
public struct RecordView: Sendable {
  public let offset: Offset
  /// When the record was created, or appended where the batch says so. -1: none.
  public let timestamp: Timestamp
  public let raw: RawRecord
  /// The uncompressed records of the batch.
  private let bytes: ByteBuffer

  init(offset: Offset, timestamp: Timestamp, raw: RawRecord, bytes: ByteBuffer) {
    (self.offset, self.timestamp, self.raw, self.bytes) = (offset, timestamp, raw, bytes)
  }

  public var key: ByteBuffer? { self.raw.keyRange.map(self.slice) }
  /// Nil is a tombstone.
  public var value: ByteBuffer? { self.raw.valueRange.map(self.slice) }
  /// The headers in their order; names may repeat.
  public var headers: RecordHeaders { RecordHeaders(count: self.raw.headerCount, start: self.raw.headersStart, bytes: self.bytes) }

  private func slice(_ range: Range<Int>) -> ByteBuffer {
    self.bytes.getSlice(at: self.bytes.readerIndex + range.lowerBound, length: range.count)!
  }
}

/// The header of a record, as a producer gives it and a consumer gets it.
public struct RecordHeader: Hashable, Sendable {
  public var key: String
  public var value: ByteBuffer?
  /// Written instead of `key`. The protocol asks for UTF-8, but brokers store any bytes.
  let keyBytes: [UInt8]?
  var keyByteCount: Int { self.keyBytes?.count ?? self.key.utf8.count }

  public init(key: String, keyBytes: [UInt8]? = nil, value: ByteBuffer?) { (self.key, self.keyBytes, self.value) = (key, keyBytes, value) }
}

/// The headers of one record, parsed as they are walked.
public struct RecordHeaders: Sequence, IteratorProtocol, Sendable {
  /// How many are left.
  public private(set) var count: Int
  private var position: Int
  private let bytes: ByteBuffer

  init(count: Int, start: Int, bytes: ByteBuffer) { (self.count, self.position, self.bytes) = (count, start, bytes) }

  public mutating func next() -> RecordHeader? {
    guard self.count > 0 else { return nil }
    self.count -= 1
    let raw = self.bytes.withUnsafeReadableBytes { bytes in
      do { return try RawHeader(bytes, at: &self.position) } catch {
        // The record was parsed with its headers before anyone could ask for them.
        fatalError("invariant broken: a header that was valid is not any more: \(error)")
      }
    }
    let base = self.bytes.readerIndex
    return RecordHeader(
      key: self.bytes.getString(at: base + raw.keyStart, length: raw.keyByteCount) ?? "",
      value: raw.valueByteCount < 0 ? nil : self.bytes.getSlice(at: base + raw.valueStart, length: raw.valueByteCount))
  }
}

/// Walks the records of one batch, checking each as it comes: they may be anyone's bytes behind a correct CRC.
public struct RecordIterator: Sendable {
  public let header: BatchHeader
  private let records: ByteBuffer
  private var position = 0
  private var index = 0
  private var lastOffsetDelta: Int32 = -1

  /// - Parameter records: the batch's records, uncompressed.
  public init(header: BatchHeader, records: ByteBuffer) {
    (self.header, self.records) = (header, records)
  }

  /// The next record; nil after the last. After an error every further call throws it again.
  public mutating func next() throws(RecordError) -> RecordView? {
    guard self.index < self.header.recordCount else {
      guard self.position == self.records.readableBytes else { throw .trailingBytes(self.records.readableBytes - self.position) }
      return nil
    }
    let raw: RawRecord
    do {
      raw = try self.records.withUnsafeReadableBytes { (bytes) throws(RecordFault) in try RawRecord(bytes, at: self.position) }
    } catch { throw .malformedRecord(index: self.index, error) }
    guard raw.offsetDelta > self.lastOffsetDelta, raw.offsetDelta <= self.header.lastOffsetDelta else {
      throw .offsetDelta(index: self.index, delta: raw.offsetDelta)
    }
    let timestamp = try self.header.timestamp(of: raw, index: self.index)
    self.position = raw.end
    self.index += 1
    self.lastOffsetDelta = raw.offsetDelta
    return RecordView(
      offset: Offset(self.header.baseOffset.rawValue &+ Int64(raw.offsetDelta)), timestamp: timestamp, raw: raw, bytes: self.records)
  }
}

extension BatchHeader {
  /// The timestamp of a record of this batch: its own, or the batch's time of appending.
  func timestamp(of record: RawRecord, index: Int) throws(RecordError) -> Timestamp {
    if self.attributes.isLogAppendTime { return self.maxTimestamp }
    let (timestamp, overflow) = self.baseTimestamp.rawValue.addingReportingOverflow(record.timestampDelta)
    // Compaction makes deltas relative to the delete horizon, which wraps for the lowest timestamps.
    guard !overflow || self.attributes.hasDeleteHorizon else { throw .timestampDelta(index: index, delta: record.timestampDelta) }
    return Timestamp(timestamp)
  }
}
