import AccessControl
import Base
import Model
import NIOCore
import Wire

/// Authenticates one connection: turns frames into inputs of `AuthenticationMachine`, and its decisions into responses.
/// It does no I/O and is confined to the connection's event loop.
public final class SASLAuthenticator {
  /// Responses are whole frames, with their length.
  public enum Action: Sendable {
    /// Pass the frame to the broker.
    case serve
    case respond(ByteBuffer)
    /// The response is empty if there is none: GSSAPI ends with a token of the client, and only SaslAuthenticate acknowledges it.
    case authenticated(ByteBuffer, Principal, isReauthentication: Bool)
    /// Start the work and hold further frames. When it is done, `resume` returns the action for this frame.
    case work(SASLWork)
    case fail(SASLFailure)
  }

  /// PLAIN and SCRAM messages are parsed on the event loop.
  private static let passwordMessageByteCountMax: Int = 16 << 10

  private let server: SASLServer
  private let result: WorkResult<ServerStep> = WorkResult()
  private var machine: AuthenticationMachine
  /// Evaluates the next token of the exchange.
  private var next: (@Sendable ([UInt8]) -> ServerStep)?
  /// The request whose work is running.
  private var waiting: LoginRequest?
  /// Why the login has failed, until that is reported.
  private var rejection: String?

  public init(server: SASLServer) { (self.server, self.machine) = (server, AuthenticationMachine(policy: server.settings.policy)) }

  public var principal: Principal? { self.machine.principal }
  public var mechanism: SASLMechanism? { self.machine.mechanism }
  public var expectsRawToken: Bool { self.machine.expectsRawToken }

  /// Takes every frame of the connection, without its length.
  public func handle(_ frame: ByteBuffer, now: Instant) -> Action {
    if self.machine.expectsRawToken { return self.act(self.machine.receive(.token, now: now), LoginRequest(rawToken: frame), now: now) }
    let key = frame.getInteger(at: frame.readerIndex, as: Int16.self).flatMap { ApiKey(rawValue: $0) }
    guard let key, key == .saslHandshake || key == .saslAuthenticate || key == .apiVersions && !self.machine.isAuthenticated else {
      let decision = self.machine.receive(.other, now: now)
      if decision == .serve { return .serve }
      let hint = self.mechanism == nil ? "before SASL authentication; check the client's security.protocol" : "during SASL authentication"
      return self.fail(decision, nil, cause: SASLError("\(key?.name ?? "unknown") request \(hint)"))
    }
    guard frame.readableBytes <= self.server.settings.receiveByteCountMax, let request = LoginRequest(frame, key: key) else {
      return self.fail(self.machine.reject(.unexpectedRequest), nil, cause: SASLError("malformed or oversized \(key.name) request"))
    }
    return self.act(self.machine.receive(request.kind, now: now), request, now: now)
  }

  /// For the log, if the connection ends before the client has acknowledged that its token was rejected. Returns the cause once.
  public func takeRejection() -> String? { self.rejection.take() }

  public func resume(now: Instant) -> Action {
    guard let request = self.waiting.take() else { return self.fail(self.machine.reject(.unexpectedRequest), nil) }
    return self.advance(self.result.take() ?? .failed(SASLError("too many logins are waiting", isRetriable: true)), request, now: now)
  }

  private func act(_ decision: AuthenticationMachine.Decision, _ request: LoginRequest, token: String = "", now: Instant) -> Action {
    switch decision {
    case .serve: return .serve
    case .beginExchange(let mechanism):
      self.next = Self.decoding { [server] in server.begin(mechanism, message: $0) }
      if mechanism == .gssapi, let kerberos = self.server.kerberos { self.next = kerberos.evaluate }
      return .respond(request.response(mechanisms: self.server.settings.mechanisms))
    case .evaluate:
      guard let next = self.next.take() else { return self.fail(self.machine.reject(.unexpectedRequest), request) }
      var request = request
      let limit = self.mechanism?.hasLargeTokens == true ? self.server.settings.receiveByteCountMax : Self.passwordMessageByteCountMax
      let step = request.takeToken(byteCountMax: limit).map(next)
      return self.advance(step ?? .failed(SASLError("the message exceeds \(limit) bytes")), request, now: now)
    case .illegalState: return .respond(request.response(.illegalSaslState, message: "The connection is already authenticated."))
    case .accept(let principal, let lifetime, let isReauthentication):
      let response = request.response(token: Array(token.utf8), lifetimeMs: lifetime?.wholeMilliseconds ?? 0)
      let isSilent = self.mechanism == .gssapi && !request.canCarryError
      return .authenticated(isSilent ? ByteBuffer() : response, principal, isReauthentication: isReauthentication)
    case .close: return self.fail(decision, request)
    }
  }

  private static func decoding(_ next: @escaping @Sendable (String) -> ServerStep) -> @Sendable ([UInt8]) -> ServerStep {
    { String(validating: $0, as: UTF8.self).map(next) ?? .failed(SASLError("the message is not UTF-8")) }
  }

  private func advance(_ step: ServerStep, _ request: LoginRequest, now: Instant) -> Action {
    switch step {
    case .challenge(let text, let next):
      return self.advance(.binaryChallenge(Array(text.utf8), then: Self.decoding(next)), request, now: now)
    case .binaryChallenge(let token, let next):
      self.next = next
      return .respond(request.response(token: token))
    case .work(let queue, let body):
      self.waiting = request
      return .work(self.result.work(on: queue, body))
    case .verified(let user, let token, let lifetime):
      return self.act(self.machine.verified(Principal(user: user), credentialLifetime: lifetime, now: now), request, token: token, now: now)
    case .verifiedToken(let owner, let token, let lifetime):
      var principal = Principal(user: owner)
      principal.isTokenAuthenticated = true
      return self.act(self.machine.verified(principal, credentialLifetime: lifetime, now: now), request, token: token, now: now)
    case .rejected(let challenge, let error):
      self.rejection = "\(self.mechanism?.rawValue ?? "SASL"): \(error)"
      return self.advance(.challenge(challenge) { _ in .failed(error) }, request, now: now)
    case .failed(let error): return self.fail(self.machine.reject(.invalidCredentials), request, cause: error)
    }
  }

  private func fail(
    _ decision: AuthenticationMachine.Decision, _ request: LoginRequest?,
    cause: SASLError = SASLError("ApiVersions, SaslHandshake or SaslAuthenticate request out of order")
  ) -> Action {
    var failure = SASLFailure(kind: self.principal == nil ? .authentication : .reauthentication, reason: cause.description, delay: .zero)
    guard case .close(let rejection, let delay) = decision else { return .fail(failure) }
    failure.delay = delay
    failure.claimedUser = cause.claimedUser
    let mechanism = self.mechanism?.rawValue ?? "SASL"
    let user = Text.quoted(self.principal?.name ?? "")
    var enabled = self.server.settings.mechanisms
    var code: ErrorCode? = .saslAuthenticationFailed
    var message: String?
    switch rejection {
    case .unexpectedRequest: (failure.kind, code) = (.protocolViolation, .illegalSaslState)
    case .sessionExpired:
      (failure.kind, failure.reason, code) = (.sessionExpired, "the SASL session of user \(user) expired without re-authentication", nil)
    case .unsupportedMechanism:
      (failure.reason, code) = ("the SASL mechanism \(Text.quoted(request?.mechanismName ?? "")) is not enabled", .unsupportedSaslMechanism)
    case .mechanismChanged:
      (failure.reason, code) = ("user \(user) must re-authenticate with \(mechanism)", .unsupportedSaslMechanism)
      enabled = enabled.filter { $0 == self.mechanism }
    case .principalChanged: failure.reason = "user \(user) cannot re-authenticate as another user"
    case .invalidCredentials:
      (failure.reason, message) = ("\(mechanism): \(cause)", "Authentication failed: invalid credentials for SASL mechanism \(mechanism)")
      if cause.isRetriable { (failure.kind, code) = (.unavailable, nil) }
    }
    if let code, let request, request.canCarryError {
      failure.response = request.response(code, message: message ?? failure.reason, mechanisms: enabled)
    }
    failure.reason = self.takeRejection() ?? failure.reason
    return .fail(failure)
  }
}
