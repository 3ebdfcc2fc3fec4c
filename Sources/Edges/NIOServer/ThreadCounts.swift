import NIOCore
import PosixDisk

/// How many event loops a node runs.
public struct ThreadCounts: Hashable, Sendable {
  /// The CPUs that the process may use: the least of what its cgroup and its affinity mask allow.
  public static let processorCount: Int = max(
    1, min(System.coreCount, CLibrary.affinityCount ?? .max, ControlGroup.own.processorCount ?? .max))

  public let clientLoops: Int
  /// With 0, replication runs on the clients' loops.
  public let replicationLoops: Int

  /// - Parameter networkThreads: `num.network.threads`, if it is set.
  public init(networkThreads: Int?, processorCount: Int = ThreadCounts.processorCount) {
    self.clientLoops = networkThreads ?? processorCount
    // A record that passes from a client's loop to a follower's wakes one more thread. With few loops it often stays on one instead.
    let size = max(self.clientLoops, processorCount)
    self.replicationLoops = size < 8 ? 0 : min(size / 2, 16)
  }
}
