import Base

/// Credit that grows at a fixed rate up to a burst size, and can be overdrawn.
struct TokenBucket: Sendable {
  /// Units per second, above 0.
  private(set) var rate: Double
  private(set) var balance: Double
  private let burstSeconds: Double
  private var updated: Instant

  /// A full bucket.
  init(rate: Double, burst: Duration, now: Instant) {
    (self.rate, self.burstSeconds, self.updated) = (rate, Self.seconds(burst), now)
    self.balance = rate * self.burstSeconds
  }

  /// The time until the debt is repaid, rounded up to whole milliseconds.
  var delay: Duration { .milliseconds(Int64(min(Double(Int32.max), max(0, -self.balance) / self.rate * 1000).rounded(.up))) }

  func isFull(at now: Instant) -> Bool { self.balance(at: now) >= self.rate * self.burstSeconds }

  /// Credits the time up to `now` and switches to `rate`. A lower rate does not lengthen the current delay.
  mutating func advance(to now: Instant, rate: Double) {
    self.balance = self.balance(at: now) * min(1, rate / self.rate)
    (self.rate, self.updated) = (rate, max(now, self.updated))
  }

  /// A negative `amount` is a refund. Debt that would take longer than `debtMax` to repay is dropped.
  mutating func charge(_ amount: Double, debtMax: Duration) {
    self.balance = min(self.rate * self.burstSeconds, max(self.balance - amount, -self.rate * Self.seconds(debtMax)))
  }

  /// Threads read the clock before they take the lock, so `now` can be in the past.
  private func balance(at now: Instant) -> Double {
    min(self.rate * self.burstSeconds, self.balance + self.rate * max(0, Self.seconds(now - self.updated)))
  }

  private static func seconds(_ duration: Duration) -> Double { Double(duration.wholeNanoseconds) / 1e9 }
}
