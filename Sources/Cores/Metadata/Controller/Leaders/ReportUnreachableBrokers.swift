import Base
import Model

/// Records the brokers that one broker cannot connect to, from its heartbeat. See `LeaderRestriction.unreachableFrom`.
public struct ReportUnreachableBrokers: ControllerRequest {
  public typealias Response = Void

  /// A broker without heartbeats for so long may be frozen or cut off. It is left to fencing, which waits for its lease.
  private static var silenceMax: Duration { .seconds(1) }

  public var nodeID: NodeID
  public var epoch: BrokerEpoch
  public var unreachable: [NodeID]

  public init(nodeID: NodeID, epoch: BrokerEpoch, unreachable: [NodeID]) {
    (self.nodeID, self.epoch, self.unreachable) = (nodeID, epoch, unreachable)
  }

  /// False for nearly every heartbeat, which then needs no decision.
  public func mayChange(_ image: MetadataImage) -> Bool {
    if self.unreachable.isEmpty, !image.restrictions.all.contains(where: \.isUnreachable) { return false }
    return !self.changes(image, isHeard: { _ in true }).isEmpty
  }

  public func decide(on state: ControllerMachine, nextOffset: Offset) throws(ApiError) -> Decision<Void> {
    let changes = self.changes(state.image) { broker in state.sessions.silence(of: broker).map { $0 < Self.silenceMax } ?? false }
    return Decision(changes.map { .leaderRestriction($0) }, (), isDivisible: true)
  }

  private func changes(_ image: MetadataImage, isHeard: (NodeID) -> Bool) -> [LeaderRestriction] {
    guard let reporter = image.broker(self.nodeID), reporter.epoch == self.epoch, !reporter.isFenced else { return [] }
    let reported: Set<NodeID> = self.isAtFault(image) ? [] : Set(self.unreachable)
    return image.brokers.compactMap { broker in
      var restriction: LeaderRestriction = image.restrictions[broker.nodeID]
      let old: [NodeID] = restriction.unreachableFrom
      // A fenced broker could never withdraw its report.
      var new: [NodeID] = old.filter { $0 != self.nodeID && image.broker($0)?.isFenced == false }
      if broker.nodeID != self.nodeID, reported.contains(broker.nodeID), old.contains(self.nodeID) || isHeard(broker.nodeID) {
        new = (new + [self.nodeID]).sorted()
      }
      restriction.unreachableFrom = new
      return new == old ? nil : restriction
    }
  }

  /// Whether the reporter reaches none of several brokers that all reach each other. It must not attract every leadership.
  private func isAtFault(_ image: MetadataImage) -> Bool {
    let others: [BrokerRegistration] = image.brokers.filter { $0.nodeID != self.nodeID && !$0.isFenced }
    return others.count > 1
      && others.allSatisfy { other in
        self.unreachable.contains(other.nodeID) && image.restrictions[other.nodeID].unreachableFrom.allSatisfy { $0 == self.nodeID }
      }
  }
}
