import Model

/// A value for each of some offsets, stored as sorted ranges. Adjacent ranges with equal values are merged.
struct OffsetRuns<Value: Equatable & Sendable>: Equatable, Sendable {
  struct Run: Equatable, Sendable {
    var range: Range<Offset>
    var value: Value
  }

  private(set) var runs: [Run] = []

  /// The runs that overlap `range`, cut to it.
  func runs(in range: Range<Offset>) -> [Run] {
    self.runs[self.indices(of: range)].map { Run(range: $0.range.clamped(to: range), value: $0.value) }
  }

  /// Replaces the value of every offset in `range`. `change` gets nil for offsets that have none.
  mutating func update(_ range: Range<Offset>, _ change: (Value?) -> Value) {
    if range.isEmpty { return }
    let overlap: Range<Int> = self.indices(of: range)
    // With both neighbours, which may merge with the result.
    let replaced: Range<Int> = max(0, overlap.lowerBound - 1)..<min(self.runs.count, overlap.upperBound + 1)
    var result: [Run] = []
    result.reserveCapacity(replaced.count + 2)
    func add(_ first: Offset, _ end: Offset, _ value: @autoclosure () -> Value) {
      guard first < end else { return }
      let value: Value = value()
      guard let last = result.last, last.range.upperBound == first, last.value == value else {
        return result.append(Run(range: first..<end, value: value))
      }
      result[result.count - 1].range = last.range.lowerBound..<end
    }
    var next: Offset = range.lowerBound
    for run in self.runs[replaced] {
      let inside: Range<Offset> = run.range.clamped(to: range)
      add(run.range.lowerBound, min(run.range.upperBound, range.lowerBound), run.value)
      add(next, inside.lowerBound, change(nil))
      add(inside.lowerBound, inside.upperBound, change(run.value))
      add(max(run.range.lowerBound, range.upperBound), run.range.upperBound, run.value)
      next = inside.upperBound
    }
    add(next, range.upperBound, change(nil))
    self.runs.replaceSubrange(replaced, with: result)
  }

  mutating func remove(before offset: Offset) {
    self.runs.removeFirst(self.firstIndex { $0.upperBound > offset })
    if let first = self.runs.first, first.range.lowerBound < offset { self.runs[0].range = offset..<first.range.upperBound }
  }

  private func indices(of range: Range<Offset>) -> Range<Int> {
    if range.isEmpty { return 0..<0 }
    return self.firstIndex { $0.upperBound > range.lowerBound }..<self.firstIndex { $0.lowerBound >= range.upperBound }
  }

  /// A binary search: `isReached` must hold for all runs from some index on.
  private func firstIndex(where isReached: (Range<Offset>) -> Bool) -> Int {
    var (low, high): (Int, Int) = (0, self.runs.count)
    while low < high {
      let middle: Int = (low + high) / 2
      if isReached(self.runs[middle].range) { high = middle } else { low = middle + 1 }
    }
    return low
  }
}

extension Range<Offset> {
  var length: Int64 { self.upperBound - self.lowerBound }

  /// From the protocol's first and last offset. Nil if no log can have them.
  public init?(first: Int64, last: Int64) {
    guard first >= 0, first <= last, last < Offset.max.rawValue else { return nil }
    self = Offset(first)..<Offset(last + 1)
  }
}
