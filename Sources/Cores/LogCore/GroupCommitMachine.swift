import Model

/// Decides when a log directory starts its next group commit.
///
/// A follower fetches when its sync returns, so its next records arrive one round trip later. A busy directory that started the next
/// sync at once would just miss them, every time, and a record would wait for three syncs instead of one and a half.
///
/// A pass first commits to the write-ahead log and then syncs segments, which can take long. Meanwhile *overtaking* passes commit small
/// flushes of other partitions, one pass at a time.
public struct GroupCommitMachine: Sendable {
  public enum Input: Sendable {
    case flushRequested
    /// The same for a flush that may overtake.
    case smallFlushRequested
    /// A fetch response is about to be appended. Its partitions should share a sync, because the next fetch waits for them all.
    case responseBegan
    case responseEnded(leader: NodeID)
    /// A pass has taken all requests.
    case passBegan
    /// The pass is done with the write-ahead log, and has segments to sync.
    case segmentSyncsBegan
    /// An overtaking pass has taken the small requests.
    case overtakingBegan
    /// `hasRequests` includes those that it could not commit.
    case overtakingEnded(hasRequests: Bool)
    /// `leaders` are those of the followers in a pass that needed only the write-ahead log.
    case passEnded(leaders: [NodeID], took: Duration)
    case timerFired(pass: UInt64)
  }

  public enum Effect: Hashable, Sendable {
    case startPass
    case startOvertaking
    case setTimer(Duration, pass: UInt64)
  }

  private var hasRequests = false
  private var hasSmallRequests = false
  private var isRunning = false
  private var isSyncingSegments = false
  private var isOvertaking = false
  private var openResponseCount = 0
  /// The leaders that have responded since the last pass began, and those that the next pass waits for.
  private var responded: [NodeID] = []
  private var awaited: [NodeID] = []
  private var passCount: UInt64 = 0
  /// The average of recent passes with followers.
  private var passTime = Duration.zero

  public init() {}

  public var isBusy: Bool { self.isRunning || self.isOvertaking || self.hasRequests }

  public mutating func handle(_ input: Input) -> Effect? {
    switch input {
    case .flushRequested:
      self.hasRequests = true
      if self.openResponseCount > 0 { return nil }
    case .smallFlushRequested:
      (self.hasRequests, self.hasSmallRequests) = (true, true)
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
      (self.hasRequests, self.hasSmallRequests) = (false, false)
      self.responded.removeAll(keepingCapacity: true)
      self.passCount += 1
    case .segmentSyncsBegan:
      self.isSyncingSegments = true
    case .overtakingBegan:
      self.hasSmallRequests = false
    case .overtakingEnded(let hasRequests):
      (self.isOvertaking, self.hasRequests) = (false, hasRequests)
    case .passEnded(let leaders, let took):
      (self.isRunning, self.isSyncingSegments) = (false, false)
      // In attoseconds, because `Duration`'s own multiplication and division take hundreds of instructions.
      let sample: Int128 = min(took, .milliseconds(10)).attoseconds
      if !leaders.isEmpty { self.passTime = Duration(attoseconds: (self.passTime.attoseconds * 7 + sample) / 8) }
      // Missing a faster sync costs less than the timer does.
      if self.hasRequests, self.passTime >= .milliseconds(1) { self.awaited = leaders.filter { !self.responded.contains($0) } }
      if !self.awaited.isEmpty { return .setTimer(self.passTime / 2, pass: self.passCount) }
    case .timerFired(let pass):
      guard pass == self.passCount else { return nil }
      self.awaited.removeAll()
    }
    // The next pass could otherwise begin a second flush of a partition.
    if self.isOvertaking { return nil }
    if self.isSyncingSegments, self.hasSmallRequests {
      self.isOvertaking = true
      return .startOvertaking
    }
    guard self.hasRequests, !self.isRunning, self.awaited.isEmpty else { return nil }
    self.isRunning = true
    return .startPass
  }
}
