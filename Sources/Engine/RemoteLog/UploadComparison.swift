import Compression
import Model
import NIOCore
import Records
import Tiering

/// Compares one block of an upload with the local log, for `UploadCheck`.
struct UploadComparison: Sendable {
  let stream: SegmentStream
  let replica: any TieredReplica

  func start(_ offsets: Range<Offset>, _ done: @escaping Bucket.Completion<TieringMachine.Input>) {
    self.stream.block(holding: offsets.upperBound + -1) { result in
      do throws(TieringFault) {
        let (start, batches): (Offset, ByteBuffer) = try result.get()
        done(.success(.compared(try self.compare(batches, in: max(start, offsets.lowerBound)..<offsets.upperBound))))
      } catch { done(.failure(error)) }
    }
  }

  private func compare(_ bytes: ByteBuffer, in offsets: Range<Offset>) throws(TieringFault) -> UploadCheck.Finding {
    var (sequence, batches): (BatchSequence, [RecordBatchView]) = (BatchSequence(bytes, checksChecksums: false), [])
    do throws(RecordError) {
      while let batch = try sequence.next(), batch.header.baseOffset < offsets.upperBound { batches.append(batch) }
    } catch { throw TieringFault(.corrupt, "the upload with offset \(offsets.lowerBound) cannot be read: \(error)") }
    var differs: Bool = false
    for remote in batches.reversed() where remote.header.nextOffset > offsets.lowerBound {
      guard let local = try self.replica.batch(from: max(remote.header.baseOffset, offsets.lowerBound)),
        let isEqual = Self.areEqual(remote, local)
      else { continue }
      if isEqual { return .init(start: min(remote.header.nextOffset, offsets.upperBound), hasMatch: true, hasDifference: differs) }
      differs = true
    }
    return .init(start: offsets.lowerBound, hasMatch: false, hasDifference: differs)
  }

  /// Nil if they have nothing to compare. Replicas compact and seal at different times, so equal batches can differ in their bytes.
  private static func areEqual(_ remote: RecordBatchView, _ local: RecordBatchView) -> Bool? {
    let (theirs, own): (BatchHeader, BatchHeader) = (remote.header, local.header)
    if theirs == own { return true }
    guard own.baseOffset < theirs.nextOffset, own.recordCount > 0, theirs.recordCount > 0 else { return nil }
    guard own.partitionLeaderEpoch == theirs.partitionLeaderEpoch else { return false }
    guard (own.baseOffset, own.nextOffset, own.producerID) == (theirs.baseOffset, theirs.nextOffset, theirs.producerID) else {
      return false
    }
    // If they cannot be decoded, both are kept.
    do throws(RecordError) { return try self.haveEqualRecords(remote, local) } catch { return false }
  }

  private static func haveEqualRecords(_ remote: RecordBatchView, _ local: RecordBatchView) throws(RecordError) -> Bool? {
    var theirs: RecordIterator = try remote.records(using: Decompressor())
    var own: RecordIterator = try local.records(using: Decompressor())
    var (candidate, verdict): (RecordView?, Bool?) = (try own.next(), nil)
    while let record = try theirs.next() {
      while let earlier = candidate, earlier.offset < record.offset { candidate = try own.next() }
      guard let other = candidate, other.offset == record.offset else { continue }
      guard other.timestamp == record.timestamp, other.key == record.key, other.value == record.value,
        other.headers.elementsEqual(record.headers)
      else { return false }
      verdict = true
    }
    return verdict
  }
}
