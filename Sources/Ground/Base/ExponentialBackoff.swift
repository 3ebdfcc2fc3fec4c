/// Exponential backoff: a delay that doubles up to a maximum. The caller counts the failures and adds any jitter.
///
/// Delays must not be negative. No number of doublings overflows.
public struct ExponentialBackoff: Sendable {
  private let initial: Duration
  private let maximum: Duration
  private let doublingsMax: Int

  /// The delay stops growing at `maximum` or after `doublingsMax` doublings, whichever comes first.
  public init(from initial: Duration, upTo maximum: Duration = .seconds(Int64.max), doublingsMax: Int = .max) {
    (self.initial, self.maximum, self.doublingsMax) = (initial, maximum, doublingsMax)
  }

  /// The initial delay, doubled `step` times. A negative step counts as 0.
  public func delay(step: Int) -> Duration {
    var delay: Duration = min(self.initial, self.maximum)
    var remaining: Int = min(step, self.doublingsMax)
    while remaining > 0, delay > .zero, delay < self.maximum {
      delay = Self.doubled(delay, upTo: self.maximum)
      remaining -= 1
    }
    return delay
  }

  /// The delay that follows `delay`, for callers that store the last delay instead of a count.
  public static func doubled<Delay: AdditiveArithmetic & Comparable>(_ delay: Delay, upTo maximum: Delay) -> Delay {
    delay >= maximum || delay >= maximum - delay ? maximum : delay + delay
  }
}
