import Base
import Model

/// Decides whether retention and compaction may delete records on this broker now, and by which time.
///
/// The broker needs a lease, and every config that the controller had when it granted that. Records age by the earlier of two wall clocks,
/// so that one clock that is ahead deletes nothing.
public struct DeletionPermit: Hashable, Sendable {
  /// The wall clock, as far as this broker and another node agree on it.
  public struct Time: Hashable, Sendable {
    public var earliest: Timestamp
    /// By how much the later clock is ahead.
    public var spread: Duration
  }

  var mutant: Mutant?
  private var appliedOffset: Offset = .unknown
  public private(set) var configOffset: Offset = .unknown
  /// When the heartbeat that returned `configOffset` was sent.
  private var askedAt: Instant = .origin
  private var peerClock: ReferenceClock = .unknown
  /// A new controller knows no other clock at first.
  private var isPeerClockAwaited: Bool = false
  /// A heartbeat has returned the other nodes' clock, or shown that there is none.
  private(set) var hasComparedClock: Bool = false

  public init() {}

  mutating func noteApplied(_ offset: Offset) { self.appliedOffset = offset }

  mutating func note(_ answer: HeartbeatAnswer, sentAt: Instant, now: Instant) {
    (self.configOffset, self.askedAt) = (answer.configOffset, sentAt)
    self.isPeerClockAwaited = answer.peerClock.rawValue == 0
    if self.isPeerClockAwaited { return }
    self.peerClock = answer.peerClock.rawValue < 0 ? .unknown : ReferenceClock(answer.peerClock, at: now)
    self.hasComparedClock = true
  }

  /// Whether this broker has every config and partition that the controller had at that time.
  public func knowsChanges(before time: Instant, lease: BrokerLease) -> Bool {
    self.confirmedAt(lease: lease) > time && self.appliedOffset >= self.configOffset
  }

  /// Up to when `configOffset` is known to be the last. The only broker of a cluster does not wait for its controller.
  public func confirmedAt(lease: BrokerLease) -> Instant { lease == .unlimited ? .distantFuture : self.askedAt }

  /// Nil if nothing may be deleted now.
  public func time(wallClock: Timestamp, now: Instant, lease: BrokerLease) -> Time? {
    guard (lease.isLive(at: now) && self.appliedOffset >= self.configOffset) || self.mutant == .deletesByStaleConfig else { return nil }
    if self.mutant == .deletesByOwnClock { return Time(earliest: wallClock, spread: .zero) }
    if self.isPeerClockAwaited { return nil }
    let peer: Timestamp = self.peerClock.time(now: now) ?? wallClock
    return Time(earliest: min(peer, wallClock), spread: .milliseconds(abs(wallClock.rawValue - peer.rawValue)))
  }

  /// Corrects a clock that is behind, which would make new records look old.
  public var clock: ReferenceClock { self.mutant == .stampsByOwnClock ? .unknown : self.peerClock }
}
