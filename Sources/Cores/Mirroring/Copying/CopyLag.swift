import Base
import Model

/// How far a copy is behind its source.
public struct CopyLag: Sendable {
  public private(set) var sourceStart: Offset = .unknown
  public private(set) var sourceEnd: Offset = .unknown
  /// When the request was sent that returned them.
  public private(set) var measuredAt: Instant?
  /// The copy has everything that the source had at this time.
  private var caughtUpTime: Timestamp = .none
  /// Of the last copied record. A producer's clock is only the second best evidence.
  private var recordTime: Timestamp = .none

  var completeTime: Timestamp { max(self.caughtUpTime, self.recordTime) }

  mutating func noteSource(start: Offset, end: Offset, at sentAt: Instant) {
    (self.sourceStart, self.sourceEnd, self.measuredAt) = (max(start, .zero), max(end, .zero), sentAt)
  }

  mutating func noteRecord(_ timestamp: Timestamp, time: Timestamp) {
    // The producer's clock may be a minute ahead. A later time proves nothing.
    let earliest: Timestamp = timestamp <= time ? timestamp : Timestamp(timestamp.rawValue - 60_000)
    if earliest <= time { self.recordTime = max(self.recordTime, earliest) }
  }

  mutating func noteCaughtUp(time: Timestamp) { self.caughtUpTime = time }

  /// Nil until the source has responded.
  public func records(after end: Offset) -> Int64? { self.measuredAt.map { _ in max(0, self.sourceEnd - max(end, self.sourceStart)) } }

  /// The span of writes that losing the source now could cost. It grows while the source does not respond.
  public func milliseconds(after end: Offset, now: Instant, time: Timestamp) -> Int64? {
    if let measuredAt = self.measuredAt, now - measuredAt < .seconds(2), self.sourceEnd == end { return 0 }
    return self.completeTime == .none ? nil : max(0, time.rawValue - self.completeTime.rawValue)
  }
}
