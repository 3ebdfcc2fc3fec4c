/// Deliberate bugs, for tests that have to find them.
public enum MirrorMutant: String, Hashable, Sendable, CaseIterable {
  /// Copying continues without a comparison of the last batch.
  case trustsMirrorSource
  /// Records that the source deleted before they were copied are skipped silently.
  case skipsDeletedRecords
  /// A partition is promoted with open transactions.
  case promotesOpenTransactions
  /// A promotion does not wait for the last records.
  case promotesWithLag
  /// A group's offset is copied ahead of the records.
  case mirrorsOffsetsAhead
  /// Producer IDs are copied unchanged.
  case keepsSourceProducerIDs
  /// The site that was promoted last can be made to follow the other.
  case reversesNewerTopic
  /// Every cluster gives out the same producer IDs.
  case reusesProducerIDs
  /// A reversed topic deletes the history that its new source lacks.
  case dropsHistoryOnReversal
  /// The progress of share groups is not copied.
  case skipsShareGroups
  /// Only groups with ASCII names are copied.
  case skipsNonASCIIGroups
  /// A copy gets only the topic's overrides, and none of the source's defaults.
  case dropsSourceDefaults
  /// A failback does not wait until the members from before the outage have expired.
  case promotesOverOldMembers
  /// A compacted copy passes for complete up to its end, although it lacks the records that caused its gaps.
  case hidesMissingValues
  /// A resync only truncates, even if compaction has used the records that it removes.
  case truncatesCompactedCopy
  /// A copy of a Redpanda topic counts retention from the records' timestamps.
  case expiresByTimestamp
  /// A DENY for a role is copied as if it had an effect.
  case ignoresForeignDenials
}

extension MirrorMutant? {
  /// Always false in a release build.
  public func `is`(_ mutant: MirrorMutant) -> Bool {
    #if APUS_MUTANTS
      self == mutant
    #else
      false
    #endif
  }
}
