import Model

/// Keeps a voter with an empty disk from following a deposed leader. It has forgotten its votes, and those two could form a second quorum.
///
/// It may follow a term once no majority can have moved on to a later one: every such majority has another member that it has heard from.
struct TermSurvey: Hashable, Sendable {
  private struct Report: Hashable, Sendable {
    let term: Term
    /// Otherwise, that voter may have an empty disk too.
    let namesLeader: Bool
  }

  /// What each other voter has said last since this process started.
  private var reports: [NodeID: Report] = [:]

  mutating func note(_ voter: NodeID, term: Term, namesLeader: Bool) { self.reports[voter] = Report(term: term, namesLeader: namesLeader) }

  /// - Parameter others: the voters besides this one.
  /// - Parameter majority: of all voters.
  func allowsFollowing(_ term: Term, others: [NodeID], majority: Int) -> Bool {
    let reports: [Report] = others.compactMap { self.reports[$0] }.filter { $0.term <= term }
    return reports.count == others.count || reports.count(where: \.namesLeader) + majority - 1 > others.count
  }
}
