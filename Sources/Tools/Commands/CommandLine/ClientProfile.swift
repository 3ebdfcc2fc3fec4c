import AccessControl
import CommandSupport
import ConfigCore
import KafkaClient
import ObjectStores
import SASL
import TLS

/// Where a command connects and as whom, merged from the flags, a properties file, the environment and a context.
struct ClientProfile {
  let address: String
  let file: ClientProperties
  /// The sources that override the file, in order of precedence.
  private let sources: [SecuritySettings]
  /// The sources below the file. They can only supply a password that it lacks.
  private let fallbacks: [SecuritySettings]
  private let environment: [String: String]

  /// A context's credentials are used only with its address, or if `context` names it.
  ///
  /// - Parameter properties: the contents of the file that `flags` names, if it has been read already.
  init(
    bootstrap: String?, context: String?, flags: SecuritySettings, environment: [String: String], properties: ClientProperties? = nil
  ) throws(CommandFailure) {
    var sources = [flags, SecurityKey.settings(in: environment)]
    var address = bootstrap
    var file = properties
    func addContext(_ name: String?, at index: Int) throws(CommandFailure) {
      let contexts = try ClientContexts(file: ClientContexts.path(environment))
      let own = try contexts.bootstrap(of: name)
      address = address ?? own
      if let name = name ?? contexts.current, let settings = contexts.security[name] { sources.insert(settings, at: index) }
    }
    // The file is read once, because it may be a pipe.
    func readFile() throws(CommandFailure) {
      guard file == nil, let path = sources.lazy.compactMap({ $0[.commandConfig] }).first else { return }
      file = try ClientProperties(file: path, environment: environment)
    }
    if let context { try addContext(context, at: 1) }
    try readFile()
    if flags[.commandConfig] != nil { address = address ?? file?.bootstrap }
    address = address ?? environment["APUS_BOOTSTRAP"]
    if address == nil, let name = environment["APUS_CONTEXT"], !name.isEmpty { try addContext(name, at: 2) }
    address = address ?? file?.bootstrap
    if address == nil { try addContext(nil, at: 2) }
    try readFile()
    let end = sources.firstIndex { $0[.commandConfig] != nil }.map { $0 + 1 } ?? sources.count
    (self.sources, self.fallbacks) = (Array(sources[..<end]), Array(sources[end...]))
    (self.address, self.file, self.environment) = (address ?? "127.0.0.1:9092", file ?? ClientProperties(), environment)
  }

  private subscript(key: SecurityKey) -> String? { self.sources.lazy.compactMap { $0[key] }.first }

  /// From the environment or a context.
  var registryURL: String? { (self.sources + self.fallbacks).lazy.compactMap { $0[.schemaRegistry] }.first }

  func tlsSettings() throws -> TLSSettings? {
    let flag = self[.tls]?.lowercased() ?? "false"
    guard ["true", "1", "false", "0"].contains(flag) else { throw CommandFailure("APUS_TLS must be true or false") }
    let isMSK: Bool = !self.file.usesSASL && self[.mechanism]?.uppercased() == MSKProperties.mechanism
    guard self.file.usesTLS || isMSK || flag == "true" || flag == "1" || (self[.tlsCA] ?? self[.tlsCert] ?? self[.tlsKey]) != nil else {
      return nil
    }
    var settings = try TLSSettings(lookup: { self.file.values[$0] })
    if let path = self[.tlsCA] { (settings.truststore, settings.truststorePassword) = (.file(path), nil) }
    if let key = self[.tlsKey] ?? self[.tlsCert] {
      (settings.keystore, settings.certificateChain) = (.file(key), self[.tlsCert].flatMap { $0 == key ? nil : .file($0) })
      (settings.keystorePassword, settings.keyPassword) = (nil, nil)
    }
    if settings.keystorePassword == nil, settings.keyPassword == nil {
      let password = (self.sources + self.fallbacks).lazy.compactMap { $0[.tlsKeyPassword] }.first.map { Secret($0) }
      (settings.keystorePassword, settings.keyPassword) = (password, password)
    }
    return settings
  }

  func saslSettings(prompt: (String) -> Secret? = SecretInput.prompt) throws -> SASLClientSettings? {
    let identity = self.sources.first { $0[.username] != nil || $0[.tokenFile] != nil }
    if let path = identity?[.tokenFile] {
      guard identity?[.username] == nil, identity?[.mechanism]?.uppercased() ?? "OAUTHBEARER" == "OAUTHBEARER" else {
        throw CommandFailure("a token file cannot be combined with a user name, or with a mechanism other than OAUTHBEARER")
      }
      return SASLClientSettings(mechanism: .oauthBearer, credentials: .tokenFile(path))
    }
    var values = self.file.usesSASL ? self.file.values : [:]
    if let mechanism = self[.mechanism] { (values["sasl.mechanism"], values["sasl.mechanisms"]) = (mechanism, nil) }
    if let login = try MSKLogin.settings(lookup: { values[$0] }, environment: self.environment) {
      if self.sources[0][.username] == nil { return login }
      throw CommandFailure("MSK's IAM login takes no --username: it uses your AWS credentials")
    }
    let isKerberos = (values["sasl.mechanism"] ?? values["sasl.mechanisms"])?.uppercased() == "GSSAPI"
    let stored = Result {
      let path = values["sasl.jaas.config"] == nil ? self.environment["KAFKA_OPTS"].flatMap { JAASFile.path(inJavaOptions: $0) } : nil
      let file = self.file.usesSASL || isKerberos ? try path.map { try JAASFile(path: $0) } : nil
      return self.file.usesSASL || isKerberos ? try SASLClientSettings(lookup: { values[$0] }, jaasFile: file) : nil
    }
    if isKerberos {
      if self.sources[0][.username] == nil { return try stored.get() }
      throw CommandFailure("GSSAPI takes no --username: run kinit, or name a keytab in --command-config")
    }
    guard let user = identity?[.username] ?? (try? stored.get())?.user ?? values["sasl.username"], !user.isEmpty else {
      if !self.file.usesSASL, self.sources[0][.mechanism] != nil || self.sources[0][.passwordFile] != nil {
        throw CommandFailure("a SASL login needs --username or --token-file")
      }
      return try stored.get()
    }
    let name = values["sasl.mechanism"] ?? values["sasl.mechanisms"] ?? ScramMechanism.sha512.name
    let mechanism = try AccessControl.SASLMechanism(configured: name, key: "sasl.mechanism")
    if mechanism == .oauthBearer {
      if identity == nil { return try stored.get() }
      throw CommandFailure("OAUTHBEARER needs --token-file, not a user name; or choose another --sasl-mechanism")
    }
    var own: SecuritySettings = [:]
    (own[.username], own[.password]) = (values["sasl.username"], values["sasl.password"])
    if case .password(let name, let password)? = (try? stored.get())?.credentials {
      own = [.username: name, .password: password.revealedText]
    }
    let label = TerminalText.escaped(user)
    let password = try Self.password(of: user, in: self.sources + [own] + self.fallbacks) ?? prompt("Password for \(label): ")
    guard let password, !password.isEmpty else {
      throw CommandFailure("no password for user \(label): use --password-file, set APUS_PASSWORD, or run in a terminal")
    }
    var settings = SASLClientSettings(mechanism: mechanism, credentials: .password(user: user, password: password))
    if let file = try? stored.get(), file.user == user { settings.isDelegationToken = file.isDelegationToken }
    return settings
  }

  /// Skips passwords that are stored with another user's name.
  private static func password(of user: String, in sources: [SecuritySettings]) throws(CommandFailure) -> Secret? {
    for source in sources where ExactName(source[.username] ?? user) == ExactName(user) {
      if let path = source[.passwordFile] { return try SecretInput.read(file: path) }
      if let password = source[.password] { return Secret(password) }
    }
    return nil
  }

  /// Reads the key stores and the password.
  func configuration() throws -> ClientConfiguration {
    let clientID = self.file.values["client.id"] ?? "apus-cli"
    guard clientID.utf8.count <= Int16.max else { throw CommandFailure("client.id is longer than \(Int16.max) bytes") }
    let servers: BootstrapServers = try BootstrapServers(self.address)
    var configuration = ClientConfiguration(bootstrap: servers.addresses, clientID: clientID)
    try configuration.setRack(self.file.values["client.rack"])
    configuration.tls = try self.tlsSettings().map { ClientTLS(try TLSContext($0, role: .client)) }
    if servers.namesTLS, configuration.tls == nil {
      throw CommandFailure("'\(self.address)' names a TLS listener, but TLS is off; pass --tls, or set security.protocol")
    }
    let sasl = try self.saslSettings()
    if sasl?.mechanism == .gssapi, let path = JavaOptions.property("java.security.krb5.conf", in: self.environment["KAFKA_OPTS"] ?? "") {
      KerberosEnvironment.useConfiguration(at: path)
    }
    configuration.sasl = try sasl.map { ClientSASL(try $0.checked()) }
    return configuration
  }
}

extension ClientConfiguration {
  /// Without a name, the rack stays as it is.
  mutating func setRack(_ text: String?) throws(CommandFailure) {
    guard let name = text.map({ trimmed($0) }), !name.isEmpty else { return }
    guard name.utf8.count <= Int16.max else { throw CommandFailure("the rack is longer than \(Int16.max) bytes") }
    self.rack = name
  }
}
