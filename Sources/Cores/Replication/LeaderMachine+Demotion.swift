import Base
import Model

// The controller decides whether a demoted follower may join the ISR. The leader only chooses how often it asks, so a demotion cannot
// outlast a change to a controller that does not know of demotions.
extension LeaderMachine {
  /// A pending proposal makes the high watermark wait for the slow follower, so proposals must be rare.
  private static var demotedRetryInterval: Duration { .seconds(15) }
  private static var demotedWaitMax: Duration { .seconds(5) }

  private func needsDemoted(_ index: Int) -> Bool {
    if self.inSyncCount < max(self.minInSyncReplicas, self.replicaCount / 2 + 1) { return true }
    return self.followers[index].standing?.rack.map { !self.racks(where: { $0.isInSync }).contains($0) } ?? false
  }

  mutating func holdBackIfDemoted(_ index: Int, _ now: Instant) {
    guard self.followers[index].standing?.isDemoted == true else { return }
    if !self.needsDemoted(index) { self.followers[index].refusedUntil = now + Self.demotedRetryInterval }
  }

  /// Holds the high watermark for a demoted follower that is needed and close behind. With `min.insync.replicas=1` and steady writes, it
  /// would otherwise never reach the high watermark, and the leader would keep acknowledging single copies.
  mutating func awaitIfDemoted(_ index: Int, _ now: Instant) {
    let follower = self.followers[index]
    guard follower.standing?.isDemoted == true, self.needsDemoted(index), !follower.wasAwaited, follower.isEligible,
      follower.lag(leaderEnd: self.log.logEndOffset, now: now) < Self.demotedWaitMax
    else { return }
    (self.followers[index].awaitedUntil, self.followers[index].wasAwaited) = (now + Self.demotedWaitMax, true)
    self.followers[index].isOnProbation = false
  }

  /// For a broker that has given up its lease. As after a resignation, the records may still be committed.
  public mutating func failPendingCommits(into effects: inout [Effect]) {
    for waiting in self.commits { effects.append(.fail(waiting.token, .notLeaderOrFollower)) }
    self.commits.removeAll()
  }

  /// Returns whether a hold has expired.
  mutating func expireWaits(_ now: Instant) -> Bool {
    var hasExpired = false
    for index in self.followers.indices where self.followers[index].awaitedUntil ?? .distantFuture <= now {
      (self.followers[index].awaitedUntil, hasExpired) = (nil, true)
    }
    return hasExpired
  }

  /// Ends the wait of demoted followers if the ISR has become too small.
  mutating func recallDemoted(_ now: Instant) {
    for index in self.followers.indices where self.followers[index].wasAwaited {
      guard self.followers[index].isInSync || !self.needsDemoted(index) else { continue }
      (self.followers[index].awaitedUntil, self.followers[index].wasAwaited) = (nil, false)
    }
    for index in self.followers.indices where !self.followers[index].isInSync && self.followers[index].standing?.isDemoted == true {
      // An expired deadline makes the timer propose a follower that has nothing left to fetch.
      if self.needsDemoted(index) { (self.followers[index].refusedUntil, self.followers[index].heldBackUntil) = (now, nil) }
    }
  }
}
