import Model

/// Decides when a log directory starts its next group commit.
///
/// A follower fetches when its sync returns, so its next records arrive one round trip later. A busy directory that started the next
/// sync at once would just miss them, every time, and a record would wait for three syncs instead of one and a half.
public struct GroupCommitMachine: Sendable {
  public enum Input: Sendable {
    case flushRequested
    /// A fetch response is about to be appended. Its partitions should share a sync, because the next fetch waits for them all.
    case responseBegan
    case responseEnded(leader: NodeID)
    /// A pass has taken all requests.
    case passBegan
    /// `leaders` are those of the followers in a pass that needed only the write-ahead log.
    case passEnded(leaders: [NodeID], took: Duration)
    case timerFired(pass: UInt64)
  }

  public enum Effect: Hashable, Sendable {
    case startPass
    case setTimer(Duration, pass: UInt64)
  }

  private var hasRequests = false
  private var isRunning = false
  private var openResponseCount = 0
  /// The leaders that have responded since the last pass began, and those that the next pass waits for.
  private var responded: [NodeID] = []
  private var awaited: [NodeID] = []
  private var passCount: UInt64 = 0
  /// The average of recent passes with followers.
  private var passTime = Duration.zero

  public init() {}

  public var isBusy: Bool { self.isRunning || self.hasRequests }

  public mutating func handle(_ input: Input) -> Effect? {
    switch input {
    case .flushRequested:
      self.hasRequests = true
      if self.openResponseCount > 0 { return nil }
    case .responseBegan:
      self.openResponseCount += 1
      return nil
    case .responseEnded(let leader):
      // Other open responses do not hold the pass back: they could overlap for ever.
      self.openResponseCount -= 1
      if !self.responded.contains(leader) { self.responded.append(leader) }
      self.awaited.removeAll { $0 == leader }
    case .passBegan:
      self.hasRequests = false
      self.responded.removeAll(keepingCapacity: true)
      self.passCount += 1
    case .passEnded(let leaders, let took):
      self.isRunning = false
      if !leaders.isEmpty { self.passTime = (self.passTime * 7 + min(took, .milliseconds(10))) / 8 }
      // Missing a faster sync costs less than the timer does.
      if self.hasRequests, self.passTime >= .milliseconds(1) { self.awaited = leaders.filter { !self.responded.contains($0) } }
      if !self.awaited.isEmpty { return .setTimer(self.passTime / 2, pass: self.passCount) }
    case .timerFired(let pass):
      guard pass == self.passCount else { return nil }
      self.awaited.removeAll()
    }
    guard self.hasRequests, !self.isRunning, self.awaited.isEmpty else { return nil }
    self.isRunning = true
    return .startPass
  }
}
