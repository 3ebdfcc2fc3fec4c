import LogCore
import Model
import NIOCore
import Records
import Synchronization
import Tiering

/// Appends one segment of a compacted log's backup to a resuming replica.
final class SegmentDownload: Sendable {
  private let stream: SegmentStream
  private let replica: any TieredReplica
  private let epoch: LeaderEpoch
  private let position: Mutex<Offset>

  init(_ stream: SegmentStream, from start: Offset, into replica: any TieredReplica, epoch: LeaderEpoch) {
    (self.stream, self.replica, self.epoch) = (stream, replica, epoch)
    self.position = Mutex(start)
  }

  func start(_ done: @escaping Bucket.Completion<TieringMachine.Input>) {
    let start: Offset = self.position.withLock { $0 }
    guard let segment = self.stream.manifest.segment(holding: start) else {
      return done(.failure(TieringFault(.corrupt, "the leader epochs of the backup's manifest do not match its records")))
    }
    self.stream.read(segment, from: start) { batches throws(TieringFault) in
      try self.append(batches)
    } done: { result in
      do throws(TieringFault) {
        try result.get()
        if segment.endOffset == self.stream.manifest.endOffset { try self.fill(to: segment.endOffset) }
      } catch { return done(.failure(error)) }
      done(.success(.done))
    }
  }

  /// Reads the backup from `start` on, and keeps nothing.
  static func verify(_ stream: SegmentStream, from start: Offset? = nil, done: @escaping Bucket.Completion<TieringMachine.Input>) {
    let start: Offset = start ?? stream.manifest.startOffset
    guard let segment = stream.manifest.segment(holding: start) else { return done(.success(.done)) }
    stream.read(segment, from: start) { _ throws(TieringFault) in
    } done: { result in
      if case .failure(let fault) = result { done(.failure(fault)) } else { Self.verify(stream, from: segment.endOffset, done: done) }
    }
  }

  private func append(_ batches: ByteBuffer) throws(TieringFault) {
    var (start, end, place): (Offset, Offset, Int) = (self.position.withLock { $0 }, .zero, 0)
    while let header = batches.batchHeader(at: place) {
      (start, end, place) = (min(start, header.baseOffset), header.nextOffset, place + header.totalByteCount)
    }
    let manifest: RemoteManifest = self.stream.manifest
    let backup: Range<Offset> = manifest.startOffset..<max(manifest.startOffset, manifest.endOffset)
    try self.replica.resume(
      .append(batches, from: start, backup: backup, removedTombstonesEnd: manifest.removedTombstonesEnd), epoch: self.epoch)
    self.position.withLock { $0 = end }
  }

  /// Compaction can have removed the last records. Their offsets must not be given out again.
  private func fill(to end: Offset) throws(TieringFault) {
    guard self.position.withLock({ $0 }) < end else { return }
    var header: BatchHeader = BatchHeader(filling: end + -1..<end, epoch: self.stream.manifest.epochs.epoch(at: end + -1) ?? self.epoch)
    header.crc = header.checksum(body: UnsafeRawBufferPointer(start: nil, count: 0))
    var batch: ByteBuffer = ByteBuffer(repeating: 0, count: BatchHeader.byteCount)
    batch.withUnsafeMutableReadableBytes { header.write(to: $0) }
    try self.append(batch)
  }
}
