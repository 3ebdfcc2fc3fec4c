import AccessControl
import Broker
import ConfigCore
import Environment
import KafkaClient
import Logging
import Model
import NIONetwork
import NIOServer
import SASL
import TLS

/// The keys and credentials of a node's listeners and outbound links. Loaded and checked before a port opens or data is written.
final class NodeSecurity: Sendable {
  let httpTLS: TLSContext?
  let certificates: CertificateReloader
  let admin: SecurityAdminSetup
  /// What this node authenticates as on controller listeners.
  let nodePrincipals: [Principal]
  /// Must be given the broker before a listener accepts connections.
  let users: StoredUsers
  let failureLog: RateLimitedLog
  private let listeners: [String: ListenerCredentials]
  private let interBrokerName: String
  private let interBroker: LinkSecurity?
  private let controller: LinkSecurity?

  /// Blocks.
  init(_ node: NodeConfig, log: Logger) throws(StartError) {
    let (config, cluster) = (node.broker.security, node.broker.cluster)
    self.failureLog = RateLimitedLog(log)
    self.users = StoredUsers(tokenKey: config.delegationTokens.secretKey)
    var loader = SecurityLoader((node.settings, node.broker), users: self.users, log: log, failureLog: self.failureLog)
    loader.selectKerberosConfiguration()
    var listeners: [String: ListenerCredentials] = [:]
    for listener in config.listeners { listeners[listener.name] = try loader.credentials(of: listener) }
    self.listeners = listeners
    self.httpTLS = try config.http.flatMap { http throws(StartError) in try loader.tls(http, role: .server) }
    self.interBrokerName = config.interBroker.listener.name
    self.interBroker = try loader.link(to: config.interBroker, isRequired: cluster.isBroker && !cluster.isAlone)
    self.controller = try config.controller.flatMap { peer throws(StartError) in
      try loader.link(to: peer, isRequired: !peer.isOptional)
    }
    self.admin = SecurityAdminSetup(
      keyDeriver: ScramKeys(), initialUsers: cluster.isController ? try loader.initialUsers() : [], decoyKey: Scram.randomSecret(),
      tokenSigner: self.users.tokenKey)
    self.nodePrincipals = loader.nodePrincipals
    self.certificates = CertificateReloader(loader.contexts, interval: config.reloadInterval, settings: node.settings, log: log)
    for warning in self.warnings(node.broker) { log.warning("\(warning)") }
  }

  func credentials(of listener: String) -> ListenerCredentials? { self.listeners[listener] }

  /// Nil for a plaintext listener.
  func link(to target: TargetListener) -> LinkSecurity? {
    if case .remote(let login) = target { return login.security as? LinkSecurity }
    guard case .broker(let name, let code) = target else { return self.controller }
    if name == self.interBrokerName, let link = self.interBroker, link.unusableReason == nil { return link }
    guard let wanted = SecurityProtocol(rawValue: code), wanted != .plaintext else { return nil }
    // Kafka's controllers never connect to brokers, so a migrated one has only its controller credentials.
    if var link = self.controller, (link.tls != nil) == wanted.usesTLS, link.sasl != nil || !wanted.usesSASL {
      if !wanted.usesSASL { link.sasl = nil }
      return link
    }
    var link = LinkSecurity(tls: nil, sasl: nil, log: self.failureLog)
    link.unusableReason = "this node has no credentials for the \(wanted.name) listener \(name): give it the brokers' inter-broker settings"
    return link
  }

  /// Gives a client the node's own credentials for the inter-broker listener, or with nil for the controller listener.
  func secure(_ client: inout ClientConfiguration, listener: String?) {
    let link = listener == nil ? self.controller : listener == self.interBrokerName ? self.interBroker : nil
    client.tls = link?.tls.map { ClientTLS($0) }
    client.sasl = link?.sasl.map { ClientSASL($0) }
  }

  private func warnings(_ config: BrokerConfig) -> [String] {
    let (security, cluster) = (config.security, config.cluster)
    guard security.isEnabled, cluster.isController else { return [] }
    var warnings: [String] = []
    if !cluster.isBroker, self.controller != nil, self.interBroker == nil || self.interBroker?.unusableReason != nil {
      warnings.append(
        "This controller has no credentials for inter.broker.listener.name. It connects to secured brokers with its controller "
          + "credentials; if they reject those, elections that compare the replicas' logs cannot finish")
    }
    let admitsAnonymous = security.authorizer.map { $0.allowsEveryoneIfNoAclFound || $0.superUsers.contains(.anonymous) } ?? true
    for listener in cluster.controllerListeners where listener.securityProtocol == .ssl && admitsAnonymous {
      guard self.listeners[listener.name]?.tls?.settings.clientAuth != .required else { continue }
      warnings.append(
        "Controller listener \(listener.name) does not authenticate: anyone who reaches it can read SCRAM credentials and act as any "
          + "user. Set ssl.client.auth=required or use SASL")
    }
    for listener in security.listeners where security.authorizer == nil && listener.value(Keys.access.superUsers) == nil {
      guard listener.securityProtocol != .plaintext, cluster.controllerListenerNames.contains(listener.name) else { continue }
      warnings.append("Every user of controller listener \(listener.name) can read SCRAM credentials: list the nodes in super.users")
    }
    if let authorizer = security.authorizer, cluster.namesOtherControllers {
      for principal in self.controller == nil ? [.anonymous] : self.nodePrincipals where !authorizer.superUsers.contains(principal) {
        warnings.append("This node connects to controllers as \(principal), which is not in super.users: the quorum cannot form")
      }
    }
    return warnings
  }
}
