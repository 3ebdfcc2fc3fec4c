import Base

/// Applies `connections.max.stall.ms` to periodic samples of one connection.
struct StallDetector {
  /// What a connection is waiting for.
  enum Cause: Hashable, Sendable {
    case partialRequest, unreadResponses, requestBudget
  }

  private var lastProgress: (cause: Cause, byteCount: Int, time: Instant)?

  /// Returns true if the connection has timed out.
  ///
  /// - Parameters:
  ///   - cause: nil if the connection is not waiting.
  ///   - byteCount: all bytes received and sent so far.
  ///   - blocksOthers: the connection holds scarce memory. The timeout is shorter then, and a trickle of bytes is not progress.
  ///   - timeout: `connections.max.stall.ms`.
  ///   - now: the time of the sample.
  mutating func sample(_ cause: Cause?, byteCount: Int, blocksOthers: Bool, timeout: Duration, now: Instant) -> Bool {
    let progressMin = blocksOthers ? ServerLimits.budgetUnit : 1
    if let last = self.lastProgress, last.cause == cause, byteCount - last.byteCount < progressMin {
      return now - last.time >= (blocksOthers ? timeout / 6 : timeout)
    }
    self.lastProgress = cause.map { ($0, byteCount, now) }
    return false
  }
}
