import AccessControl
import Auditing
import Broker
import ConfigCore
import Console
import JSON
import KafkaClient
import Logging
import Metadata
import Model
import NIOServer
import SASL
import SchemaRegistry

/// Authenticates console users, and makes the authorization checks that the brokers cannot make for them.
final class ConsoleAccessControl: Sendable {
  private let broker: Broker
  private let clients: ConsoleClients
  private let anonymous: any ConsoleBackend
  private let access: ConsoleAccess
  private let authorizer: Authorizer?
  private let server: SASLServer?
  private let failureLog: RateLimitedLog
  private let log: Logger
  private let schemas: @Sendable (AclSubject) -> RegistryClient?

  init(
    _ broker: Broker, clients: ConsoleClients, anonymous: any ConsoleBackend, security: NodeSecurity, log: Logger,
    schemas: @escaping @Sendable (AclSubject) -> RegistryClient?
  ) {
    self.schemas = schemas
    let access = broker.config.console.access
    (self.broker, self.clients, self.anonymous, self.access) = (broker, clients, anonymous, access)
    (self.failureLog, self.log) = (security.failureLog, log)
    self.server = access.mode == .sasl ? security.credentials(of: access.listener.name)?.sasl : nil
    self.authorizer = broker.config.security.authorizer.map {
      Authorizer(superUsers: $0.superUsers, allowsEveryoneIfNoAclFound: $0.allowsEveryoneIfNoAclFound)
    }
  }

  /// Nil if the node does not authenticate, authorize or audit clients.
  var authentication: ConsoleAuthentication? { self.authentication(via: "console") }

  private func authentication(via: String) -> ConsoleAuthentication? {
    if self.access.mode == .anonymous, self.authorizer == nil, self.broker.audit == nil { return nil }
    let (config, mechanisms) = (self.broker.config, self.server?.settings.mechanisms ?? [])
    var methods: [ConsoleAuthentication.Method] = mechanisms.contains { $0 == .plain || $0.scram != nil } ? [.password] : []
    if mechanisms.contains(.oauthBearer) { methods.append(.token) }
    // Browsers share cookies between the ports of a host, so each node needs its own name.
    return ConsoleAuthentication(
      methods: methods, cookieName: "apus-\(self.broker.clusterID)-\(config.nodeID)", sessionTimeout: config.console.sessionTimeout,
      logIn: self.logIn(via: via), identify: self.identify)
  }

  /// The registry authorizes its users itself, so it accepts every certificate that the HTTP listener has verified.
  var registryAuthentication: ConsoleAuthentication? {
    var authentication: ConsoleAuthentication? = self.authentication(via: "registry")
    authentication?.identify = { principal throws(ConsoleRefusal) in
      guard self.access.mode == .anonymous || self.access.mode == .certificate && principal != .anonymous else {
        throw ConsoleRefusal(401, self.access.mode == .sasl ? "login required" : "a client certificate is required")
      }
      return User(principal: principal, login: nil, backend: self.anonymous, control: self)
    }
    return authentication
  }

  private func logIn(via: String) -> @Sendable (ConsoleCredential, String) async throws(ConsoleRefusal) -> any ConsoleUser {
    { credential, host throws(ConsoleRefusal) in try await self.logIn(credential, host: host, via: via) }
  }

  private func logIn(_ credential: ConsoleCredential, host: String, via: String) async throws(ConsoleRefusal) -> any ConsoleUser {
    func audit(_ principal: Principal?, _ result: AuditResult, _ details: [String] = []) {
      let client: AuditClient = AuditClient(principal: principal.map { "\($0)" }, address: host, via: via)
      self.broker.audit?.record(.logins, by: client, AuditEvent("Login", "listener", via, result: result, details: details))
    }
    guard let server = self.server else { throw ConsoleRefusal(401, "this console does not accept passwords or tokens") }
    do throws(ConsoleLogin.Failure) {
      let (login, principal) = try await ConsoleLogin.attempt(credential, on: server)
      audit(principal, .ok)
      self.log.info("console login", metadata: ["principal": "\(principal)", "peer": "\(host)"])
      return User(principal: principal, login: login, backend: self.clients.client(ClientSASL(login.client)), control: self)
    } catch {
      audit(error.claimedUser.map { Principal(user: $0) }, error.isTemporary ? .failed : .denied, [AuditEvent.loginFailure(error.reason)])
      if self.failureLog.admits(host: host, reason: "console login") {
        self.log.warning("console login failed", metadata: ["peer": "\(host)", "reason": "\(error.reason)", "via": "\(via)"])
      }
      throw error.refusal
    }
  }

  private func identify(_ principal: Principal) throws(ConsoleRefusal) -> any ConsoleUser {
    switch self.access.mode {
    case .sasl where self.server?.settings.mechanisms == [.gssapi]:
      throw ConsoleRefusal(401, "this cluster requires Kerberos. Run 'apus console --command-config FILE' with your own ticket")
    case .sasl: throw ConsoleRefusal(401, "login required")
    case .anonymous: return User(principal: .anonymous, login: nil, backend: self.anonymous, control: self)
    case .certificate:
      // The console does not have the user's private key. It uses the node's credentials, so the user must already have every right.
      guard principal != .anonymous, self.authorizer?.isSuperUser(principal) ?? true else {
        throw ConsoleRefusal(
          401,
          "this cluster requires client certificates. Run 'apus console --command-config FILE' with your own certificate. A super user "
            + "can also present one here, if http.ssl.enable=true and listener.name.http.ssl.client.auth=requested")
      }
      return User(principal: principal, login: nil, backend: self.clients.node, control: self)
    }
  }

  private func authorize(_ subject: AclSubject, denial: String, _ isAllowed: (Authorizer, AclIndex) -> Bool) throws(ConsoleRefusal) {
    guard let authorizer = self.authorizer, !authorizer.isSuperUser(subject.principal) else { return }
    guard let acls = self.broker.securityImage?.acls else { throw ConsoleRefusal(503, "this node has not loaded the ACLs yet") }
    if isAllowed(authorizer, acls) { return }
    if self.failureLog.admits(host: subject.host, reason: denial) {
      self.log.info(
        "console access denied", metadata: ["principal": "\(subject.principal)", "peer": "\(subject.host)", "reason": "\(denial)"])
    }
    throw ConsoleRefusal(403, "not authorized: \(denial)")
  }

  private struct User: ConsoleUser {
    let principal: Principal
    let login: ConsoleLogin?
    let backend: any ConsoleBackend
    let control: ConsoleAccessControl

    func verify() async throws(ConsoleRefusal) {
      do { _ = try await self.login?.run() } catch { throw error.refusal }
    }

    func answer(_ question: ConsoleQuestion, host: String) async throws(ConsoleRefusal) -> JSONValue {
      let broker: Broker = self.control.broker
      var status: Int = 200
      defer {
        broker.audit?.record(
          question, by: AclSubject(self.principal, host: host), status: status, includesReads: broker.config.audit.recordsTopicAccess)
      }
      do { return try await self.serve(question, host: host) } catch {
        status = error.status
        throw error
      }
    }

    private func serve(_ question: ConsoleQuestion, host: String) async throws(ConsoleRefusal) -> JSONValue {
      guard self.control.broker.config.cluster.isBroker || self.control.access.mode == .anonymous else {
        throw ConsoleRefusal(403, "this node is only a controller; open the console on a broker")
      }
      let subject = AclSubject(self.principal, host: host)
      let denial =
        "host ACLs restrict this user at \(host), and brokers would see the node's address; run 'apus console' on your own machine"
      try self.control.authorize(subject, denial: denial) { $0.allowsProxy(for: subject, in: $1) }
      return try await self.backend.answer(question, registry: self.control.schemas(subject))
    }

    func authorizeDiagnostics(host: String) throws(ConsoleRefusal) {
      let subject = AclSubject(self.principal, host: host)
      try self.control.authorize(subject, denial: "diagnostics need ALTER on the cluster") {
        $0.authorize(subject, .alter, .cluster, AclResourceType.clusterName, in: $1).isAllowed
      }
    }

    func releaseResources() { self.backend.releaseResources() }
  }
}
