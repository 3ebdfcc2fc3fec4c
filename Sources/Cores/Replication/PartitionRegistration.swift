import Model

/// What the metadata log says of one partition, as far as its replicas act on it.
public struct PartitionRegistration: Hashable, Sendable {
  /// `.none`: nobody leads.
  public var leader: NodeID
  public var leaderEpoch: LeaderEpoch
  public var partitionEpoch: PartitionEpoch
  /// In the order of preference.
  public var assignedReplicas: [NodeID]
  public var inSyncReplicas: [NodeID]
  /// The last one whose leader was elected without being known to hold all that is committed (KIP-704): an explicit decision to lose
  /// records. `.unknown` if there was none.
  public var uncleanLeaderEpoch: LeaderEpoch
  /// Out of the ISR, but electable (KIP-966). An unclean election clears the list.
  public var eligibleLeaderReplicas: [NodeID] = []
  /// No leader has reported to the controller since an unclean election (KIP-704).
  public var isRecovering: Bool = false
  /// The leader recovers from an election that did not choose among former members of the ISR, so its log may be of an older history.
  public var isUncleanChoice: Bool = false
  /// The last leader epoch that such an election began.
  public var uncleanChoiceEpoch: LeaderEpoch = .unknown
  /// A new leader hides its records below this offset, because others have deleted them.
  public var electedLogStart: Offset = .zero
  /// The records of this leader epoch and later ones were written after that deletion.
  public var electedLogStartEpoch: LeaderEpoch = .unknown

  public init(
    leader: NodeID, leaderEpoch: LeaderEpoch, partitionEpoch: PartitionEpoch, assignedReplicas: [NodeID], inSyncReplicas: [NodeID],
    uncleanLeaderEpoch: LeaderEpoch = .unknown
  ) {
    self.leader = leader
    self.leaderEpoch = leaderEpoch
    self.partitionEpoch = partitionEpoch
    self.assignedReplicas = assignedReplicas
    self.inSyncReplicas = inSyncReplicas
    self.uncleanLeaderEpoch = uncleanLeaderEpoch
  }

  /// Every change of the partition raises its partition epoch, and a change of leader the leader epoch as well.
  public func isNewer(than leaderEpoch: LeaderEpoch, _ partitionEpoch: PartitionEpoch) -> Bool {
    (self.leaderEpoch, self.partitionEpoch) > (leaderEpoch, partitionEpoch)
  }
}

/// What the metadata log says of a broker that holds replicas.
public struct BrokerStanding: Hashable, Sendable {
  public var node: NodeID
  public var brokerEpoch: BrokerEpoch
  public var isFenced: Bool
  /// It asked to be shut down, and is about to lose its leaderships and its places in the ISRs.
  public var isShuttingDown: Bool
  public var rack: String?
  /// The controller keeps some or all of its replicas out of the ISR unless they are needed.
  public var isDemoted: Bool = false

  public init(node: NodeID, brokerEpoch: BrokerEpoch, isFenced: Bool = false, isShuttingDown: Bool = false, rack: String? = nil) {
    self.node = node
    self.brokerEpoch = brokerEpoch
    self.isFenced = isFenced
    self.isShuttingDown = isShuttingDown
    self.rack = rack
  }
}

/// Who leads now, for an answer that refuses because we do not (KIP-951).
public struct LeaderHint: Hashable, Sendable {
  public var node: NodeID
  public var epoch: LeaderEpoch
  public init(node: NodeID, epoch: LeaderEpoch) { (self.node, self.epoch) = (node, epoch) }
}

/// Where a replica's log stands: what a change of role carries over.
///
/// ```
/// logStartOffset <= highWatermark <= logEndOffset
/// flushedOffset <= logEndOffset
/// ```
public struct LogPositions: Hashable, Sendable {
  public var logStartOffset: Offset
  /// Exclusive.
  public var logEndOffset: Offset
  /// Everything below was synced.
  public var flushedOffset: Offset
  /// The last one known, possibly from a checkpoint; it is moved into the log's range.
  public var highWatermark: Offset

  public init(logStartOffset: Offset, logEndOffset: Offset, flushedOffset: Offset, highWatermark: Offset) {
    self.logStartOffset = logStartOffset
    self.logEndOffset = logEndOffset
    self.flushedOffset = min(flushedOffset, logEndOffset)
    self.highWatermark = max(logStartOffset, min(highWatermark, logEndOffset))
  }

  /// Up to where the log counts as held by this replica.
  public func durableEnd(_ durability: FlushPolicy.Durability) -> Offset {
    switch durability {
    case .written: self.logEndOffset
    case .flushed: self.flushedOffset
    }
  }

  var isOrdered: Bool {
    self.logStartOffset <= self.highWatermark && self.highWatermark <= self.logEndOffset && self.flushedOffset <= self.logEndOffset
  }
}
