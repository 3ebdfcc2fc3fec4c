import Model

/// What a voter of a static quorum does if `controller.quorum.voters` has changed since its last run.
public enum StaticVoterChange: Hashable, Sendable {
  case harmless
  /// It was no voter, so no majority vouches for its log. It has to compare that with all others before it votes.
  case becomesNewcomer
  /// The new voters could elect a leader without what a majority of the former ones has committed.
  case unsafe

  /// - Parameter former: empty if the node was not among them.
  public init(from former: [NodeID], to voters: [NodeID]) {
    // Every election includes that many former voters, because a newcomer votes only after it has heard from all.
    let witnessCount: Int = min(voters.count / 2 + 1, voters.count(where: former.contains))
    self = former.isEmpty ? .becomesNewcomer : witnessCount + former.count / 2 + 1 > former.count ? .harmless : .unsafe
  }
}
