import Base
import Model

/// Lets retention delete only records that had expired before a heartbeat confirmed the configs. A leader that is cut off from the
/// controller keeps its lease for a while, and would not hear that retention was raised.
public struct PendingExpiry: Sendable {
  private var seen: (end: Offset, at: Instant)?
  /// Expired records wait for a heartbeat.
  public private(set) var isWaiting: Bool = false

  public init() {}

  /// Returns where the log may start now.
  ///
  /// - Parameter end: of the records that have expired by the configs that the broker knows.
  /// - Parameter confirmedAt: the controller had no other configs up to this time.
  public mutating func confirm(upTo end: Offset, logStart: Offset, confirmedAt: Instant, now: Instant) -> Offset {
    // A deletion can fail, so a confirmation lasts until the log starts there.
    if end <= logStart || self.seen?.end ?? .zero <= logStart || confirmedAt > now { self.seen = end > logStart ? (end, now) : nil }
    var start: Offset = logStart
    if let seen = self.seen, confirmedAt > seen.at { start = min(seen.end, end) }
    self.isWaiting = end > start
    return start
  }
}
