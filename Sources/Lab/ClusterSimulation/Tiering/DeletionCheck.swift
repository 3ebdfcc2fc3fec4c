import Broker
import Controller
import Metadata
import Model
import Replication
import Synchronization

/// An acknowledged DeleteRecords request holds on one node: on the leader for good, and on an in-sync follower while its process runs.
/// A leader whose disk was full or failing counts as a follower.
final class DeletionCheck: Sendable {
  /// `life` is nil if it also binds later processes.
  private typealias Duty = (start: Offset, life: Int?)

  private let duties: Mutex<[TopicPartition: [Duty]]> = Mutex([:])

  /// Call it when the request is sent, and its result when the request is acknowledged.
  static func expect(_ start: Offset, in name: TopicPartition, leader: NodeID, among nodes: [SimNode]) -> @Sendable () -> Void {
    @Sendable func registration() -> PartitionImage? {
      nodes.first { $0.id == leader }?.life?.broker?.controller.image.topic(name.topic)?[name.partition]
    }
    let (before, lives): (PartitionImage?, [Int?]) = (registration(), nodes.map { $0.life?.number })
    return {
      guard let before, before.partitionEpoch == registration()?.partitionEpoch else { return }
      for case (let node, let life?) in zip(nodes, lives) where node.isAlive(life) && before.inSyncReplicas.contains(node.id) {
        let isStored: Bool = node.id == leader && !node.hadDiskTrouble(life)
        node.deletionCheck.duties.withLock { $0[name, default: []].append((start, isStored ? nil : life)) }
      }
    }
  }

  func look(at node: SimNode, _ replicas: [BrokerMeasures.Partition]) {
    let all: [TopicPartition: [Duty]] = self.duties.withLock { $0 }
    for replica in replicas where !all.isEmpty {
      for duty in all[replica.name] ?? [] where replica.logStartOffset < min(duty.start, replica.logEndOffset) {
        guard duty.life.map(node.isCurrent) ?? true else { continue }
        return node.board.violate(
          .retention, "\(replica.name) starts at \(replica.logStartOffset) on node \(node.id), after a deletion before \(duty.start)")
      }
    }
  }

  /// A replica that has lost these offsets copies them from its leader again.
  func record(_ event: BrokerEvent) {
    switch event {
    case .partitionCreated(let name, _): self.duties.withLock { $0[name] = nil }
    case .replica(let name, .truncated(_, let end, _)), .replica(let name, .restarted(let end, _)),
      .replica(let name, .following(_, let end, _)):
      self.duties.withLock { $0[name]?.removeAll { end < $0.start } }
    default: break
    }
  }

  func forget() { self.duties.withLock { $0 = [:] } }
}
