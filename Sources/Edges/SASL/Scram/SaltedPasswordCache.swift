import AccessControl
import Synchronization

/// The salted forms of one password, so that a reconnect costs no PBKDF2.
final class SaltedPasswordCache: Sendable {
  struct Key: Hashable {
    let mechanism: ScramMechanism
    let salt: Secret
    let iterations: Int32
  }

  /// Nodes that have no metadata yet each use their own salt.
  private static let countMax: Int = 256

  let password: Secret
  private let entries: Mutex<[Key: Secret]> = Mutex([:])

  init(password: Secret) { self.password = password }

  func cached(_ key: Key) -> Secret? { self.entries.withLock { $0[key] } }

  /// Expensive unless cached.
  func derive(_ key: Key) throws(SASLError) -> Secret {
    if let salted = self.cached(key) { return salted }
    let salted = try Scram.saltedPassword(key.mechanism, password: self.password, salt: key.salt, iterations: key.iterations)
    self.entries.withLock { entries in
      if entries.count >= Self.countMax { entries.remove(at: entries.startIndex) }
      entries[key] = salted
    }
    return salted
  }
}
