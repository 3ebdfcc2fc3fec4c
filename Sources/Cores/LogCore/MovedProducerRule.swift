import Model

/// Judges a batch in a promoted or restored partition, whose producers may have begun on another cluster.
public enum MovedProducerRule {
  public enum Verdict: Hashable, Sendable {
    /// `ProducerTable.check` decides.
    case usual
    /// The other cluster had appended it, and it was copied.
    case duplicate(AppendedBatch)
    /// It follows the producer's last copied batch.
    case continues
    /// The batches before it went to the other cluster, so a gap in its sequence is no error.
    case mayFollowGap
    /// It has the sequence numbers of this batch, but two producers may share its ID. Only their content tells.
    case resembles(AppendedBatch)
  }

  /// Kafka and earlier releases count from 0 in every cluster.
  private static var uniqueIDMin: ProducerID { ProducerID(1 << 40) }

  /// - Parameters:
  ///   - copiedID: what the producer's ID is in the batches that a mirror has copied.
  ///   - takeoverOffset: where this cluster began to accept writes.
  public static func decide(_ batch: ProducerBatch, in table: ProducerTable, copiedID: ProducerID?, takeoverOffset: Offset) -> Verdict {
    let own: ProducerEntry? = table[batch.producerID]
    let hasWrittenSince: Bool = own?.lastOffset ?? .unknown >= takeoverOffset
    do throws(ProducerRefusal) {
      let earlier: AppendedBatch? = try table.check(batch, origin: .client)
      if let earlier { return batch.producerID < Self.uniqueIDMin ? .resembles(earlier) : .usual }
    } catch {
      if case .outOfOrderSequence = error {} else { return .usual }
    }
    if batch.producerID >= Self.uniqueIDMin, let copied = copiedID.flatMap({ table[$0] }), copied.epoch == batch.epoch {
      for earlier in copied.batches where (earlier.baseSequence, earlier.lastSequence) == (batch.baseSequence, batch.lastSequence) {
        return .duplicate(earlier)
      }
      let isLatest: Bool = copied.lastOffset > own?.lastOffset ?? .unknown
      if isLatest, SequenceNumber.distance(from: copied.lastSequence, to: batch.baseSequence) == 1 { return .continues }
    }
    return hasWrittenSince || batch.isTransactional ? .usual : .mayFollowGap
  }
}
