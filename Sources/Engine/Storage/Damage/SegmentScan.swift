import Compression
import Environment
import LogCore
import Model
import Records

/// Goes through a segment batch by batch, and past what of it is damaged.
struct SegmentScan {
  enum Element {
    case batch(RecordBatchView, position: Int64)
    case damage(DamagedRange)
  }
  private var segment: Segment
  private let expected: ExpectedHeaders
  private var reader: BatchReader
  private var hasBegun = false

  init(_ segment: Segment, _ expected: ExpectedHeaders) {
    (self.segment, self.expected) = (segment, expected)
    self.reader = BatchReader(segment, expected)
  }

  /// From a batch on of which only its position is known.
  init(_ segment: Segment, _ expected: ExpectedHeaders, from position: Int64) {
    (self.segment, self.expected, self.hasBegun) = (segment, expected, true)
    self.reader = BatchReader(segment, expected, from: position, startOffset: segment.baseOffset)
  }

  var position: Int64 { self.reader.position }

  /// Nil at the end.
  mutating func next() throws(StorageError) -> Element? {
    if !self.hasBegun {
      self.hasBegun = true
      if let damage = try self.damagedEnding() { return .damage(damage) }
    }
    let position = self.reader.position
    do throws(StorageError) {
      if let batch = try self.reader.next() { return .batch(batch, position: position) }
    } catch {
      guard error.damagedFile != nil else { throw error }
      if case .corrupt(_, _, let reason) = error { return .damage(try self.skip(reason)) }
      return .damage(try self.skip("\(error)"))
    }
    return self.missingEnd().map { .damage($0) }
  }

  /// Records that are not there, though the next segment says that they should be.
  private mutating func missingEnd() -> DamagedRange? {
    let (start, end) = (self.reader.nextOffset, self.expected.endOffset)
    guard start < end, start >= self.expected.wholeFrom else { return nil }
    self.reader = BatchReader(self.segment, self.expected, from: self.segment.byteCount, startOffset: end)
    return DamagedRange(
      path: self.segment.log.path, position: self.segment.byteCount, offsets: start..<end, reason: "gap before the next segment")
  }

  /// What a sealed segment says of itself at its end. It can be found out from the frames.
  private func damagedEnding() throws(StorageError) -> DamagedRange? {
    do throws(StorageError) { try self.segment.sealed?.checkEnding() } catch {
      guard let (path, reason) = error.damage else { throw error }
      let end = self.expected.endOffset
      return DamagedRange(path: path, position: self.segment.byteCount, offsets: end..<end, reason: reason)
    }
    return nil
  }

  private mutating func skip(_ reason: String) throws(StorageError) -> DamagedRange {
    let (position, start) = (self.reader.position, self.reader.nextOffset)
    let next = try self.following() ?? (self.segment.byteCount, self.expected.endOffset)
    self.reader = BatchReader(self.segment, self.expected, from: next.position, startOffset: next.offset)
    return DamagedRange(
      path: self.segment.log.path, position: position, offsets: start..<max(start, next.offset), reason: reason,
      checksum: try self.checksum(at: position, upTo: next.position))
  }

  /// Where it goes on: behind the batch that is damaged, if its length leads to another, and at the next landmark otherwise. Nil: nowhere.
  mutating func following() throws(StorageError) -> (position: Int64, offset: Offset)? {
    let position = self.reader.position
    if self.segment.sealed == nil, let header = try self.segment.header(at: position) {
      let end = position + Int64(header.totalByteCount)
      if end == self.segment.byteCount { return nil }
      if let next = try self.segment.header(at: end), self.canFollow(next) { return (end, next.baseOffset) }
    }
    var place = position
    while let (next, header) = try self.segment.batch(behind: place) {
      if self.canFollow(header) { return (next, header.baseOffset) }
      place = next
    }
    return nil
  }

  private func canFollow(_ header: BatchHeader) -> Bool {
    header.baseOffset > self.reader.nextOffset && header.baseOffset < self.expected.endOffset
  }

  /// What tells whether other bytes are those that were in this place, and no others.
  private func checksum(at position: Int64, upTo end: Int64) throws(StorageError) -> DamagedRange.Checksum? {
    if let sealed = self.segment.sealed {
      let table = try sealed.table()
      guard let index = table.frame(at: position), table.frames[index].start == position, table.frames[index].end == end else { return nil }
      return .frame(table.frames[index].checksum)
    }
    guard let header = try self.segment.header(at: position), position + Int64(header.totalByteCount) == end else { return nil }
    return .batch(header.crc)
  }
}
