/// A share group's progress in one partition, as it is carried to another cluster.
public struct QueueProgress: Hashable, Sendable {
  /// Consecutive records with the same state and delivery count. The state has Kafka's numbers.
  public struct Run: Hashable, Sendable {
    public var offsets: Range<Offset>
    public var state: Int8
    public var deliveryCount: Int16

    public init(_ offsets: Range<Offset>, state: Int8, deliveryCount: Int16) {
      (self.offsets, self.state, self.deliveryCount) = (offsets, state, deliveryCount)
    }
  }

  /// All records before it are finished. `unknown` if the group has not fetched yet.
  public var start: Offset
  public var runs: [Run] = []

  /// Invalid runs are left out, so their records count as available.
  public init(start: Offset, deliveries numbers: [Int64] = []) {
    self.start = start
    for at in stride(from: 0, to: min(numbers.count, 40_000) - 3, by: 4) {
      let (first, end): (Offset, Offset) = (Offset(numbers[at]), Offset(numbers[at + 1]))
      guard .zero <= start, start <= first, first < end, end < .max, let state = Int8(exactly: numbers[at + 2]),
        let count = Int16(exactly: numbers[at + 3]), count >= 0
      else { continue }
      self.runs.append(Run(first..<end, state: state, deliveryCount: count))
    }
  }

  /// The runs in messages and objects. Each has four numbers: its first offset, its end, its state and its delivery count.
  public var deliveries: [Int64] {
    self.runs.flatMap { [$0.offsets.lowerBound.rawValue, $0.offsets.upperBound.rawValue, Int64($0.state), Int64($0.deliveryCount)] }
  }

  /// For a log that ends there. New records at later offsets must not count as finished.
  public func clamped(to end: Offset) -> QueueProgress {
    var progress: QueueProgress = QueueProgress(start: min(self.start, end))
    for var run in self.runs where run.offsets.lowerBound < end {
      run.offsets = run.offsets.lowerBound..<min(run.offsets.upperBound, end)
      progress.runs.append(run)
    }
    return progress
  }
}
