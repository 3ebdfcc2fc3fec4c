import ConfigCore
import Model

/// A controller as it registered (KIP-919): where it is reached and what it can work with. Who is a voter is the quorum's to say, not this.
public struct ControllerRegistration: Sendable, Hashable {
  public var nodeID: NodeID
  /// Drawn anew by each process.
  public var incarnationID: KafkaUUID
  public var endpoints: [Listener]
  public var features: [BrokerRegistration.FeatureRange]
  public var rack: String?

  public init(
    nodeID: NodeID, incarnationID: KafkaUUID, endpoints: [Listener], features: [BrokerRegistration.FeatureRange], rack: String? = nil
  ) {
    self.rack = rack
    (self.nodeID, self.incarnationID, self.endpoints, self.features) = (nodeID, incarnationID, endpoints, features)
  }

  /// Kafka and earlier releases store a registration without its rack, so that is missed only once no such controller is left.
  public func isStored(in image: MetadataImage) -> Bool {
    var stored: ControllerRegistration? = image.controller(self.nodeID)
    if !image.controllers.allSatisfy({ $0.features.contains { $0.name == RacksVersion.feature } }) { stored?.rack = self.rack }
    return stored == self
  }

  public func endpoint(_ listenerName: String) -> Listener? { self.endpoints.first { $0.name == listenerName } }
}
