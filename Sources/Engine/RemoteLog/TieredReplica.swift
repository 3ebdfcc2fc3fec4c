import LogCore
import Model
import NIOCore
import Records
import Tiering

/// A replica's local side, as its `RemotePartition` uses it. The calls take the partition lock and may block.
public protocol TieredReplica: Sendable {
  /// Nil once the replica is closed, deleted or offline, or has no more use for tiering.
  func localLog() -> LocalLog?
  /// Verified batches from the start of `offsets` on, about `byteCount` of them. Throws unless the replica still leads in `epoch`.
  func batches(_ offsets: Range<Offset>, byteCount: Int, epoch: LeaderEpoch) throws(TieringFault) -> LocalBatches
  /// The first batch that ends after `offset`. Nil if it is deleted or damaged.
  func batch(from offset: Offset) throws(TieringFault) -> RecordBatchView?
  /// Those that begin at or before `offset`, and end at or after it.
  func abortedTransactions(at offset: Offset) throws(TieringFault) -> [AbortedTransaction]
  func advanceLogStart(to offset: Offset)
  /// Does not wait for it.
  func applyLocalRetention(_ done: @escaping @Sendable () -> Void)
  /// Throws unless the replica is still resuming in `epoch`.
  func resume(_ change: LogResumption, epoch: LeaderEpoch) throws(TieringFault)
  /// Has the waiting fetches read again.
  func wakeReaders()
}

/// What a resuming replica does to its log.
public enum LogResumption: Sendable {
  /// Replaces what it has from the first of these batches on. It goes on resuming.
  case append(ByteBuffer, from: Offset, backup: Range<Offset>, removedTombstonesEnd: Offset)
  /// Replaces the log with one that continues after the remote records, and leads.
  case restart(RemoteLogSummary, ProducerTable?)
  case lead(truncatingTo: Offset?)
}

/// A run of whole batches to upload. It is empty where compaction once removed all of them.
public struct LocalBatches: Sendable {
  public var bytes: ByteBuffer
  public var endOffset: Offset
  public var abortedTransactions: [AbortedTransaction]
  public var maxTimestamp: Timestamp = .none
  /// Of the batches that their producers compressed.
  public var compressedByteCount: Int = 0

  public init(_ bytes: ByteBuffer, endOffset: Offset, abortedTransactions: [AbortedTransaction]) {
    (self.bytes, self.endOffset, self.abortedTransactions) = (bytes, endOffset, abortedTransactions)
  }
}

/// What tiered storage reports to the operator's log.
public enum TieringEvent: Sendable {
  /// At most once a minute for each kind. Without a partition, it concerns the whole store.
  case failed(TopicPartition?, TieringFault)
  /// The catalog can be read and written again.
  case recovered
  case diverged(TopicPartition, Range<Offset>, url: String)
  case resumed(TopicPartition, Range<Offset>)
  case manifestRebuilt(TopicPartition)
  case topicPurged(KafkaUUID, objectCount: Int)
}
