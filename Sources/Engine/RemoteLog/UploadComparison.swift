import Compression
import LogCore
import Model
import NIOCore
import Records
import Tiering
import Wire

/// Compares one block of an upload with the local log, for `UploadCheck`.
struct UploadComparison: Sendable {
  let stream: SegmentStream
  let replica: any TieredReplica
  let log: LocalLog

  func start(_ offsets: Range<Offset>, _ done: @escaping Bucket.Completion<TieringMachine.Input>) {
    self.stream.block(holding: offsets.upperBound + -1) { result in
      do throws(TieringFault) {
        let block: SegmentStream.Block = try result.get()
        var finding: UploadCheck.Finding = try self.compare(block.batches, in: max(block.start, offsets.lowerBound)..<offsets.upperBound)
        // Nobody reads a compacted log by these indexes, and each replica's cleaner forgets aborts at another time.
        if finding.hasMatch, self.log.config.backup == nil { try self.compareAborts(block.index, &finding) }
        done(.success(.compared(finding)))
      } catch { done(.failure(error)) }
    }
  }

  private func compareAborts(_ index: RemoteIndexObject, _ finding: inout UploadCheck.Finding) throws(TieringFault) {
    finding.isUndecided = self.log.decidedEnd < finding.start
    if finding.isUndecided { return }
    let local: [AbortedTransaction] = try self.replica.abortedTransactions(at: finding.start + -1)
    let known: Offset = max(self.log.lineage.localStart, self.stream.manifest.startOffset)
    finding.compareAborts(local: local, remote: index.abortedTransactions.map { AbortedTransaction($0) }, from: known)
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
