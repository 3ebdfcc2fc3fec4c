import AccessControl

/// The users that can log in to one listener with a password.
final class UserDirectory: Sendable {
  /// The controller stores a random credential under the empty name, from which all nodes derive the same salts for unknown users.
  /// This one stands in while there is none, and so no stored user to hide.
  private static let processTemplate: ScramCredential = ScramCredential(
    salt: Scram.randomSalt(), storedKey: Scram.randomSecret(), serverKey: Scram.randomSecret(),
    iterations: ScramMechanism.iterationRange.lowerBound)

  /// Hashes only the node's password, so that a flood of PLAIN logins cannot delay other nodes.
  let nodeQueue: WorkQueue = WorkQueue()
  private let node: (user: ExactName, passwords: SaltedPasswordCache, overridesMetadata: Bool)?
  private let isFirstUser: @Sendable (String) -> Bool
  private let credentials: @Sendable (String, ScramMechanism) -> ScramCredential?
  private let hasMetadata: @Sendable () -> Bool

  init(
    role: SASLServer.Role, isFirstUser: @escaping @Sendable (String) -> Bool,
    credentials: @escaping @Sendable (String, ScramMechanism) -> ScramCredential?,
    hasMetadata: @escaping @Sendable () -> Bool
  ) {
    (self.isFirstUser, self.credentials, self.hasMetadata) = (isFirstUser, credentials, hasMetadata)
    if case .controller(let login) = role, case .password(let user, let password) = login.credentials {
      self.node = (ExactName(user), SaltedPasswordCache(password: password), true)
    } else if case .interBroker(let login) = role, case .password(let user, let password) = login.credentials {
      self.node = (ExactName(user), SaltedPasswordCache(password: password), false)
    } else {
      self.node = nil
    }
  }

  /// The stored credential, or a decoy. Both cases do the same work.
  func account(_ user: String, _ mechanism: ScramMechanism) -> (credential: ScramCredential, exists: Bool) {
    let decoy = Scram.decoy(mechanism, user: user, template: self.credentials("", mechanism) ?? Self.processTemplate)
    let stored = self.credentials(user, mechanism)
    return (stored ?? decoy, stored != nil)
  }

  /// The configured password of this node, if `user` may log in with it.
  ///
  /// A controller listener always accepts it, because metadata cannot change without a quorum. Clients often share the inter-broker
  /// listener, so there a stored credential replaces it, and a deleted initial user stays deleted.
  func nodePassword(for user: String) -> SaltedPasswordCache? {
    guard let node = self.node, node.user == ExactName(user) else { return nil }
    if node.overridesMetadata { return node.passwords }
    return !self.isFirstUser(user) && ScramMechanism.allCases.allSatisfy { self.credentials(user, $0) == nil } ? node.passwords : nil
  }

  func rejection(of user: String, exists: Bool, needsMetadata: Bool = true) -> SASLError {
    var error: SASLError = self.error(for: user, exists: exists, needsMetadata: needsMetadata)
    if exists { error.claimedUser = user }
    return error
  }

  private func error(for user: String, exists: Bool, needsMetadata: Bool) -> SASLError {
    // It may be a delegation token's HMAC in the wrong place.
    let isLong: Bool = !exists && user.utf8.count > 64
    let name = isLong ? "\(Text.quoted(String(user.unicodeScalars.prefix(8)) + "...")) of \(user.utf8.count) bytes" : Text.quoted(user)
    if self.nodePassword(for: user) != nil { return SASLError("wrong password for user \(name); all nodes must have the same one") }
    let cause = exists ? "wrong password for user \(name)" : "unknown user \(name)"
    return needsMetadata && !self.hasMetadata() ? SASLError("\(cause); metadata is not loaded yet", isRetriable: true) : SASLError(cause)
  }
}
