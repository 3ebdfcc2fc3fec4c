import Model

/// An offset that a group has committed.
public struct CommittedOffset: Hashable, Sendable {
  public var offset: Offset
  public var leaderEpoch: LeaderEpoch
  public var metadata: String
  public var commitTime: Timestamp
  /// Set by clients of old versions; else the broker's retention decides.
  public var expireTime: Timestamp
  /// Of the topic that it was committed for: another one may have the name by now. Zero where that was not noted.
  public var topicID: KafkaUUID
  /// The topic's copy epoch if a client committed this on a mirror's copy, or 0. The mirror leaves it alone in that epoch.
  public var copyEpoch: Int32 = 0

  public init(
    offset: Offset, leaderEpoch: LeaderEpoch = .unknown, metadata: String = "", commitTime: Timestamp, expireTime: Timestamp = .none,
    topicID: KafkaUUID = .zero
  ) {
    (self.offset, self.leaderEpoch, self.metadata) = (offset, leaderEpoch, metadata)
    (self.commitTime, self.expireTime, self.topicID) = (commitTime, expireTime, topicID)
  }
}

/// A classic group as the log has it: its last whole generation.
public struct StoredClassicGroup: Hashable, Sendable {
  public struct Member: Hashable, Sendable {
    public var id: String
    public var instance: String?
    public var clientID: String
    public var clientHost: String
    public var rebalanceTimeout: Duration
    public var sessionTimeout: Duration
    public var subscription: [UInt8]
    public var assignment: [UInt8]

    public init(
      id: String, instance: String?, clientID: String, clientHost: String, rebalanceTimeout: Duration, sessionTimeout: Duration,
      subscription: [UInt8], assignment: [UInt8]
    ) {
      (self.id, self.instance, self.clientID, self.clientHost) = (id, instance, clientID, clientHost)
      (self.rebalanceTimeout, self.sessionTimeout) = (rebalanceTimeout, sessionTimeout)
      (self.subscription, self.assignment) = (subscription, assignment)
    }
  }
  public var protocolType: String
  public var generation: Int32
  public var protocolName: String?
  public var leader: String?
  /// Since when the group is in this state.
  public var stateTime: Timestamp
  public var members: [Member]

  public init(
    protocolType: String, generation: Int32, protocolName: String?, leader: String?, stateTime: Timestamp, members: [Member]
  ) {
    (self.protocolType, self.generation, self.protocolName) = (protocolType, generation, protocolName)
    (self.leader, self.stateTime, self.members) = (leader, stateTime, members)
  }
}

/// What the log of a group coordinator is made of. Nil takes back what an earlier record of the key said.
public enum GroupRecord: Hashable, Sendable {
  /// Where they are: a group's partition follows from its name.
  public static let topic = "__consumer_offsets"

  case offset(group: String, TopicPartition, CommittedOffset?)
  case classicGroup(String, StoredClassicGroup?)
  /// Of a group whose coordinator assigns: its epoch, and that of its last assignment.
  case consumerGroup(String, epoch: Int32?)
  case consumerTargetEpoch(String, epoch: Int32?)
  /// Of its members: what they say, what they are to have, what they have.
  case consumerMember(group: String, String, ConsumerSubscriptionRecord?)
  case consumerTarget(group: String, String, Set<TopicIDPartition>?)
  case consumerAssignment(group: String, String, ConsumerAssignmentRecord?)
  case share(group: String, ShareGroupRecord)
  /// Written by Kafka. Apus only deletes these.
  case unused(group: String, UnusedGroupKey, value: [UInt8]?)
}
