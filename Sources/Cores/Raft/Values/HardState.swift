import Model

/// What a node must never forget: Kafka's `quorum-state`. It is on disk before any message leaves that rests on it.
///
/// Within one term neither the vote nor the leader is ever taken back or changed.
public struct HardState: Hashable, Sendable, CustomStringConvertible {
  public var term: Term
  /// Whom this replica voted for in `term`, itself included.
  public var votedFor: ReplicaKey?
  /// Who was elected in `term`, as far as this replica heard.
  public var leader: NodeID?
  /// A voter of a static quorum that began with an empty disk, and has not caught up with a leader since. It may have had entries before,
  /// and have been counted on for them.
  public var isNewcomer: Bool
  /// The term comes from a recovered quorum. The replica does not stand while its log is from before that recovery.
  public var awaitsRecoveredLog: Bool = false
  public init(term: Term = .zero, votedFor: ReplicaKey? = nil, leader: NodeID? = nil, isNewcomer: Bool = false) {
    (self.term, self.votedFor, self.leader, self.isNewcomer) = (term, votedFor, leader, isNewcomer)
  }
  public var description: String {
    "term \(self.term)" + (self.votedFor.map { ", voted for \($0)" } ?? "") + (self.leader.map { ", led by \($0)" } ?? "")
  }
}
