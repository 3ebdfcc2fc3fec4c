import Base

/// What a source's quota asks of a mirror. Kafka answers a fetch that exceeds the quota without records, so a large one may never pass.
public struct SourceThrottle: Sendable {
  private static var byteCountMin: Int { 16 << 10 }
  /// Longer than Kafka's quota window.
  private static var memory: Duration { .seconds(15) }

  private var limit: Int = .max
  private var last: (delay: Duration, end: Instant)?

  public init() {}

  /// - Parameter rejectedByteCount: the size that was asked for, if the response had no records.
  public mutating func note(delayMs: Int32, rejectedByteCount: Int?, now: Instant) {
    guard delayMs > 0 else { return }
    let delay: Duration = .milliseconds(min(delayMs, 300_000))
    self.limit = min(self.byteCountMax(now: now), rejectedByteCount.map { max(Self.byteCountMin, min($0, 4 << 20) / 4) } ?? .max)
    self.last = (delay, max(now + delay, self.last?.end ?? now))
  }

  /// Nil unless the source has throttled lately.
  public func delay(now: Instant) -> Duration? { self.last.flatMap { now < $0.end + Self.memory ? $0.delay : nil } }

  public func byteCountMax(now: Instant) -> Int { self.delay(now: now) == nil ? .max : self.limit }
}
