import Base

/// One metric with a value for each set of labels, as Prometheus knows it.
public struct MetricFamily: Sendable {
  public enum Kind: String, Sendable {
    case counter, gauge, histogram
  }

  public enum Value: Sendable {
    case number(Double)
    case durations(DurationHistogram)
  }

  public struct Sample: Sendable {
    public var labels: [(name: String, value: String)]
    public var value: Value

    /// Of a histogram, its count.
    public var number: Double {
      switch self.value {
      case .number(let number): number
      case .durations(let durations): Double(durations.count)
      }
    }
  }

  public let name: String
  public let kind: Kind
  /// What it means and in which unit, in a sentence.
  public let help: String
  public private(set) var samples: [Sample] = []

  public init(_ name: String, _ kind: Kind, _ help: String) { (self.name, self.kind, self.help) = (name, kind, help) }

  /// A metric of one number.
  public init(_ name: String, _ kind: Kind, _ help: String, _ value: some BinaryInteger) {
    self.init(name, kind, help)
    self.add(Double(value))
  }

  public mutating func add(_ value: Double, _ labels: (name: String, value: String)...) {
    self.samples.append(Sample(labels: labels, value: .number(value)))
  }

  public mutating func add(_ durations: DurationHistogram, _ labels: (name: String, value: String)...) {
    self.samples.append(Sample(labels: labels, value: .durations(durations)))
  }

  public mutating func add(_ value: Double, labels: [(name: String, value: String)]) {
    self.samples.append(Sample(labels: labels, value: .number(value)))
  }

  /// Returns how many samples it removed. The largest stay, because alerts look for lag, size and flags that are set.
  public mutating func limit(to count: Int) -> Int {
    let excess: Int = self.samples.count - count
    if excess <= 0 { return 0 }
    self.samples = Array(self.samples.sorted { $0.number > $1.number }.prefix(count))
    return excess
  }

  mutating func add(_ sample: Sample) { self.samples.append(sample) }
}
