import Replication
import Synchronization

/// Until when this broker may act as a leader: one for all its partitions, read at each of their steps and renewed by the broker's
/// heartbeats.
public final class ServingLease: Sendable {
  private let lease: Mutex<BrokerLease>

  public init(_ initial: BrokerLease) { self.lease = Mutex(initial) }

  public var current: BrokerLease { self.lease.withLock { $0 } }

  /// Changes the lease; returns what it is afterwards.
  @discardableResult
  public func update(_ body: (inout BrokerLease) -> Void) -> BrokerLease {
    self.lease.withLock { lease in
      body(&lease)
      return lease
    }
  }
}
