import Model

/// Fences a broker that is gone. What it led is led by others once this is committed, so it is refused while the broker may still
/// lead by its lease (`LeaseRule`): unless its session has ended or its process is known to be dead nothing is done.
///
/// All others that are gone are fenced with it. One after the other, each would leave its partitions to the rest, and the last would be the
/// only one that may ever lead them again.
public struct FenceBroker: ControllerRequest {
  public var nodeID: NodeID
  public var epoch: BrokerEpoch
  public var cause: FencingCause
  public init(nodeID: NodeID, epoch: BrokerEpoch, cause: FencingCause = .sessionEnded) {
    (self.nodeID, self.epoch, self.cause) = (nodeID, epoch, cause)
  }

  /// Whether it is fenced now.
  public typealias Response = Bool

  public func decide(on state: ControllerMachine, nextOffset: Offset) throws(ApiError) -> Decision<Bool> {
    let broker = try checkedBroker(self.nodeID, self.epoch, in: state.image)
    if broker.isFenced { return Decision([], true) }
    if state.sessions.isLive(self.nodeID, self.epoch) { return Decision([], false) }
    var brokers = [(broker: broker, cause: self.cause)]
    for (id, cause) in state.sessions.gone where id != self.nodeID {
      if let other = state.image.broker(id), !other.isFenced { brokers.append((other, cause)) }
    }
    return Decision(fencing(brokers, .brokerFenced, on: state), true, isDivisible: true)
  }
}

/// Makes the cluster forget a broker that will not come back: it leaves every ISR and ELR, and reassignments no longer wait for it.
///
/// Kafka does so to a broker that is alive, too, and lets others lead while it still does. Here it is refused (INVALID_REQUEST) until the
/// broker has stopped.
public struct UnregisterBroker: RetriableRequest {
  public var nodeID: NodeID
  public init(nodeID: NodeID) { self.nodeID = nodeID }
  public typealias Response = Void

  public func appliedItems(in response: Void) -> [RequestReceipt.Item] {
    [.init(number: self.nodeID.rawValue)]
  }

  public func decide(
    on state: ControllerMachine, nextOffset: Offset, applied: [RequestReceipt.Item]
  ) throws(ApiError) -> Decision<Void> {
    if !applied.isEmpty { return Decision([], ()) }
    guard let broker = state.image.broker(self.nodeID) else {
      throw ApiError(.brokerIdNotRegistered, "Broker \(self.nodeID) is not registered.")
    }
    if !broker.isFenced && state.sessions.isLive(self.nodeID, broker.epoch) {
      throw ApiError(.invalidRequest, "Broker \(self.nodeID) is alive and may lead partitions. Stop it first, then unregister it.")
    }
    var planner = PartitionPlanner(state)
    let isThere = planner.mayLead
    planner.mayLead = { $0 != self.nodeID && isThere($0) }
    var substitutes = Substitutes(state)
    var records: [MetadataChange] = []
    for id in state.index.assigned(self.nodeID) {
      guard var plan = planner.plan(id, .brokerUnregistered) else { continue }
      plan.uncleanReplica = self.nodeID
      plan.inSyncReplicas.removeAll { $0 == self.nodeID }
      let chosen = plan.addingReplicas.contains(self.nodeID) ? substitutes.choose(for: [self.nodeID], in: plan.partition) : nil
      if let chosen { plan.replaceTargets(chosen) } else { plan.giveUp([self.nodeID]) }
      if let change = plan.change() { records.append(.partitionChange(id, change)) }
    }
    return Decision(records + [.unregisterBroker(self.nodeID, epoch: broker.epoch)], (), isDivisible: true)
  }
}
