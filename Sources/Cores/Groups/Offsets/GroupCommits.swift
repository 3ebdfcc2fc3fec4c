import Model

/// The offsets that one group has committed for existing topics, for reporting its lag.
public struct GroupCommits: Sendable {
  public struct Commit: Hashable, Sendable {
    public var partition: TopicPartition
    public var topicID: KafkaUUID
    public var offset: Offset
    public var metadata: String = ""
    /// As in `CommittedOffset`.
    public var copyEpoch: Int32 = 0

    public init(partition: TopicPartition, topicID: KafkaUUID, offset: Offset) {
      (self.partition, self.topicID, self.offset) = (partition, topicID, offset)
    }
  }

  public var group: String
  /// In no particular order.
  public var commits: [Commit]
  /// Nil for a share group.
  public var memberCount: Int?

  public init(group: String, commits: [Commit]) { (self.group, self.commits) = (group, commits) }
}
