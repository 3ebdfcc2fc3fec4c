import Environment
import LogCore
import Model
import NIOCore
import Records
import RemoteLog
import Replication
import Storage
import Synchronization
import Tiering

/// A partition as its `RemotePartition` sees it.
struct LocalTier: TieredReplica {
  /// It owns the `RemotePartition`, until `localLog` finds that its service has ended.
  private let partition: Partition

  init(_ partition: Partition) { self.partition = partition }

  func localLog() -> LocalLog? { PartitionTiering(self.partition).localLog() }

  func advanceLogStart(to offset: Offset) { LogRetention(self.partition).expire(before: offset) }

  func applyLocalRetention(_ done: @escaping @Sendable () -> Void) {
    self.partition.surroundings.tiering.applyRetention(to: self.partition, done)
  }

  func resume(_ change: LogResumption, epoch: LeaderEpoch) throws(TieringFault) {
    if let fault = PartitionTiering(self.partition).resume(change, epoch: epoch) { throw fault }
  }

  func wakeReaders() { self.partition.step { state, _ in state.watchers.invalidate() } }

  func batches(_ offsets: Range<Offset>, byteCount: Int, epoch: LeaderEpoch) throws(TieringFault) -> LocalBatches {
    let overtaken: TieringFault = TieringFault(.conflict, "the leader or the log start offset changed during an upload")
    let partition: Partition = self.partition
    do throws(StorageError) {
      // The bytes are read without the lock, and only a replica that has stopped leading truncates them.
      if let batches = try Self.read(offsets, byteCount: byteCount, of: partition), partition.ledEpoch == epoch { return batches }
    } catch {
      guard partition.ledEpoch == epoch else { throw overtaken }
      if error.damagedFile != nil { PartitionReader(partition).noteFailedRead(error, at: offsets.lowerBound) }
      throw TieringFault(.localDisk, "cannot upload offset \(offsets.lowerBound): \(error)")
    }
    throw overtaken
  }

  func batch(from offset: Offset) throws(TieringFault) -> RecordBatchView? {
    let end: Offset = self.partition.withAttachedLog { $0.log.logEndOffset }
    guard offset < end else { throw TieringFault(.conflict, "the log was truncated while it was compared with the uploads") }
    do throws(StorageError) {
      return try Self.read(offset..<end, byteCount: 1, of: self.partition).flatMap { try? RecordBatchView(frontOf: $0.bytes) }
    } catch {
      if error.damagedFile == nil { throw TieringFault(.localDisk, "cannot compare offset \(offset) with its upload: \(error)") }
      return nil
    }
  }

  func abortedTransactions(at offset: Offset) throws(TieringFault) -> [AbortedTransaction] {
    do throws(StorageError) {
      let found: [AbortedTransaction]? = try self.partition.withAttachedLog { state throws(StorageError) in
        guard state.log.localLogStartOffset <= offset, offset < state.log.logEndOffset else { return nil }
        return try state.log.abortedTransactions(from: offset, upTo: offset + 1)
      }
      if let found { return found }
    } catch { throw TieringFault(.localDisk, "cannot compare the transactions at offset \(offset) with their upload: \(error)") }
    throw TieringFault(.conflict, "the log was truncated while it was compared with the uploads")
  }

  /// Nil if the records were deleted.
  private static func read(
    _ offsets: Range<Offset>, byteCount: Int, of partition: Partition, mayBlock: Bool = false
  ) throws(StorageError) -> LocalBatches? {
    let start: Offset = offsets.lowerBound
    let found: (LogSlice, [AbortedTransaction], String)? = try partition.withAttachedLog { state throws(StorageError) in
      guard start >= state.log.localLogStartOffset else { return nil }
      let slice: LogSlice = try state.log.read(
        from: start, maxBytes: byteCount, upTo: offsets.upperBound, minOneBatch: true, isPatient: mayBlock)
      let aborted: [AbortedTransaction] = slice.isEmpty ? [] : try state.log.abortedTransactions(from: start, upTo: slice.nextOffset)
      return (slice, aborted, state.log.pathOfSegment(holding: start))
    }
    guard let (slice, aborted, path) = found else { return nil }
    if let cold = slice.cold {
      partition.environment.loadForConsumer([cold])
      return try self.read(offsets, byteCount: byteCount, of: partition, mayBlock: true)
    }
    let bytes: ByteBuffer
    do throws(DiskError) { bytes = try RecordSlice(slice)?.bytes() ?? ByteBuffer() } catch { throw .disk(error) }
    var batches: LocalBatches = LocalBatches(
      bytes, endOffset: slice.isEmpty ? offsets.upperBound : slice.nextOffset, abortedTransactions: aborted)
    if let damage = Self.verify(&batches, from: start) { throw .corrupt(path: path, position: slice.position, reason: damage) }
    return batches
  }

  /// A read trusts what this process wrote. The copy will outlive all replicas, so it is checked once more. Returns what is wrong.
  private static func verify(_ batches: inout LocalBatches, from start: Offset) -> String? {
    var (sequence, next): (BatchSequence, Offset) = (BatchSequence(batches.bytes), .zero)
    do throws(RecordError) {
      while let header = try sequence.next()?.header {
        guard header.baseOffset >= next, header.nextOffset > start, header.nextOffset <= batches.endOffset else {
          return "a batch has the offset \(header.baseOffset), which is out of order"
        }
        (next, batches.maxTimestamp) = (header.nextOffset, max(batches.maxTimestamp, header.maxTimestamp))
        if header.attributes.codecNumber != 0 { batches.compressedByteCount += header.totalByteCount }
      }
    } catch { return "\(error)" }
    return sequence.remainingByteCount == 0 ? nil : "a batch is incomplete"
  }
}
