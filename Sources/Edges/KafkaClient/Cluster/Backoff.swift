import Base

/// Exponential waiting with jitter, so that many clients do not come back at the same moment.
public struct Backoff: Sendable {
  private let base: Duration
  private let maximum: Duration
  private var failures = 0
  private var failoverSince: Instant?

  /// The first wait is about `base`, each further one twice as long, none longer than `maximum` (each varied by 20 %).
  public init(base: Duration, maximum: Duration) { (self.base, self.maximum) = (base, maximum) }

  /// The wait after one more failure.
  public mutating func next(using generator: inout SeededGenerator) -> Duration {
    let nominal = ExponentialBackoff(from: self.base, upTo: self.maximum, doublingsMax: 30).delay(step: self.failures)
    self.failures += 1
    let factor = Double.random(in: 0.8...1.2, using: &generator)
    return .nanoseconds(Int64(Double(nominal.wholeNanoseconds) * factor))
  }

  /// The wait after `error`.
  mutating func next(after error: KafkaError, now: Instant, using generator: inout SeededGenerator) -> Duration {
    guard error.isFailover else { return self.next(using: &generator) }
    let since = self.failoverSince ?? now
    self.failoverSince = since
    let nominal = Self.duringFailover(elapsed: now - since, base: self.base, maximum: self.maximum)
    return nominal * Double.random(in: 0.8...1.2, using: &generator)
  }

  /// The wait, without jitter, while a leader or coordinator is being replaced. That can take milliseconds, so the first wait is a tenth of
  /// `base`. Later waits prolong the outage by a quarter at most, where doubling could double it.
  static func duringFailover(elapsed: Duration, base: Duration, maximum: Duration) -> Duration { min(max(base / 10, elapsed / 4), maximum) }

  /// It worked: the next wait is the first again.
  public mutating func reset() { (self.failures, self.failoverSince) = (0, nil) }
}
