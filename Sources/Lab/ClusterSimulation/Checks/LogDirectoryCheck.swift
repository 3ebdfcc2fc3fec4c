import Base
import Metadata
import Model
import VirtualWorld

/// Replicas are spread over the log directories, the controller knows where each is, and the cluster tolerates the loss of a directory.
struct LogDirectoryCheck {
  let simulation: Simulation

  private var cluster: SimCluster { self.simulation.cluster }
  private var paths: [String] { self.cluster.plan.directories.paths }

  /// For a new cluster, before any replica has moved.
  func checkBalance() {
    for node in self.cluster.brokers {
      let counts = self.paths.map { self.replicaCount(in: $0, on: node) }
      if let most = counts.max(), let fewest = counts.min(), most - fewest > 1 {
        self.cluster.board.violate(.placement, "the log directories of node \(node.id) hold \(counts) new replicas")
      }
    }
  }

  /// Fails a directory, which stays failed until every partition has accepted a write. Returns false after a violation.
  func checkFailure() -> Bool {
    guard self.cluster.plan.directories.hasSeveral else { return true }
    guard RackDrill(simulation: self.simulation)?.waitForSpread() != false, self.waitForAssignments() else { return false }
    guard self.cluster.plan.topics.allSatisfy({ Int($0.replicationFactor) > $0.minInSyncReplicas }) else { return true }
    let node = self.cluster.brokers[Int(self.cluster.seed % UInt64(self.cluster.brokers.count))]
    guard let path = self.paths.dropFirst().first(where: { self.replicaCount(in: $0, on: node) > 0 }) else { return true }
    guard self.simulation.waitForRecovery() else { return false }

    node.isUnattended = true
    node.failLogDirectory(path)
    guard self.simulation.probeWrites("while \(path) of node \(node.id) was failed") else { return false }
    if self.cluster.metadataCheck.newest?.broker(node.id)?.isActive != true {
      self.cluster.board.violate(.progress, "node \(node.id) was fenced although only its log directory \(path) failed")
      return false
    }
    node.isUnattended = false
    node.disk.setFailedMount(nil)
    node.stop { node.begin() }
    return self.simulation.waitForRecovery() && self.waitForAssignments()
  }

  private func replicaCount(in path: String, on node: SimNode) -> Int {
    self.cluster.plan.clientTopics.flatMap(\.partitions).count { node.disk.edition(of: "\(path)/\($0)") != nil }
  }

  private func waitForAssignments() -> Bool {
    self.simulation.wait(
      self.cluster.plan.healing, "the controller did not learn the log directories of \(self.misplaced)", until: { self.misplaced.isEmpty })
  }

  /// The replicas that are not in the log directory that the metadata names.
  private var misplaced: [String] {
    let image = self.cluster.metadataCheck.newest
    return self.cluster.plan.clientTopics.flatMap(\.partitions).flatMap { name -> [String] in
      guard let partition = image?.topic(name.topic)?[name.partition] else { return ["\(name)"] }
      return partition.assignedReplicas.compactMap(self.cluster.node).compactMap { node -> String? in
        let path = node.path(ofDirectory: partition.directory(of: node.id))
        return path.flatMap { node.disk.edition(of: "\($0)/\(name)") } == nil ? "\(name) on node \(node.id)" : nil
      }
    }
  }
}
