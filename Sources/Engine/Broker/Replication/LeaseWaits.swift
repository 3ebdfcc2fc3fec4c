import Environment
import Synchronization

/// The partitions that wait for the broker's lease to live again. Nobody does as long as heartbeats come through.
final class LeaseWaits<Env: Environment>: Sendable {
  private let partitions = Mutex<[Partition<Env>]>([])

  var isEmpty: Bool { self.partitions.withLock { $0.isEmpty } }

  /// - Parameter isLive: asks whether the lease lives now: it may have come back before the partition was added.
  func add(_ partition: Partition<Env>, isLive: () -> Bool) {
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

extension Broker {
  /// The lease lives again: partitions that stopped acknowledging may go on, and what this broker follows is asked for anew.
  public func leaseRenewed() {
    // Called on the control thread, which must not wait for a partition lock.
    if !self.leaseWaits.isEmpty {
      let resume: @Sendable () -> Void = { self.leaseWaits.leaseRenewed() }
      // The first lease restores the high watermarks, which has to come before the broker reports that it is ready.
      if self.hasServed { self.environment.submit(to: .prompt, resume) } else { self.metadata.afterChanges(resume) }
    }
    self.fetchers.wayIsBack()
  }
}
