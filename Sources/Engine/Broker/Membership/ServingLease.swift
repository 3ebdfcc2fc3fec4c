import Base
import Environment
import Model
import Replication
import Synchronization

/// Until when this broker may act as a leader: one for all its partitions, read at each of their steps and renewed by the broker's
/// heartbeats.
public final class ServingLease: Sendable {
  private let lease: Mutex<BrokerLease>
  /// That of `lease`, in nanoseconds, so that reading takes no lock.
  private let expiry: Atomic<Int64>

  private let permit: Mutex<DeletionPermit> = Mutex(DeletionPermit())

  public init(_ initial: BrokerLease) {
    self.lease = Mutex(initial)
    self.expiry = Atomic(initial.expiry.nanoseconds)
  }

  public var current: BrokerLease { BrokerLease(expiry: Instant(nanoseconds: self.expiry.load(ordering: .sequentiallyConsistent))) }

  /// The time by which retention and compaction may delete records now; nil if they may not.
  func deletionTime(_ environment: any Environment) -> DeletionPermit.Time? {
    self.permit.withLock { $0 }.time(wallClock: environment.wallClock(), now: environment.now(), lease: self.current)
  }

  /// The wall clock, unless it is far behind those of the other nodes.
  func timestamp(_ environment: any Environment) -> Timestamp {
    self.permit.withLock { $0 }.timestamp(wallClock: environment.wallClock(), now: environment.now())
  }

  func update(_ permit: DeletionPermit) { self.permit.withLock { $0 = permit } }

  /// Changes the lease; returns what it is afterwards.
  @discardableResult
  public func update(_ body: (inout BrokerLease) -> Void) -> BrokerLease {
    self.lease.withLock { lease in
      body(&lease)
      self.expiry.store(lease.expiry.nanoseconds, ordering: .sequentiallyConsistent)
      return lease
    }
  }
}
