/// Deliberate bugs, to prove that the simulation would find them. They exist only in builds with `APUS_MUTANTS`; everywhere else the
/// `mutant` is the constant nil and the branches are gone.
public enum Mutant: String, CaseIterable, Sendable {
  /// `acks=all` is acknowledged as soon as it is appended.
  case acknowledgesEarly
  /// The leader counts what it has not flushed.
  case countsUnflushed
  /// A follower asks for what comes after its unflushed tail, and thereby claims it.
  case claimsUnflushed
  /// A shrink takes effect when it is proposed.
  case shrinksBeforeCommitted
  /// An expansion takes effect for the watermark only when it is committed.
  case ignoresProposedReplicas
  /// The lease is not looked at.
  case forgetsLease
  /// The lease counts from the heartbeat's answer.
  case leaseFromReceipt
  /// A follower joins the ISR without having reached where the leader's epoch began.
  case expandsBelowEpochStart
  /// An answer to an older proposal is taken for one to the present state.
  case trustsStaleAnswers
  /// After an error that leaves open whether the proposal was applied, the leader goes on as if it was not.
  case dropsUncertainProposal
  /// The watermark advances with fewer replicas than `min.insync.replicas`.
  case ignoresMinInSync
  /// The watermark advances with fewer racks than `min.insync.racks`.
  case ignoresMinInSyncRacks
  /// A new follower truncates to its own watermark.
  case truncatesToHighWatermark
  /// A follower takes the leader's end for its own where epochs differ, without asking again.
  case truncatesOnce
  /// A new leader holds everything in its log for committed.
  case trustsOwnEnd
  /// The time a follower was last caught up is not renewed when the leader appends after a silence.
  case evictsOnFirstWrite
  /// The high watermark is told to followers only with new records.
  case withholdsHighWatermark
  /// A follower that reads ahead reports its log end after a sync that covered only a part.
  case claimsReadAhead
  /// A follower appends a response although it has dropped the one before.
  case appendsAfterGap
  /// A leader goes on reading ahead when the follower asks it to start over.
  case keepsReadOffset
  /// A leader reads ahead without a limit.
  case ignoresReadAheadWindow
  /// A follower counts as lagging because its reports trail what it has been sent.
  case evictsFollowerThatReadsAhead
  /// A delayed high watermark waits for records that never come.
  case waitsForRecordsForever
  /// A leader below its minimum takes a larger ISR from a response, although the minimum may have been raised before.
  case expandsUnderOldMinimum
  /// A leader commits under new settings before it knows the partition state that came with them.
  case appliesSettingsFirst
  /// A leader under `flush.policy=fsync` counts what a follower has not synced.
  case countsUnsyncedFollowers
  /// DeleteRecords does not wait for electable replicas whose brokers are fenced.
  case deletesWithoutElectable
  /// A follower reports a log start offset that is not on its disk yet.
  case reportsUnstoredLogStart
  /// A follower resumes a log that ends before tombstones which its leader has removed.
  case resumesAfterMissedTombstones
  /// A broker deletes records although it has not read the latest configs.
  case deletesByStaleConfig
  /// A broker deletes records by its own wall clock alone.
  case deletesByOwnClock
  /// A broker whose wall clock is behind takes timestamps from it.
  case stampsByOwnClock
  /// A follower joins the ISR before it has synced the records that were committed under `flush.policy=fsync`.
  case joinsUnsynced
  /// The high watermark never waits for a follower that keeps up outside the ISR.
  case outrunsFollowers
  /// A follower keeps records that its leader can no longer compare, and what it learned from them.
  case keepsUncomparedRecords
  /// A follower goes on fetching while its log is still to be cut.
  case fetchesBeforeCut
  /// A broker that was unregistered or replaced registers again, with the logs that it has loaded before.
  case rejoinsWithLoadedLogs
}
