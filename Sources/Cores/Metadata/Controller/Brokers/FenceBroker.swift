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
    return fencing(brokers, .brokerFenced, on: state).responding(true)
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
    let sets = [state.index.led(self.nodeID), state.index.assigned(self.nodeID)]
    let sweep = PartitionSweep(sets, closing: [.unregisterBroker(self.nodeID, epoch: broker.epoch)]) { partitions, state in
      let records: [MetadataChange] = self.leave(partitions, on: state)
      return ReplacedDisks(of: broker, by: [])?.assign(partitions, in: records, state.image) ?? records
    }
    return Decision(sweep, (), on: state)
  }

  private func leave(_ partitions: [TopicIDPartition], on state: ControllerMachine) -> [MetadataChange] {
    var planner = PartitionPlanner(state)
    let isThere = planner.mayLead
    planner.mayLead = { $0 != self.nodeID && isThere($0) }
    var substitutes = Substitutes(state)
    var records: [MetadataChange] = []
    for id in partitions {
      guard var plan = planner.plan(id, .brokerUnregistered) else { continue }
      // A broker that registers with this ID again may have any disk, and its directory generations are forgotten.
      if plan.assignedReplicas.count > 1, !mutates(state.mutant, .trustsUnregisteredLeader) {
        (plan.emptiedReplica, plan.mayKeepLog) = (self.nodeID, true)
      }
      plan.uncleanReplica = self.nodeID
      plan.inSyncReplicas.removeAll { $0 == self.nodeID }
      if !plan.awaitsDeparted(self.nodeID) {
        let chosen = plan.addingReplicas.contains(self.nodeID) ? substitutes.choose(for: [self.nodeID], in: plan.partition) : nil
        if let chosen { plan.replaceTargets(chosen) } else { plan.giveUp([self.nodeID]) }
      }
      if let change = plan.change() { records.append(.partitionChange(id, change)) }
    }
    return records
  }
}

func fencing(
  _ broker: BrokerRegistration, _ reason: PartitionChangeReason, _ cause: FencingCause, on state: ControllerMachine
) -> Decision<Void> {
  fencing([(broker, cause)], reason, on: state)
}

/// Others lead where the brokers led, the brokers leave every ISR, and last they are fenced: whoever takes over in between finds them
/// unfenced and does the rest.
///
/// A fencing of several slices also writes registration changes that change nothing. One with the cause comes first if there are several
/// brokers, so that the next controller also fences them together. An empty one follows the leader changes, so that brokers release the
/// Metadata responses that wait for new leaders.
func fencing(
  _ brokers: [(broker: BrokerRegistration, cause: FencingCause)], _ reason: PartitionChangeReason, on state: ControllerMachine
) -> Decision<Void> {
  func records(isFenced: Bool?, hasCause: Bool) -> [MetadataChange] {
    brokers.map { broker, cause in
      var change = BrokerRegistrationChange(broker.nodeID, epoch: broker.epoch)
      (change.isFenced, change.cause) = (isFenced, hasCause ? cause : nil)
      return .brokerRegistrationChange(change)
    }
  }
  let ids = brokers.map(\.broker.nodeID)
  let moves: [MetadataChange] = PlaceAddresses.records(fencing: ids, isShutdown: reason == .controlledShutdown, on: state)
  var sweep = PartitionSweep.removing(ids, reason, closing: records(isFenced: true, hasCause: true) + moves, on: state)
  if ids.contains(where: { state.index.ledCount($0) > 0 }) { sweep.afterLeaders = records(isFenced: nil, hasCause: false) }
  var decision = Decision(sweep, (), atomicTail: ids.count + moves.count, on: state)
  if ids.count > 1, !decision.isPlanned || decision.records.count > state.settings.sliceSize {
    decision.records.insert(contentsOf: records(isFenced: nil, hasCause: true), at: 0)
  }
  (decision.fencedBrokers, decision.commitsFirstSliceAlone) = (ids, sweep.beginsWithUrgentSlice)
  return decision
}

/// The broker is unfenced, and then leads what nobody led and it may lead.
func unfencing(_ broker: BrokerRegistration, on state: ControllerMachine) -> Decision<Void> {
  var change = BrokerRegistrationChange(broker.nodeID, epoch: broker.epoch)
  change.isFenced = false
  if mutates(state.mutant, .unfencingElectsNobody) { return Decision([.brokerRegistrationChange(change)], (), isDivisible: true) }
  let newcomer = broker.isInControlledShutdown ? nil : broker.nodeID
  var decision = Decision(.electing(.brokerUnfenced, newcomer: newcomer, on: state), (), on: state)
  decision.records.insert(.brokerRegistrationChange(change), at: 0)
  return decision
}
