import Model

/// Advances each `AddressPlacement` after a heartbeat. It is a decision of its own, so that no lease waits for its records.
public struct PlaceAddresses: ControllerRequest {
  public typealias Response = Void

  private let heartbeat: BrokerHeartbeat

  public init(after heartbeat: BrokerHeartbeat) { self.heartbeat = heartbeat }

  /// False for nearly every heartbeat, which then needs no decision.
  public func mayChange(_ image: MetadataImage) -> Bool { !self.records(image, isCaughtUp: true, mutant: nil) { _ in false }.isEmpty }

  public func schedule(on state: ControllerMachine) -> RequestSchedule { RequestSchedule(priority: .membership) }

  public func decide(on state: ControllerMachine, nextOffset: Offset) throws(ApiError) -> Decision<Void> {
    let isCaughtUp: Bool = self.heartbeat.metadataOffset >= state.catchUpOffset(of: self.heartbeat.nodeID)
    let records: [MetadataChange] = self.records(state.image, isCaughtUp: isCaughtUp, mutant: state.mutant) {
      state.sessions.mayHoldLease($0.nodeID, $0.epoch)
    }
    return Decision(records, (), isDivisible: true)
  }

  /// The moves that are committed with a fencing. A broker that stops keeps its address for a session, to send its last responses.
  static func records(fencing ids: [NodeID], isShutdown: Bool, on state: ControllerMachine) -> [MetadataChange] {
    var brokers: [BrokerRegistration] = state.image.brokers
    for index in brokers.indices where ids.contains(brokers[index].nodeID) { brokers[index].isFenced = true }
    return brokers.compactMap { owner in
      guard let old = owner.floating, ids.contains(old.holder) else { return nil }
      return Self.move(of: old, owner, among: brokers, isOwnerLive: isShutdown, state.mutant).map { Self.record(owner, $0) }
    }
  }

  private func records(
    _ image: MetadataImage, isCaughtUp: Bool, mutant: ControllerMutant?, isLive: (BrokerRegistration) -> Bool
  ) -> [MetadataChange] {
    guard let sender = image.broker(self.heartbeat.nodeID), sender.floating != nil, sender.epoch == self.heartbeat.epoch else { return [] }
    return image.brokers.compactMap { owner in
      guard let old = owner.floating else { return nil }
      let new: AddressPlacement =
        Self.move(of: old, owner, among: image.brokers, isOwnerLive: isLive(owner), mutant)
        ?? self.advance(old, of: owner.nodeID, isCaughtUp: isCaughtUp, mutant)
      return new == old ? nil : Self.record(owner, new)
    }
  }

  /// Takes the address from a holder that is lost.
  private static func move(
    of old: AddressPlacement, _ owner: BrokerRegistration, among brokers: [BrokerRegistration], isOwnerLive: Bool,
    _ mutant: ControllerMutant?
  ) -> AddressPlacement? {
    var heir: NodeID? { owner.heirs(among: brokers).first }
    if old.holder == owner.nodeID { return owner.isFenced && !isOwnerLive ? heir.map { old.moved(to: $0) } : nil }
    // Only a controller of an earlier release unfences a broker without its address.
    if !owner.isFenced { return old.moved(to: owner.nodeID) }
    if owner.heirs(among: brokers).contains(old.holder) || mutates(mutant, .keepsLostHeir) { return nil }
    return old.moved(to: old.phase == .releasing ? owner.nodeID : heir ?? owner.nodeID)
  }

  private func advance(_ old: AddressPlacement, of owner: NodeID, isCaughtUp: Bool, _ mutant: ControllerMutant?) -> AddressPlacement {
    let sender: NodeID = self.heartbeat.nodeID
    guard sender == old.holder else {
      guard sender == owner, old.phase != .releasing, isCaughtUp, !self.heartbeat.wantsFence, !self.heartbeat.wantsShutdown else {
        return old
      }
      return mutates(mutant, .returnsUnreleasedAddress) ? old.moved(to: owner) : old.moved(to: old.holder, phase: .releasing)
    }
    let isDone: Bool = self.heartbeat.addressOrders.contains(AddressOrder(owner: owner, version: old.version))
    if old.phase == .releasing { return isDone ? old.moved(to: owner) : old }
    return AddressPlacement(old.address, holder: sender, version: old.version, phase: isDone ? .held : .assigned)
  }

  private static func record(_ owner: BrokerRegistration, _ placement: AddressPlacement) -> MetadataChange {
    var change: BrokerRegistrationChange = BrokerRegistrationChange(owner.nodeID, epoch: owner.epoch)
    change.floating = placement
    return .brokerRegistrationChange(change)
  }
}

extension BrokerHeartbeat {
  /// A broker is not unfenced before its floating address is back.
  func hasAddress(_ broker: BrokerRegistration, _ mutant: ControllerMutant?) -> Bool {
    guard let placement = broker.floating, !mutates(mutant, .unfencesWithoutAddress) else { return true }
    return placement.holder == self.nodeID && placement.phase == .held
      && self.addressOrders.contains(AddressOrder(owner: self.nodeID, version: placement.version))
  }
}
