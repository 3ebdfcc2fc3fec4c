import Model
import NIOCore
import Records
import Wire

/// What one ShareFetch acquired in one partition. The response has whole batches, of which only the acquired offsets count.
final class ShareDelivery: Sendable {
  let partition: TopicPartition
  let id: TopicIDPartition
  /// See `ShareSession.id`.
  let session: UInt64
  let lockDuration: Duration
  private let bytes: ByteBuffer
  private let acquired: [ShareFetchResponse.AcquiredRecords]

  init(_ data: ShareFetchResponse.PartitionData, topic: String, id: TopicIDPartition, session: UInt64, lockDuration: Duration) {
    self.partition = TopicPartition(topic: topic, partition: data.partitionIndex)
    (self.id, self.session, self.lockDuration) = (id, session, lockDuration)
    if case .bytes(let bytes)? = data.records { self.bytes = bytes } else { self.bytes = ByteBuffer() }
    self.acquired = data.acquiredRecords
  }

  /// Appends the acquired records, and an acknowledgement for the acquired offsets that have none.
  ///
  /// Returns the error of a corrupt batch. The offsets from there on are released.
  func decode(
    into records: inout [ShareRecord], _ acknowledgements: inout [ShareAcknowledgement], _ configuration: ShareConsumerConfiguration,
    _ pool: DecompressorPool
  ) -> KafkaError? {
    var index: Int = records.count
    var failure: KafkaError?
    do { try self.read(into: &records, configuration, pool) } catch {
      failure = error as? KafkaError ?? KafkaError(.malformed, "\(self.partition) has a corrupt batch: \(error)")
    }
    for range in self.acquired where range.firstOffset >= 0 && range.lastOffset < .max {
      var next: Int64 = range.firstOffset
      while next <= range.lastOffset {
        let found: Int64? = index < records.count ? records[index].offset : nil
        if let found, found <= next {
          (index, next) = (index + 1, max(next, found + 1))
          continue
        }
        let last: Int64 = min(range.lastOffset, (found ?? .max) - 1)
        let type: AcknowledgeType? = found == nil && failure != nil ? .release : nil
        acknowledgements.append(ShareAcknowledgement(delivery: self, first: next, last: last, type: type))
        next = last + 1
      }
    }
    return failure
  }

  private func read(into records: inout [ShareRecord], _ configuration: ShareConsumerConfiguration, _ pool: DecompressorPool) throws {
    // Records of a range that is out of order would be taken for gaps, and lost.
    for (before, after) in zip(self.acquired, self.acquired.dropFirst()) where after.firstOffset <= before.lastOffset {
      throw KafkaError(.malformed, "the acquired offsets of \(self.partition) are not in order")
    }
    var batches: BatchSequence = BatchSequence(self.bytes, checksChecksums: configuration.checksChecksums)
    var index: Int = 0
    var reached: Int64 = -1
    while index < self.acquired.count, reached < self.acquired[self.acquired.count - 1].lastOffset, batches.remainingByteCount > 0 {
      guard let view = try batches.next() else { throw KafkaError(.malformed, "an acquired batch of \(self.partition) is truncated") }
      reached = view.header.lastOffset.rawValue
      let from: Int64 = self.acquired[index].firstOffset
      if view.header.attributes.isControl || reached < from { continue }
      let batch: ConsumedBatch = ConsumedBatch(
        partition: self.partition, view: view, from: from, highWatermark: -1, pool: pool, limit: configuration.decompressedByteCountMax)
      let source: ShareRecord.Source = ShareRecord.Source(batch, self)
      for record in try batch.records() {
        while index < self.acquired.count, self.acquired[index].lastOffset < record.offset { index += 1 }
        guard index < self.acquired.count, self.acquired[index].firstOffset <= record.offset else { continue }
        records.append(ShareRecord(record: record, source: source, deliveryCount: Int(self.acquired[index].deliveryCount)))
      }
    }
  }
}
