/// A deliberate bug in `LeaderPolicy`, which the tests must detect. It has no effect in release builds.
public enum LeaderPolicyMutant: String, Sendable, Hashable, CaseIterable {
  case demotesOnSpike
  case demotesWithoutComparing
  case demotesMajority
  case demotionNeverEnds
  case demotionNeverBacksOff
  case trustsAbsurdReports
  case trustsStaleReports
  case evictsNeededReplica
  case movesLeaderOutOfISR
  case balancesWithoutMargin
  case ignoresMoveLimit
}

extension LeaderPolicy.Settings {
  func mutates(_ mutant: LeaderPolicyMutant) -> Bool {
    #if APUS_MUTANTS
      return self.mutant == mutant
    #else
      return false
    #endif
  }
}
