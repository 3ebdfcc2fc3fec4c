import Compression
import Environment
import LogCore
import Model
import NIOCore
import Records
import Synchronization

/// Writes a damaged segment anew: what of it is whole, and in the place of the rest what another replica has.
///
/// ```
/// lane: step() -> .lacks(offsets)    lane: supply(records of another replica) until it returns nil    lane: step() ...
/// lane: step() -> .replace(new)      owner: puts it in its place
/// ```
public final class SegmentRepair: Sendable {
  public enum Outcome: Sendable {
    /// So many bytes were read; more is to be done.
    case working
    /// These offsets are to be supplied before the next step.
    case lacks(Range<Offset>)
    /// The segment is whole. To be put in its place, after which there is nothing left to do.
    case replace(SegmentReplacement)
    /// The log was truncated or shortened: nothing will come of this.
    case abandoned
  }
  private struct State {
    var scan: SegmentScan
    var writer: SegmentWriter
    /// What is waited for.
    var missing: DamagedRange?
    /// From where on.
    var nextOffset = Offset.zero
    /// What came of it, where that is not written before all of it is there.
    var received = ByteBuffer()
    /// Why the writer is of no more use: it counts batches that it has not written.
    var failure: StorageError?
    var lacksTransactions: Bool = false
    var epochStarts: [LeaderEpoch: Offset] = [:]
    var lastEpoch: LeaderEpoch?
  }
  private let plan: RewritePlan
  private let index: Int
  private let transactions: [AbortedTransaction]
  /// No replica serves the batches that end before it.
  private let logStart: Offset
  private let state: Mutex<State>

  /// - Parameter index: of the segment in the plan; not the active one.
  init(_ plan: RewritePlan, _ index: Int, logStart: Offset) throws(StorageError) {
    (self.plan, self.index, self.logStart) = (plan, index, logStart)
    self.transactions = try plan.transactions(of: index)
    let segment = plan.segments[index]
    let writer = SegmentWriter(
      baseOffset: segment.baseOffset, directory: plan.directory, files: plan.store.files, interval: plan.indexInterval,
      sealing: segment.sealed == nil ? nil : plan.sealing, lastTouched: segment.lastTouched)
    self.state = Mutex(State(scan: SegmentScan(segment, plan.expectedHeaders(of: index)), writer: writer))
  }

  /// Reads about `byteCount` bytes and writes them. Blocks: on a lane of its own.
  public func step(byteCount: Int64) throws(StorageError) -> Outcome {
    let result = self.state.withLock { state in
      Result { () throws(StorageError) in try self.plan.whileCurrent { () throws(StorageError) in try self.step(&state, byteCount) } }
    }
    return try result.get() ?? .abandoned
  }

  private func step(_ state: inout State, _ byteCount: Int64) throws(StorageError) -> Outcome {
    if let failure = state.failure { throw failure }
    let target = state.scan.position + max(byteCount, 1)
    while state.scan.position < target {
      if let missing = state.missing { return .lacks(max(state.nextOffset, self.logStart)..<missing.offsets.upperBound) }
      switch try state.scan.next() {
      case .batch(let batch, _):
        try state.writer.append(batch.bytes, batch.header)
        state.lastEpoch = batch.header.partitionLeaderEpoch
      case .damage(let damage):
        if damage.offsets.isEmpty { continue }
        state.nextOffset = damage.offsets.lowerBound
        if damage.offsets.upperBound > self.logStart {
          state.missing = damage
        } else {
          try self.fillDeleted(upTo: damage.offsets.upperBound, &state)
        }
      case nil:
        var replacement: SegmentReplacement = self.plan.replacement(try state.writer.finish(self.transactions), of: self.index, count: 1)
        (replacement.lacksTransactions, replacement.epochStarts) = (state.lacksTransactions, state.epochStarts)
        return .replace(replacement)
      }
    }
    return .working
  }

  /// Puts an empty batch in the place of damaged ones that were deleted anyway.
  private func fillDeleted(upTo end: Offset, _ state: inout State) throws(StorageError) {
    let expected: ExpectedHeaders = self.plan.expectedAtEnd
    while state.nextOffset < end {
      let offsets: Range<Offset> = state.nextOffset..<state.nextOffset + min(end - state.nextOffset, Int64(Int32.max))
      let epoch: LeaderEpoch? = expected.epoch(at: offsets.lowerBound) ?? state.lastEpoch ?? expected.leaderEpochs.entries.first?.epoch
      var header: BatchHeader = BatchHeader(filling: offsets, epoch: epoch ?? LeaderEpoch(0))
      header.crc = header.checksum(body: UnsafeRawBufferPointer(start: nil, count: 0))
      var bytes: ByteBuffer = ByteBuffer(repeating: 0, count: BatchHeader.byteCount)
      bytes.withUnsafeMutableReadableBytes { header.write(to: $0) }
      try state.writer.append(bytes, header)
      state.nextOffset = offsets.upperBound
    }
  }

  /// Takes batches that another replica has from the next missing offset on. Returns the offset that is missing now; nil if none is.
  ///
  /// Throws `.invalidBatch` if they are not what was here: another replica may have them.
  public func supply(_ records: ByteBuffer) throws(StorageError) -> Offset? {
    let result = self.state.withLock { state in Result { () throws(StorageError) in try self.supply(records, &state) } }
    switch result {
    case .success, .failure(.invalidBatch): break
    case .failure(let error): self.state.withLock { $0.failure = error }
    }
    return try result.get()
  }

  private func supply(_ records: ByteBuffer, _ state: inout State) throws(StorageError) -> Offset? {
    guard let missing = state.missing else { return nil }
    let isWhole = missing.offsets.lowerBound >= self.plan.expectedAtEnd.wholeFrom
    var (batches, isBeyond) = (BatchSequence(records), false)
    while state.nextOffset < missing.offsets.upperBound, !isBeyond {
      let batch: RecordBatchView?
      do throws(RecordError) { batch = try batches.next() } catch { throw .invalidBatch(reason: "\(error)") }
      guard let batch else { break }
      let header = batch.header
      if header.nextOffset <= state.nextOffset { continue }
      // Where compaction has left gaps, what was missing may end before the next batch.
      isBeyond = !isWhole && header.baseOffset >= missing.offsets.upperBound
      if isBeyond { continue }
      if isWhole, header.baseOffset <= self.logStart { try self.fillDeleted(upTo: header.baseOffset, &state) }
      guard isWhole ? header.baseOffset == state.nextOffset : header.baseOffset >= state.nextOffset,
        header.nextOffset <= missing.offsets.upperBound
      else {
        throw .invalidBatch(reason: "it has offsets \(header.baseOffset) to \(header.lastOffset), expected \(state.nextOffset)")
      }
      // The same offset of the same leader is the same record.
      if let epoch = self.plan.expectedAtEnd.epoch(at: header.baseOffset), epoch != header.partitionLeaderEpoch {
        // Epochs that were rebuilt from a damaged log begin only after the damage.
        guard header.partitionLeaderEpoch == self.plan.expectedAtEnd.epoch(at: missing.offsets.upperBound), isWhole else {
          throw .invalidBatch(reason: "offset \(header.baseOffset) has leader epoch \(header.partitionLeaderEpoch), expected \(epoch)")
        }
        if state.epochStarts[header.partitionLeaderEpoch] == nil { state.epochStarts[header.partitionLeaderEpoch] = header.baseOffset }
      }
      // Replicas are compacted each for itself: records that are gone there may be what keeps others from coming back here.
      if isWhole, header.recordCount != header.lastOffsetDelta &+ 1 {
        throw .invalidBatch(reason: "the other replica has compacted the batch at offset \(header.baseOffset)")
      }
      if isWhole { try state.writer.append(batch.bytes, header) } else { state.received.writeImmutableBuffer(batch.bytes) }
      // The index went with a segment that was lost as a whole.
      if missing.position >= self.plan.segments[self.index].byteCount, TransactionEnd(header, batch: batch.bytes)?.isCommitted == false,
        !self.transactions.contains(where: { $0.lastOffset == header.lastOffset })
      {
        state.lacksTransactions = true
      }
      state.nextOffset = header.nextOffset
    }
    if state.nextOffset < missing.offsets.upperBound, !isBeyond { return max(state.nextOffset, self.logStart) }
    if !isWhole { try self.acceptCompacted(missing, &state) }
    state.missing = nil
    return nil
  }

  /// Replicas are compacted each for itself. Between batches of ours, others than were there might bring back a value that was deleted.
  private func acceptCompacted(_ missing: DamagedRange, _ state: inout State) throws(StorageError) {
    var received = state.received
    state.received = ByteBuffer()
    guard missing.checksum != nil, try Self.checksum(of: received, like: missing.checksum) == missing.checksum else {
      state.nextOffset = missing.offsets.lowerBound
      throw .invalidBatch(reason: "the other replica was compacted differently")
    }
    while let header = received.withUnsafeReadableBytes({ BatchHeader(reading: $0) }) {
      try state.writer.append(received.readSlice(length: header.totalByteCount)!, header)
    }
  }

  private static func checksum(of bytes: ByteBuffer, like other: DamagedRange.Checksum?) throws(StorageError) -> DamagedRange.Checksum? {
    guard case .frame = other else {
      let header = bytes.withUnsafeReadableBytes { BatchHeader(reading: $0) }
      return header.flatMap { $0.totalByteCount == bytes.readableBytes ? .batch($0.crc) : nil }
    }
    var frame = ByteBuffer()
    do throws(CompressionError) {
      return .frame(
        try bytes.withUnsafeReadableBytes { (bytes) throws(CompressionError) in
          try SeekableFrames().compress(bytes, level: 1, into: &frame)
        })
    } catch { throw .invalidBatch(reason: "\(error)") }
  }

  /// Removes what was written by one that is not to go on. Blocks.
  public func abandon() throws(DiskError) {
    try self.state.withLock { state in Result { () throws(DiskError) in try state.writer.remove() } }.get()
  }
}
