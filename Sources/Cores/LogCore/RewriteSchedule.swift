import Base

/// Decides when idle rewrite workers look for work.
///
/// The workers serve two jobs with separate timers. Compaction is checked every `log.cleaner.backoff.ms`. Sealing starts when a segment's
/// `segment.zstd.lag.ms` has passed.
public struct RewriteSchedule: Sendable {
  /// Limits the scans of all partitions when many segments close, or when a due segment is not committed yet.
  public static let sealingDelayMin = Duration.seconds(1)
  /// The longest time until a changed topic config is noticed.
  private static let sleepMax = Duration.seconds(15)

  private var backoffStart: Instant?
  /// The idle workers, and when each wakes up.
  private var sleepers: [(worker: Int, until: Instant)] = []

  public init() {}

  /// No log needs compaction now.
  public mutating func beginBackoff(now: Instant) { self.backoffStart = now }
  public mutating func endBackoff() { self.backoffStart = nil }

  public func timeUntilCompaction(backoff: Duration, now: Instant) -> Duration {
    self.backoffStart.map { max(backoff - (now - $0), .zero) } ?? .zero
  }

  /// Marks a worker as idle. Returns when it wakes up.
  public mutating func sleep(_ worker: Int, backoff: Duration, timeUntilSealing: Duration?, now: Instant) -> Instant {
    let sealing = max(timeUntilSealing ?? Self.sleepMax, Self.sealingDelayMin)
    let until = now + max(min(self.timeUntilCompaction(backoff: backoff, now: now), sealing, Self.sleepMax), .milliseconds(1))
    self.sleepers.append((worker, until))
    return until
  }

  /// Moves later wake-ups forward to `deadline`. Returns the workers that need a new timer.
  public mutating func shortenSleep(to deadline: Instant) -> [Int] {
    let late = self.sleepers.indices.filter { self.sleepers[$0].until > deadline }
    for index in late { self.sleepers[index].until = deadline }
    return late.map { self.sleepers[$0].worker }
  }

  /// The worker's timer for `deadline` fired. Returns false if an earlier timer has replaced it.
  public mutating func wake(_ worker: Int, at deadline: Instant) -> Bool {
    guard let index = self.sleepers.firstIndex(where: { $0.worker == worker && $0.until == deadline }) else { return false }
    self.sleepers.remove(at: index)
    return true
  }
}
