import Broker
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
  /// The highest that each was seen at.
  private let highWatermarks = Mutex<[TopicPartition: Offset]>([:])

  init(of node: NodeID, _ plan: SimulationPlan, board: Board) {
    let durable = plan.clientTopics.filter { $0.flushPolicy == "fsync" && !$0.isUnclean }
    (self.node, self.board, self.topics) = (node, board, Set(durable.map(\.name) + SimulationPlan.internalTopics))
  }

  func look(at partitions: [BrokerMeasures.Partition]) {
    self.highWatermarks.withLock { known in
      for partition in partitions where self.topics.contains(partition.name.topic) {
        known[partition.name] = max(known[partition.name] ?? .zero, partition.highWatermark)
      }
    }
  }

  func record(_ event: BrokerEvent) {
    switch event {
    case .becameLeader(let partition, _, let end, _), .replica(let partition, .following(_, let end, _)),
      .replica(let partition, .truncated(_, let end, _)):
      guard let known = self.highWatermarks.withLock({ $0[partition] }), end < known else { return }
      self.board.violate(.durability, "\(partition) ends at \(end) on node \(self.node), which held it as committed below \(known)")
    // Of a deletion nothing is told if the process ends in it.
    case .partitionCreated(let partition, _), .partitionDeleted(let partition, _), .replica(let partition, .restarted):
      self.highWatermarks.withLock { $0[partition] = nil }
    case .strayPartition(let path, _):
      self.highWatermarks.withLock { $0 = $0.filter { !path.hasPrefix("\(NodeSettings.dataDirectory)/\($0.key).") } }
    default: break
    }
  }

  func forgetAll() { self.highWatermarks.withLock { $0 = [:] } }
}
