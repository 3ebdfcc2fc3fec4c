import Base
import Model

/// What DescribeQuorum tells: the leader's view of who has how much of the log.
public struct QuorumDescription: Hashable, Sendable {
  public var term: Term
  public var leader: NodeID
  public var highWatermark: LogIndex
  /// The leader itself included, with what it has on disk.
  public var voters: [ReplicaProgress]
  public var observers: [ReplicaProgress]
}

extension RaftMachine {
  /// Nil unless this replica leads: a DescribeQuorum is refused with NOT_LEADER_OR_FOLLOWER then.
  public func describe(at now: Instant) -> QuorumDescription? {
    guard self.role == .leader else { return nil }
    var voters = self.leading.voters
    for index in voters.indices where voters[index].hasFetched && now < voters[index].lastHeard + self.config.fetchTimeout {
      voters[index].isUnreachable = self.isUnreachable(voters[index].replica.node, at: voters[index].lastHeard)
    }
    if self.isVoter {
      var own = ReplicaProgress(replica: self.config.local, heard: now)
      own.endIndex = self.log.durableEnd
      own.lastCaughtUp = now
      voters.append(own)
    }
    // Those that are gone leave the list only when another comes.
    let observers = self.leading.observers.filter { now < $0.lastHeard + self.config.observerSession }
    return QuorumDescription(
      term: self.term, leader: self.config.local.node, highWatermark: self.highWatermark,
      voters: voters.sorted { $0.replica < $1.replica }, observers: observers.sorted { $0.replica < $1.replica })
  }
}
