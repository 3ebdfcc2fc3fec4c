import Model

/// Begins or cancels a broker's decommission. Meanwhile the broker gets no new replicas; the client reassigns the existing ones.
public struct SetDecommissioning: RetriableRequest {
  public typealias Response = Void

  public var nodeID: NodeID
  public var isEnabled: Bool
  public init(nodeID: NodeID, isEnabled: Bool) { (self.nodeID, self.isEnabled) = (nodeID, isEnabled) }

  public func appliedItems(in response: Void) -> [RequestReceipt.Item] { [.init(number: self.nodeID.rawValue)] }

  public func decide(on state: ControllerMachine, nextOffset: Offset, applied: [RequestReceipt.Item]) throws(ApiError) -> Decision<Void> {
    if !applied.isEmpty { return Decision([], ()) }
    if state.image.broker(self.nodeID) == nil { throw ApiError(.brokerIdNotRegistered, "Broker \(self.nodeID) is not registered.") }
    var restriction = state.image.restrictions[self.nodeID]
    if restriction.isDecommissioning == self.isEnabled { return Decision([], ()) }
    restriction.isDecommissioning = self.isEnabled
    return Decision([.leaderRestriction(restriction)], ())
  }
}
