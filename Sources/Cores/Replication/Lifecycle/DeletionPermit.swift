import Base
import Model

/// Decides whether retention and compaction may delete records on this broker now, and by which time.
///
/// The broker needs a lease, and every config that the controller had when it granted that. Records age by the earlier of two wall clocks,
/// so that one clock that is ahead deletes nothing. A clock that is behind would make new records look old, so `timestamp` corrects it.
public struct DeletionPermit: Hashable, Sendable {
  /// The wall clock, as far as this broker and another node agree on it.
  public struct Time: Hashable, Sendable {
    public var earliest: Timestamp
    /// By how much the later clock is ahead.
    public var spread: Duration
  }

  var mutant: Mutant?
  private var appliedOffset: Offset = .unknown
  private var configOffset: Offset = .unknown
  private var peerClock: Timestamp = .none
  private var peerClockReadAt: Instant = .origin
  /// A new controller knows no other clock at first.
  private var isPeerClockAwaited: Bool = false
  /// A broker keeps to its own clock while that is at most this far behind.
  private static let lagMax: Duration = .seconds(5)

  public init() {}

  mutating func noteApplied(_ offset: Offset) { self.appliedOffset = offset }

  mutating func note(_ answer: HeartbeatAnswer, now: Instant) {
    self.configOffset = answer.configOffset
    self.isPeerClockAwaited = answer.peerClock.rawValue == 0
    if !self.isPeerClockAwaited { (self.peerClock, self.peerClockReadAt) = (answer.peerClock, now) }
  }

  /// Nil if nothing may be deleted now.
  public func time(wallClock: Timestamp, now: Instant, lease: BrokerLease) -> Time? {
    guard (lease.isLive(at: now) && self.appliedOffset >= self.configOffset) || self.mutant == .deletesByStaleConfig else { return nil }
    if self.mutant == .deletesByOwnClock { return Time(earliest: wallClock, spread: .zero) }
    if self.isPeerClockAwaited { return nil }
    let peer: Timestamp = self.peerTime(now: now) ?? wallClock
    return Time(earliest: min(peer, wallClock), spread: .milliseconds(abs(wallClock.rawValue - peer.rawValue)))
  }

  /// The time to store with a record or an offset that will expire by it.
  public func timestamp(wallClock: Timestamp, now: Instant) -> Timestamp {
    guard let peer: Timestamp = self.peerTime(now: now), self.mutant != .stampsByOwnClock else { return wallClock }
    return peer.rawValue - wallClock.rawValue > Self.lagMax.wholeMilliseconds ? peer : wallClock
  }

  private func peerTime(now: Instant) -> Timestamp? {
    guard self.peerClock.rawValue > 0 else { return nil }
    return Timestamp(min(self.peerClock.rawValue, .max / 2) + (now - self.peerClockReadAt).wholeMilliseconds)
  }
}
