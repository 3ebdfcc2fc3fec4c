import Base

// The controller decides whether a demoted follower may join the ISR. The leader only chooses how often it asks, so a demotion cannot
// outlast a change to a controller that does not know of demotions.
extension LeaderMachine {
  /// A pending proposal makes the high watermark wait for the slow follower, so proposals must be rare.
  private static var demotedRetryInterval: Duration { .seconds(15) }

  private var needsDemoted: Bool { self.inSyncCount < max(self.minInSyncReplicas, self.replicaCount / 2 + 1) }

  mutating func holdBackIfDemoted(_ index: Int, _ now: Instant) {
    guard self.followers[index].standing?.isDemoted == true else { return }
    if !self.needsDemoted { self.followers[index].refusedUntil = now + Self.demotedRetryInterval }
  }

  /// Ends the wait of demoted followers if the ISR has become too small.
  mutating func recallDemoted(_ now: Instant) {
    for index in self.followers.indices where !self.followers[index].isInSync && self.followers[index].standing?.isDemoted == true {
      // An expired deadline makes the timer propose a follower that has nothing left to fetch.
      if self.needsDemoted { (self.followers[index].refusedUntil, self.followers[index].heldBackUntil) = (now, nil) }
    }
  }
}
