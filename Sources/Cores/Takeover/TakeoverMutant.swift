/// A deliberate bug that the simulator must find. Release builds have none.
public enum TakeoverMutant: String, Sendable, CaseIterable {
  case holdsAddressWithoutLease
  case releasesAddressDuringMove
  case copiesConnectionsOnce
}

extension TakeoverMutant? {
  func `is`(_ mutant: TakeoverMutant) -> Bool {
    #if APUS_MUTANTS
      self == mutant
    #else
      false
    #endif
  }
}
