/// Deliberate bugs of the engine, to see whether the simulation of whole clusters finds them. Only builds with `APUS_MUTANTS` (debug
/// builds) can have one; elsewhere the questions for them are constants, and nothing is left of them.
public enum EngineMutant: String, CaseIterable, Sendable {
  /// The quorum's hard state is written and not synced: a vote is forgotten with the power.
  case leavesQuorumStateUnsynced
  /// A heartbeat is answered without asking a majority whether this controller still leads: a lease from one that is deposed.
  case answersHeartbeatsUnconfirmed
  /// Requests are answered when they are decided, not when that is committed.
  case answersBeforeCommit
  /// Changes of the metadata that came while a broker loaded its partitions are acted on in the wrong order.
  case actsOnMetadataBackwards
  /// Consumers read up to the log's end.
  case showsUncommitted
  /// A leader that was deposed goes on serving consumers.
  case servesWhenDeposed
  /// A leader that has just begun says where the log ends before it knows (KIP-207).
  case tellsLatestTooEarly
  /// A leader that has just begun tells consumers of an end before what they have read.
  case tellsOlderWatermark
  /// A leader does not look whether a follower's log parts from its own.
  case ignoresDivergence
  /// A follower keeps what its leader does not have.
  case keepsDivergingTail
  /// A follower outside the ISR truncates within a corrupt sealed segment, instead of copying it again.
  case truncatesCorruptSegment
  /// A flush leaves the names of new segments to chance.
  case leavesDirectoriesUnsynced
  /// Recovery takes every batch that is long enough.
  case recoversUnchecked
  /// The recovery point passes what was not flushed.
  case checkpointsUnflushed
  /// Checkpoints that share a sync rename their files before these are durable.
  case installsUnsyncedCheckpoints
  /// Checkpoints that share a sync move the recovery points before the names of their files are durable.
  case leavesCheckpointNamesUnsynced
  /// A log that is opened knows no idempotent producers.
  case forgetsProducers
  /// A directory counts as closed cleanly though some of its logs were never opened.
  case closesUnchecked
  /// What a process left behind that was killed is taken for durable.
  case trustsPageCache
  /// A block of the write-ahead log counts without a sync.
  case leavesWriteAheadUnsynced
  /// A file of the write-ahead log is reused before the segments are synced.
  case reusesWriteAheadEarly
  /// A truncation leaves the removed records in the write-ahead log.
  case replaysRevokedEntries
  /// A truncation leaves the removed records in the cache of recent writes.
  case keepsTruncatedTail
  /// Recovery ignores the write-ahead log.
  case skipsWriteAheadReplay
  /// A sync of the log directory's file system counts for partitions on other file systems.
  case assumesOneFileSystem
  /// Readers of committed records get those of open transactions.
  case showsOpenTransactions
  /// Readers of committed records are not told whose were aborted.
  case forgetsAborted
  /// A batch of a transaction is appended without proof that the coordinator knows of the partition.
  case trustsTransactions
  /// A marker counts as written before it is committed.
  case countsMarkersEarly
  /// A log that is opened takes no note of the markers in it.
  case forgetsMarkers
  /// Retention deletes records a second before `retention.ms` allows it.
  case expiresRecordsEarly
  /// A rebuilt time index lacks the timestamps of unreadable batches, so retention deletes them early.
  case forgetsUnreadableTimes
  /// A broker does not report the log directories of its replicas to the controller.
  case hidesReplicaDirectories
  /// A node starts without comparing its log directories with those that it had.
  case skipsDirectoryCheck
  /// A replica whose log is missing starts empty, even if it was the only copy.
  case recreatesMissingReplicas
  /// A broker does not report the generations of its log directories, so an old copy passes for the original.
  case hidesDirectoryGenerations
  /// An adopted cluster seals segments and uses the write-ahead log.
  case leavesKafkaFormat
  /// Coordinators answer when they have decided, not when that is committed.
  case answersCoordinatedEarly
  /// A new coordinator does not read what those before it have written.
  case startsCoordinatorsEmpty
  /// A heartbeat that reaches a loading coordinator gets `COORDINATOR_LOAD_IN_PROGRESS`.
  case failsHeartbeatsWhileLoading
  /// The controller authorizes a forwarded request as the broker that forwarded it.
  case authorizesEnvelopeAsBroker
  /// Incremental fetches are not authorized, so a fetch session outlives a revoked permission.
  case trustsFetchSession
  /// A fetch session does not learn of a change that happens while none of its requests waits.
  case losesChangesBetweenFetches
  /// A new log start offset alone does not count as a change for fetch sessions.
  case overlooksLogStartChanges
  /// Metadata snapshots omit users, ACLs and quotas.
  case dropsSecurityFromSnapshots
  /// No client is prompted after a broker fell silent.
  case promptsNobody
  /// Clients that use no topic of the silent broker are prompted too.
  case promptsEverybody
  /// A producer without idempotence is prompted with an error, so its next batch overtakes the rejected one.
  case rejectsPlainProducers
  /// Heartbeats omit the brokers that this broker cannot connect to.
  case hidesUnreachableBrokers
  /// A replica is created and served although it was reassigned while its log was waiting to be created.
  case createsCancelledReplicas
  /// DeleteRecords is acknowledged before the new log start offset is on disk.
  case leavesDeletionUnstored
  /// A conditional append succeeds wherever the log ends.
  case ignoresExpectedOffset
  /// A promoted or restored partition does not expect producers from the other cluster.
  case forgetsMovedProducers
  /// A mirror compares only its local segments with the source.
  case comparesOnlyLocalRecords
  /// A follower applies retention by its own configs.
  case followerAppliesRetention
  /// A compaction round goes on after its topic's configs have changed.
  case finishesOutdatedCompaction
}

extension Environment {
  /// The deliberate bug that this node has, by its name.
  public var mutantName: String? {
    #if APUS_MUTANTS
      return self.mutant
    #else
      return nil
    #endif
  }

  /// Whether this node makes the mistake.
  @inline(__always)
  public func makes(_ mutant: EngineMutant) -> Bool {
    #if APUS_MUTANTS
      return self.mutant == mutant.rawValue
    #else
      return false
    #endif
  }
}
