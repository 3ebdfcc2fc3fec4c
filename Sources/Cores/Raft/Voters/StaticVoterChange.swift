import Model

/// What a node does when `controller.quorum.voters` names other voters than in its last run.
///
/// The list is edited node by node, and no log records that. Edits that are each harmless can therefore add up to two majorities that have
/// no voter in common, so a voter that has peers keeps its list.
public enum StaticVoterChange: Hashable, Sendable {
  case harmless
  /// No majority vouches for its log. It has to compare that with all others before it votes.
  case becomesNewcomer
  /// A majority of one list could elect a leader without what a majority of the other has committed.
  case unsafe

  /// - Parameter former: for a newcomer, the list from before it became one. A node that was no voter adds the last leader that it knew.
  public init(from former: [NodeID], to voters: [NodeID], on node: NodeID) {
    if former == voters || former == [node] || !voters.contains(node) {
      self = .harmless
    } else {
      self = !former.contains(node) && !former.isEmpty && former.allSatisfy(voters.contains) ? .becomesNewcomer : .unsafe
    }
  }
}
