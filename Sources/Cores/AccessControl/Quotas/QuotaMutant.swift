/// Deliberate bugs in `QuotaLedger`, which its checker must find. Only builds with `APUS_MUTANTS` can enable one.
enum QuotaMutant: CaseIterable, Sendable {
  /// An idle account saves credit without limit.
  case savesWithoutLimit
  /// A client that finds the ledger full is not charged.
  case skipsOverflow
  /// A full ledger evicts accounts that are in debt.
  case evictsDebtors
  /// All names under a default share one account.
  case sharesDefaults
}
