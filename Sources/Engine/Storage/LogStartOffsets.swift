import LogCore
import Model

/// Where a log begins: for its readers, and on this disk.
///
/// Invariant: `readable <= local`. The records between them are only in the object store.
struct LogStartOffsets: Hashable, Sendable {
  /// The first offset that clients may read.
  private(set) var readable: Offset
  /// The first of those that the local segments serve.
  private(set) var local: Offset
  /// No record below `local` is newer.
  private(set) var remoteMaxTimestamp: Timestamp = .none
  /// The log may have a `RemoteSummaryFile`, which then has to be kept current.
  var keepsSummary: Bool = false
  /// The log has taken the place of one that may have had remote records. It matters while the log ends at offset 0.
  var replacesLostLog: Bool = false

  init(_ offset: Offset) { (self.readable, self.local) = (offset, offset) }

  init(_ summary: RemoteLogSummary) {
    (self.readable, self.local) = (summary.startOffset, max(summary.startOffset, summary.endOffset))
    (self.remoteMaxTimestamp, self.keepsSummary) = (summary.maxTimestamp, true)
  }

  /// The local segments that `summary` covers are deleted, and their records stay readable.
  mutating func dropLocal(_ summary: RemoteLogSummary) {
    (self.local, self.remoteMaxTimestamp) = (max(self.local, summary.endOffset), summary.maxTimestamp)
  }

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
