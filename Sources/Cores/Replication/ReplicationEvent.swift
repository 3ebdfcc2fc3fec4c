import Base
import Model

/// What a partition's replica tells about itself, with the cause: for the flight recorder, the log and metrics.
public enum ReplicationEvent: Hashable, Sendable {
  public enum ProposalCause: Hashable, Sendable {
    /// These did not hold everything for longer than `replica.lag.time.max.ms`.
    case lagging([NodeID])
    /// Nothing was heard of these for `replica.silence.time.max.ms`, and producers waited for them.
    case silent([NodeID])
    /// These hold everything up to the high watermark, and this leader's epoch from its start.
    case caughtUp([NodeID])
    /// The only replica leads again after an unclean election.
    case recovered
    /// Nobody told what became of the same proposal before.
    case unanswered
  }

  public enum TruncationCause: Hashable, Sendable {
    /// The leader's log parts from ours in this epoch (KIP-101, KIP-279).
    case divergence(EpochEnd)
    /// The leader's log ends before ours does.
    case beyondLeaderEnd
  }

  // The leader's.
  case tookLeadership(LeaderEpoch, logEndOffset: Offset, highWatermark: Offset)
  case resigned(ErrorCode, successor: LeaderHint?)
  case proposed(InSyncProposal, ProposalCause)
  case inSyncReplicasChanged([NodeID], PartitionEpoch)
  case proposalFailed(ErrorCode, basis: PartitionEpoch)
  /// An answer to a proposal that is no longer the one in flight.
  case staleAnswer(basis: PartitionEpoch)
  /// Nothing is committed while fewer replicas are in sync than `min.insync.replicas`.
  case underMinInSync(count: Int, min: Int)
  /// The same for racks and `min.insync.racks`.
  case underMinInSyncRacks(count: Int, min: Int)
  /// Records are there to be committed, but our session with the controller may have ended.
  case leaseEnded(highWatermark: Offset)
  /// The timer came this much too late: the process did not run, and knows nothing of its followers meanwhile.
  case slept(Duration)

  // The follower's.
  case following(LeaderHint, logEndOffset: Offset, highWatermark: Offset)
  case stoppedFollowing(ErrorCode)
  case truncated(from: Offset, to: Offset, TruncationCause)
  case restarted(at: Offset, from: Offset)
  /// The log is copied again, because it ends before tombstones or transaction markers that the leader has removed.
  case missedTombstones(logEndOffset: Offset, removedEnd: Offset, restartOffset: Offset)
  /// Truncation would remove committed records and nobody allowed that.
  case refusedTruncation(to: Offset, highWatermark: Offset, TruncationCause)
  case fetchFailed(ErrorCode, retryAfter: Duration)
}

/// The end of a leader epoch in some log, as OffsetForLeaderEpoch and a diverging Fetch answer give it.
public struct EpochEnd: Hashable, Sendable {
  public var epoch: LeaderEpoch
  /// Exclusive.
  public var endOffset: Offset
  public init(epoch: LeaderEpoch, endOffset: Offset) { (self.epoch, self.endOffset) = (epoch, endOffset) }
}
