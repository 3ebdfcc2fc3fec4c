import Model

/// A topic as a request names it: by id from Fetch v13 and Produce v13 on, by name before.
public enum TopicReference: Hashable, Sendable {
  case name(String)
  case id(KafkaUUID)
}

/// What a fetch asks of one partition.
public struct FetchInterest: Hashable, Sendable {
  public var topic: TopicReference
  public var partition: PartitionID
  public var fetchOffset: Offset
  /// The client's idea of the leader epoch; `unknown` skips the check.
  public var currentLeaderEpoch: LeaderEpoch
  /// The epoch of the last batch the client has (v12); `unknown` skips the search for a divergence.
  public var lastFetchedEpoch: LeaderEpoch
  public var maxByteCount: Int
  /// A follower's; `unknown` from a consumer.
  public var logStartOffset: Offset
  /// A follower's: see `FetchPosition.isContinuation`.
  public var isContinuation: Bool = false
  /// A follower's: see `FetchPosition.syncedOffset`. `unknown` if all is synced.
  public var syncedOffset: Offset = .unknown
  /// Its place in the session it came from, or else in its request.
  public var slot = 0

  public init(
    topic: TopicReference, partition: PartitionID, fetchOffset: Offset, currentLeaderEpoch: LeaderEpoch = .unknown,
    lastFetchedEpoch: LeaderEpoch = .unknown, maxByteCount: Int, logStartOffset: Offset = .unknown
  ) {
    self.topic = topic
    self.partition = partition
    self.fetchOffset = fetchOffset
    self.currentLeaderEpoch = currentLeaderEpoch
    self.lastFetchedEpoch = lastFetchedEpoch
    self.maxByteCount = maxByteCount
    self.logStartOffset = logStartOffset
  }

  public var key: FetchPartitionKey { FetchPartitionKey(topic: self.topic, partition: self.partition) }
}

/// A partition as a fetch session tells it from others.
public struct FetchPartitionKey: Hashable, Sendable {
  public var topic: TopicReference
  public var partition: PartitionID
  public init(topic: TopicReference, partition: PartitionID) { (self.topic, self.partition) = (topic, partition) }
}

/// What an answer says about one partition, as far as its session cares.
public struct FetchOutcome: Hashable, Sendable {
  public var highWatermark: Offset
  public var logStartOffset: Offset
  public var hasRecords: Bool
  /// An error, or another replica to read from: the client hears of it each time.
  public var isError: Bool
  public var isDiverging: Bool
  /// The partition has nothing to read, and will report its next change.
  public var isIdle: Bool

  public init(highWatermark: Offset, logStartOffset: Offset, hasRecords: Bool, isError: Bool, isDiverging: Bool, isIdle: Bool = false) {
    self.highWatermark = highWatermark
    self.logStartOffset = logStartOffset
    self.hasRecords = hasRecords
    self.isError = isError
    self.isDiverging = isDiverging
    self.isIdle = isIdle
  }
}
