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

  /// - Parameter isNewcomer: it has yet to catch up with a leader that counts the former voters, so one wrong ID may be corrected.
  public init(from former: [NodeID], to voters: [NodeID], on node: NodeID, isNewcomer: Bool) {
    let (removedCount, addedCount): (Int, Int) = (former.count { !voters.contains($0) }, voters.count { !former.contains($0) })
    if former == voters || former == [node] || !voters.contains(node) {
      self = .harmless
    } else if former.contains(node) {
      self = isNewcomer && voters.count > 2 && max(removedCount, addedCount) == 1 ? .becomesNewcomer : .unsafe
    } else {
      self = removedCount == 0 ? .becomesNewcomer : .unsafe
    }
  }
}
