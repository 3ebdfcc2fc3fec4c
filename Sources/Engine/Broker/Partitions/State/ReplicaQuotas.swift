/// Whether a topic's configuration puts one replica under the replication quotas (KIP-73). They never hold for an in-sync follower.
struct ReplicaQuotas: Sendable {
  /// What it sends as the leader is throttled.
  let throttlesLeader: Bool
  private let throttlesFollower: Bool

  init(throttlesLeader: Bool, throttlesFollower: Bool) {
    self.throttlesLeader = throttlesLeader
    self.throttlesFollower = throttlesFollower
  }

  /// Whether what it copies as a follower counts against the quota.
  func throttlesFollower(isInSync: Bool, isBehind: @autoclosure () -> Bool) -> Bool { self.throttlesFollower && !isInSync && isBehind() }
}
