import Broker
import ConfigCore
import Controller
import Metadata
import Model

/// The settings of the `racks` condition, and what they promise of each partition change.
struct RackPlan: Sendable {
  private static let names: [String] = ["a", "b", "c"]
  static let repairsMax: Int = 2

  private(set) var preferred: [String]
  let repairDelayMilliseconds: UInt64

  init(seed: UInt64) {
    self.preferred = [["a", "b"], ["a", "c"], ["b", "a"], ["c"], ["a"]][Int(seed / 3 % 5)]
    self.repairDelayMilliseconds = 500 + seed % 7 * 500
  }

  static func rack(of node: NodeID) -> String { Self.names[Int(node.rawValue - 1) % Self.names.count] }
  static func span(_ nodes: [NodeID]) -> Int { Set(nodes.map(Self.rack)).count }

  func settings(of node: NodeID) -> [String] {
    [
      Keys.node.brokerRack.line(Self.rack(of: node)), Keys.topic.minInSyncRacks.brokerLine(2),
      Keys.topic.leaderRacks.brokerLine(self.preferred.joined(separator: ",")), Keys.repair.delayMs.line(self.repairDelayMilliseconds),
      Keys.repair.maxPartitions.line(Self.repairsMax), Keys.cluster.leaderImbalanceCheckIntervalSeconds.line(1),
      Keys.cluster.racks.line(Self.names.joined(separator: ",")),
    ]
  }

  private func rank(_ node: NodeID) -> Int { self.preferred.firstIndex(of: Self.rack(of: node)) ?? self.preferred.count }

  func hasBestLeader(_ partition: PartitionImage) -> Bool {
    partition.hasLeader && partition.inSyncReplicas.allSatisfy { self.rank($0) >= self.rank(partition.leader) }
  }

  func outranksFirstReplica(_ partition: PartitionImage) -> Bool { self.rank(partition.leader) < self.rank(partition.assignedReplicas[0]) }

  /// With the cluster default of `leader.racks`, which the `changes` condition sets.
  private func following(_ image: MetadataImage) -> RackPlan {
    var plan: RackPlan = self
    if let text = image.configs(of: .defaultBroker)[Keys.topic.leaderRacks.brokerName] {
      plan.preferred = text.split(separator: ",").map { String($0) }
    }
    return plan
  }

  func check(_ change: PartitionTransition, of name: TopicPartition, on node: SimNode) {
    guard let before = change.before else { return }
    let (after, board): (PartitionImage, Board) = (change.after, node.board)
    if change.cause?.signal == .rack { board.count(.leaderByRack) }
    if change.reason == .slowBroker, Self.span(after.inSyncReplicas) < Self.span(before.inSyncReplicas) {
      board.violate(.durability, "a demotion took a rack from the ISR of \(name)")
    }
    // A restriction outranks the cluster's preference, and so does a topic's own.
    if change.reason == .brokerFenced, change.leaderChanged, after.hasLeader, let image = node.life?.broker?.controller.image,
      !self.following(image).hasBestLeader(after), !image.restrictions.all.contains(where: { $0.isInEffect }),
      image.configs(of: .topic(name.topic))[Keys.topic.leaderRacks.name] == nil
    {
      board.violate(.progress, "\(name) failed over to broker \(after.leader), though its ISR \(after.inSyncReplicas) has a better rack")
    }
    if change.reason.beginsRepair, !before.assignedReplicas.allSatisfy(after.isReplica) {
      board.violate(.durability, "a repair dropped a replica of \(name) before its replacement was in sync")
    }
    guard let reason = before.repairReason, change.reason == .reassignmentCompleted else { return }
    board.count(reason == .rackSpreadRepair ? .rackSpreadRepaired : .replicaRebuilt)
  }
}
