/// Deliberate bugs, for tests that have to find them.
public enum RegistryMutant: String, Hashable, Sendable, CaseIterable {
  /// Hard deletion leaves no record of the ID, so the ID is free again after compaction.
  case forgetsRetiredIDs
  /// A new version is numbered after the last live one, so it overwrites a soft-deleted one.
  case reusesDeletedVersions
}

extension RegistryMutant? {
  /// Always false in a release build.
  func `is`(_ mutant: RegistryMutant) -> Bool {
    #if APUS_MUTANTS
      self == mutant
    #else
      false
    #endif
  }
}
