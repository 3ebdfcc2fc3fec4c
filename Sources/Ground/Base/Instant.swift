/// A point on a node's monotonic clock, in nanoseconds since an origin that means nothing outside the process.
///
/// Cores receive it as an argument and never ask for it, so that a simulated clock serves as well as a real one.
public struct Instant: Hashable, Comparable, Sendable {
  public var nanoseconds: Int64

  public init(nanoseconds: Int64) { self.nanoseconds = nanoseconds }

  public static let origin = Instant(nanoseconds: 0)
  /// Later than any instant a run can reach: "no deadline".
  public static let distantFuture = Instant(nanoseconds: .max)

  public static func < (a: Instant, b: Instant) -> Bool { a.nanoseconds < b.nanoseconds }
  public static func + (a: Instant, b: Duration) -> Instant {
    let (sum, overflow) = a.nanoseconds.addingReportingOverflow(b.wholeNanoseconds)
    return overflow ? (b < .zero ? Instant(nanoseconds: .min) : .distantFuture) : Instant(nanoseconds: sum)
  }
  public static func - (a: Instant, b: Instant) -> Duration { .nanoseconds(a.nanoseconds &- b.nanoseconds) }
}

extension Duration {
  /// The duration in nanoseconds, saturated to what an `Int64` holds (292 years).
  public var wholeNanoseconds: Int64 {
    // Up to nine seconds there is no need for 128-bit division.
    if let attoseconds = Int64(exactly: self.attoseconds) { return attoseconds / 1_000_000_000 }
    return Int64(clamping: self.attoseconds / 1_000_000_000)
  }
  /// The duration in whole milliseconds, rounded towards zero.
  public var wholeMilliseconds: Int64 { self.wholeNanoseconds / 1_000_000 }
}
