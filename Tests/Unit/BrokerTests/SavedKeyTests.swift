import Mirroring
import Testing

/// Checks the rule against every short history of one key, in which the true order of its records is known.
@Suite struct SavedKeyTests {
  /// Each gives the rule a wrong fact.
  enum Mutant: CaseIterable { case takesClientsForTheCopy, ignoresDivergence, ordersByCommonEnd, ignoresCatchingUp }

  private struct History {
    let saved, current, divergence, knownCommonEnd, copiedEnd, sourceEnd: Int64
    let isRestored: Bool

    var isCurrentOlder: Bool { self.current < min(self.saved, self.divergence, self.copiedEnd) }
    var isCertain: Bool { !self.isRestored && self.knownCommonEnd == self.divergence && self.copiedEnd < self.sourceEnd }

    func isSafe(_ mutant: Mutant?) -> Bool {
      let common = mutant == .ignoresDivergence ? self.saved : min(self.saved, self.knownCommonEnd)
      var key = SavedKey(
        .init(offset: mutant == .ordersByCommonEnd ? common : self.saved, valueHash: 1), commonEnd: common,
        sourceEnd: mutant == .ignoresCatchingUp ? .max : self.sourceEnd)
      key.current = .init(offset: self.current, valueHash: 2)
      switch key.action(copiedEnd: !self.isRestored ? self.copiedEnd : mutant == .takesClientsForTheCopy ? self.current + 1 : nil) {
      case .replace: return self.isCurrentOlder && self.copiedEnd < self.sourceEnd
      case .keep: return !self.isCurrentOlder
      case .undecided: return !(self.isCertain && (self.isCurrentOlder || self.current >= self.copiedEnd))
      case .add, .delete: return false
      }
    }
  }

  @Test(arguments: [nil] + Mutant.allCases) func theNewerValueIsNeverGivenUpUnasked(mutant: Mutant?) {
    let histories = (0..<1 << 13).map { (bits: Int) in
      let digits = (0..<7).map { Int64(bits >> ($0 * 2) & 3) }
      return History(
        saved: digits[0], current: digits[1], divergence: digits[2], knownCommonEnd: min(digits[2], digits[3]), copiedEnd: digits[4],
        sourceEnd: digits[5], isRestored: digits[6] == 1)
    }
    let isSafe = histories.allSatisfy { $0.isSafe(mutant) }
    #expect(isSafe == (mutant == nil))
  }
}
