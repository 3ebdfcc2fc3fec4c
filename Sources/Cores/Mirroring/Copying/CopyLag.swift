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
  /// `recordTime` can stem from a record that the source never had.
  private var hasDiverged: Bool = false

  /// The source may have compacted values away in favor of records below this offset. A copy that ends earlier has neither.
  private var replacementsEnd: Offset = .zero
  /// The `copiedTime` before those gaps.
  private var timeBeforeGaps: Timestamp = .none

  /// The copy has passed the offsets that the source had at this time.
  var copiedTime: Timestamp { max(self.caughtUpTime, self.recordTime) }

  func mayLackValues(endingAt end: Offset) -> Bool { end < self.replacementsEnd }

  /// The copy has every record from before this time, or a later value of its key.
  func completeTime(endingAt end: Offset) -> Timestamp {
    self.mayLackValues(endingAt: end) ? self.timeBeforeGaps : self.hasDiverged ? self.caughtUpTime : self.copiedTime
  }

  mutating func noteDivergence() { self.hasDiverged = true }

  /// - Parameter sourceEnd: at the time when the gaps were fetched, or `max` if another leader did that.
  mutating func noteGaps(after end: Offset, sourceEnd: Offset) {
    (self.timeBeforeGaps, self.replacementsEnd) = (self.completeTime(endingAt: end), sourceEnd)
  }

  /// The copy starts over, so its times no longer hold.
  mutating func noteEmptied() { (self.caughtUpTime, self.recordTime, self.replacementsEnd) = (.none, .none, .zero) }

  mutating func noteSource(start: Offset, end: Offset, at sentAt: Instant) {
    (self.sourceStart, self.sourceEnd, self.measuredAt) = (max(start, .zero), max(end, .zero), sentAt)
    self.replacementsEnd = min(self.replacementsEnd, self.sourceEnd)
  }

  mutating func noteRecord(_ timestamp: Timestamp, time: Timestamp) {
    // The producer's clock may be a minute ahead. A later time proves nothing.
    let earliest: Timestamp = timestamp <= time ? timestamp : Timestamp(timestamp.rawValue - 60_000)
    if earliest <= time { self.recordTime = max(self.recordTime, earliest) }
  }

  /// Counts from the request, because the source can have accepted more while its response was on the way.
  mutating func noteCaughtUp(now: Instant, time: Timestamp) {
    self.hasDiverged = false
    self.caughtUpTime = Timestamp(time.rawValue - (now - (self.measuredAt ?? now)).wholeMilliseconds)
  }

  /// Nil until the source has responded.
  public func records(after end: Offset) -> Int64? { self.measuredAt.map { _ in max(0, self.sourceEnd - max(end, self.sourceStart)) } }

  /// The span of writes that losing the source now could cost. It grows while the source does not respond.
  public func milliseconds(after end: Offset, now: Instant, time: Timestamp) -> Int64? {
    if let measuredAt = self.measuredAt, now - measuredAt < .seconds(2), self.sourceEnd == end { return 0 }
    let complete: Timestamp = self.completeTime(endingAt: end)
    return complete == .none ? nil : max(0, time.rawValue - complete.rawValue)
  }

  /// Whether the source can have removed a tombstone that is not copied yet.
  public func exceeds(tombstoneRetentionMs: Int64?, time: Timestamp) -> Bool {
    self.copiedTime != .none && time.rawValue - self.copiedTime.rawValue > tombstoneRetentionMs ?? .max
  }
}
