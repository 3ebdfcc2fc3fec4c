import Base
import Model

/// Lets retention delete only records that had expired before a heartbeat confirmed the configs. A leader that is cut off from the
/// controller keeps its lease for a while, and would not hear that retention was raised.
public struct PendingExpiry: Sendable {
  private var seen: (end: Offset, at: Instant)?
  /// A deletion can fail, so this is kept until the log starts there.
  private var confirmedEnd: Offset = .zero
  /// Expired records wait for a heartbeat.
  public private(set) var isWaiting: Bool = false

  public init() {}

  /// Returns where the log may start now.
  ///
  /// - Parameter end: of the records that have expired by the configs that the broker knows.
  /// - Parameter confirmedAt: the controller had no other configs up to this time.
  public mutating func confirm(upTo end: Offset, logStart: Offset, confirmedAt: Instant, now: Instant) -> Offset {
    if self.seen == nil || confirmedAt > now { self.seen = (end, now) }
    if let seen = self.seen, confirmedAt > seen.at { (self.confirmedEnd, self.seen) = (max(self.confirmedEnd, seen.end), (end, now)) }
    self.confirmedEnd = min(self.confirmedEnd, end)
    let start: Offset = max(logStart, self.confirmedEnd)
    self.isWaiting = end > start
    if !self.isWaiting { self.seen = nil }
    return start
  }
}
