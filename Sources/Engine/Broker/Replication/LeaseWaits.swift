import Environment
import Synchronization

/// The partitions that wait for the broker's lease to live again. Nobody does as long as heartbeats come through.
final class LeaseWaits: Sendable {
  private let partitions = Mutex<[Partition]>([])

  var isEmpty: Bool { self.partitions.withLock { $0.isEmpty } }

  /// - Parameter isLive: asks whether the lease lives now: it may have come back before the partition was added.
  func add(_ partition: Partition, isLive: () -> Bool) {
    self.partitions.withLock { $0.append(partition) }
    if isLive() { self.leaseRenewed() }
  }

  func leaseRenewed() {
    let waiting = self.partitions.withLock { partitions in
      defer { partitions = [] }
      return partitions
    }
    for partition in waiting { partition.leaseRenewed() }
  }
}
