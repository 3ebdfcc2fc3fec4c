import Base
import Synchronization

/// Keeps a listener's JWKS current until it is released. A failed refresh keeps the previous keys.
final class JWKSCache: Sendable {
  private struct State {
    var keys: JWKS?
    var earlyRefreshAllowed: ContinuousClock.Instant = .now
    var warningAllowed: ContinuousClock.Instant = .now
  }

  /// All refreshes run here.
  let queue: WorkQueue = WorkQueue()
  private let settings: OAuthSettings
  private let warn: @Sendable (String) -> Void
  private let state: Mutex<State> = Mutex(State())

  /// Throws for a bad local file. An outage of the provider must not keep a node from starting.
  init(settings: OAuthSettings, warn: @escaping @Sendable (String) -> Void) throws(SASLError) {
    (self.settings, self.warn) = (settings, warn)
    try settings.jwks.checkTLSSettings()
    if case .file = settings.jwks.location { try self.load() }
    self.refreshPeriodically(backoffMs: settings.retryBackoffMs)
  }

  var current: JWKS? { self.state.withLock { $0.keys } }

  /// For a token that no current key verifies. Anyone can send one, so the rate is limited. False if the limit applied.
  func refreshEarly() -> Bool {
    guard self.state.withLock({ $0.earlyRefreshAllowed <= .now }) else { return false }
    _ = self.refresh()
    self.state.withLock { $0.earlyRefreshAllowed = .now + .milliseconds(self.settings.retryBackoffMsMax) }
    return true
  }

  private func refreshPeriodically(backoffMs: Int) {
    let backoffMs = min(backoffMs, self.settings.retryBackoffMsMax)
    let doubled: Int = ExponentialBackoff.doubled(backoffMs, upTo: self.settings.retryBackoffMsMax)
    let (delay, next) = self.refresh() ? (self.settings.refreshMs, self.settings.retryBackoffMs) : (backoffMs, doubled)
    self.queue.schedule(afterMilliseconds: delay) { [weak self] in self?.refreshPeriodically(backoffMs: next) }
  }

  private func refresh() -> Bool {
    do {
      try self.load()
      return true
    } catch {
      guard self.state.withLock({ $0.warningAllowed <= .now }) else { return false }
      self.state.withLock { $0.warningAllowed = .now + .seconds(60) }
      self.warn("\(error); " + (self.current?.keys.isEmpty ?? true ? "OAUTHBEARER logins fail" : "the previous keys stay in use"))
      return false
    }
  }

  private func load() throws(SASLError) {
    do throws(SASLError) {
      let keys = try JWKS(parsing: try self.settings.jwks.fetch())
      // An empty set is valid: the provider has revoked its keys.
      self.state.withLock { $0.keys = keys }
      if keys.keys.isEmpty { throw SASLError("it has no signing key of type RSA (2048 to 8192 bits), P-256, P-384, P-521 or Ed25519") }
    } catch {
      throw SASLError("cannot load the JWKS from \(self.settings.jwks): \(error)")
    }
  }
}
