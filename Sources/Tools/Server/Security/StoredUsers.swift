import AccessControl
import Broker
import Metadata
import Model
import SASL
import Synchronization

import enum KafkaClient.WallClock

/// The SCRAM users and delegation tokens in the cluster's metadata, for SASL servers that are created before the broker.
final class StoredUsers: Sendable {
  /// Nil if delegation tokens are disabled.
  let tokenKey: DelegationTokenKey?
  private let broker: Mutex<Broker?> = Mutex(nil)

  init(tokenKey: Secret? = nil) { self.tokenKey = tokenKey.map { DelegationTokenKey($0) } }

  var tokens: TokenDirectory? {
    self.tokenKey.map { key in
      TokenDirectory(
        key: key, tokens: { self.broker.withLock { $0 }?.securityImage?.delegationTokens }, now: { Timestamp(WallClock.milliseconds()) })
    }
  }

  func follow(_ broker: Broker) { self.broker.withLock { $0 = broker } }

  var isLoaded: Bool { self.broker.withLock { $0 }?.isMetadataLoaded ?? false }

  func wasInitialUser(_ name: String) -> Bool { self.broker.withLock { $0 }?.securityImage?.wasInitialUser(name) ?? false }

  func credential(_ user: String, _ mechanism: ScramMechanism) -> ScramCredential? {
    self.broker.withLock { $0 }?.scramCredential(user: user, mechanism: mechanism)
  }
}
