import Environment
import LogCore
import Model
import NIOCore
import Records

/// What has to be read and decompressed before something can be read without waiting.
public struct ColdRead: Sendable {
  /// Blocks, without the lock of the log's owner.
  public let load: @Sendable () throws(StorageError) -> Void
}

/// A run of whole batches in one segment: to be sent from its file, or read into memory, where those of a sealed segment are.
///
/// The file stays open as long as the slice lives, also when its segment is deleted meanwhile.
public struct LogSlice: Sendable {
  /// Nil if the slice is empty.
  public var file: (any DiskFile)?
  /// The first byte of the slice in the file.
  public var position: Int64
  public var byteCount: Int
  /// The offset after the last batch of the slice: where to read on. The requested offset if the slice is empty.
  public var nextOffset: Offset
  /// The slice itself, in pieces, if it comes from a sealed segment.
  public var memory: [ByteBuffer]?
  /// There is something, but it would have to be waited for.
  public var cold: ColdRead?
  /// May have the bytes of a slice in `file` in memory.
  public var tail: SegmentTail?

  public var isEmpty: Bool { self.byteCount == 0 }

  /// Reads the slice's bytes into memory.
  public func bytes() throws(DiskError) -> [UInt8] {
    if let memory { return memory.reduce(into: []) { $0.append(contentsOf: $1.readableBytesView) } }
    guard let file = self.file else { return [] }
    return try SmallFile.bytes(of: file, at: self.position, count: self.byteCount)
  }
}

extension LogSlice {
  /// Batches that no local file has.
  public init(memory: [ByteBuffer], nextOffset: Offset) {
    self.init(file: nil, position: 0, byteCount: memory.reduce(0) { $0 + $1.readableBytes }, nextOffset: nextOffset, memory: memory)
  }
}

extension PartitionLog {
  /// The whole batches from the one that holds `offset` on, up to `maxBytes`, below `end`, within one segment.
  ///
  /// - Parameters:
  ///   - end: exclusive: the high watermark, the last stable offset or the log's end. A batch that reaches beyond is left out.
  ///   - minOneBatch: returns the first batch whole even if it is larger than `maxBytes` (KIP-74). Otherwise the slice is empty then.
  ///   - memoryByteCountMax: lowers `maxBytes` for a sealed segment, whose slice is held in memory. With 0 that slice is empty.
  ///   - isPatient: may read and decompress what lies in a sealed segment. Otherwise the slice is empty then, and `cold`.
  ///
  /// The first batch may begin before `offset`. An empty slice: nothing is there yet. Throws `.offsetOutOfRange` unless
  /// `localLogStartOffset <= offset <= logEndOffset`.
  public mutating func read(
    from offset: Offset, maxBytes: Int, upTo end: Offset, minOneBatch: Bool, isPatient: Bool = true, memoryByteCountMax: Int = .max
  ) throws(StorageError) -> LogSlice {
    guard offset >= self.localLogStartOffset, offset <= self.logEndOffset else {
      throw .offsetOutOfRange(requested: offset, logStartOffset: self.logStartOffset, logEndOffset: self.logEndOffset)
    }
    var readableEnd = self.logEndOffset
    switch self.state {
    case .online: break
    case .deleted: throw .notFound(path: self.directory)
    case .offline(let reason):
      // After a failed sync only what was synced before is what it seems to be.
      guard offset < self.flushedOffset else { throw .offline(path: self.directory, reason: reason) }
      readableEnd = min(readableEnd, self.flushedOffset)
    }
    let end = min(end, readableEnd)
    guard offset < end, maxBytes > 0 || minOneBatch else {
      return LogSlice(file: nil, position: 0, byteCount: 0, nextOffset: offset)
    }
    let read = LocalRead(offset: offset, end: end, minOneBatch: minOneBatch, readableEnd: readableEnd, epochs: self.epochs.cache)
    return try read.slice(of: &self.segments, maxBytes: maxBytes, mayBlock: isPatient, memoryByteCountMax: memoryByteCountMax)
  }
}
