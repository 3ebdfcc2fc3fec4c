/// Deliberate bugs, for tests that have to find them.
public enum GroupMutant: String, Hashable, Sendable, CaseIterable {
  /// Offsets of a transaction count before it is committed.
  case countsOpenOffsets
  /// Offsets of a transaction are gone with its end.
  case losesOpenOffsets
  /// Every member of a classic group is told what its leader reads.
  case mixesAssignments
  /// A new coordinator counts the generations of classic groups from the beginning.
  case forgetsGenerations
  /// A partition is assigned to all members of a consumer group.
  case assignsToAll
  /// A heartbeat with the previous epoch is fenced unless it lists the member's partitions.
  case fencesRepeatedHeartbeat
  /// An assignment whose response was lost is not sent again.
  case sendsAssignmentOnce
  /// A commit that is more than one epoch behind is rejected, though the member has held the partition since.
  case fencesOlderCommits
  /// A commit with an older epoch overwrites one with a newer epoch.
  case acceptsOvertakenCommits
  /// A commit with an older epoch is accepted for a partition that another member has owned since.
  case ignoresAssignmentEpochs
  /// A group without members disappears with its last offset.
  case forgetsGroupsWithoutOffsets
  /// A mirror replaces the offsets that a group has committed here.
  case mirrorsOverOwnOffsets
  /// A share group starts at the end of a partition that was added to its topic.
  case skipsAddedPartitions
}
