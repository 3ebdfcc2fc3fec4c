import Base
import Environment
import Model
import Replication
import Storage
import Synchronization

/// Until when this broker may act as a leader: one for all its partitions, read at each of their steps and renewed by the broker's
/// heartbeats.
public final class ServingLease: Sendable {
  private let lease: Mutex<BrokerLease>
  /// That of `lease`, in nanoseconds, so that reading takes no lock.
  private let expiry: Atomic<Int64>

  private let permit: Mutex<DeletionPermit> = Mutex(DeletionPermit())
  /// That of `permit`, so that an append takes no lock.
  private let clock: Atomic<Int64> = Atomic(ReferenceClock.unknown.rawValue)

  public init(_ initial: BrokerLease) {
    self.lease = Mutex(initial)
    self.expiry = Atomic(initial.expiry.nanoseconds)
  }

  public var current: BrokerLease { BrokerLease(expiry: Instant(nanoseconds: self.expiry.load(ordering: .sequentiallyConsistent))) }

  /// The time by which retention and compaction may delete records now; nil if they may not.
  func deletionTime(_ environment: any Environment) -> DeletionPermit.Time? {
    self.permit.withLock { $0 }.time(wallClock: environment.wallClock(), now: environment.now(), lease: self.current)
  }

  /// Of the cluster's last config change; nil while nothing may be deleted.
  func currentConfigOffset(_ environment: any Environment) -> Offset? {
    let permit: DeletionPermit = self.permit.withLock { $0 }
    return permit.time(wallClock: environment.wallClock(), now: environment.now(), lease: self.current).map { _ in permit.configOffset }
  }

  var confirmedAt: Instant { self.permit.withLock { $0.confirmedAt(lease: self.current) } }

  func knowsChanges(before time: Instant) -> Bool { self.permit.withLock { $0.knowsChanges(before: time, lease: self.current) } }

  /// The wall clock, unless it is far behind those of the other nodes.
  func timestamp(_ environment: any Environment, now: Instant? = nil) -> Timestamp {
    let clock: ReferenceClock = ReferenceClock(rawValue: self.clock.load(ordering: .relaxed))
    return clock.timestamp(wallClock: environment.wallClock(), now: now ?? environment.now())
  }

  /// The same, for an append to `log`.
  func timestamp(_ environment: any Environment, now: Instant? = nil, for log: inout PartitionLog) -> Timestamp {
    let (clock, own): (ReferenceClock, Timestamp) = (ReferenceClock(rawValue: self.clock.load(ordering: .relaxed)), environment.wallClock())
    let time: Timestamp = clock.timestamp(wallClock: own, now: now ?? environment.now())
    log.noteClock(isBehind: time != own)
    return time
  }

  func update(_ permit: DeletionPermit) {
    self.permit.withLock { $0 = permit }
    self.clock.store(permit.clock.rawValue, ordering: .relaxed)
  }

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
