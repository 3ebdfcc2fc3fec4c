import Broker
import Metadata
import Model
import Replication
import Synchronization

/// What a node has once held as committed it holds in all its later lives, where the topic asks for `fsync`.
///
/// Clients would hardly ever notice if it did not: the node copies from its leader what it has lost, unless it is elected first.
final class RecoveryCheck: Sendable {
  private let node: NodeID
  private let board: Board
  private let topics: Set<String>
  private struct Held: Sendable {
    /// The highest that it was seen at.
    var highWatermark = Offset.zero
    /// The replica was taken from the node since, which may begin it anew.
    var wasMovedAway = false
    /// Where the leader last told it to restart, because it lacked deleted or remote records.
    var restartOffset: Offset = .zero
  }
  private let held = Mutex<[TopicPartition: Held]>([:])

  init(of node: NodeID, _ plan: SimulationPlan, board: Board) {
    let durable = plan.clientTopics.filter { $0.flushPolicy == "fsync" && !$0.isUnclean }
    (self.node, self.board, self.topics) = (node, board, Set(durable.map(\.name) + InternalTopic.allCases.map(\.rawValue)))
  }

  func look(at partitions: [BrokerMeasures.Partition]) {
    self.held.withLock { known in
      for partition in partitions where self.topics.contains(partition.name.topic) {
        known[partition.name, default: Held()].highWatermark = max(known[partition.name]?.highWatermark ?? .zero, partition.highWatermark)
      }
    }
  }

  func look(at image: MetadataImage) {
    self.held.withLock { known in
      for name in known.keys where image.topic(name.topic)?[name.partition]?.isReplica(self.node) == false {
        known[name]?.wasMovedAway = true
      }
    }
  }

  func record(_ event: BrokerEvent) {
    switch event {
    case .becameLeader(let partition, _, let end, _), .replica(let partition, .following(_, let end, _)),
      .replica(let partition, .truncated(_, let end, _)):
      guard let known = self.held.withLock({ $0[partition] }), end < known.highWatermark else { return }
      // One process ended while it deleted the replica, and another while it made the new one.
      if known.wasMovedAway, end == .zero { return self.held.withLock { $0[partition] = nil } }
      // A tiered log that is interrupted in that restart is empty.
      if known.highWatermark < known.restartOffset, end == .zero { return self.held.withLock { $0[partition] = nil } }
      self.board.violate(
        .durability, "\(partition) has log end offset \(end) on node \(self.node), below its earlier high watermark \(known.highWatermark)")
    // Of a deletion nothing is told if the process ends in it.
    case .partitionCreated(let partition, _), .partitionDeleted(let partition, _):
      self.held.withLock { $0[partition] = nil }
    case .replica(let partition, .restarted(let offset, _)): self.held.withLock { $0[partition] = Held(restartOffset: offset) }
    case .strayPartition(let path, let reason) where !LogDirectoryPlan.isDuplicate(strayReason: reason):
      self.held.withLock { $0 = $0.filter { !path.drop { $0 != "/" }.hasPrefix("/\($0.key).") } }
    default: break
    }
  }

  func forgetAll() { self.held.withLock { $0 = [:] } }
}
