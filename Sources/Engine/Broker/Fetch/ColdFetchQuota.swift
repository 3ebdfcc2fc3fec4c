import Synchronization

/// Limits the partitions of the fetches that are queued for a disk read. A fetch counts until it has run, even if its connection closes.
final class ColdFetchQuota: Sendable {
  private struct Counts {
    var total = 0
    var byConnection: [UInt64: Int] = [:]
  }

  private let counts = Mutex(Counts())

  /// Returns false if the fetch must not be queued. One fetch alone may exceed either limit.
  func acquire(partitionCount: Int, connectionID: UInt64) -> Bool {
    self.counts.withLock { counts in
      let own = counts.byConnection[connectionID] ?? 0
      if own > 0, own + partitionCount > ConnectionWaits.partitionsMax { return false }
      if counts.total > 0, counts.total + partitionCount > ConnectionWaits.nodePartitionsMax { return false }
      counts.total += partitionCount
      counts.byConnection[connectionID] = own + partitionCount
      return true
    }
  }

  func release(partitionCount: Int, connectionID: UInt64) {
    self.counts.withLock { counts in
      let own = (counts.byConnection[connectionID] ?? 0) - partitionCount
      counts.total -= partitionCount
      counts.byConnection[connectionID] = own > 0 ? own : nil
    }
  }
}
