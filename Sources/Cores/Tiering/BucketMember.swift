import Model

/// A broker that may write to a prefix of the object store.
///
/// A copy of a stopped cluster has the same metadata as that cluster after a restart. Only the places where its brokers run differ. So a
/// broker at a new place waits until one at a known place has listed its incarnation, which proves that both have the same controller.
public struct BucketMember: Hashable, Sendable {
  public enum Standing: Hashable, Sendable {
    case admitted
    /// The catalog has no place for this broker.
    case new
    case moved
  }

  public var node: NodeID
  public var incarnationID: KafkaUUID
  /// One for each log directory. Empty until the broker itself has written them.
  public var places: [String]

  public init(node: NodeID, incarnationID: KafkaUUID, places: [String] = []) {
    (self.node, self.incarnationID, self.places) = (node, incarnationID, places)
  }

  /// - Parameter stored: empty in the catalog of an earlier release.
  /// - Parameter claim: an operator can admit an incarnation.
  public func standing(among stored: [BucketMember], hasObjects: Bool, claim: KafkaUUID?, mutant: TieringMutant? = nil) -> Standing {
    if claim == self.incarnationID || stored.allSatisfy({ $0.places.isEmpty }) || mutant.is(.trustsMovedDisks) { return .admitted }
    let listed: BucketMember? = stored.first { $0.node == self.node }
    if listed?.incarnationID == self.incarnationID { return .admitted }
    guard let known = listed?.places, !known.isEmpty else { return hasObjects ? .new : .admitted }
    return known.contains(where: self.places.contains) ? .admitted : .moved
  }

  /// Whether another broker could admit this one.
  public func hasPeer(among stored: [BucketMember]) -> Bool { stored.contains { $0.node != self.node && !$0.places.isEmpty } }

  /// What an admitted broker writes.
  ///
  /// - Parameter registered: nil if its metadata is older than the catalog.
  public func members(after stored: [BucketMember], registered: [BucketMember]?) -> [BucketMember] {
    (registered ?? stored).map { member in
      if member.incarnationID == self.incarnationID, !self.places.isEmpty { return self }
      return BucketMember(
        node: member.node, incarnationID: member.incarnationID, places: stored.first { $0.node == member.node }?.places ?? [])
    }
  }
}
