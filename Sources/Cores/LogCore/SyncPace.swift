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
  /// How many logs to sync at once. On a fast disk, concurrent syncs cost CPU time and gain nothing.
  public private(set) var width = 1

  public init() {}

  private func rounds(_ count: Int) -> Int { (count + self.width - 1) / self.width }

  public func isQuickerTogether(_ count: Int) -> Bool {
    // Beyond one round, `syncfs` needs much less CPU time.
    count >= Self.togetherMin && self.each * (count <= self.width ? 1 : count) >= self.together
  }

  public mutating func noteSync(_ took: Duration) {
    self.shortest = min(took, self.shortest.map { $0 + $0 / 32 + .microseconds(1) } ?? took)
  }

  public mutating func note(_ took: Duration, count: Int, wasTogether: Bool) {
    defer { self.width = self.shortest ?? .zero >= .milliseconds(1) ? 32 : 1 }
    if wasTogether {
      self.together = self.together == .zero ? took : (self.together * 3 + took) / 4
    } else if count > 0 {
      self.each = self.each == .zero ? took / self.rounds(count) : (self.each * 15 + took / self.rounds(count)) / 16
      // It may have been slow for a reason that is over: in time it is tried again.
      if count >= Self.togetherMin { self.together = self.together * 31 / 32 }
    }
  }
}
