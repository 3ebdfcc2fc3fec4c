import Environment
import LogCore
import Model
import NIOCore
import Records

/// Where a batch went.
public struct AppendResult: Hashable, Sendable {
  public var baseOffset: Offset
  public var lastOffset: Offset
  /// The batch's youngest timestamp: as appended, or of the earlier append if this was a repetition.
  public var maxTimestamp: Timestamp
  public var logStartOffset: Offset
  /// The batch had been appended before (idempotent producer); nothing was written, and the offsets are those it got then.
  public var isDuplicate: Bool
  /// A segment was closed: worth a flush of it and a checkpoint in the background.
  public var didRoll: Bool
}

extension AppendResult {
  public init(duplicateOf earlier: AppendedBatch, logStartOffset: Offset) {
    self.init(
      baseOffset: earlier.baseOffset, lastOffset: earlier.lastOffset, maxTimestamp: earlier.timestamp, logStartOffset: logStartOffset,
      isDuplicate: true, didRoll: false)
  }
}

extension PartitionLog {
  /// Appends one batch at the end of the log, giving it its offsets.
  ///
  /// - Parameters:
  ///   - header: the validated header of the batch. Base offset and leader epoch are set here; everything else is stored as
  ///     given, so a changed timestamp type must have its checksum with it.
  ///   - batch: the batch as received, its own header included; its bytes after the header go to the file as they are.
  ///   - leaderEpoch: this leader's epoch.
  ///
  /// If the disk refuses (full, say) the log is as before and `.disk` is thrown; only if the torn write cannot be undone the
  /// log goes offline.
  public mutating func append(
    _ header: BatchHeader, batch: ByteBuffer, leaderEpoch: LeaderEpoch, origin: AppendOrigin = .client, admitsStrangers: Bool = true,
    now: Timestamp
  ) throws(StorageError) -> AppendResult {
    try self.requireOnline()
    guard batch.readableBytes == header.totalByteCount, batch.readableBytes >= BatchHeader.byteCount, header.lastOffsetDelta >= 0 else {
      throw .invalidBatch(reason: "its length field says \(header.totalByteCount) bytes, but it has \(batch.readableBytes)")
    }
    try self.checkSize(header.totalByteCount)
    var header = header
    header.baseOffset = self.logEndOffset
    header.partitionLeaderEpoch = leaderEpoch
    if header.producerID.rawValue >= 0,
      let earlier = try self.earlierAppend(of: header, batch, origin: origin, admitsStrangers: admitsStrangers)
    {
      return AppendResult(duplicateOf: earlier, logStartOffset: self.logStartOffset)
    }
    let didRoll = try self.rollIfNeeded(for: header, now: now)
    try self.segments.prepare(for: header)
    try self.write(header, body: batch, now: now)
    self.noteAppended(header, batch, now: now)
    return AppendResult(
      baseOffset: header.baseOffset, lastOffset: header.lastOffset, maxTimestamp: header.maxTimestamp,
      logStartOffset: self.logStartOffset, isDuplicate: false, didRoll: didRoll)
  }

  /// Appends a batch that the validator has passed.
  public mutating func append(
    _ batch: ValidatedBatch, leaderEpoch: LeaderEpoch, origin: AppendOrigin = .client, now: Timestamp
  ) throws(StorageError) -> AppendResult {
    try self.append(
      batch.patchedHeader(baseOffset: self.logEndOffset, leaderEpoch: leaderEpoch), batch: batch.bytes, leaderEpoch: leaderEpoch,
      origin: origin, now: now)
  }

  /// Appends batches that have their offsets and leader epochs already, as fetched from the partition's leader (or made by the
  /// metadata log's). All of `batches` or nothing is appended, but for a disk that fails between two segments.
  ///
  /// Every batch is checked for its length, format, checksum and for offsets that ascend from the log's end; a gap is allowed,
  /// since compaction leaves them. A cut-short batch at the end, as fetches have them, is passed over. Returns nil if there is no
  /// whole batch.
  ///
  /// - Parameter leaderEnd: up to where the leader's log may have such gaps.
  /// - Parameter leaderEpoch: of the fetch. A later batch shows that the sender's file was truncated and refilled during the response.
  public mutating func appendAsFollower(
    _ batches: ByteBuffer, leaderEnd: Offset = .zero, leaderEpoch: LeaderEpoch? = nil, now: Timestamp
  ) throws(StorageError) -> AppendResult? {
    try self.requireOnline()
    let headers = try self.checkReplicated(batches)
    guard let first = headers.first, let last = headers.last else { return nil }
    if let leaderEpoch, let later = headers.first(where: { $0.partitionLeaderEpoch > leaderEpoch }) {
      throw .invalidBatch(reason: "the batch at offset \(later.baseOffset) is of a later leader epoch than the fetch")
    }
    let isCompacted = first.baseOffset != self.logEndOffset || headers.contains { $0.recordCount != $0.lastOffsetDelta &+ 1 }
    if isCompacted || zip(headers, headers.dropFirst()).contains(where: { $0.nextOffset != $1.baseOffset }) {
      try self.store.checkpoints.allowGaps(below: last.nextOffset, foreseen: leaderEnd, in: self.topicPartition)
    }
    var result = AppendResult(
      baseOffset: first.baseOffset, lastOffset: last.lastOffset, maxTimestamp: .none, logStartOffset: self.logStartOffset,
      isDuplicate: false, didRoll: false)
    // Loaded now, since a batch that is written must be noted, whatever happens.
    if headers.contains(where: { $0.producerID.rawValue >= 0 }) { _ = try self.producerTable() }
    var rest = batches
    var unwritten = headers[...]
    while let next = unwritten.first {
      let didRoll = try self.rollIfNeeded(for: next, now: now)
      result.didRoll = result.didRoll || didRoll
      let run = self.runWithoutRoll(unwritten, now: now)
      unwritten = unwritten[run.endIndex...]
      for header in run { try self.segments.prepare(for: header) }
      var bytes = rest.readSlice(length: run.reduce(0) { $0 + $1.totalByteCount })!
      try self.write(next, body: bytes, now: now)
      for header in run {
        let batch = bytes.readSlice(length: header.totalByteCount)!
        self.noteAppended(header, batch, followedBy: bytes.readableBytes, now: now)
        result.maxTimestamp = max(result.maxTimestamp, header.maxTimestamp)
      }
    }
    return result
  }

  /// The first batch, and those after it that are certain to fit into the active segment. They share one write.
  private func runWithoutRoll(_ headers: ArraySlice<BatchHeader>, now: Timestamp) -> ArraySlice<BatchHeader> {
    var rule = self.segments.active.rollRule
    for (index, header) in zip(headers.indices, headers) {
      let reason = rule.reason(
        toRollFor: header.totalByteCount, lastOffset: header.lastOffset, maxTimestamp: header.maxTimestamp, config: self.config, now: now)
      if reason != nil, index > headers.startIndex { return headers[..<index] }
      if rule.segmentByteCount == 0 { rule.firstTimestamp = header.maxTimestamp }
      rule.segmentByteCount += Int64(header.totalByteCount)
      rule.offsetIndexEntryCount += 1
      rule.timeIndexEntryCount += 1
    }
    return headers
  }

  /// Notes the compaction gaps in fetched batches for the next checkpoint. Returns true if `appendAsFollower` would block to write that
  /// checkpoint: a caller that must not block has `LogDirectory.writeCheckpoints` called first.
  public func noteGaps(in batches: ByteBuffer, leaderEnd: Offset) throws(StorageError) -> Bool {
    var (end, hasGaps) = (self.logEndOffset, false)
    batches.withUnsafeReadableBytes { bytes in
      var rest = bytes
      while let header = BatchHeader(reading: rest), header.hasPossibleOffsets, header.totalByteCount >= BatchHeader.byteCount,
        header.totalByteCount <= rest.count
      {
        if header.baseOffset != end || header.recordCount != header.lastOffsetDelta &+ 1 { hasGaps = true }
        end = header.nextOffset
        rest = UnsafeRawBufferPointer(rebasing: rest[header.totalByteCount...])
      }
    }
    guard hasGaps else { return false }
    try self.requireOnline()
    // Offsets from a corrupt batch must not reach the checkpoint.
    _ = try self.checkReplicated(batches)
    return self.store.checkpoints.noteGaps(below: end, foreseen: leaderEnd, in: self.topicPartition)
  }

  private func checkReplicated(_ batches: ByteBuffer) throws(StorageError) -> [BatchHeader] {
    var headers: [BatchHeader] = []
    var failure: StorageError?
    var expected = self.logEndOffset
    batches.withUnsafeReadableBytes { bytes in
      var rest = bytes
      while let header = BatchHeader(reading: rest) {
        guard header.magic == 2, header.batchLength >= Int32(BatchHeader.byteCount - BatchHeader.logOverhead), header.hasPossibleOffsets
        else {
          failure = .invalidBatch(reason: "expected a batch header with magic 2")
          return
        }
        guard header.totalByteCount <= rest.count else { break }
        let batch = UnsafeRawBufferPointer(rebasing: rest[..<header.totalByteCount])
        guard BatchChecksum.matches(header, batch) else {
          failure = .invalidBatch(reason: "the checksum of the batch at offset \(header.baseOffset) is wrong")
          return
        }
        guard header.baseOffset >= expected else {
          failure = .unexpectedOffset(header.baseOffset, expected: expected)
          return
        }
        // However large it is: the leader has taken it, by a limit of its own.
        headers.append(header)
        expected = header.nextOffset
        rest = UnsafeRawBufferPointer(rebasing: rest[header.totalByteCount...])
      }
    }
    if let failure { throw failure }
    return headers
  }

  private func checkSize(_ byteCount: Int) throws(StorageError) {
    guard byteCount <= self.config.segmentBytes else { throw .batchTooLarge(byteCount: byteCount, limit: self.config.segmentBytes) }
  }

  /// Writes to the active segment. The log goes offline if a failed write cannot be undone.
  private mutating func write(_ header: BatchHeader, body: ByteBuffer, now: Timestamp) throws(StorageError) {
    do throws(SegmentWriteFailure) { try self.segments.write(header, body: body, now: now) } catch {
      switch error {
      case .notBegun(let failure): throw .disk(failure)
      case .undone(let failure):
        if self.store.writeAhead.config.isEnabled { self.durability.requireSync(of: self.directory) }
        throw .disk(failure)
      case .torn(let failure, let undoing):
        self.takeOffline("\(failure); cannot remove the partially written batch: \(undoing)")
        throw .disk(failure)
      }
    }
  }

  /// Takes a batch that is in the file into indexes, epochs, producers and the end offset.
  private mutating func noteAppended(_ header: BatchHeader, _ batch: ByteBuffer, followedBy laterByteCount: Int = 0, now: Timestamp) {
    self.epochs.noteBatch(of: header.partitionLeaderEpoch, at: header.baseOffset, logEndOffset: self.logEndOffset)
    self.segments.noteAppended(header, followedBy: laterByteCount)
    self.producers.record(header, batch, in: &self.segments, now: now)
  }

  // MARK: Rolling

  /// Closes the active segment if the rule says so. True if it did.
  private mutating func rollIfNeeded(for header: BatchHeader, now: Timestamp) throws(StorageError) -> Bool {
    guard try self.segments.needsRoll(for: header, now: now) else { return false }
    try self.rollActive(now: now)
    return true
  }

  /// Closes the active segment and begins a new one at the log's end. Does nothing to an empty segment that begins there.
  public mutating func roll(now: Timestamp) throws(StorageError) {
    try self.requireOnline()
    try self.rollActive(now: now)
  }

  mutating func rollActive(now: Timestamp) throws(StorageError) {
    guard self.activeSegmentBaseOffset < self.logEndOffset else { return }
    // In a directory that was emptied, the next start would take the new segment for the first.
    if self.segments.active.byteCount > 0 {
      _ = try onDisk { () throws(DiskError) in try self.store.disk.byteCount(of: self.segments.active.log.path) }
    }
    let snapshot = try self.producers.snapshotAtEnd(of: &self.segments)
    try self.addSegment(now: now)
    if let snapshot { self.producers.snapshots.add(snapshot) }
    try self.segments.finishRoll()
    if self.segments.count == 2 { self.segments.firstFile?.create(self.segments.baseOffset) }
  }
}
