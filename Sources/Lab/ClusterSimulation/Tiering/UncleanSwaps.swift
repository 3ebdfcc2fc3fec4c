import Base
import ConfigCore
import Environment
import Metadata
import Model
import VirtualWorld
import Wire

/// Before the clients start, the two replicas of an unclean tiered partition take turns in running alone, which random faults seldom do.
///
/// After the first swap the leader has an empty log, and must resume after the remote one. After the others, its log is shorter than the
/// remote one. No uploaded record may be lost, except with three swaps: then the store is down too, and an operator gives those up.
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
    var isStoreDown: Bool = false { didSet { if isStoreDown != oldValue { self.setStoreDown(isStoreDown, topic: name.topic) } } }
    defer {
      nodes[1].begin()
      isStoreDown = false
    }
    nodes[1].kill()
    producer.connect()
    for turn in 0...count {
      let uploaded: Offset = check.log(of: name).end
      producer.writeToEveryPartition()
      var isOnlyRemote: Bool {
        let (local, remote): (DiskLog, StoredLog) = (nodes[0].logs.read(name, durable: false), check.log(of: name))
        return local.batches.isEmpty && local.endOffset == remote.end
      }
      guard self.wait(until: { producer.openCount == 0 }) else { return }
      if isStoreDown {
        isStoreDown = false
      } else if turn > 0 && nodes[0].logs.read(name, durable: false).batches.contains(where: { $0.baseOffset < uploaded })
        || check.log(of: name).hasDiverged
      {
        return cluster.board.violate(.tiering, "an unclean election reused offsets of \(name) below \(uploaded), which are uploaded")
      }
      guard turn < count, self.wait(until: { isOnlyRemote }) else { return }
      isStoreDown = turn > 0 && count == 3
      nodes[0].kill()
      nodes[1].begin()
      nodes.reverse()
    }
  }

  private func setStoreDown(_ isDown: Bool, topic: String) {
    let cluster: SimCluster = self.simulation.cluster
    cluster.remoteCheck?.bucket.setOutage(isDown ? .unavailable : nil)
    cluster.board.attempt(.healing) {
      try SimSite(cluster).configure(
        topic, [Keys.topic.remoteLogCopyDisable.name: "\(isDown)", Keys.topic.localRetentionBytes.name: isDown ? "-2" : "0"])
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
