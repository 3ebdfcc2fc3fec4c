import ConfigCore
import Mirroring
import Model
import NIOCore
import Records

/// Compares local batches with the source's by their checksums. Compaction rewrites a batch but keeps its offsets, so batches with
/// different checksums are compared record by record.
public struct LogComparison {
  public private(set) var equalCount: Int64 = 0
  public private(set) var onlyHereCount: Int64 = 0
  public private(set) var onlySourceCount: Int64 = 0
  /// The first batch with other records.
  public private(set) var differentOffset: Offset?
  /// The first batch with a record that the other side lacks.
  public private(set) var oneSidedOffset: Offset?
  private let mask: ProducerIDMask
  private let product: SourceProduct
  private lazy var workspace: RecordWorkspace = RecordWorkspace()

  public init(mask: ProducerIDMask, product: SourceProduct = .kafka) { (self.mask, self.product) = (mask, product) }

  /// Compares the first batch of each side that ends after `offset`.
  public mutating func first(_ local: ByteBuffer, _ source: ByteBuffer, at offset: Offset) throws(MirrorFault) -> SourceResult {
    do throws(RecordError) {
      var (ours, theirs): (BatchSequence, BatchSequence) = (BatchSequence(local), BatchSequence(source))
      guard let there = try Self.next(&theirs, after: offset) else { return .nothing }
      guard let here = try Self.next(&ours, after: offset), here.header.baseOffset < there.header.nextOffset,
        there.header.baseOffset < here.header.nextOffset
      else { return .compared(.unknown) }
      try self.compare(here, there)
      if self.differentOffset != nil { return .compared(.different) }
      guard self.equalCount > 0 || here.header.producerID != .none else { return .compared(.unknown) }
      return .compared(.equal(end: here.header.nextOffset, epoch: there.header.partitionLeaderEpoch))
    } catch { throw MirrorFault(error, at: offset) }
  }

  /// Compares until one side has no more batches, and returns that offset.
  public mutating func all(_ local: ByteBuffer, _ source: ByteBuffer, in offsets: Range<Offset>) throws(MirrorFault) -> Offset {
    var position: Offset = offsets.lowerBound
    do throws(RecordError) {
      var (ours, theirs): (BatchSequence, BatchSequence) = (BatchSequence(local), BatchSequence(source))
      var (own, other): (RecordBatchView?, RecordBatchView?) = try (Self.next(&ours, after: position), Self.next(&theirs, after: position))
      while let here = own, let there = other, position < offsets.upperBound, self.differentOffset == nil {
        if here.header.nextOffset <= there.header.baseOffset {
          self.noteOneSided(here: here.header.recordCount, source: 0, at: here.header.baseOffset)
        } else if there.header.nextOffset <= here.header.baseOffset {
          self.noteOneSided(here: 0, source: there.header.recordCount, at: there.header.baseOffset)
        } else {
          try self.compare(here, there)
        }
        position = min(here.header.nextOffset, there.header.nextOffset)
        if here.header.nextOffset == position { own = try ours.next() }
        if there.header.nextOffset == position { other = try theirs.next() }
      }
    } catch { throw MirrorFault(error, at: position) }
    return position
  }

  private static func next(_ batches: inout BatchSequence, after offset: Offset) throws(RecordError) -> RecordBatchView? {
    while let batch = try batches.next() { if batch.header.nextOffset > offset { return batch } }
    return nil
  }

  private mutating func noteOneSided(here: Int32, source: Int32, at offset: Offset) {
    (self.onlyHereCount, self.onlySourceCount) = (self.onlyHereCount + Int64(here), self.onlySourceCount + Int64(source))
    if here > 0 || source > 0 { self.oneSidedOffset = self.oneSidedOffset ?? offset }
  }

  private mutating func compare(_ here: RecordBatchView, _ there: RecordBatchView) throws(RecordError) {
    let own: BatchHeader = here.header
    var other: BatchHeader = there.header
    other.producerID = self.mask.apply(to: other.producerID)
    let crc: UInt32 = there.bytes.withUnsafeReadableBytes { other.checksum(body: .init(rebasing: $0[BatchHeader.byteCount...])) }
    guard (own.baseOffset, own.lastOffset, own.producerID) == (other.baseOffset, other.lastOffset, other.producerID),
      own.producerEpoch == other.producerEpoch, own.baseSequence == other.baseSequence,
      let count = crc == own.crc ? own.recordCount : try self.commonCount(here, there)
    else {
      self.differentOffset = max(own.baseOffset, other.baseOffset)
      return
    }
    self.equalCount += Int64(count)
    self.noteOneSided(here: own.recordCount - count, source: other.recordCount - count, at: own.baseOffset)
  }

  /// Nil if two records with one offset differ.
  private mutating func commonCount(_ here: RecordBatchView, _ there: RecordBatchView) throws(RecordError) -> Int32? {
    var ours: RecordIterator = try here.records(using: self.workspace.decompressor)
    var theirs: RecordIterator = try there.records(using: self.workspace.decompressor)
    var (own, other, count): (RecordView?, RecordView?, Int32) = try (ours.next(), theirs.next(), 0)
    // Redpanda's compaction moves a batch's first timestamp and keeps the deltas, which shifts all that remain alike.
    let isCompacted: Bool =
      Int64(min(here.header.recordCount, there.header.recordCount)) < there.header.nextOffset - there.header.baseOffset
    var shift: Int64? = self.product == .redpanda && isCompacted ? nil : 0
    while let a = own, let b = other {
      if a.offset == b.offset {
        shift = shift ?? b.timestamp.rawValue &- a.timestamp.rawValue
        guard b.timestamp.rawValue &- a.timestamp.rawValue == shift, a.key == b.key, a.value == b.value, a.headers.elementsEqual(b.headers)
        else { return nil }
        count += 1
      }
      if a.offset <= b.offset { own = try ours.next() }
      if b.offset <= a.offset { other = try theirs.next() }
    }
    return count
  }
}
