import ConfigCore
import JSON
import KafkaClient
import Metadata
import Model

/// Where a floating address is, for `status` and `explain`.
struct AddressStatus {
  let owner: Int32
  private let address: FloatingAddress
  private let holder: Int32
  /// Nil if it is unknown, because the holder is lost.
  private let phase: AddressPlacement.Phase?

  init(_ placement: AddressPlacement, of owner: NodeID) {
    (self.owner, self.address) = (owner.rawValue, placement.address)
    (self.holder, self.phase) = (placement.holder.rawValue, placement.phase)
  }

  private init?(_ description: FloatingAddressDescription, _ state: ClusterState) {
    guard let address = FloatingAddress(description.address) else { return nil }
    (self.owner, self.address, self.holder) = (description.owner, address, description.holder)
    let phase: AddressPlacement.Phase? = .init(rawValue: description.phase)
    let isLost: Bool = state.isStale || state.cluster.brokers.contains { $0.id == description.holder && $0.isFenced == true }
    self.phase = isLost && phase == .held ? nil : phase
  }

  static func all(_ state: ClusterState) -> [AddressStatus] { state.cluster.floatingAddresses.compactMap { AddressStatus($0, state) } }

  var text: String {
    let place: String =
      switch self.phase {
      case .assigned: "moves to"
      case .held: "is held by"
      case .releasing: "is recalled from"
      case nil: "was last held by"
      }
    return "floating address \(self.address.ip) of broker \(self.owner) \(place) broker \(self.holder)"
  }

  var fault: Diagnosis? {
    guard self.phase == .assigned || self.phase == .releasing else { return nil }
    return Diagnosis(
      kind: .floatingAddress, node: self.holder, problem: "\(self.text), which has not confirmed that",
      advice: "if this lasts, look for \"floating address\" in the log of broker \(self.holder)")
  }

  func warning(among all: [AddressStatus]) -> Diagnosis? {
    if all.contains(where: { $0.owner != self.owner && self.address.isOnSubnet(of: $0.address) }) { return nil }
    return Diagnosis(
      kind: .floatingAddress, node: self.owner, problem: "floating address \(self.address.ip) of broker \(self.owner) has no heir",
      advice: "set floating.address on another broker of its subnet")
  }

  var json: JSONValue {
    .object([
      ("address", .string("\(self.address.ip)")), ("holder", .integer(Int64(self.holder))),
      ("state", .string(self.phase.map { "\($0)" } ?? "unknown")),
    ])
  }
}
