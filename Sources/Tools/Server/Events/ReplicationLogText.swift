import Base
import Model
import Replication

/// Log text for a replica's events and for the outcome of a controlled shutdown.
enum ReplicationLogText {
  static func message(_ event: ReplicationEvent) -> String {
    switch event {
    case .tookLeadership(let epoch, let end, let highWatermark):
      "leading in epoch \(epoch) from log end offset \(end), high watermark \(highWatermark)"
    case .resigned(let error, .some(let successor)):
      "resigned as leader (\(error)); new leader \(successor.node) in epoch \(successor.epoch)"
    case .resigned(let error, .none): "resigned as leader (\(error))"
    case .proposed(let proposal, let cause): "requesting \(Self.describe(proposal)): \(Self.describe(cause))"
    case .inSyncReplicasChanged(let replicas, let epoch): "ISR updated to \(replicas) in partition epoch \(epoch)"
    case .proposalFailed(let error, let epoch): "AlterPartition for partition epoch \(epoch) failed with \(error)"
    case .staleAnswer(let epoch): "ignored a stale AlterPartition response for partition epoch \(epoch)"
    case .underMinInSync(let count, let minimum): "ISR size \(count) is below min.insync.replicas=\(minimum)"
    case .underMinInSyncRacks(let count, let minimum): "the ISR is in \(count) rack(s), below min.insync.racks=\(minimum)"
    case .leaseEnded(let highWatermark):
      "no valid leader lease; the high watermark stays at \(highWatermark) until the controller responds to a heartbeat"
    case .slept(let delay): "the process stalled; the ISR check ran \(delay.wholeMilliseconds) ms late"
    case .following(let leader, let end, let highWatermark):
      "following leader \(leader.node) in epoch \(leader.epoch) from log end offset \(end), high watermark \(highWatermark)"
    case .stoppedFollowing(let error): "stopped following the leader (\(error))"
    case .truncated(let end, let target, let cause): "truncating the log from offset \(end) to \(target): \(Self.describe(cause))"
    case .restarted(let start, let end):
      "truncating the whole log (end offset \(end)) and restarting at offset \(start): it does not overlap the leader's log"
    case .missedTombstones(let end, let removedEnd, let start):
      "copying the log again from offset \(start): it ends at offset \(end), and compaction has removed what it needs from the "
        + "leader's log, up to offset \(removedEnd)"
    case .refusedTruncation(let target, let highWatermark, let cause):
      "rejected truncation to offset \(target), below the high watermark \(highWatermark): \(Self.describe(cause))"
    case .fetchFailed(let error, let delay): "replica fetch failed with \(error), retrying in \(delay.wholeMilliseconds) ms"
    }
  }

  static func describe(_ leaving: BrokerLeaving) -> String {
    switch leaving {
    case .allowed: "controlled shutdown completed"
    case .timedOut: "controlled shutdown timed out"
    case .noController: "no active controller was reachable"
    case .notRegistered: "the broker was not registered"
    case .unasked: "no leadership handover"
    }
  }

  private static func describe(_ proposal: InSyncProposal) -> String {
    let nodes = proposal.inSyncReplicas.map { $0.node }
    let epochs = proposal.inSyncReplicas.map { $0.brokerEpoch }
    return "ISR \(nodes) (broker epochs \(epochs), leader epoch \(proposal.leaderEpoch), partition epoch \(proposal.partitionEpoch))"
  }

  private static func describe(_ cause: ReplicationEvent.ProposalCause) -> String {
    switch cause {
    case .lagging(let nodes): "replicas \(nodes) lagged for longer than replica.lag.time.max.ms"
    case .silent(let nodes): "replicas \(nodes) did not fetch within replica.silence.time.max.ms"
    case .caughtUp(let nodes): "replicas \(nodes) caught up"
    case .recovered: "the leader has recovered from an unclean election"
    case .unanswered: "the previous AlterPartition request got no response"
    }
  }

  private static func describe(_ cause: ReplicationEvent.TruncationCause) -> String {
    switch cause {
    case .divergence(let end): "the log diverges from the leader's, where epoch \(end.epoch) ends at offset \(end.endOffset)"
    case .beyondLeaderEnd: "the log extends past the leader's log end offset"
    }
  }
}
