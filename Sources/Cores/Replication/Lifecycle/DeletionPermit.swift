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
    /// By how much this broker's clock is ahead of `earliest`.
    public var ownLead: Duration = .zero
  }

  var mutant: Mutant?
  private var appliedOffset: Offset = .unknown
  private var configOffset: Offset = .unknown
  private var peerClock: Timestamp = .none
  private var peerClockReadAt: Instant = .origin

  public init() {}

  mutating func noteApplied(_ offset: Offset) { self.appliedOffset = offset }

  mutating func note(_ answer: HeartbeatAnswer, now: Instant) {
    self.configOffset = answer.configOffset
    self.peerClock = answer.peerClock
    self.peerClockReadAt = now
  }

  /// Nil if nothing may be deleted now.
  public func time(wallClock: Timestamp, now: Instant, lease: BrokerLease) -> Time? {
    guard (lease.isLive(at: now) && self.appliedOffset >= self.configOffset) || self.mutant == .deletesByStaleConfig else { return nil }
    if self.peerClock.rawValue < 0 || self.mutant == .deletesByOwnClock { return Time(earliest: wallClock, spread: .zero) }
    guard self.peerClock.rawValue > 0 else { return nil }
    let peer: Int64 = min(self.peerClock.rawValue, .max / 2) + (now - self.peerClockReadAt).wholeMilliseconds
    let lead: Int64 = wallClock.rawValue - peer
    return Time(earliest: Timestamp(min(peer, wallClock.rawValue)), spread: .milliseconds(abs(lead)), ownLead: .milliseconds(max(0, lead)))
  }
}
