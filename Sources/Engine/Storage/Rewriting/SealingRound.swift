import Compression
import Environment
import LogCore
import Model
import NIOCore
import Records

/// What came of a segment that was to be sealed.
public struct SealingReport: Hashable, Sendable {
  public var baseOffset: Offset
  public var byteCount: Int64
  /// On the disk, compressed; nil: it would not have shrunk, and is left as it is.
  public var storedByteCount: Int64?
}

/// Seals one closed segment, batch by batch.
struct SealingRound {
  private let plan: RewritePlan
  private let config: SealingConfig
  private let segment: Segment
  private var reader: BatchReader
  private var writer: SegmentWriter
  private let transactions: [AbortedTransaction]
  private let workspace = RecordWorkspace()
  private(set) var readByteCount: Int64 = 0
  private var report: SealingReport?

  var byteCount: Int64 { self.segment.byteCount }

  /// - Parameter index: of the segment in the plan.
  init(_ plan: RewritePlan, _ index: Int, _ config: SealingConfig) throws(StorageError) {
    (self.plan, self.config, self.segment) = (plan, config, plan.segments[index])
    self.transactions = try plan.transactions(of: index)
    self.reader = plan.reader(of: index)
    self.writer = SegmentWriter(
      baseOffset: self.segment.baseOffset, directory: plan.directory, files: plan.store.files, interval: plan.indexInterval,
      sealing: config, lastTouched: self.segment.lastTouched)
  }

  mutating func step(_ byteCount: Int64) throws(StorageError) -> LogRewrite.Outcome {
    if let report { return .sealed(report) }
    let target = self.readByteCount + max(byteCount, 1)
    while self.readByteCount < target {
      guard let batch = try self.reader.next() else { return try self.finish() }
      self.readByteCount += Int64(batch.header.totalByteCount)
      var bytes = try self.uncompressed(batch)
      // What was compressed may be too much for one segment without that: the rest stays as it is, or all of it if that is too much, too.
      if !self.writer.hasRoom(for: bytes) { bytes = batch.bytes }
      if !self.writer.hasRoom(for: bytes) { return try self.giveUp() }
      try self.writer.append(bytes, bytes.withUnsafeReadableBytes { BatchHeader(reading: $0)! })
      if self.writer.isSealed == false { return try self.giveUp() }
    }
    return .working
  }

  private mutating func finish() throws(StorageError) -> LogRewrite.Outcome {
    let segment = try self.writer.finish(self.transactions)
    // What was compressed better before than it is now has grown.
    guard self.writer.isSealed == true, self.writer.storedByteCount < self.segment.byteCount else { return try self.giveUp() }
    self.report = SealingReport(
      baseOffset: self.segment.baseOffset, byteCount: self.segment.byteCount, storedByteCount: self.writer.storedByteCount)
    return .replace(self.plan.replacement(segment, of: self.plan.segments.firstIndex { $0.baseOffset == segment.baseOffset }!, count: 1))
  }

  private mutating func giveUp() throws(StorageError) -> LogRewrite.Outcome {
    try onDisk { () throws(DiskError) in try self.writer.remove() }
    let report = SealingReport(baseOffset: self.segment.baseOffset, byteCount: self.segment.byteCount, storedByteCount: nil)
    self.report = report
    return .sealed(report)
  }

  func abandon() throws(DiskError) { try self.writer.remove() }

  /// Two layers of compression are no better than one that sees everything: with `segment.zstd.recompress` the inner one is taken off.
  private func uncompressed(_ batch: RecordBatchView) throws(StorageError) -> ByteBuffer {
    guard self.config.recompresses, let codec = batch.codec, codec != .none, codec != .zstd else { return batch.bytes }
    do { return try batch.uncompressed(using: self.workspace) } catch {
      throw .corrupt(path: self.segment.log.path, position: self.reader.position, reason: "\(error)")
    }
  }
}
