import Compression
import Environment
import LogCore
import Model
import NIOCore
import Records

/// Writes a closed segment and its indexes anew, under names that do not count yet: sealed, if that is wanted and worth it.
struct SegmentWriter {
  private static var pendingByteCountMax: Int { 1 << 20 }
  /// What the first frame has to be compressed to at most, as a share of what it was.
  private static var worthwhileRatio: Double { 0.9 }

  private let directory: String
  private let files: OpenFileCache
  private let interval: Int
  private let sealing: SealingConfig?
  private var segment: Segment
  /// Nil until the first frame has shown whether sealing is worth it.
  private(set) var isSealed: Bool?
  /// Batches that were not written yet.
  private var pending = ByteBuffer()
  /// Frames that were not written yet, and where they go.
  private var frames = ByteBuffer()
  private var position: Int64 = 0
  private var table = SeekTable()
  private let encoder = SeekableFrames()

  /// - Parameters:
  ///   - baseOffset: of the segment that is written.
  ///   - sealing: nil: the segment is written as it is.
  ///   - lastTouched: of the segments that it replaces. It becomes the file time, by which records without a timestamp expire.
  init(
    baseOffset: Offset, directory: String, files: OpenFileCache, interval: Int, sealing: SealingConfig?, lastTouched: Timestamp
  ) {
    (self.directory, self.files, self.interval, self.sealing) = (directory, files, interval, sealing)
    self.isSealed = sealing == nil ? false : nil
    self.segment = Segment(
      baseOffset: baseOffset, directory: directory, files: files, isNew: true, now: lastTouched, suffix: LogFileName.cleanedSuffix)
  }

  /// Of the batches, without compression.
  var byteCount: Int64 { self.segment.byteCount }
  /// Of the file.
  var storedByteCount: Int64 { self.position }

  /// An index has 32 bits for a position.
  func hasRoom(for batch: ByteBuffer) -> Bool { self.segment.byteCount + Int64(batch.readableBytes) <= Int64(Int32.max) }

  mutating func append(_ batch: ByteBuffer, _ header: BatchHeader) throws(StorageError) {
    guard self.hasRoom(for: batch) else {
      throw .batchTooLarge(byteCount: Int(self.segment.byteCount) + batch.readableBytes, limit: Int(Int32.max))
    }
    self.segment.note(header, at: self.segment.byteCount, interval: self.interval)
    self.segment.byteCount += Int64(batch.readableBytes)
    self.pending.writeImmutableBuffer(batch)
    let limit = self.isSealed == false ? Self.pendingByteCountMax : self.sealing?.frameByteCount ?? 0
    if self.pending.readableBytes >= limit { try self.flush() }
  }

  /// Completes the segment, with the aborted transactions whose markers it has, and makes it durable. Blocks.
  mutating func finish(_ transactions: [AbortedTransaction]) throws(StorageError) -> Segment {
    try self.flush()
    if self.isSealed == true {
      self.frames.writeBytes(SealedFile.ending(self.table))
    } else {
      // Nothing was written that would have made it.
      self.isSealed = false
    }
    try self.write()
    self.segment.sealedByteCount = self.position
    for transaction in transactions { self.segment.transactionIndex.append(transaction) }
    try self.segment.complete()
    try onDisk { () throws(DiskError) in
      // There is always one, so that it takes the place of one that is there.
      try self.segment.transactionIndex.write(evenIfEmpty: true)
      try self.segment.log.open().setModificationTime(self.segment.lastTouched.rawValue)
      for slot in self.segment.slots { try slot.open().sync() }
    }
    self.segment.release()
    return self.segment
  }

  /// Removes what was written.
  func remove() throws(DiskError) {
    self.segment.release()
    for path in self.segment.paths { try SegmentReplacement.remove(path, self.files.disk) }
  }

  // MARK: Writing

  private mutating func flush() throws(StorageError) {
    guard self.pending.readableBytes > 0 else { return }
    if self.isSealed != false, try self.compress() {
      if self.frames.readableBytes >= Self.pendingByteCountMax { try self.write() }
    } else {
      // What was pending goes out, and takes its room back with it.
      swap(&self.frames, &self.pending)
      try self.write()
    }
    self.pending.clear()
  }

  /// Makes a frame of what is pending. False: the first one has shown that it is not worth it.
  private mutating func compress() throws(StorageError) -> Bool {
    let level = self.sealing?.level ?? 1
    let before = self.frames.readableBytes
    let checksum: UInt32
    do throws(CompressionError) {
      checksum = try self.pending.withUnsafeReadableBytes { (bytes) throws(CompressionError) in
        try self.encoder.compress(bytes, level: level, into: &self.frames)
      }
    } catch { throw .corrupt(path: self.segment.log.path, position: self.position, reason: "\(error)") }
    let byteCount = self.frames.readableBytes - before
    if self.isSealed == nil {
      self.isSealed = Double(byteCount) <= Double(self.pending.readableBytes) * Self.worthwhileRatio
      guard self.isSealed == true else {
        self.frames.clear()
        return false
      }
      self.segment.seal(in: self.directory, self.files, suffix: LogFileName.cleanedSuffix)
    }
    self.table.append(compressedByteCount: byteCount, byteCount: self.pending.readableBytes, checksum: checksum)
    return true
  }

  private mutating func write() throws(StorageError) {
    let slot = self.segment.log
    var failure: DiskError?
    let position = self.position
    let file = try onDisk { () throws(DiskError) in
      let file = try slot.open(.create)
      // What is there was left by one that did not come to its end.
      if position == 0 { try file.truncate(to: 0) }
      return file
    }
    self.frames.withUnsafeReadableBytes { bytes in
      do throws(DiskError) { try file.write(bytes, at: position) } catch { failure = error }
    }
    if let failure { throw .disk(failure) }
    self.position += Int64(self.frames.readableBytes)
    self.frames.clear()
  }
}
