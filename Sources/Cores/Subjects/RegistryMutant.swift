/// Deliberate bugs, for tests that have to find them.
public enum RegistryMutant: String, Hashable, Sendable, CaseIterable {
  /// Hard deletion leaves no record of the ID, so the ID is free again after compaction.
  case forgetsRetiredIDs
  /// A new version is numbered after the last live one, so it overwrites a soft-deleted one.
  case reusesDeletedVersions
  /// No IDs are skipped after a restore or a promotion.
  case reusesSchemaIDs
  /// An append that got no response counts as committed once the log has any batch at its offset.
  case trustsUnconfirmedAppend
  /// New IDs follow those in the topic, although it is known to have lost some.
  case forgetsLostIDs
  /// A client learns an ID that `UsedIDs` does not cover.
  case revealsUnnotedIDs
  /// A broker keeps the schemas that the topic has lost only in its memory.
  case savesNoLostSchemas
  /// Any producer may permanently delete a version that it has soft-deleted.
  case trustsReplayedDeletions
  /// Protobuf schemas with the same text share an ID, although they number their messages differently.
  case ignoresMessageIndexes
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
