import Broker
import ConfigCore
import Controller
import Metadata
import Model

/// No change of a partition makes things worse: a completion, cancellation or substitution keeps its copies, and nobody but an
/// operator elects an unfinished one.
struct PartitionChangeCheck {
  private let change: PartitionTransition
  private let before: PartitionImage
  private let name: TopicPartition
  private let node: SimNode
  private let image: MetadataImage

  init?(_ change: PartitionTransition, of name: TopicPartition, on node: SimNode) {
    guard let before = change.before, let image = node.life?.broker?.controller.image else { return nil }
    self.change = change
    self.before = before
    self.name = name
    self.node = node
    self.image = image
  }

  func run() {
    let holders: [NodeID] = self.before.inSyncReplicas + self.before.eligibleLeaderReplicas
    let kept: Int = holders.count(where: self.change.after.isReplica)
    let allowsUnclean: Bool = self.config(Keys.topic.uncleanLeaderElectionEnable.name) == "true"
    if !allowsUnclean { self.requireLapsedTargets(beside: holders) }
    switch self.change.reason {
    case .reassignmentReplanned, .repairAbandoned:
      if kept < holders.count, self.change.after.inSyncReplicas.count < holders.count { self.fail("left \(kept) of the copies \(holders)") }
    case .reassignmentCancelled where !allowsUnclean:
      self.requireMinimum(of: holders, upTo: .max)
      // A member of the ELR may be down after a power loss, so it cannot replace a running copy.
      let (inSync, after): ([NodeID], PartitionImage) = (self.before.inSyncReplicas, self.change.after)
      let isDropped: Bool = inSync.contains { !after.isReplica($0) && self.image.broker($0) != nil }
      if isDropped, after.inSyncReplicas.count < min(self.minimum, inSync.count, after.assignedReplicas.count) {
        self.fail("left the ISR \(after.inSyncReplicas) in place of \(inSync), with min.insync.replicas=\(self.minimum)")
      }
    // An operator who unregisters a broker gives up its copy.
    case .reassignmentCompleted:
      self.requireMinimum(of: holders.filter { self.image.broker($0) != nil }, upTo: self.change.after.assignedReplicas.count)
    case .minInSyncReplicasChanged where self.before.inSyncReplicas.count < min(self.minimum, self.before.assignedReplicas.count):
      let (former, after): ([NodeID], PartitionImage) = (self.before.eligibleLeaderReplicas, self.change.after)
      if !former.allSatisfy((after.eligibleLeaderReplicas + after.suspectReplicas).contains) {
        self.fail("forgot \(former) while min.insync.replicas is still \(self.minimum)")
      }
    // The simulated operators ask for an unclean election only where the topic allows none.
    case .uncleanElection where allowsUnclean:
      let (leader, former): (NodeID, [NodeID]) =
        (self.change.after.leader, holders + self.before.suspectReplicas + self.before.lastKnownEligibleLeaderReplicas)
      if self.before.addingReplicas.contains(leader), !former.contains(leader), self.before.addingReplicas != self.before.assignedReplicas {
        self.fail("elected the unfinished copy on broker \(leader)")
      }
    default: break
    }
  }

  /// A target that has left the ISR can have the only other copy, unless enough holders remain.
  private func requireLapsedTargets(beside holders: [NodeID]) {
    let after: PartitionImage = self.change.after
    let count: Int = Set(holders + after.inSyncReplicas).count
    guard count < min(self.minimum, after.assignedReplicas.count) else { return }
    for node in self.before.joinedTargets where !after.isReplica(node) && self.image.broker(node) != nil {
      self.fail("dropped broker \(node), which had been in the ISR, beside the copies \(holders)")
    }
  }

  private var minimum: Int { self.config(Keys.topic.minInSyncReplicas.name).flatMap { Int($0) } ?? 1 }

  private func requireMinimum(of holders: [NodeID], upTo replicationFactor: Int) {
    let (after, kept): (PartitionImage, Int) = (self.change.after, holders.count(where: self.change.after.isReplica))
    let joined: Int = after.inSyncReplicas.count { !holders.contains($0) }
    if kept + joined < min(self.minimum, holders.count, replicationFactor) {
      self.fail("left \(kept + joined) copies in place of \(holders), with min.insync.replicas=\(self.minimum)")
    }
  }

  private func config(_ key: String) -> String? {
    self.image.configs(of: .topic(self.name.topic))[key] ?? self.image.configs(of: .defaultBroker)[key]
  }

  private func fail(_ text: String) { self.node.board.violate(.durability, "\(self.change.reason) of \(self.name) \(text)") }
}
