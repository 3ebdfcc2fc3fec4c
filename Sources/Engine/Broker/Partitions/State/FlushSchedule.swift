/// The flush and checkpoint work that a partition has scheduled. Each kind is scheduled at most once at a time, however many appends ask.
struct FlushSchedule: Sendable {
  enum Work: UInt8, Sendable {
    /// The timer of `flush.ms`.
    case timedFlush
    /// The timer that repeats a flush that found no file descriptor.
    case flushRetry
    /// Moves the recovery point past segments that were synced in the background.
    case checkpoint

    fileprivate var bit: UInt8 { 1 << self.rawValue }
  }

  private var scheduled: UInt8 = 0

  /// Returns whether the caller has to schedule it.
  mutating func request(_ work: Work) -> Bool {
    defer { self.scheduled |= work.bit }
    return self.scheduled & work.bit == 0
  }

  /// The work starts. It does not cover later requests.
  mutating func begin(_ work: Work) { self.scheduled &= ~work.bit }
}
