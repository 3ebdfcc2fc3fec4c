import CommandSupport
import Metadata
import Model

/// The history in plain words.
package enum HistoryWords {
  static func list(_ nodes: [NodeID]) -> String { nodes.isEmpty ? "none" : nodes.map(\.description).joined(separator: ",") }

  private static func brokers(_ nodes: [NodeID]) -> String {
    nodes.count == 1 ? "broker \(nodes[0])" : "brokers \(Self.list(nodes))"
  }

  /// The reason in one word, as tables and scripts want it.
  static func name(_ reason: PartitionChangeReason) -> String { "\(reason)" }

  /// Why a partition changed, as what follows "because".
  ///
  /// - Parameter fencing: why the broker that it is about was fenced, where that is known.
  static func cause(_ transition: PartitionTransition, fencing: FencingCause? = nil) -> String? {
    guard let rack = transition.cause, rack.signal == .rack else { return Self.reason(transition, fencing) }
    return Self.reason(transition, fencing).map { "\($0); \(rack)" }
  }

  private static func reason(_ transition: PartitionTransition, _ fencing: FencingCause?) -> String? {
    let before = transition.before
    // Who the change is about: whoever left the ISR, or led before and does not any more.
    var gone = (before?.inSyncReplicas ?? []).filter { !transition.after.inSyncReplicas.contains($0) }
    if let leader = before?.leader, leader != .none, leader != transition.after.leader, !gone.contains(leader) {
      gone.insert(leader, at: 0)
    }
    let come = transition.after.inSyncReplicas.filter { !(before?.inSyncReplicas ?? []).contains($0) }
    let (left, joined) = (gone.isEmpty ? "a replica's broker" : Self.brokers(gone), come.isEmpty ? "a replica" : Self.brokers(come))
    let were = gone.count > 1 ? "were" : "was"
    let measured = transition.cause.map { ": \($0)" } ?? ""
    switch transition.reason {
    case .unspecified: return nil
    case .created: return "the partition was created"
    case .brokerFenced: return "\(left) \(were) fenced: \(fencing.map(Self.because) ?? "process exited or heartbeats timed out")"
    case .brokerUnfenced: return "a replica's broker was unfenced"
    case .controlledShutdown: return "\(left) began a controlled shutdown"
    case .brokerUnregistered: return "\(left) \(were) unregistered"
    case .brokerRestarted: return "\(left) restarted before it was fenced"
    case .uncleanShutdown: return "\(left) restarted after an unclean shutdown and may have lost unflushed records"
    case .logDirectoryFailed: return "a log directory failed on \(left)"
    case .diskFull: return "the disk is full on \(left)"
    case .isrShrink: return "\(gone.isEmpty ? "a follower" : Self.brokers(gone)) fell behind the leader or stopped fetching"
    case .isrExpand: return "\(joined) caught up with the leader"
    case .leaderRecovered: return "the leader has recovered from its unclean election"
    case .preferredElection: return "the preferred leader was elected"
    case .election: return "a replica with all committed records was elected"
    case .lastKnownLeaderElection: return "the ISR and ELR were empty and the last known leader returned"
    case .uncleanElection: return "an unclean election chose the reachable replica with the longest log: records may be lost"
    case .mostCompleteLog: return "all in-sync replicas shut down uncleanly and this replica had the most complete log"
    case .logsCompared: return "all replicas shut down uncleanly and this replica has every record known to be committed"
    case .reassignmentStarted: return "a reassignment started"
    case .reassignmentCompleted: return "the reassignment completed"
    case .reassignmentCancelled: return "the reassignment was cancelled"
    case .internalTopicGrowth: return "the internal topic grows to its default replication factor"
    case .reassignmentReplanned: return "an unavailable reassignment target was replaced by another broker"
    case .minInSyncReplicasChanged: return "min.insync.replicas or min.insync.racks changed"
    case .eligibleLeaderReplicasDisabled: return "eligible leader replicas were disabled"
    case .directoryAssigned: return "a replica was assigned to a log directory"
    case .slowBroker: return "\(left) \(were) slow\(measured)"
    case .maintenance: return "\(left) \(were) in maintenance"
    case .mirrorResync: return "an operator resynced the mirror"
    case .deadBrokerRepair: return "self-repair began to rebuild what was on the dead \(Self.brokers(transition.after.removingReplicas))"
    case .fullDiskRepair: return "self-repair began to relieve a nearly full disk of \(Self.brokers(transition.after.removingReplicas))"
    case .rackSpreadRepair: return "self-repair began to spread the replicas over the racks"
    case .repairAbandoned: return "the repair was abandoned: the broker is back, or the disk of the new replica is nearly full"
    case .loadBalance: return "leader load was uneven\(measured)"
    case .unreachableLeader: return "other brokers could not connect to the leader"
    }
  }

  /// What changed of a partition, in one sentence.
  static func text(_ transition: PartitionTransition, fencing: FencingCause? = nil) -> String {
    let after = transition.after
    guard let before = transition.before else {
      let leader = after.hasLeader ? "leader \(after.leader)" : "no leader"
      return "created: \(leader) (epoch \(after.leaderEpoch)), replicas \(Self.list(after.assignedReplicas)), "
        + "ISR \(Self.list(after.inSyncReplicas))"
    }
    var changes: [String] = []
    if before.leader != after.leader {
      let epochs = "(epoch \(before.leaderEpoch) -> \(after.leaderEpoch))"
      if !after.hasLeader {
        changes.append("leader \(before.leader) -> none \(epochs)")
      } else if !before.hasLeader {
        changes.append("leader none -> \(after.leader) \(epochs)")
      } else {
        changes.append("leader \(before.leader) -> \(after.leader) \(epochs)")
      }
    } else if before.leaderEpoch != after.leaderEpoch {
      let leader = after.hasLeader ? "broker \(after.leader) remains leader" : "still no leader"
      changes.append("\(leader) (epoch \(before.leaderEpoch) -> \(after.leaderEpoch))")
    }
    func changed(_ what: String, _ old: [NodeID], _ new: [NodeID]) {
      if old != new { changes.append("\(what) \(Self.list(old)) -> \(Self.list(new))") }
    }
    changed("replicas", before.assignedReplicas, after.assignedReplicas)
    changed("adding", before.addingReplicas, after.addingReplicas)
    changed("removing", before.removingReplicas, after.removingReplicas)
    changed("ISR", before.inSyncReplicas, after.inSyncReplicas)
    changed("ELR", before.eligibleLeaderReplicas, after.eligibleLeaderReplicas)
    changed("last known ELR", before.lastKnownEligibleLeaderReplicas, after.lastKnownEligibleLeaderReplicas)
    if before.leaderRecoveryState != after.leaderRecoveryState {
      changes.append(after.leaderRecoveryState == .recovering ? "the leader is recovering" : "the leader has recovered")
    }
    let what = changes.isEmpty ? "no leader or replica change" : changes.joined(separator: "; ")
    return Self.cause(transition, fencing: fencing).map { "\(what), because \($0)" } ?? what
  }

  static func text(_ node: NodeID, _ change: ClusterHistory.BrokerChange) -> String {
    switch change {
    case .registered(let isFenced, let rack):
      "broker \(node) registered\(rack.map { " in rack \($0)" } ?? "")\(isFenced ? "; still fenced" : "")"
    case .fenced(.controlledShutdown): "broker \(node) completed a controlled shutdown and is fenced"
    case .fenced(let cause?): "broker \(node) was fenced: \(Self.because(cause))"
    case .fenced(nil): "broker \(node) was fenced: cause not recorded (process exit, heartbeat timeout or its own request)"
    case .unfenced: "broker \(node) was unfenced"
    case .shutdownBegun: "broker \(node) began a controlled shutdown"
    case .unregistered: "broker \(node) was unregistered"
    case .maintenance(let isEnabled): "broker \(node) \(isEnabled ? "entered" : "left") maintenance"
    case .decommission(let isEnabled): "the decommission of broker \(node) \(isEnabled ? "began" : "was cancelled")"
    case .demoted(let cause, []): "broker \(node) was demoted: \(cause)"
    case .demoted(let cause, let directories):
      "broker \(node) was demoted for log directory \(directories.map { "\($0)" }.joined(separator: ", ")): \(cause)"
    case .restored: "broker \(node) is no longer demoted"
    case .address(let placement): AddressStatus(placement, of: node).text
    }
  }

  private static func because(_ cause: FencingCause) -> String {
    switch cause {
    case .sessionEnded: "no heartbeat within broker.session.timeout.ms"
    case .processDead: "its process is dead"
    case .ownWish: "it requested fencing"
    case .controlledShutdown: "it completed a controlled shutdown"
    case .directoriesFailed: "its log directory failed"
    case .lateMetadata: "its metadata stayed behind the controller's"
    }
  }

  package static func text(_ entry: ClusterHistory.Entry, fencing: FencingCause? = nil) -> String {
    switch entry.event {
    case .controller(let node): "node \(node) became the active controller (quorum epoch \(entry.place.quorumEpoch))"
    case .topicCreated(let name, let id): "topic \(name) was created (id \(id))"
    case .topicRemoved(let name, let id): "topic \(name) was deleted (id \(id))"
    case .topicConfigured(let name, let config, let value?): "\(config) of topic \(name) was set to \(value)"
    case .topicConfigured(let name, let config, nil): "\(config) of topic \(name) was removed: the broker default applies"
    case .partition(_, let transition): Self.text(transition, fencing: fencing)
    case .broker(let node, let change): Self.text(node, change)
    }
  }

  /// A duration such as `350 ms`, `2.5 s`, `4 min`, `3 h`.
  static func duration(milliseconds: Int64) -> String {
    switch milliseconds {
    case ..<1000: "\(milliseconds) ms"
    case ..<120_000: "\(Readable.fixed(Double(milliseconds) / 1000, 1)) s"
    case ..<7_200_000: "\(milliseconds / 60_000) min"
    case ..<172_800_000: "\(milliseconds / 3_600_000) h"
    default: "\(milliseconds / 86_400_000) d"
    }
  }
}
