import AccessControl
import Base
import Model

/// Where a member stands on its way to what it is to have, by Kafka's numbers.
public enum ConsumerMemberState: Int8, Hashable, Sendable {
  case stable = 0
  /// It has not given up yet what others are to have.
  case unrevokedPartitions = 1
  /// It lacks what others have not given up yet.
  case unreleasedPartitions = 2
}

/// What a member says of itself, as the log keeps it.
public struct ConsumerSubscriptionRecord: Hashable, Sendable {
  public var instance: String?
  public var rack: String?
  public var clientID: String
  public var clientHost: String
  /// In their order.
  public var topics: [String]
  /// A regular expression for more.
  public var pattern: String?
  public var rebalanceTimeout: Duration
  public var assignor: String?
  /// Of a member that speaks the classic protocol.
  public var classic: ClassicMembership?

  public init(
    instance: String? = nil, rack: String? = nil, clientID: String, clientHost: String, topics: [String] = [], pattern: String? = nil,
    rebalanceTimeout: Duration, assignor: String? = nil, classic: ClassicMembership? = nil
  ) {
    (self.instance, self.rack, self.clientID, self.clientHost) = (instance, rack, clientID, clientHost)
    (self.topics, self.pattern, self.rebalanceTimeout, self.assignor) = (topics, pattern, rebalanceTimeout, assignor)
    self.classic = classic
  }
}

/// What a member has, as the log keeps it.
public struct ConsumerAssignmentRecord: Hashable, Sendable {
  public var epoch: Int32
  public var previousEpoch: Int32
  public var state: ConsumerMemberState
  public var assigned: Set<TopicIDPartition>
  /// What it is giving up.
  public var revoking: Set<TopicIDPartition>

  public init(
    epoch: Int32 = 0, previousEpoch: Int32 = 0, state: ConsumerMemberState = .stable, assigned: Set<TopicIDPartition> = [],
    revoking: Set<TopicIDPartition> = []
  ) {
    (self.epoch, self.previousEpoch, self.state) = (epoch, previousEpoch, state)
    (self.assigned, self.revoking) = (assigned, revoking)
  }
}

struct ConsumerMember: Sendable {
  var subscription: ConsumerSubscriptionRecord
  /// It has said nothing yet of what it reads.
  var isNew = true
  var current = ConsumerAssignmentRecord()
  /// What it is to have.
  var target: Set<TopicIDPartition> = []
  var session: GroupSession
  /// By then it has to have given up what others are to have.
  var revocationTimer: TimerWheel<GroupTimer>.Handle?
  /// The sender of its last heartbeat. It is not stored, so it is nil after a coordinator change.
  var subject: AclSubject?
  /// The topics that match its pattern and that it may describe. Used only with an authorizer.
  var visibleMatches: [String]?
  var delivery: AssignmentDelivery = AssignmentDelivery()
}

extension ConsumerAssignmentRecord {
  /// The next step towards `target` of epoch `targetEpoch`.
  ///
  /// - Parameters:
  ///   - owned: what the member says it has; nil: nothing new.
  ///   - hasNewSubscription: the member has just changed its subscription, and must not keep other topics while it revokes.
  ///   - isFree: whether nobody has the partition or is giving it up.
  func next(
    towards target: Set<TopicIDPartition>, _ targetEpoch: Int32, owned: Set<TopicIDPartition>?, hasNewSubscription: Bool,
    isFree: (TopicIDPartition) -> Bool
  ) -> ConsumerAssignmentRecord {
    func mayStillHave(_ partitions: Set<TopicIDPartition>) -> Bool { owned.map { !$0.isDisjoint(with: partitions) } ?? true }
    if self.state == .stable, self.epoch == targetEpoch { return self }
    let isRevoking: Bool = self.state == .unrevokedPartitions && mayStillHave(self.revoking)
    if isRevoking, !hasNewSubscription { return self }
    let kept = self.assigned.intersection(target)
    let revoking = self.assigned.subtracting(target).union(isRevoking ? self.revoking : [])
    // The epoch stays until the member has nothing left to revoke.
    if !revoking.isEmpty, mayStillHave(revoking) {
      return self.moved(to: self.epoch, .unrevokedPartitions, kept, revoking)
    }
    let missing = target.subtracting(kept)
    let free = missing.filter { isFree($0) || self.revoking.contains($0) }
    return self.moved(to: targetEpoch, free.count == missing.count ? .stable : .unreleasedPartitions, kept.union(free), [])
  }

  /// Whether a member that missed the response with the current epoch would send `epoch`.
  func isPrevious(_ epoch: Int32) -> Bool { epoch == self.previousEpoch && epoch > 0 && epoch < self.epoch }

  /// Whether the partition is assigned to the member, or the member is still revoking it.
  func holds(_ partition: TopicIDPartition) -> Bool { self.assigned.contains(partition) || self.revoking.contains(partition) }

  private func moved(
    to epoch: Int32, _ state: ConsumerMemberState, _ assigned: Set<TopicIDPartition>, _ revoking: Set<TopicIDPartition>
  ) -> ConsumerAssignmentRecord {
    ConsumerAssignmentRecord(
      epoch: epoch, previousEpoch: epoch == self.epoch ? self.previousEpoch : self.epoch, state: state, assigned: assigned,
      revoking: revoking)
  }
}
