import Model

/// What a voter of a static quorum does if `controller.quorum.voters` has changed since its last run.
public enum StaticVoterChange: Hashable, Sendable {
  case harmless
  /// It was no voter, so no majority vouches for its log. It has to compare that with all others before it votes.
  case becomesNewcomer
  /// A majority of one list could elect a leader without what a majority of the other has committed.
  case unsafe

  /// - Parameter former: empty if the node was not among them.
  public init(from former: [NodeID], to voters: [NodeID]) {
    // Every election includes that many former voters, because a newcomer votes only after it has heard from all.
    let witnessCount: Int = min(voters.count / 2 + 1, voters.count(where: former.contains))
    // While the list is being edited, the nodes that still have the former one must not be a majority that the new one can do without.
    let canSplit: Bool = former.count > 1 && voters.count / 2 + former.count / 2 + 2 <= Set(former + voters).count
    let isSafe: Bool = witnessCount + former.count / 2 + 1 > former.count && !canSplit
    self = former.isEmpty ? .becomesNewcomer : isSafe ? .harmless : .unsafe
  }
}
