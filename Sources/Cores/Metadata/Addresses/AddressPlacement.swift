import ConfigCore
import Model

/// Which broker holds a floating address. It is part of the owner's registration.
///
/// ```
/// owner --is fenced--> heir --owner is ready--> heir, releasing --released--> owner --held--> owner is unfenced
/// ```
public struct AddressPlacement: Hashable, Sendable {
  /// The numbers are in the metadata log, and the names in JSON.
  public enum Phase: Int8, Sendable {
    /// The holder has not confirmed it.
    case assigned = 0
    case held = 1
    /// The owner waits for the heir, whose `floating.address.command` could otherwise overtake its own.
    case releasing = 2
  }

  public var address: FloatingAddress
  public var holder: NodeID
  /// Grows with each order to take or release it.
  public var version: Int64
  public var phase: Phase

  public init(_ address: FloatingAddress, holder: NodeID, version: Int64, phase: Phase = .assigned) {
    (self.address, self.holder, self.version, self.phase) = (address, holder, version, phase)
  }

  func moved(to holder: NodeID, phase: Phase = .assigned) -> AddressPlacement {
    AddressPlacement(self.address, holder: holder, version: self.version &+ 1, phase: phase)
  }
}

/// Names one version of a placement. A heartbeat lists those that its broker has carried out.
public struct AddressOrder: Hashable, Sendable {
  public var owner: NodeID
  public var version: Int64

  public init(owner: NodeID, version: Int64) { (self.owner, self.version) = (owner, version) }
}

extension BrokerRegistration {
  /// The brokers that can take its address, best first: those that are not stopping, then other racks, then the next IDs.
  public func heirs(among brokers: [BrokerRegistration]) -> [NodeID] {
    guard let address = self.floating?.address else { return [] }
    func rank(_ other: BrokerRegistration) -> (Int, Int, Int, NodeID) {
      (other.isActive ? 0 : 1, other.rack == self.rack ? 1 : 0, other.nodeID > self.nodeID ? 0 : 1, other.nodeID)
    }
    return brokers.filter { $0.nodeID != self.nodeID && !$0.isFenced && $0.floating.map { address.isOnSubnet(of: $0.address) } == true }
      .sorted { rank($0) < rank($1) }.map { $0.nodeID }
  }
}
