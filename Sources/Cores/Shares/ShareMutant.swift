/// Deliberate bugs, for tests that have to find them.
public enum ShareMutant: String, Hashable, Sendable, CaseIterable {
  /// An acknowledgement is confirmed before it is stored.
  case confirmsUnstoredAcknowledgements
  /// A lock ends after a tenth of its duration.
  case endsLocksEarly
  /// A record whose lock has expired is never delivered again.
  case dropsExpiredRecords
  /// A rejected or exhausted record is archived without a dead letter.
  case skipsDeadLetters
  /// A new leader delivers everything after the start offset again.
  case forgetsFinishedRecords
  /// The state log is pruned without snapshots.
  case prunesLiveShareState
}

extension ShareMutant? {
  /// Always false in a release build.
  func `is`(_ mutant: ShareMutant) -> Bool {
    #if APUS_MUTANTS
      self == mutant
    #else
      false
    #endif
  }
}
