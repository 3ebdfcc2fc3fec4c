/// Which way to sync many logs has been the quicker one lately: each by itself, or the file system as a whole, with whatever else was
/// written to it.
public struct SyncPace: Sendable {
  /// Fewer are always synced each by itself: their latency should not depend on what else the disk has to write.
  public static let togetherMin = 8
  /// Of one round of concurrent syncs, and of the file system.
  private var each = Duration.zero
  private var together = Duration.zero

  /// The shortest recent sync of one log. It shows the disk's latency, where an average would also show its load.
  private var shortest: Duration?
  /// How many logs to sync at once.
  public private(set) var width: Int
  /// On a fast disk a sync is mostly CPU time, so more at once gain nothing without cores to spare.
  private let fastWidth: Int
  private static let slowWidth: Int = 32
  private static let lookahead: Int = 16

  public init(processorCount: Int = 1) {
    self.fastWidth = min(max(1, processorCount / 4), 8)
    self.width = self.fastWidth
  }

  /// The logs of a pass whose writeback is started before log `index` is synced. That keeps the disk busy without more threads.
  public func writebacks(before index: Int, count: Int) -> Range<Int> {
    if self.width == Self.slowWidth { return 0..<0 }
    let end = min(count, index + self.width + Self.lookahead)
    return min(end, index == 0 ? self.width : index + self.width + Self.lookahead - 1)..<end
  }

  private func rounds(_ count: Int) -> Int { (count + self.width - 1) / self.width }

  public func isQuickerTogether(_ count: Int) -> Bool {
    // Beyond one round, `syncfs` needs much less CPU time.
    count >= Self.togetherMin && self.each * (count <= self.width ? 1 : count) >= self.together
  }

  public mutating func noteSync(_ took: Duration) {
    self.shortest = min(took, self.shortest.map { $0 + Duration(attoseconds: $0.attoseconds / 32) + .microseconds(1) } ?? took)
  }

  public mutating func note(_ took: Duration, count: Int, wasTogether: Bool) {
    defer { self.width = self.shortest ?? .zero >= .milliseconds(1) ? Self.slowWidth : self.fastWidth }
    if wasTogether {
      self.together = self.together == .zero ? took : (self.together * 3 + took) / 4
    } else if count > 0 {
      self.each = self.each == .zero ? took / self.rounds(count) : (self.each * 15 + took / self.rounds(count)) / 16
      // It may have been slow for a reason that is over: in time it is tried again.
      if count >= Self.togetherMin { self.together = self.together * 31 / 32 }
    }
  }
}
