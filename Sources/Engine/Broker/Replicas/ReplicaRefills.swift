import Base
import ConfigCore
import Environment
import Metadata
import Model
import Replication
import Synchronization

/// The replicas with the verdict `MissingReplicaRule.Verdict.refill`. The controller learns their directories once they have caught up.
final class ReplicaRefills: Sendable {
  private struct State: Sendable {
    var expected: Set<TopicIDPartition> = []
    var copying: [TopicIDPartition: Partition] = [:]
    var isScheduled: Bool = false
  }
  private static let checkInterval: Duration = .milliseconds(100)

  private let node: NodeContext
  private let assignments: DirectoryAssignments
  private let state: Mutex<State> = Mutex(State())

  init(node: NodeContext, assignments: DirectoryAssignments) { (self.node, self.assignments) = (node, assignments) }

  /// Call it before the replica's log is opened.
  func expect(_ key: TopicIDPartition) { self.state.withLock { _ = $0.expected.insert(key) } }

  func isExpected(_ key: TopicIDPartition) -> Bool { self.state.withLock { $0.expected.contains(key) } }

  /// Whether the partition's directory must not be reported yet. If so, this reports it later.
  func defersReport(of partition: Partition, _ image: PartitionImage) -> Bool {
    guard self.isExpected(partition.key) else { return false }
    guard MissingReplicaRule.isElectable(self.node.config.nodeID, for: image) else {
      self.forget(partition.key)
      return false
    }
    self.state.withLock { $0.copying[partition.key] = partition }
    self.schedule()
    return true
  }

  private func forget(_ key: TopicIDPartition) {
    self.state.withLock { state in
      state.expected.remove(key)
      state.copying[key] = nil
    }
  }

  private func schedule() {
    if self.node.isShuttingDown || self.state.withLock({ $0.copying.isEmpty || exchange(&$0.isScheduled, with: true) }) { return }
    _ = self.node.environment.schedule(after: Self.checkInterval) { self.node.environment.submit(to: .partitions) { self.check() } }
  }

  private func check() {
    let partitions: [Partition] = self.state.withLock { state in
      state.isScheduled = false
      return state.copying.ordered { $0.key < $1.key }.map(\.value)
    }
    for partition in partitions {
      if partition.ending != nil {
        // One that is reopened takes its place.
        self.state.withLock { if $0.copying[partition.key] === partition { $0.copying[partition.key] = nil } }
      } else if partition.state.withLock({ $0.replica.follower?.isRefilled == true }) {
        self.forget(partition.key)
        self.assignments.tell(partition.key, isIn: partition.surroundings.directory.id)
      }
    }
    self.schedule()
  }
}
