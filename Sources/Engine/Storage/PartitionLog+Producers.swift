import Environment
import LogCore
import Model
import NIOCore
import Records

extension PartitionLog {
  /// The partition's idempotent producers. Reads a snapshot the first time, if the log was closed cleanly.
  public mutating func producerTable() throws(StorageError) -> ProducerTable { try self.producers.table(of: &self.segments) }

  /// Whether somebody has asked for the producers since the log was opened.
  public var knowsProducers: Bool { self.producers.isLoaded }

  /// Forgets producers that were silent for `producer.id.expiration.ms`. Returns how many. Does nothing to a log that is idle
  /// since it was opened.
  @discardableResult
  public mutating func expireProducers(now: Timestamp) -> Int {
    self.producers.expire(now: now, after: self.config.producerIDExpiration)
  }

  /// The earlier append that `header` repeats, or nil if it is to be appended.
  mutating func earlierAppend(
    of header: BatchHeader, _ bytes: ByteBuffer, origin: AppendOrigin, admitsStrangers: Bool
  ) throws(StorageError) -> AppendedBatch? {
    let table = try self.producerTable()
    let batch = ProducerBatch(header, end: TransactionEnd(header, batch: bytes))
    do { return try table.check(batch, origin: origin, admitsStrangers: admitsStrangers) } catch { throw .producer(error) }
  }
}

extension ProducerBatch {
  public init(_ header: BatchHeader, end: TransactionEnd? = nil) {
    self.init(
      producerID: header.producerID, epoch: header.producerEpoch, baseSequence: header.baseSequence, lastSequence: header.lastSequence,
      baseOffset: header.baseOffset, lastOffset: header.lastOffset, maxTimestamp: header.maxTimestamp,
      isTransactional: header.attributes.isTransactional, isControl: header.attributes.isControl, end: end)
  }
}
