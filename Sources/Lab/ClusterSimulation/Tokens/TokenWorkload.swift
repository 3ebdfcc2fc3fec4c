import AccessControl
import Base
import ConfigCore
import Environment
import Model
import NIOCore
import Peers
import Synchronization
import VirtualWorld
import Wire

/// A user who creates, renews and revokes delegation tokens, and a client that logged in with one and must get no other.
///
/// A change without a response may take effect at any later time, so its token is no longer checked.
final class TokenWorkload: Sendable {
  private struct State: Sendable {
    var check: TokenCheck = TokenCheck()
    var isStopped: Bool = false
  }

  static let user: String = "token-owner"
  static let settings: [String] = [Keys.tokens.expiryCheckIntervalMs.line(1_500)]
  private static let shortLifetimeMs: Int64 = 2_000

  private let client: SimClient
  private let delegate: SimClient
  private let state: Mutex<State> = Mutex(State())

  init(_ client: SimClient, delegate: SimClient) { (self.client, self.delegate) = (client, delegate) }

  /// What every node must end up with.
  var check: TokenCheck { self.state.withLock { $0.check } }
  private var timeout: Duration { .seconds(4) + self.client.extraTimeout }

  func start() {
    if self.state.withLock({ $0.isStopped }) { return }
    switch self.client.random(0...9) {
    case 0...3: self.create(lifetimeMs: -1)
    case 4...5: self.create(lifetimeMs: Self.shortLifetimeMs)
    case 6: self.change(revokes: false)
    case 7...8: self.change(revokes: true)
    default: self.createWithToken()
    }
    _ = self.client.environment.schedule(after: .milliseconds(self.client.random(50...500)) + self.client.extraTimeout / 4) { self.start() }
  }

  func stop() { self.state.withLock { $0.isStopped = true } }

  private func create(lifetimeMs: Int64) {
    self.state.withLock { $0.check.requestCount += 1 }
    self.client.anyPeer().call(CreateDelegationTokenRequest(maxLifetimeMs: lifetimeMs), timeout: self.timeout) { result in
      guard let response = try? result.get(), self.succeeded(response.errorCode, "creating a token") else { return }
      self.client.board.count(.tokenCreated)
      let token = TokenCheck.Token(
        id: response.tokenId, hmac: response.hmac, expiry: response.expiryTimestampMs, isShortLived: lifetimeMs >= 0)
      // A clock that has jumped ahead gives a short-lived token hours.
      let isLasting: Bool = token.expiry > self.client.environment.wallClock().rawValue + 1_800_000
      self.state.withLock { if lifetimeMs < 0 || isLasting { $0.check.valid.append(token) } else { $0.check.expiring.append(token.id) } }
    }
  }

  /// Changes recent tokens. Old ones stay and must survive snapshots.
  private func change(revokes: Bool) {
    guard let token = self.state.withLock({ $0.check.valid.count > 2 ? $0.check.valid.popLast() : nil }) else { return }
    let peer = self.client.anyPeer()
    if revokes || token.isShortLived {
      return peer.call(ExpireDelegationTokenRequest(hmac: token.hmac, expiryTimePeriodMs: -1), timeout: self.timeout) { result in
        guard let response = try? result.get(), self.succeeded(response.errorCode, "revoking token \(token.id)") else { return }
        self.client.board.count(.tokenRevoked)
        self.state.withLock { $0.check.revoked.append(token.id) }
      }
    }
    peer.call(RenewDelegationTokenRequest(hmac: token.hmac, renewPeriodMs: -1), timeout: self.timeout) { result in
      guard let response = try? result.get(), self.succeeded(response.errorCode, "renewing token \(token.id)") else { return }
      self.client.board.count(.tokenRenewed)
      self.state.withLock { $0.check.valid.append(TokenCheck.Token(id: token.id, hmac: token.hmac, expiry: response.expiryTimestampMs)) }
    }
  }

  private func createWithToken() {
    self.delegate.anyPeer().call(CreateDelegationTokenRequest(maxLifetimeMs: -1), timeout: self.timeout) { result in
      guard let code = try? result.get().errorCode, code != .delegationTokenRequestNotAllowed else { return }
      self.client.board.violate(.authorization, "a client that logged in with a token requested another, and got \(code)")
    }
  }

  /// An acknowledged token must be found by every later request, whichever controller decides it.
  private func succeeded(_ code: ErrorCode, _ action: String) -> Bool {
    self.client.board.record(.note("\(action): \(code)"), self.client.subject)
    switch code {
    case .none, .notController, .requestTimedOut, .kafkaStorageError, .brokerNotAvailable: break
    default: self.client.board.violate(code == .delegationTokenNotFound ? .durability : .process, "\(action): \(code)")
    }
    return code == .none
  }
}
