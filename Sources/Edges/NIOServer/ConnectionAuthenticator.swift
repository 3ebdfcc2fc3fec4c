import AccessControl
import Base
import Broker
import NIOCore
import SASL
import TLS

/// Stands between a connection of a secure listener and its front. It establishes the principal, applies the limits before login and
/// carries out the actions of the `SASLAuthenticator`. Confined to the connection's loop.
///
/// SASL responses use the slots of their requests, so a re-authentication keeps the order of responses.
final class ConnectionAuthenticator: ConnectionFront, @unchecked Sendable {
  /// The largest request before login. Only an OAUTHBEARER or GSSAPI token may be as large as `sasl.server.max.receive.size`.
  private static let requestByteCountMax: Int = 32 << 10

  private let security: ListenerCredentials
  private let sasl: SASLAuthenticator?
  private let loop: DataLoop
  private let report: @Sendable (ServerEvent) -> Void
  /// Gives up the connection's place among the unauthenticated ones.
  private var release: (() -> Void)?
  private var connection: Connection?
  private var front: (any ConnectionFront)?
  private var deadline: Scheduled<Void>?
  private var isHandshaking: Bool

  init(_ security: ListenerCredentials, loop: DataLoop, report: @escaping @Sendable (ServerEvent) -> Void, release: @escaping () -> Void) {
    (self.security, self.loop, self.report, self.release) = (security, loop, report, release)
    self.sasl = security.sasl.map { SASLAuthenticator(server: $0) }
    self.isHandshaking = security.tls != nil
  }

  func start(_ connection: Connection, front: any ConnectionFront, timeout: Duration) {
    (self.connection, self.front) = (connection, front)
    self.limitRequestSize()
    self.deadline = self.loop.eventLoop.scheduleTask(in: TimeAmount(timeout)) {
      self.reject("not authenticated within connection.authentication.timeout.ms=\(timeout.wholeMilliseconds)")
    }
  }

  /// Ends the limits on time and count. Does nothing the second time.
  func finish() {
    self.deadline.take()?.cancel()
    self.release.take()?()
  }

  func disconnected() {
    if let reason = self.sasl?.takeRejection(), let connection = self.connection {
      self.report(.authenticationFailed(connection.client, self.release == nil ? .reauthentication : .login, reason: reason))
    }
    self.finish()
    self.front?.disconnected()
    (self.connection, self.front) = (nil, nil)
  }

  func inputClosed() { self.front?.inputClosed() }

  /// Reports why a connection that has not authenticated is closed. Returns false if it has.
  func reportFailure(_ reason: String) -> Bool {
    guard self.release != nil, let connection = self.connection else { return false }
    let reason = self.sasl?.takeRejection() ?? reason
    self.report(.authenticationFailed(connection.client, self.isHandshaking ? .handshake : .login, reason: reason))
    return true
  }

  private func reject(_ reason: String) { self.connection?.abort(.limit(reason)) }

  func handshakeCompleted(on channel: any Channel) {
    do throws(TLSError) {
      if self.sasl == nil, let tls = self.security.tls { self.accept(try tls.principal(of: channel), .handshake) }
      self.isHandshaking = false
    } catch {
      self.reject(error.description)
    }
  }

  private func accept(_ principal: Principal, _ stage: AuthenticationStage) {
    guard let connection = self.connection else { return }
    self.finish()
    connection.authenticated(as: principal, mechanism: self.sasl?.mechanism)
    self.report(.authenticated(connection.client, stage))
  }

  private func limitRequestSize() {
    guard self.release != nil, let limit = self.security.sasl?.settings.receiveByteCountMax else { return }
    self.connection?.limitRequests(to: self.sasl?.mechanism?.hasLargeTokens == true ? limit : min(limit, Self.requestByteCountMax))
  }

  func handle(_ frame: ByteBuffer, slot: UInt64) {
    if self.isHandshaking { return self.reject("a request arrived before the TLS handshake was accepted") }
    let action = self.sasl?.handle(frame, now: self.loop.now) ?? .serve
    if case .serve = action { self.front?.handle(frame, slot: slot) } else { self.perform(action, slot: slot) }
  }

  private func perform(_ action: SASLAuthenticator.Action, slot: UInt64) {
    guard let connection = self.connection else { return }
    connection.allowEmptyFrames(self.sasl?.expectsRawToken == true)
    switch action {
    case .serve: self.reject("the SASL exchange ended without a response")
    case .respond(let response):
      self.limitRequestSize()
      connection.deliver(Answer(response), slot: slot)
    case .authenticated(let response, let principal, let isReauthentication):
      self.accept(principal, isReauthentication ? .reauthentication : .login)
      connection.deliver(response.readableBytes == 0 ? nil : Answer(response), slot: slot)
    case .work(let work):
      connection.holdRequests(true)
      work.start { self.loop.eventLoop.execute { self.resume(slot: slot) } }
    case .fail(let failure):
      connection.holdRequests(true)
      self.deadline.take()?.cancel()
      var client: ClientContext = connection.client
      if self.release != nil, let user = failure.claimedUser { client.principal = Principal(user: user) }
      self.report(.authenticationFailed(client, self.release == nil ? .reauthentication : .login, reason: failure.reason))
      self.loop.eventLoop.scheduleTask(in: TimeAmount(failure.delay)) {
        self.connection?.deliver(failure.response.map { Answer($0) }, slot: slot)
        self.connection?.close(reason: failure.reason)
      }
    }
  }

  private func resume(slot: UInt64) {
    guard let connection = self.connection, let sasl = self.sasl else { return }
    connection.holdRequests(false)
    self.perform(sasl.resume(now: self.loop.now), slot: slot)
  }
}
