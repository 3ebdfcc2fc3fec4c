/// A record that a share consumer holds until it acknowledges it or the lock expires.
public struct ShareRecord: Sendable {
  /// What the records of one stored batch have in common.
  package final class Source: Sendable {
    package let batch: ConsumedBatch
    let delivery: ShareDelivery

    init(_ batch: ConsumedBatch, _ delivery: ShareDelivery) { (self.batch, self.delivery) = (batch, delivery) }
  }

  let record: ConsumerRecord
  package let source: Source
  /// 1 for the first delivery.
  public let deliveryCount: Int

  /// How long the lock lasts from the fetch, and from each renewal.
  public var lockDuration: Duration { self.source.delivery.lockDuration }
  public var partition: TopicPartition { self.record.partition }
  public var topic: String { self.record.topic }
  public var offset: Int64 { self.record.offset }
  /// Milliseconds since 1970; -1 if the record has none.
  public var timestamp: Int64 { self.record.timestamp }
  public var key: KafkaBytes? { self.record.key }
  /// Nil is a tombstone.
  public var value: KafkaBytes? { self.record.value }
  public var headers: [RecordHeader] { self.record.headers }
}
