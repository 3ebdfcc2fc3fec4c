/// Where a broker's floating address is.
package struct FloatingAddressDescription: Hashable, Sendable {
  package let owner: Int32
  /// `IP/PREFIX`
  package let address: String
  package let holder: Int32
  /// An `AddressPlacement.Phase`.
  package let phase: Int8
}
