import Base
import Metadata
import Model

/// What the metadata says about a mirrored partition that this broker leads.
public struct CopyAssignment: Sendable, Hashable {
  public var key: TopicIDPartition
  public var name: TopicPartition
  public var leaderEpoch: LeaderEpoch
  public var sourceTopicID: KafkaUUID
  public var state: MirroredTopic.State
  public var stored: MirroredPartition
  public var isPaused: Bool
  public var isReversed: Bool
  /// Nil unless the source compacts the topic.
  public var tombstoneRetentionMs: Int64?
  /// Retention is longer here, so what the source deletes may only have expired there.
  public var keepsMore: Bool = false

  public init(_ name: TopicPartition, of topic: MirroredTopic, leaderEpoch: LeaderEpoch, isPaused: Bool) {
    (self.isReversed, self.tombstoneRetentionMs) = (topic.isReversed, topic.tombstoneRetentionMs)
    (self.key, self.name, self.leaderEpoch) = (TopicIDPartition(topic.topicID, name.partition), name, leaderEpoch)
    (self.sourceTopicID, self.state, self.stored, self.isPaused) = (topic.sourceTopicID, topic.state, topic[name.partition], isPaused)
  }
}

/// The local log at a moment when all of it is committed.
public struct LocalCopy: Sendable {
  public var start: Offset
  public var end: Offset
  /// Nothing was copied yet, so the copy may begin wherever the source does.
  public var isBlank: Bool
  public var lastTimestamp: Timestamp = .none
  public var lastBatchByteCount: Int = 0
  public var openTransactionCount: Int32 = 0
  /// From the diverging offset on, it has only abort markers.
  public var divergesByAborts: Bool = false
  /// The records below may have replaced earlier values of their keys.
  public var compactedEnd: Offset = .zero
  /// By the topic's own configs. Nil unless it is compacted.
  public var tombstoneRetentionMs: Int64?

  public init(start: Offset, end: Offset) { (self.start, self.end, self.isBlank) = (start, end, end == .zero) }
}

/// One partition of a request to the source.
public struct SourceQuery: Sendable, Hashable {
  public enum Kind: Sendable {
    /// The earliest and the latest offset.
    case range
    /// A fetch of the batch at `offset`, to be compared with the local one.
    case compare
    case copy
  }

  public var kind: Kind
  public var assignment: CopyAssignment
  /// Results for an earlier attempt are dropped.
  public var attempt: UInt64
  public var sourceEpoch: LeaderEpoch
  public var offset: Offset = .unknown
  public var lastFetchedEpoch: LeaderEpoch = .unknown
  public var byteCountMax: Int = .max
}

/// The source's response for one partition.
public enum SourceResult: Sendable {
  public enum Comparison: Sendable, Hashable {
    /// Both sides have the same batch, which ends here. `epoch` is the source's.
    case equal(end: Offset, epoch: LeaderEpoch)
    case different
    /// Compaction has removed the batch on one side.
    case unknown
  }

  /// Whole batches.
  public struct Batches: Sendable {
    public var offsets: Range<Offset>
    public var byteCount: Int
    public var recordCount: Int64
    public var lastEpoch: LeaderEpoch
    public var lastTimestamp: Timestamp

    public init(offsets: Range<Offset>, byteCount: Int, recordCount: Int64, lastEpoch: LeaderEpoch, lastTimestamp: Timestamp) {
      self.recordCount = recordCount
      (self.offsets, self.byteCount, self.lastEpoch, self.lastTimestamp) = (offsets, byteCount, lastEpoch, lastTimestamp)
    }
  }

  case range(start: Offset, end: Offset)
  case compared(Comparison)
  case fetched(Batches?, start: Offset, end: Offset)
  /// The last fetched epoch ends here, before the fetch offset.
  case epochEnded(Offset)
  case outOfRange
  /// The response had no room for the partition.
  case nothing
  case failed(MirrorFault)
}

/// One of the connections to a source broker. It has one request at a time.
public struct FetcherID: Sendable, Hashable {
  public var node: NodeID
  public var index: Int

  public init(node: NodeID, index: Int) { (self.node, self.index) = (node, index) }
}

/// One request to a broker of the source.
public struct SourceRequest: Sendable, Hashable {
  public var fetcher: FetcherID
  /// Either all ask for ranges, or none does.
  public var queries: [SourceQuery]
  public var byteCountMax: Int
  public var waitMax: Duration
  public var sentAt: Instant
}

/// What the broker does for `MirrorMachine`.
public enum MirrorEffect: Sendable, Hashable {
  case send(SourceRequest)
  case refreshMetadata
  /// Leads to `opened`.
  case open(CopyAssignment)
  /// Appends the batches of the response that is being handled, if the log ends at `offsets.lowerBound`. Without batches, it moves the log
  /// end. Leads to `committed`.
  case append(CopyAssignment, attempt: UInt64, offsets: Range<Offset>, byteCount: Int)
  case advanceLogStart(CopyAssignment, to: Offset)
  case abortTransactions(CopyAssignment)
  /// Asks the controller for a resync at the stored diverging offset.
  case dropMarkers(CopyAssignment)
  /// Asks the controller to store it. It is repeated until the assignment changes.
  case report(CopyAssignment, MirroredPartition)
  /// Asks the controller to clear `isCatchingUp`. It is repeated too.
  case reportCaughtUp(CopyAssignment)
  /// A fault that is not transient has begun, or with nil ended.
  case stopped(TopicPartition, MirrorFault?)
}
