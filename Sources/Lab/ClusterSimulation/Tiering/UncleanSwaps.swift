import Base
import Metadata
import Model
import VirtualWorld

/// Before the clients start, the two replicas of an unclean tiered partition take turns in running alone, which random faults seldom do.
///
/// After the first swap the leader has an empty log, and must resume after the remote one. After the second, its log diverges from the
/// remote one. After the third, it may lack records that it had deleted from its disk.
struct UncleanSwaps {
  let simulation: Simulation

  /// Enough for one swap, unless logs open slowly.
  static var duration: Duration { .seconds(4) }

  func run() {
    let cluster: SimCluster = self.simulation.cluster
    guard let count = cluster.plan.tiering?.swapCount, count > 0, let check = cluster.remoteCheck, self.simulation.waitForRecovery(),
      let name = cluster.plan.topics.first(where: { $0.isUnclean })?.partitions[0],
      let producer = cluster.producers.first(where: { $0.plan.partitions.contains(name) }),
      var nodes = cluster.metadataCheck.newest?.topic(name.topic)?[name.partition]?.assignedReplicas.compactMap({ cluster.node($0) })
    else { return }
    defer { nodes[1].begin() }
    nodes[1].kill()
    producer.connect()
    for turn in 0...count {
      producer.writeToEveryPartition()
      var isOnlyRemote: Bool {
        let (local, remote): (DiskLog, StoredLog) = (nodes[0].logs.read(name, durable: false), check.log(of: name))
        return local.batches.isEmpty && local.endOffset == remote.end
      }
      guard self.wait(until: { producer.openCount == 0 }), turn < count, self.wait(until: { isOnlyRemote }) else { return }
      nodes[0].kill()
      nodes[1].begin()
      nodes.reverse()
    }
  }

  /// False if the faults are due first.
  private func wait(until condition: () -> Bool) -> Bool {
    let cluster: SimCluster = self.simulation.cluster
    while !condition() {
      guard cluster.world.now - .origin < cluster.plan.calm, self.simulation.advance(by: .milliseconds(100)) else { return false }
    }
    return true
  }
}
