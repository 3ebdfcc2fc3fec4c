/// Names one series that a client pushes. Other attributes than these are dropped.
public struct ClientSeries: Hashable, Comparable, Sendable {
  public static let namePrefix: String = "org.apache.kafka."

  /// Without `namePrefix`.
  public var name: String
  public var isCounter: Bool
  /// Empty where the client sent none.
  public var topic: String = ""
  public var partition: String = ""
  public var node: String = ""

  public init(_ name: String, isCounter: Bool = false) { (self.name, self.isCounter) = (name, isCounter) }

  public var hasAttributes: Bool { !self.topic.isEmpty || !self.partition.isEmpty || !self.node.isEmpty }

  /// Those without attributes come first, so that a limit keeps them.
  public static func < (a: Self, b: Self) -> Bool {
    (a.hasAttributes ? 1 : 0, a.name, a.topic, a.partition, a.node, a.isCounter ? 1 : 0)
      < (b.hasAttributes ? 1 : 0, b.name, b.topic, b.partition, b.node, b.isCounter ? 1 : 0)
  }

  /// Combines the values of several instances, as the name suggests. `values` is not empty.
  public func combine(_ values: [Double]) -> Double {
    let words: [Substring] = self.name.split(separator: ".")
    if !self.isCounter, words.last == "max" || words.last == "ago", let most = values.max() { return most }
    if !self.isCounter, words.last == "min", let least = values.min() { return least }
    let isMean: Bool = !self.isCounter && words.contains { ["avg", "ratio", "age", "compression"].contains($0) }
    return values.reduce(0, +) / (isMean ? Double(values.count) : 1)
  }
}

/// A gauge's value, or what a counter has gained.
public struct ClientPoint: Hashable, Sendable {
  public var series: ClientSeries
  public var value: Double

  public init(_ series: ClientSeries, _ value: Double) { (self.series, self.value) = (series, value) }

  /// One point for each series, in order.
  public static func merged(_ points: [ClientPoint]) -> [ClientPoint] {
    Dictionary(grouping: points) { $0.series }.map { ClientPoint($0, $0.combine($1.map { $0.value })) }.sorted { $0.series < $1.series }
  }
}
