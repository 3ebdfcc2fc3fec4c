import ConfigCore
import LogCore
import Mirroring
import Model
import NIOCore
import Records
import RemoteLog
import Storage

/// Applies `MovedProducerRule`, under the partition lock.
enum MovedProducers {
  /// Throws for a batch that would wrongly pass for a retry.
  @inline(never)
  static func judge(
    _ header: BatchHeader, _ bytes: ByteBuffer, _ state: inout Partition.State
  ) throws(StorageError) -> MovedProducerRule.Verdict {
    // A new leader may not have read the manifest yet.
    let promotedAt: Offset? = state.settings.mirroring.map { $0.copiedEnds[state.log.topicPartition.partition] ?? .zero }
    let takeover: Offset = promotedAt ?? state.tiering.remote.map { $0.restoredEnd ?? .max } ?? .zero
    let verdict: MovedProducerRule.Verdict = MovedProducerRule.decide(
      ProducerBatch(header), in: try state.log.producerTable(), copiedID: state.settings.producerMask?.apply(to: header.producerID),
      takeoverOffset: takeover)
    if case .resembles(let earlier) = verdict, Self.differs(header, bytes, from: earlier, &state) {
      throw .producer(.unknownProducer(header.producerID, got: header.baseSequence))
    }
    return verdict
  }

  /// False if the stored batch is out of reach or was rewritten.
  private static func differs(
    _ header: BatchHeader, _ bytes: ByteBuffer, from earlier: AppendedBatch, _ state: inout Partition.State
  ) -> Bool {
    let slice: LogSlice? = try? state.log.read(
      from: earlier.baseOffset, maxBytes: 1, upTo: earlier.lastOffset + 1, minOneBatch: true, isPatient: false)
    guard let stored = try? slice?.bytes(), let known = stored.withUnsafeBytes({ BatchHeader(reading: $0) }),
      known.recordCount == header.recordCount
    else { return false }
    if known.baseTimestamp != header.baseTimestamp, !known.attributes.hasDeleteHorizon, !known.attributes.isLogAppendTime { return true }
    return known.attributes == header.attributes
      && !stored.dropFirst(BatchHeader.byteCount).elementsEqual(bytes.readableBytesView.dropFirst(BatchHeader.byteCount))
  }
}
