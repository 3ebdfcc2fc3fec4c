import Base

/// An only voter has heard of a later term. It may be an old copy from before other voters joined. Or a voter that does not know of its
/// own removal has begun that term. Such a voter asks for votes, and has no entry that this one lacks.
///
/// Any sign of a later log or leader settles that it is an old copy. The machine then drops this value, and stays a newcomer.
struct OldCopyDoubt: Hashable, Sendable {
  private var explainedTerm: Term?
  private var explainedAt: Instant = .origin

  /// A candidate without a longer log has asked for a vote in `term`.
  mutating func explain(_ term: Term, now: Instant) {
    if self.explainedTerm != term { (self.explainedTerm, self.explainedAt) = (term, now) }
  }

  /// - Parameter patience: the time in which every voter without a leader stands.
  func isDispelled(in term: Term, patience: Duration, now: Instant) -> Bool {
    self.explainedTerm == term && now >= self.explainedAt + patience
  }
}
