import Base
import Model
import NIOCore
import Transactions
import Wire

// The records of `__transaction_state`, in Kafka's own form: key and value each begin with two bytes for their version.
extension StoredTransaction {
  static func key(_ transactionalID: String) -> ByteBuffer {
    TransactionLogKey(transactionalId: transactionalID).encodedVersionPrefixed(version: 0).buffer
  }

  /// Nil for a record of a kind that is not known here.
  static func id(ofKey key: ByteBuffer) throws(WireError) -> String? {
    var reader = WireReader(key)
    guard try reader.readInteger("version of the key", as: Int16.self) == 0 else { return nil }
    return try TransactionLogKey(decodingVersionPrefixed: key).transactionalId
  }

  var value: ByteBuffer {
    TransactionLogValue(
      producerId: self.producerID.rawValue, previousProducerId: self.previousProducerID.rawValue,
      nextProducerId: self.nextProducerID.rawValue, producerEpoch: self.epoch.rawValue,
      transactionTimeoutMs: Int32(clamping: self.timeout.wholeMilliseconds), transactionStatus: self.state.rawValue,
      transactionPartitions: self.state == .empty ? nil : self.partitions.byTopic.map { .init(topic: $0, partitionIds: $1) },
      transactionLastUpdateTimestampMs: self.updateTime.rawValue,
      transactionStartTimestampMs: self.startTime.rawValue, clientTransactionVersion: self.clientVersion,
      lastProducerEpoch: self.lastEpoch.rawValue
    ).encodedVersionPrefixed(version: 1).buffer
  }

  struct UnknownState: Error, CustomStringConvertible {
    var number: Int8
    var description: String { "unknown transaction state \(self.number)" }
  }

  init(value: ByteBuffer) throws {
    let value = try TransactionLogValue(decodingVersionPrefixed: value)
    guard let state = TransactionState(rawValue: value.transactionStatus) else { throw UnknownState(number: value.transactionStatus) }
    self.init(
      producerID: ProducerID(value.producerId), epoch: ProducerEpoch(value.producerEpoch),
      timeout: .milliseconds(Int64(value.transactionTimeoutMs)), state: state,
      updateTime: Timestamp(value.transactionLastUpdateTimestampMs))
    (self.previousProducerID, self.nextProducerID) = (ProducerID(value.previousProducerId), ProducerID(value.nextProducerId))
    (self.lastEpoch, self.clientVersion) = (ProducerEpoch(value.lastProducerEpoch), value.clientTransactionVersion)
    self.startTime = Timestamp(value.transactionStartTimestampMs)
    self.partitions = (value.transactionPartitions ?? []).flatMap { topic in
      topic.partitionIds.map { TopicPartition(topic.topic, PartitionID($0)) }
    }.ordered()
  }
}
