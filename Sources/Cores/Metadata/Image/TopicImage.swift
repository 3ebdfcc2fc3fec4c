import Model

/// One partition as the controller registered it.
public struct PartitionImage: Sendable, Hashable {
  /// Whether the leader was elected uncleanly and has yet to recover (KIP-704).
  public enum LeaderRecoveryState: Int8, Sendable, Hashable { case recovered = 0, recovering = 1 }

  /// In the order of preference: the first is the preferred leader.
  public var assignedReplicas: [NodeID]
  public var inSyncReplicas: [NodeID]
  /// `.none`: no replica may lead.
  public var leader: NodeID
  public var leaderEpoch: LeaderEpoch
  public var partitionEpoch: PartitionEpoch
  public var leaderRecoveryState: LeaderRecoveryState = .recovered
  /// No leader has recovered since `uncleanChoiceEpoch`. So even a former member's log may be of an abandoned history.
  public var isUncleanChoice: Bool = false
  /// The last one that began with a leader of whom it was not known that it had all that was committed; `.unknown` if none did. Replicas
  /// that come back from before it may have to give up committed records.
  public var uncleanLeaderEpoch = LeaderEpoch.unknown
  /// The last one that an unclean election began. Unlike `uncleanLeaderEpoch`, it leaves out the comparisons of former members.
  public var uncleanChoiceEpoch: LeaderEpoch = .unknown
  /// The leader epoch in the Kafka snapshot that this was loaded from. Kafka does not record whether the elections up to it were clean.
  public var adoptedLeaderEpoch: LeaderEpoch = .unknown
  /// The last leader epoch that a recovered quorum knows of, until the partition has a leader again. Any later one may have been unclean.
  public var epochBeforeRecovery: LeaderEpoch = .unknown
  public var addingReplicas: [NodeID] = []
  public var removingReplicas: [NodeID] = []
  /// The adding replicas that have been in the ISR. One that has left it can still have the only other copy of a committed record.
  public var joinedTargets: [NodeID] = []
  /// Out of the ISR, yet known to hold every record up to the high watermark (KIP-966).
  public var eligibleLeaderReplicas: [NodeID] = []
  public var lastKnownEligibleLeaderReplicas: [NodeID] = []
  /// Of the ELR, those that came back after an unclean stop and have all that counted if their disks are what they were. They lead only
  /// once their logs were compared with those of others.
  public var unconfirmedReplicas: [NodeID] = []
  /// Members of the ISR or ELR that may have lost unsynced records in an unclean shutdown. They are remembered until records can be
  /// committed again, because each may still have more than any other replica. See `ReplicaComparison`.
  public var suspectReplicas: [NodeID] = []
  /// A leader that was elected for its longer log may have missed a deletion, and starts its log here. Zero once it has a follower in sync.
  public var electedLogStart: Offset = .zero
  /// Of the comparison that found that offset. Later records stay, also if a quorum recovery has forgotten that they were written.
  public var electedLogStartEpoch: LeaderEpoch = .unknown
  /// The log directory of each assigned replica, in their order; `.zero` where it is not known (KIP-858).
  public var directories: [KafkaUUID]
  /// The controller adds replicas until there are this many (`GrowInternalTopics`). 0 means that it adds none.
  public var targetReplicationFactor: Int16 = 0
  /// Why `ReplicaRepairer` began the ongoing reassignment; nil if it did not.
  public var repairReason: PartitionChangeReason?
  /// Of the last change.
  public var reason: PartitionChangeReason = .created

  public init(
    assignedReplicas: [NodeID], inSyncReplicas: [NodeID], leader: NodeID, leaderEpoch: LeaderEpoch = LeaderEpoch(0),
    partitionEpoch: PartitionEpoch = PartitionEpoch(0), directories: [KafkaUUID] = []
  ) {
    self.assignedReplicas = assignedReplicas
    self.inSyncReplicas = inSyncReplicas
    self.leader = leader
    self.leaderEpoch = leaderEpoch
    self.partitionEpoch = partitionEpoch
    self.directories = directories
  }

  public func isReplica(_ node: NodeID) -> Bool { self.assignedReplicas.contains(node) }
  public var hasLeader: Bool { self.leader != .none }
  /// Kafka's "preferred replica": the first of the assignment.
  public var preferredLeader: NodeID { self.assignedReplicas.first ?? .none }
  public var hasPreferredLeader: Bool { self.leader == self.preferredLeader }
  public var isReassigning: Bool { !self.addingReplicas.isEmpty || !self.removingReplicas.isEmpty }
  /// Where the replica keeps its log; `.zero` where it is not known.
  public func directory(of node: NodeID) -> KafkaUUID {
    guard let place = self.assignedReplicas.firstIndex(of: node), place < self.directories.count else { return .zero }
    return self.directories[place]
  }

  public mutating func apply(_ change: PartitionChange) {
    // An operator's reassignment ends automatic growth, even if an older controller wrote it and did not clear the target.
    let isManual = change.reason == .reassignmentStarted || (change.reason == .reassignmentCompleted && !self.isReassigning)
    self.targetReplicationFactor = change.targetReplicationFactor ?? (isManual ? 0 : self.targetReplicationFactor)
    let formerInSync: [NodeID] = self.inSyncReplicas
    if let replicas = change.inSyncReplicas { self.inSyncReplicas = replicas }
    if let replicas = change.assignedReplicas { self.assignedReplicas = replicas }
    if let replicas = change.addingReplicas { self.addingReplicas = replicas }
    if let replicas = change.removingReplicas { self.removingReplicas = replicas }
    if !self.addingReplicas.isEmpty || !self.joinedTargets.isEmpty {
      let joined: [NodeID] = self.joinedTargets + formerInSync + self.inSyncReplicas
      self.joinedTargets = self.addingReplicas.filter(joined.contains)
    }
    if let replicas = change.eligibleLeaderReplicas {
      self.eligibleLeaderReplicas = replicas
      // Kafka's controller changes the ELR without knowing this subset of it.
      self.unconfirmedReplicas.removeAll { !replicas.contains($0) }
    }
    if let replicas = change.lastKnownEligibleLeaderReplicas { self.lastKnownEligibleLeaderReplicas = replicas }
    if let replicas = change.unconfirmedReplicas { self.unconfirmedReplicas = replicas }
    if let replicas = change.suspectReplicas { self.suspectReplicas = replicas }
    if let directories = change.directories { self.directories = directories }
    if let state = change.leaderRecoveryState { self.leaderRecoveryState = state }
    if let leader = change.leader {
      // Naming a leader begins a new leader epoch, even if it is the same one.
      self.leader = leader
      self.leaderEpoch = LeaderEpoch(self.leaderEpoch.rawValue + 1)
      if leader != .none { self.epochBeforeRecovery = .unknown }
      if leader != .none, self.leaderRecoveryState == .recovering {
        let isNew: Bool = change.electedLogStart != self.electedLogStart || change.reason == .mostCompleteLog
        if isNew { self.electedLogStartEpoch = self.leaderEpoch }
        (self.uncleanLeaderEpoch, self.electedLogStart) = (self.leaderEpoch, change.electedLogStart)
        if change.reason == .uncleanElection { (self.uncleanChoiceEpoch, self.isUncleanChoice) = (self.leaderEpoch, true) }
      }
    }
    if self.leaderRecoveryState == .recovered { (self.isUncleanChoice, self.electedLogStart) = (false, .zero) }
    if self.electedLogStart == .zero { self.electedLogStartEpoch = .unknown }
    // Kafka's controller and earlier releases do not know this list.
    if !self.suspectReplicas.isEmpty {
      self.suspectReplicas = self.suspectReplicas.filter { self.isReplica($0) && !(self.hasLeader && self.inSyncReplicas.contains($0)) }
    }
    self.partitionEpoch = PartitionEpoch(self.partitionEpoch.rawValue + 1)
    self.reason = change.reason
    if change.reason.beginsRepair { self.repairReason = change.reason }
    if isManual || !self.isReassigning { self.repairReason = nil }
  }
}

/// A topic with its partitions. Its configs are the image's, by its name.
public struct TopicImage: Sendable, Hashable {
  public var name: String
  public var id: KafkaUUID
  /// By partition id, which run from 0 without gaps.
  public internal(set) var partitions: PartitionList = PartitionList()

  public init(name: String, id: KafkaUUID) { (self.name, self.id) = (name, id) }

  /// Nil if there is no such partition.
  public subscript(partition: PartitionID) -> PartitionImage? {
    let index = Int(partition.rawValue)
    return index >= 0 && index < self.partitions.count ? self.partitions[index] : nil
  }

  /// Nil if there is no such partition.
  mutating func apply(_ change: PartitionChange, to partition: PartitionID) -> (before: PartitionImage, after: PartitionImage)? {
    guard let before = self[partition] else { return nil }
    var after = before
    after.apply(change)
    self.partitions[Int(partition.rawValue)] = after
    return (before, after)
  }
}
