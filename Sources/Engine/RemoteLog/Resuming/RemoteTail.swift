import Environment
import LogCore
import Model
import NIOCore
import Records
import Synchronization
import Tiering
import Wire

/// Finds the transactions that are open at the end of a remote log, and ends them as their producers did.
final class RemoteTail: Sendable {
  /// How far back to read where the manifest has no producers: after a cut, or from an earlier release.
  private static var scannedByteCount: Int64 { 64 << 20 }

  private let stream: SegmentStream
  private let producers: Mutex<ProducerTable>
  private let done: Bucket.Completion<TieringMachine.Input>

  init(_ stream: SegmentStream, done: @escaping Bucket.Completion<TieringMachine.Input>) {
    (self.stream, self.done) = (stream, done)
    self.producers = Mutex(stream.manifest.producers ?? ProducerTable())
  }

  func findProducers() {
    var (segments, byteCount): ([RemoteSegment], Int64) = ([], 0)
    for segment in self.stream.manifest.segments.suffix(64).reversed() where byteCount < Self.scannedByteCount {
      (segments, byteCount) = ([segment] + segments, byteCount + segment.byteCount)
    }
    self.scan(self.stream.manifest.producers == nil ? segments[...] : [])
  }

  private func scan(_ segments: ArraySlice<RemoteSegment>) {
    guard let segment = segments.first else { return self.done(.success(.foundProducers(self.producers.withLock { $0 }))) }
    self.stream.read(segment, from: .zero) { batches in
      self.producers.withLock { $0.record(batches) }
    } done: { result in
      // A hole must not keep the other records from being served. A second marker for a transaction does no harm.
      if case .failure(let fault) = result, fault.kind != .missing, fault.kind != .corrupt { return self.done(.failure(fault)) }
      self.scan(segments.dropFirst())
    }
  }

  func uploadMarkers(_ id: UploadID) {
    let open: [ProducerEntry] = self.producers.withLock { $0.sortedEntries }.filter { $0.transactionFirstOffset != nil }
    self.mark(open[...], LocalBatches(ByteBuffer(), endOffset: self.stream.manifest.endOffset, abortedTransactions: []), id)
  }

  /// A segment's index lists every aborted transaction that has records in it. Without the index, the transaction is aborted.
  private func mark(_ open: ArraySlice<ProducerEntry>, _ markers: LocalBatches, _ id: UploadID) {
    guard let entry = open.first else { return self.upload(markers, id) }
    @Sendable func add(isCommit: Bool) {
      do { self.mark(open.dropFirst(), try self.adding(entry, isCommit: isCommit, to: markers, epoch: id.epoch), id) } catch {
        self.done(.failure(TieringFault(.localDisk, "cannot build a transaction marker: \(error)")))
      }
    }
    guard let segment = self.stream.manifest.segment(holding: entry.lastOffset) else { return add(isCommit: false) }
    self.stream.index(of: segment) { result in
      if case .failure(let fault) = result, fault.kind != .missing { return self.done(.failure(fault)) }
      let isAborted: Bool? = try? result.get().abortedTransactions.contains {
        $0.producerId == entry.producerID.rawValue && $0.firstOffset <= entry.lastOffset.rawValue
          && $0.lastOffset > entry.lastOffset.rawValue
      }
      add(isCommit: isAborted == false)
    }
  }

  /// The marker has the time of the transaction's last record, so that retention does not keep it longer than that.
  private func adding(_ entry: ProducerEntry, isCommit: Bool, to before: LocalBatches, epoch: LeaderEpoch) throws -> LocalBatches {
    var markers: LocalBatches = before
    var batch: ByteBuffer = try EndTransactionMarker(isCommit: isCommit, coordinatorEpoch: 0)
      .batch(producerID: entry.producerID, producerEpoch: entry.epoch, timestamp: entry.lastTimestamp, using: RecordWorkspace())
    batch.setInteger(markers.endOffset.rawValue, at: batch.readerIndex)
    batch.setInteger(epoch.rawValue, at: batch.readerIndex + SegmentDecoder.leaderEpochPosition)
    markers.bytes.writeBuffer(&batch)
    if !isCommit, let first = entry.transactionFirstOffset {
      markers.abortedTransactions.append(
        .init(producerID: entry.producerID, firstOffset: first, lastOffset: markers.endOffset, lastStableOffset: first))
    }
    (markers.endOffset, markers.maxTimestamp) = (markers.endOffset + 1, max(markers.maxTimestamp, entry.lastTimestamp))
    return markers
  }

  private func upload(_ markers: LocalBatches, _ id: UploadID) {
    let (partition, start): (RemotePartition, Offset) = (self.stream.partition, self.stream.manifest.endOffset)
    var encoder: SegmentEncoder = SegmentEncoder(
      RemoteSegment(id: id, offsets: start..<markers.endOffset), level: nil, time: partition.services.runtime.timestamp())
    self.producers.withLock { $0.record(markers.bytes) }
    do throws(TieringFault) {
      let part: (name: String, bytes: ByteBuffer) = try encoder.encodePart([markers], isLast: true)
      partition.objects.bucket.put(partition.objects.directory + part.name, part.bytes, if: .always) { [segment = encoder.segment] result in
        self.done(result.map { _ in .uploaded([segment], producers: self.producers.withLock { $0 }) })
      }
    } catch { self.done(.failure(error)) }
  }
}

extension ProducerTable {
  /// Looks only at the headers. How a transaction ended does not matter to the table.
  mutating func record(_ batches: ByteBuffer) {
    var position: Int = 0
    while let header = batches.batchHeader(at: position) {
      position += header.totalByteCount
      self.record(
        ProducerBatch(
          producerID: header.producerID, epoch: header.producerEpoch, baseSequence: header.baseSequence, lastSequence: header.lastSequence,
          baseOffset: header.baseOffset, lastOffset: header.lastOffset, maxTimestamp: header.maxTimestamp,
          isTransactional: header.attributes.isTransactional, isControl: header.attributes.isControl,
          end: header.attributes.isControl ? TransactionEnd(isCommitted: true, coordinatorEpoch: -1) : nil))
    }
  }
}
