import Model

/// Where a log begins: for its readers, and on this disk.
///
/// Invariant: `readable <= local`. All records are local, so every method keeps the two equal.
struct LogStartOffsets: Hashable, Sendable {
  /// The first offset that clients may read.
  private(set) var readable: Offset
  /// The first of those that the local segments serve.
  private(set) var local: Offset

  init(_ offset: Offset) { (self.readable, self.local) = (offset, offset) }

  /// The records below `offset` are deleted. Returns whether the log began before it.
  mutating func advance(to offset: Offset) -> Bool {
    guard offset > self.readable else { return false }
    self.readable = offset
    self.local = max(self.local, offset)
    return true
  }

  /// The log is truncated to `end`, and cannot begin after its end. Returns whether the first readable offset moved.
  @discardableResult
  mutating func truncate(to end: Offset) -> Bool {
    self.local = min(self.local, end)
    guard end < self.readable else { return false }
    self.readable = end
    return true
  }
}
