import Base
import Metadata

/// The mean duration of operations that run one at a time. An unfinished operation counts with its age, so a hang is visible.
struct LatencyWindow: Sendable {
  private(set) var pendingSince: Instant?
  private var sum: Duration = .zero
  private var count: Int64 = 0

  mutating func begin(at now: Instant) { self.pendingSince = self.pendingSince ?? now }
  mutating func cancel() { self.pendingSince = nil }

  mutating func end(at now: Instant) {
    if let start = self.pendingSince.take() { self.add(now - start) }
  }

  mutating func add(_ duration: Duration) {
    self.sum += max(.zero, duration)
    self.count += 1
  }

  /// Returns the latency in microseconds and starts a new window. Nil if nothing was measured.
  mutating func take(now: Instant) -> Int64? {
    defer { (self.sum, self.count) = (.zero, 0) }
    let age = self.pendingSince.map { now - $0 } ?? .zero
    // A younger operation says little, and will count when it ends.
    let hang = age >= LoadReport.interval / 4 ? age.wholeNanoseconds : 0
    if self.count == 0, hang == 0 { return nil }
    return min(max(self.sum.wholeNanoseconds / max(self.count, 1), hang) / 1_000, LoadReport.microsMax)
  }
}
