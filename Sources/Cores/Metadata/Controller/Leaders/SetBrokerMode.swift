import Model

/// Turns a broker's maintenance mode or its decommission on or off.
public struct SetBrokerMode: RetriableRequest {
  public typealias Response = Void

  public enum Mode: Sendable {
    /// `LeaderPolicy` moves the broker's leaderships.
    case maintenance
    /// The broker gets no new replicas; the client reassigns the existing ones.
    case decommissioning
  }

  public var mode: Mode
  public var nodeID: NodeID
  public var isEnabled: Bool
  public init(_ mode: Mode, nodeID: NodeID, isEnabled: Bool) { (self.mode, self.nodeID, self.isEnabled) = (mode, nodeID, isEnabled) }

  public func appliedItems(in response: Void) -> [RequestReceipt.Item] { [.init(number: self.nodeID.rawValue)] }

  public func decide(on state: ControllerMachine, nextOffset: Offset, applied: [RequestReceipt.Item]) throws(ApiError) -> Decision<Void> {
    if !applied.isEmpty { return Decision([], ()) }
    if state.image.broker(self.nodeID) == nil { throw ApiError(.brokerIdNotRegistered, "Broker \(self.nodeID) is not registered.") }
    var restriction: LeaderRestriction = state.image.restrictions[self.nodeID]
    switch self.mode {
    case .maintenance: restriction.isInMaintenance = self.isEnabled
    case .decommissioning: restriction.isDecommissioning = self.isEnabled
    }
    return Decision(restriction == state.image.restrictions[self.nodeID] ? [] : [.leaderRestriction(restriction)], ())
  }
}
