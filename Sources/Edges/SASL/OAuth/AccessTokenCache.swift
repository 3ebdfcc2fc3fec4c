import AccessControl
import Synchronization

/// Reuses an access token for 70 % of its lifetime, and until it expires if the provider is down.
/// Connections re-authenticate later than that, so they get a new token.
final class AccessTokenCache: Sendable {
  typealias Request = @Sendable () throws(SASLError) -> (token: Secret, lifetime: Duration)

  private struct State {
    var current: (token: Secret, refresh: ContinuousClock.Instant, expiry: ContinuousClock.Instant)?
    var lastAttempt: (result: Result<Secret, SASLError>, time: ContinuousClock.Instant)?
  }

  private static let requestIntervalMin: Duration = .seconds(1)

  private let queue: WorkQueue
  private let request: Request
  private let now: @Sendable () -> ContinuousClock.Instant
  private let state: Mutex<State> = Mutex(State())

  init(queue: WorkQueue, now: @escaping @Sendable () -> ContinuousClock.Instant = { .now }, request: @escaping Request) {
    (self.queue, self.now, self.request) = (queue, now, request)
  }

  /// Nil if the login must wait for `refresh`.
  func cached() -> Secret? {
    let state = self.state.withLock { $0 }
    guard let current = state.current, self.now() < current.expiry else { return nil }
    if self.now() < current.refresh { return current.token }
    guard case .failure = state.lastAttempt?.result else { return nil }
    // The provider is failing, so logins do not wait for it.
    _ = self.queue.submit { _ = self.refresh() }
    return current.token
  }

  /// Blocks. Runs on the queue.
  func refresh() -> Result<Secret, SASLError> {
    let result = self.attempt()
    guard let current = self.state.withLock({ $0.current }), self.now() < current.expiry else { return result }
    return .success(current.token)
  }

  /// A server has rejected the token.
  func discard(_ token: Secret) { self.state.withLock { if $0.current?.token == token { $0.current = nil } } }

  private func attempt() -> Result<Secret, SASLError> {
    let start = self.now()
    if let last = self.state.withLock({ $0.lastAttempt }), start < last.time + Self.requestIntervalMin { return last.result }
    let response = Result(catching: self.request)
    let result = response.map { $0.token }
    self.state.withLock { state in
      if case .success(let (token, lifetime)) = response { state.current = (token, start + lifetime * 0.7, start + lifetime) }
      state.lastAttempt = (result, self.now())
    }
    return result
  }
}
