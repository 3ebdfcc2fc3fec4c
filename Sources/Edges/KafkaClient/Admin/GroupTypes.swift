/// A consumer group in the list of all.
public struct GroupListing: Hashable, Sendable {
  public var name: String
  /// `Stable`, `Empty` and so on; empty where the broker is too old to say.
  public var state: String
  /// `classic`, `consumer` or `share`; empty where the broker is too old to say.
  public var type: String
  /// `consumer`, or what else forms groups; empty for a group of which there are only offsets.
  public var protocolType: String
}

/// A group with its members.
public struct GroupDescription: Hashable, Sendable {
  public struct Member: Hashable, Sendable {
    public var id: String
    /// Of a static member.
    public var instanceID: String?
    public var clientID: String
    public var host: String
    /// What it reads; empty where that cannot be told.
    public var partitions: [TopicPartition]
  }
  public var name: String
  public var state: String
  public var type: String
  /// How partitions are assigned, such as `range`.
  public var assignor: String
  /// The broker that coordinates the group.
  public var coordinator: Int32
  public var members: [Member]

  public var isShareGroup: Bool { self.type == "share" }
}

/// How far a group has read a partition.
public struct CommittedGroupOffset: Hashable, Sendable {
  /// The next record to read.
  public var offset: Int64
  /// -1: not known.
  public var leaderEpoch: Int32
  public var metadata: String

  public init(offset: Int64, leaderEpoch: Int32 = -1, metadata: String = "") {
    (self.offset, self.leaderEpoch, self.metadata) = (offset, leaderEpoch, metadata)
  }
}
