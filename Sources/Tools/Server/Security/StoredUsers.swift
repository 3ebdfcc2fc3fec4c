import AccessControl
import Broker
import Metadata
import Synchronization

/// The SCRAM users in the cluster's metadata, for SASL servers that are created before the broker.
final class StoredUsers: Sendable {
  private let broker: Mutex<Node.NodeBroker?> = Mutex(nil)

  func follow(_ broker: Node.NodeBroker) { self.broker.withLock { $0 = broker } }

  var isLoaded: Bool { self.broker.withLock { $0 }?.isMetadataLoaded ?? false }

  func wasInitialUser(_ name: String) -> Bool { self.broker.withLock { $0 }?.securityImage?.wasInitialUser(name) ?? false }

  func credential(_ user: String, _ mechanism: ScramMechanism) -> ScramCredential? {
    self.broker.withLock { $0 }?.scramCredential(user: user, mechanism: mechanism)
  }
}
