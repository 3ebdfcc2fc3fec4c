import Base
import Compression
import Model
import NIOCore
import Records
import Wire

/// A batch as it was found in an object or a fetch response.
struct SeenBatch: Sendable {
  let bytes: ByteBuffer
  let header: BatchHeader
  /// What a disk must have for it.
  let summary: DiskLog.Batch
  /// Of transactional records, by the list of aborted transactions that came with them. Nil without such a list.
  var isAborted: Bool?

  var isTransactionalData: Bool { self.header.attributes.isTransactional && !self.header.attributes.isControl }
  var records: [RecordView] { QueueWorkload.records(.bytes(self.bytes)) ?? [] }

  var isAbortMarker: Bool {
    self.header.attributes.isControl && self.records.first.flatMap { try? EndTransactionMarker($0) }?.isCommit == false
  }

  static func all(in data: FetchResponse.PartitionData, isReadCommitted: Bool) throws(RecordError) -> [SeenBatch] {
    guard case .bytes(let bytes)? = data.records else { return [] }
    var aborted: [FetchResponse.AbortedTransaction] = data.abortedTransactions ?? []
    return try Self.all(in: bytes).map { found in
      func hasBegun(_ entry: FetchResponse.AbortedTransaction) -> Bool {
        entry.producerId == found.header.producerID.rawValue && entry.firstOffset <= found.header.baseOffset.rawValue
      }
      var batch: SeenBatch = found
      if isReadCommitted, batch.isTransactionalData { batch.isAborted = aborted.contains(where: hasBegun) }
      if !aborted.isEmpty, batch.isAbortMarker { aborted.removeAll(where: hasBegun) }
      return batch
    }
  }

  /// Throws if a batch is damaged.
  static func all(in bytes: ByteBuffer) throws(RecordError) -> [SeenBatch] {
    var (sequence, rest, batches): (BatchSequence, ByteBuffer, [SeenBatch]) = (BatchSequence(bytes), bytes, [])
    while let header = try sequence.next()?.header, let whole = rest.readSlice(length: header.totalByteCount) {
      let summary: DiskLog.Batch = DiskLog.Batch(
        baseOffset: header.baseOffset, nextOffset: header.nextOffset, epoch: header.partitionLeaderEpoch,
        checksum: whole.withUnsafeReadableBytes { CRC32C.checksum($0) }, byteCount: header.totalByteCount)
      batches.append(SeenBatch(bytes: whole, header: header, summary: summary))
    }
    return batches
  }
}
