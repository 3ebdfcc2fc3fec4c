/// Counts durations in fixed classes, as a latency histogram of Prometheus has them. A plain value: whoever has it alone counts in it, and
/// what several have counted is added up.
public struct DurationHistogram: Sendable, Hashable {
  /// The longest duration of each class but the last, which has all that are longer: in microseconds, ascending.
  public static let bounds: [Int64] = [
    100, 250, 500, 1_000, 2_500, 5_000, 10_000, 25_000, 50_000, 100_000, 250_000, 500_000, 1_000_000, 2_500_000, 5_000_000, 10_000_000,
    30_000_000,
  ]

  /// How many there are of each class.
  public private(set) var counts = [Int](repeating: 0, count: Self.bounds.count + 1)
  public private(set) var sum = Duration.zero

  public init() {}

  public var count: Int { self.counts.reduce(0, +) }

  public mutating func note(_ duration: Duration) {
    // Rounded up, so that a bound belongs to its class and a little more does not.
    let microseconds = (duration.wholeNanoseconds + 999) / 1_000
    var place = 0
    while place < Self.bounds.count, microseconds > Self.bounds[place] { place += 1 }
    self.counts[place] += 1
    self.sum += duration
  }

  /// The duration below which this share lies, in milliseconds, interpolated as Prometheus does. Nil if nothing was counted.
  public static func quantile(_ share: Double, of counts: [Int]) -> Double? {
    var left: Double = share * counts.reduce(0) { $0 + Double($1) }
    if left <= 0 { return nil }
    var lower: Int64 = 0
    for (count, upper) in zip(counts, Self.bounds) {
      if left <= Double(count) { return (Double(lower) + Double(upper - lower) * left / Double(count)) / 1_000 }
      (left, lower) = (left - Double(count), upper)
    }
    return Double(lower) / 1_000
  }

  public func counts(since earlier: Self) -> [Int] { zip(self.counts, earlier.counts).map { $0 - $1 } }

  public static func += (a: inout Self, b: Self) {
    for (place, count) in b.counts.enumerated() { a.counts[place] += count }
    a.sum += b.sum
  }
}
