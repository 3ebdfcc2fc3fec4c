import AccessControl

/// The SASL settings of one listener.
public struct SASLServerSettings: Sendable, Hashable {
  /// Every key that a listener or a node's own login reads.
  public static let keys: [String] =
    [
      "sasl.enabled.mechanisms", "sasl.jaas.config", "sasl.server.max.receive.size", "connection.failed.authentication.delay.ms",
      "connections.max.reauth.ms", "sasl.server.callback.handler.class", "sasl.login.callback.handler.class",
      "sasl.client.callback.handler.class", "sasl.login.class", "sasl.login.connect.timeout.ms", "sasl.login.read.timeout.ms",
    ]
    + [
      "jwks.endpoint.url", "jwks.endpoint.refresh.ms", "jwks.endpoint.retry.backoff.ms", "jwks.endpoint.retry.backoff.max.ms",
      "clock.skew.seconds", "expected.audience", "expected.issuer", "sub.claim.name", "token.endpoint.url", "client.credentials.client.id",
      "client.credentials.client.secret", "scope", "header.urlencode", "jwt.validator.class", "jwt.retriever.class",
    ].map { "sasl.oauthbearer." + $0 }

  /// The largest frame before login.
  public var receiveByteCountMax: Int
  /// Settings that are ignored or unsafe. The node logs them at startup.
  public var warnings: [String] = []
  var policy: AuthenticationPolicy
  /// The `user_NAME` options of PlainLoginModule.
  var plainUsers: [ExactName: Secret] = [:]
  package var oauth: OAuthSettings?

  public var mechanisms: [SASLMechanism] { self.policy.mechanisms }

  /// - Parameters:
  ///   - lookup: returns a key's value with the listener's prefix, or else without a prefix.
  ///   - mechanismLookup: returns a key's value only with the prefix of the listener and the mechanism.
  public init(
    listener: String, lookup: (String) -> String?, mechanismLookup: (SASLMechanism, String) -> String?, jaasFile: JAASFile?
  ) throws(SASLError) {
    let common = try SettingValues(lookup)
    self.receiveByteCountMax = try common.integer("sasl.server.max.receive.size", default: 524_288, atLeast: 1)
    let delay = try common.integer("connection.failed.authentication.delay.ms", default: 100)
    self.policy = AuthenticationPolicy(mechanisms: [], failureDelay: .milliseconds(delay))
    let names = common.list("sasl.enabled.mechanisms")
    for name in names.isEmpty ? [""] : names {
      let mechanism = try SASLMechanism(configured: name, key: "sasl.enabled.mechanisms")
      if self.mechanisms.contains(mechanism) { continue }
      self.policy.mechanisms.append(mechanism)
      let values = try SettingValues { mechanismLookup(mechanism, $0) ?? lookup($0) }
      let lifetime = try values.integer("connections.max.reauth.ms", default: 0)
      if lifetime > 0 { self.policy.sessionLifetimesMax[mechanism] = .milliseconds(lifetime) }
      if (1..<2_000).contains(lifetime) {
        self.warnings.append("connections.max.reauth.ms=\(lifetime) is too short: \(name) clients can re-authenticate only once a second")
      }
      let property = mechanismLookup(mechanism, "sasl.jaas.config")
      if property == nil, common["sasl.jaas.config"] != nil {
        self.warnings.append("sasl.jaas.config is ignored without a mechanism prefix; set \(mechanism.jaasKey(listener: listener))")
      }
      let found = try mechanism.serverModules(listener: listener, property: property, file: jaasFile)
      // Without its list of users, the listener would admit every SCRAM user instead.
      if mechanism == .plain, found.isEmpty, jaasFile != nil || common["sasl.jaas.config"] != nil {
        let cause = jaasFile == nil ? "sasl.jaas.config has no mechanism prefix" : "the JAAS file has no KafkaServer section"
        throw SASLError("PLAIN has no login module, because \(cause); set \(mechanism.jaasKey(listener: listener))")
      }
      let modules = found.filter { $0.mechanisms.contains(mechanism) }
      if mechanism == .oauthBearer { self.oauth = try OAuthSettings(values, module: modules.first) }
      for module in modules.reversed() where mechanism == .plain {
        for (option, password) in module.options {
          if let user = Text.after("user_", in: option.text) { self.plainUsers[ExactName(user)] = password }
        }
      }
    }
    if case .http(_, _, _, usesTLS: false) = self.oauth?.jwks.location {
      self.warnings.append("sasl.oauthbearer.jwks.endpoint.url uses http: anyone who can alter that traffic can forge tokens")
    }
  }
}
