import Base
import Model

/// The other nodes' wall clock, as a distance from this node's monotonic clock.
public struct ReferenceClock: Hashable, Sendable {
  public static let unknown: ReferenceClock = ReferenceClock(rawValue: .min)
  /// A broker keeps to its own clock while that is at most this far behind.
  private static let lagMaxMs: Int64 = 5_000

  /// In milliseconds.
  public let rawValue: Int64

  public init(rawValue: Int64) { self.rawValue = rawValue }

  init(_ time: Timestamp, at now: Instant) { self.rawValue = min(time.rawValue, .max / 2) - now.nanoseconds / 1_000_000 }

  func time(now: Instant) -> Timestamp? { self == .unknown ? nil : Timestamp(self.rawValue + now.nanoseconds / 1_000_000) }

  /// The time to store with a record or an offset that will expire by it.
  public func timestamp(wallClock: Timestamp, now: Instant) -> Timestamp {
    guard let reference: Timestamp = self.time(now: now), reference.rawValue - wallClock.rawValue > Self.lagMaxMs else { return wallClock }
    return reference
  }
}
