import Metadata
import Model

/// Log text for the controller's changes to a partition's leader and ISR.
enum PartitionLogText {
  static func message(_ change: PartitionTransition) -> String {
    let state = change.after
    let leader = state.hasLeader ? "leader \(state.leader)" : "no leader"
    let cause = change.cause.map { ": \($0)" } ?? ""
    return "\(leader) in epoch \(state.leaderEpoch), ISR \(state.inSyncReplicas) (\(Self.describe(change.reason))\(cause))"
  }

  private static func describe(_ reason: PartitionChangeReason) -> String {
    switch reason {
    case .unspecified: "no reason recorded"
    case .created: "partition created"
    case .brokerFenced: "broker fenced"
    case .brokerUnfenced: "broker unfenced"
    case .controlledShutdown: "controlled shutdown"
    case .brokerUnregistered: "broker unregistered"
    case .brokerRestarted: "broker restarted"
    case .uncleanShutdown: "broker restarted after an unclean shutdown"
    case .logDirectoryFailed: "log directory failed"
    case .isrShrink: "ISR shrink"
    case .isrExpand: "ISR expansion"
    case .leaderRecovered: "leader recovered from an unclean election"
    case .preferredElection: "preferred leader election"
    case .election: "leader election"
    case .lastKnownLeaderElection: "last known leader elected"
    case .uncleanElection: "unclean leader election"
    case .reassignmentStarted: "reassignment started"
    case .reassignmentCompleted: "reassignment completed"
    case .reassignmentCancelled: "reassignment cancelled"
    case .minInSyncReplicasChanged: "min.insync.replicas or min.insync.racks changed"
    case .eligibleLeaderReplicasDisabled: "eligible leader replicas disabled"
    case .directoryAssigned: "log directory assigned"
    case .slowBroker: "slow broker"
    case .maintenance: "broker in maintenance"
    case .loadBalance: "load balancing"
    case .mirrorResync: "mirror resync"
    case .unreachableLeader: "leader unreachable"
    case .deadBrokerRepair: "repair of a dead broker's replica started"
    case .fullDiskRepair: "repair of a nearly full disk started"
    case .rackSpreadRepair: "repair of rack spread started"
    case .repairAbandoned: "repair abandoned: the broker is back, or the new replica's disk is nearly full"
    case .diskFull: "disk full"
    case .mostCompleteLog: "replica with the most complete log elected after unclean shutdowns"
    case .logsCompared: "leader elected by comparing replica logs"
    case .internalTopicGrowth: "internal topic grows to its default replication factor"
    case .reassignmentReplanned: "reassignment redirected from an unavailable broker"
    }
  }
}
