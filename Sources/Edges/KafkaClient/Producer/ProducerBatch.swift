import Base
import NIOCore

/// Who a batch is from, so that the broker recognises a repetition (KIP-98).
public struct ProducerIdentity: Hashable, Sendable {
  public var producerID: Int64
  public var producerEpoch: Int16
  public init(producerID: Int64, producerEpoch: Int16) { (self.producerID, self.producerEpoch) = (producerID, producerEpoch) }
}

/// Records of one partition that travel together: filled by callers, then sent, perhaps several times, until it is known what became
/// of them. `Waiter` is whatever stands for a caller that waits for one record.
public struct ProducerBatch<Waiter: Sendable>: Sendable {
  /// Ascending in the order of creation, and so in the order of the records within a partition.
  public let id: UInt64
  /// The partition, as the accumulator numbers it.
  public let slot: Int
  public let partition: TopicPartition
  /// The place of its first record among all that were taken for the partition, from 0.
  public let firstRecord: Int
  public let createdAt: Instant
  public var records: OpenBatch
  /// Who waits for which record, by its index in the batch.
  public var waiters: [(index: Int32, waiter: Waiter)] = []
  /// See `RecordAccumulator.nextTag`.
  var tags: [Int] = []
  var rejectedTag: Int?
  public var isClosed = false
  /// How often it was handed out for sending.
  public var attempts = 0
  /// The attempts that failed during a failover. They do not lengthen the backoff after other errors.
  var failoverAttempts: Int = 0
  /// Set when it is first handed out, if the producer is idempotent; kept when it is sent again.
  public var identity: ProducerIdentity?
  public var baseSequence: Int32 = -1
  /// The batch as it goes over the wire, once made.
  public var encoded: ByteBuffer?
  /// `encoded` carries an identity that is no longer the batch's.
  public var needsStamp = false

  public var recordCount: Int32 { self.records.recordCount }
  public var byteCount: Int { self.records.byteCount }
}

/// What became of a batch.
public struct DeliveryReport<Waiter: Sendable>: Sendable {
  public var batchID: UInt64
  public var partition: TopicPartition
  public var firstRecord: Int
  public var recordCount: Int32
  public var byteCount: Int
  public var waiters: [(index: Int32, waiter: Waiter)]
  /// The base offset (-1 if the broker does not say) and the broker's timestamp (-1 unless the topic has LogAppendTime).
  public var result: Result<(baseOffset: Int64, logAppendTime: Int64), KafkaError>
  var tags: [Int] = []
  var rejectedTag: Int?
}

/// The answer to a batch that was sent.
public enum BatchOutcome: Sendable {
  case written(baseOffset: Int64, logAppendTime: Int64)
  /// `promptly`: the new leader is known already, so there is nothing to wait for.
  case refused(KafkaError, promptly: Bool)
}
