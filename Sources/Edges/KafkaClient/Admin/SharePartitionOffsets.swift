import AccessControl
import Model
import Wire

/// How far a share group has come in one partition. Only Apus reports `endOffset`, `acquiredCount`, `oldest` and `problem`.
public struct SharePartitionOffsets: Sendable {
  /// The oldest record that is not finished. The start offset cannot pass it.
  public struct OldestRecord: Sendable {
    /// What the record waits for: a member, its holder's acknowledgement, or its copy in the dead-letter topic.
    public enum State: String, Sendable { case available, acquired, archiving }

    public var offset: Int64
    public var state: State
    public var deliveryCount: Int
    /// The ID of the member that has acquired it.
    public var holder: String?
    public var lockRemaining: Duration?
  }

  /// All records before it are finished. Nil until the group first reads the partition.
  public var startOffset: Int64?
  /// The number of records that are not finished.
  public var lag: Int64?
  public var endOffset: Int64?
  /// The number of records that members hold.
  public var acquiredCount: Int64?
  public var oldest: OldestRecord?
  /// Why deliveries or dead letters are held up.
  public var problem: String?
  /// Why the offsets are not known.
  public var error: KafkaError?
  /// See `QueueProgress`.
  package var deliveries: [Int64] = []

  package init() {}

  init(_ data: DescribeShareGroupOffsetsResponse.DescribeShareGroupOffsetsResponsePartition, of partition: TopicPartition) {
    self.problem = data.problem.isEmpty ? nil : data.problem
    guard data.errorCode == .none else {
      self.error = KafkaError(data.errorCode, data.errorMessage, about: "\(partition)", needs: .describe)
      return
    }
    self.startOffset = data.startOffset < 0 ? nil : data.startOffset
    self.deliveries = data.deliveries
    self.lag = data.lag < 0 ? nil : data.lag
    if data.endOffset >= 0 { (self.endOffset, self.acquiredCount) = (data.endOffset, Int64(data.acquiredCount)) }
    guard data.oldestOffset >= 0 else { return }
    let state: OldestRecord.State = data.oldestState == 0 ? .available : data.oldestState == 1 ? .acquired : .archiving
    self.oldest = OldestRecord(
      offset: data.oldestOffset, state: state, deliveryCount: Int(data.oldestDeliveryCount),
      holder: data.oldestHolder.isEmpty ? nil : data.oldestHolder,
      lockRemaining: state == .acquired ? .milliseconds(data.oldestLockRemainingMs) : nil)
  }
}
