import Environment
import LogCore
import Model
import NIOCore
import Records
import Shares
import Storage
import Synchronization

/// Reads the batches of records that a share group is about to discard. A fetch sends them from their file unverified, and a client rejects
/// a batch whose checksum is wrong. Its methods block.
struct VerifiedBatchReader {
  let log: Partition

  /// Nil if retention has deleted the record. A damaged batch is reported for repair, and fails with CORRUPT_MESSAGE.
  func batch(at offset: Offset) throws -> ByteBuffer? {
    let interest: FetchInterest = FetchInterest(
      topic: .id(self.log.topicID), partition: self.log.topicPartition.partition, fetchOffset: offset, currentLeaderEpoch: .unknown,
      lastFetchedEpoch: .unknown, maxByteCount: 1, logStartOffset: .unknown)
    func read(mayBlock: Bool) -> FetchRead {
      PartitionReader(self.log).read(interest, for: FetchingConsumer(), maxBytes: 1, takesOversizedBatch: true, isPatient: mayBlock)
    }
    var result: FetchRead = read(mayBlock: false)
    if let cold = result.cold {
      try cold.load()
      result = read(mayBlock: true)
    }
    if result.error == .offsetOutOfRange { return nil }
    // A new leader's high watermark may not have reached the record yet.
    if result.error != .none || offset >= result.readableEnd || result.awaitsDownload {
      throw ApiError(result.error == .none ? .offsetNotAvailable : result.error, "offset \(offset) cannot be read now.")
    }
    guard let bytes = try result.slice?.bytes() else { return nil }
    if (try? RecordBatchView(frontOf: bytes).checkChecksum()) != nil { return bytes }
    self.reportDamage(DiskError(.io, operation: "find an intact batch at offset \(offset) in", path: "a segment"), at: offset)
    throw ApiError(.corruptMessage, "the batch at offset \(offset) is damaged.")
  }

  /// The next read then finds the damage, and has it repaired.
  func reportDamage(_ error: DiskError, at offset: Offset) {
    self.log.state.withLock { if !$0.attachment.isDetached { $0.log.distrust() } }
    PartitionReader(self.log).noteFailedRead(.disk(error), at: offset)
  }

  /// The same acknowledgements, except that a rejection of damaged records releases them. It reads each batch of `inFlight` at most once.
  func keepingDamaged(_ acknowledgements: [Acknowledgement], inFlight: Range<Offset>) -> [Acknowledgement] {
    var (next, isDamaged): (Offset, Bool) = (inFlight.lowerBound, false)
    return acknowledgements.map { each in
      guard each.kind == .reject else { return each }
      next = max(next, each.range.lowerBound)
      while !isDamaged, next < min(each.range.upperBound, inFlight.upperBound) {
        do {
          guard let bytes = try self.batch(at: next) else { break }
          next = max(next + 1, try RecordBatchView(frontOf: bytes).header.nextOffset)
        } catch {
          // The log responds with a storage error once it knows of the damage.
          isDamaged = [.corruptMessage, .kafkaStorageError].contains((error as? ApiError)?.code ?? .kafkaStorageError)
          break
        }
      }
      return isDamaged ? Acknowledgement(each.range, .release) : each
    }
  }
}
