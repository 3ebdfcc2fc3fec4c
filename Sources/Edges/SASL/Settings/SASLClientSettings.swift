import AccessControl

/// How a client or a node logs in.
public struct SASLClientSettings: Sendable, Hashable {
  public enum Credentials: Sendable, Hashable {
    /// For GSSAPI.
    case kerberos(KerberosClientSettings)
    /// For PLAIN and SCRAM. The following cases are for OAUTHBEARER.
    case password(user: String, password: Secret)
    case token(Secret)
    /// The path of a file that is read at every login.
    case tokenFile(String)
    case clientCredentials(OAuthClientCredentials)
    case signedToken(TokenSigner)
  }

  /// Read for a node's own login too.
  enum Key: String, SettingKey {
    case tokenURL = "sasl.oauthbearer.token.endpoint.url"
    case clientID = "sasl.oauthbearer.client.credentials.client.id"
    case clientSecret = "sasl.oauthbearer.client.credentials.client.secret"
    case scope = "sasl.oauthbearer.scope"
    case headerURLEncode = "sasl.oauthbearer.header.urlencode"
  }

  /// Not broker keys: read only from a client's properties.
  enum ClientKey: String, SettingKey {
    case mechanism = "sasl.mechanism"
    case mechanisms = "sasl.mechanisms"
    case username = "sasl.username"
    case password = "sasl.password"
    case clientID = "sasl.oauthbearer.client.id"
    case clientSecret = "sasl.oauthbearer.client.secret"
    case extensions = "sasl.oauthbearer.extensions"
    case token = "sasl.oauthbearer.token"
    case httpsCALocation = "https.ca.location"
  }

  /// The keys that `init(lookup:jaasFile:)` reads.
  public static let keys: [String] = SASLServerSettings.keys + ClientKey.names + KerberosClientSettings.ClientKey.names

  public var mechanism: SASLMechanism
  public var credentials: Credentials
  /// SASL extensions for OAUTHBEARER (KIP-342).
  public var extensions: [String: String] = [:]
  /// The SCRAM user name and password are the ID and the HMAC of a delegation token.
  public var isDelegationToken: Bool = false

  public var user: String? { if case .password(let user, _) = self.credentials { user } else { nil } }

  /// For the message about a login that took too long.
  public var timeoutHint: String { self.mechanism == .gssapi ? "; check that the Kerberos KDC responds" : "" }

  /// What the mechanism needs, if the credentials are of another kind.
  var missingCredentials: String? {
    let isKerberos = if case .kerberos = self.credentials { true } else { false }
    if self.mechanism == .gssapi { return isKerberos ? nil : "a keytab or a ticket cache" }
    if self.mechanism == .oauthBearer { return isKerberos || self.user != nil ? "a token" : nil }
    return self.user == nil ? "a user name and a password" : nil
  }

  /// Blocks to load the Kerberos library and check the keytab, if the login needs them.
  public func checked() throws(SASLError) -> Self {
    if case .kerberos(let kerberos) = self.credentials { try kerberos.check() }
    return self
  }

  public init(mechanism: SASLMechanism, credentials: Credentials) { (self.mechanism, self.credentials) = (mechanism, credentials) }

  /// Reads the properties of a Java or librdkafka client.
  public init(lookup: (String) -> String?, jaasFile: JAASFile? = nil) throws(SASLError) {
    let values = try SettingValues(keys: Self.keys, lookup)
    let name = values[ClientKey.mechanism] ?? values[ClientKey.mechanisms]
    let mechanism = try SASLMechanism(configured: name, key: ClientKey.mechanism.rawValue)
    let key = SASLServerSettings.Key.jaasConfig
    let unset = "sasl.mechanism is not set, and its default is GSSAPI"
    let modules: [JAASModule]
    do {
      modules = try JAASModule.resolve(mechanism, property: values[key], key: key.rawValue, file: jaasFile, sections: ["KafkaClient"])
    } catch {
      throw name == nil ? SASLError("\(error) (\(unset))") : error
    }
    if mechanism == .gssapi {
      let hasKerberosKeys = values[KerberosClientSettings.Key.serviceName] ?? values[KerberosClientSettings.ClientKey.keytab] != nil
      guard name != nil || !modules.isEmpty || hasKerberosKeys else { throw SASLError("\(unset); set it to the listener's mechanism") }
      self.init(mechanism: mechanism, credentials: .kerberos(try KerberosClientSettings(values, module: modules.first)))
      return
    }
    // White space around a password is part of it.
    let password = lookup(ClientKey.password.rawValue)
    try self.init(mechanism, values, modules, password: password, place: "\(key), or sasl.username and sasl.password")
  }

  /// A node's own login to `listener` on other nodes. The lookups are those of `SASLServerSettings`.
  public init(
    listener: String, mechanism: SASLMechanism, lookup: (String) -> String?, mechanismLookup: (SASLMechanism, String) -> String?,
    jaasFile: JAASFile?
  ) throws(SASLError) {
    let values = try SettingValues { mechanismLookup(mechanism, $0) ?? lookup($0) }
    let property = mechanismLookup(mechanism, SASLServerSettings.Key.jaasConfig.rawValue)
    let modules = try mechanism.serverModules(listener: listener, property: property, file: jaasFile)
    if mechanism == .gssapi {
      self.init(mechanism: mechanism, credentials: .kerberos(try KerberosClientSettings(values, modules: modules, listener: listener)))
      return
    }
    try self.init(mechanism, values, modules, password: nil, place: mechanism.jaasKey(listener: listener))
    if self.isDelegationToken { throw SASLError("a node cannot log in with a delegation token (tokenauth=true)") }
  }

  private init(
    _ mechanism: SASLMechanism, _ values: SettingValues, _ modules: [JAASModule], password: String?, place: String
  ) throws(SASLError) {
    self.mechanism = mechanism
    guard mechanism == .oauthBearer else {
      let module = modules.first { $0["username"] != nil }
      self.isDelegationToken = module?["tokenauth"]?.lowercased() == "true"
      if self.isDelegationToken, mechanism.scram == nil { throw SASLError("tokenauth=true requires SCRAM-SHA-256 or SCRAM-SHA-512") }
      guard let user = values[ClientKey.username] ?? module?["username"], let password = password ?? module?["password"],
        !user.isEmpty, !password.isEmpty
      else { throw SASLError("a \(mechanism.rawValue) login requires a username and a password: set them in \(place)") }
      self.credentials = .password(user: user, password: Secret(password))
      return
    }
    self.credentials = try Self.tokenCredentials(values, modules.first)
    for (option, value) in modules.first?.options ?? [:] {
      if let name = Text.after("extension_", in: option.text) { self.extensions[name] = value.revealedText }
    }
    for entry in values.list(ClientKey.extensions) {
      let pair = Text.split(entry, at: "=", maxSplits: 1)
      guard pair.count == 2 else { throw SASLError("sasl.oauthbearer.extensions must be a list of name=value") }
      self.extensions[pair[0]] = pair[1]
    }
  }

  private static func tokenCredentials(_ values: SettingValues, _ module: JAASModule?) throws(SASLError) -> Credentials {
    if let token = values[ClientKey.token] { return .token(Secret(token)) }
    guard let endpoint = try values.endpoint(Key.tokenURL, module: module) else {
      throw SASLError("an OAUTHBEARER login requires sasl.oauthbearer.token.endpoint.url; unsigned tokens are not supported")
    }
    if case .file(let path) = endpoint.location { return .tokenFile(path) }
    func required(_ key: Key, or alias: ClientKey, option: String) throws(SASLError) -> String {
      guard let value = values[key] ?? values[alias] ?? module?[option], !value.isEmpty else {
        throw SASLError("sasl.oauthbearer.token.endpoint.url requires \(key), or \(option) in sasl.jaas.config")
      }
      return value
    }
    guard let encodesHeader = Bool(values[Key.headerURLEncode]?.lowercased() ?? "false") else {
      throw SASLError("sasl.oauthbearer.header.urlencode must be true or false")
    }
    return .clientCredentials(
      OAuthClientCredentials(
        endpoint: endpoint, clientID: try required(.clientID, or: .clientID, option: "clientId"),
        clientSecret: Secret(try required(.clientSecret, or: .clientSecret, option: "clientSecret")),
        scope: values[Key.scope] ?? module?["scope"], encodesHeader: encodesHeader, audience: module?["audience"]))
  }
}
