import Base

/// Decides which of a connection's repeated requests get a line.
public struct ConnectionSummary<Access: Hashable & Sendable>: Sendable {
  static var accessCountMax: Int { 4096 }
  static var commitsPerMinuteMax: Int { 10 }

  private var seen: Set<Access> = []
  private var minuteStart: Instant?
  private var commitCount: Int = 0
  public private(set) var omittedCommitCount: Int = 0

  public init() {}

  /// At its bound the summary starts again: a line may repeat, but none is missing.
  public mutating func isFirst(_ access: Access) -> Bool {
    if self.seen.contains(access) { return false }
    if self.seen.count == Self.accessCountMax { self.seen.removeAll() }
    return self.seen.insert(access).inserted
  }

  /// An offset reset looks like the commit of a consumer that assigns its own partitions, and that may commit after every record.
  public mutating func admitsCommit(now: Instant) -> Bool {
    if self.minuteStart.map({ now - $0 >= .seconds(60) }) ?? true { (self.minuteStart, self.commitCount) = (now, 0) }
    self.commitCount += 1
    if self.commitCount > Self.commitsPerMinuteMax { self.omittedCommitCount += 1 }
    return self.commitCount <= Self.commitsPerMinuteMax
  }
}
