import AccessControl

/// The keys, trust and protocol options of one listener or client. Creating it reads no file.
public struct TLSSettings: Sendable, Hashable {
  /// PEM, DER, PKCS12 or JKS. The format is recognised by content.
  public enum Source: Sendable, Hashable {
    case file(String)
    case inline(Secret)
  }

  public enum ClientAuth: String, Sendable { case none, requested, required }

  /// The private key, with its certificate chain unless `certificateChain` is set.
  public var keystore: Source?
  public var certificateChain: Source?
  /// A store or a directory of PEM files. Nil means the system's CAs.
  public var truststore: Source?
  public var keystorePassword: Secret?
  public var keyPassword: Secret?
  public var truststorePassword: Secret?
  public var clientAuth: ClientAuth = .none
  public var verifiesHostName: Bool = true
  /// If false, a client accepts any server certificate.
  public var verifiesServer: Bool = true
  public var principalMapping: PrincipalMappingRules = PrincipalMappingRules()
  var protocols: ProtocolOptions = ProtocolOptions()

  /// Every key that `init(lookup:)` reads.
  public static let keys: [String] = [
    "ssl.keystore.type", "ssl.keystore.location", "ssl.keystore.password", "ssl.keystore.key", "ssl.keystore.certificate.chain",
    "ssl.key.password", "ssl.truststore.type", "ssl.truststore.location", "ssl.truststore.password", "ssl.truststore.certificates",
    "ssl.client.auth", "ssl.protocol", "ssl.enabled.protocols", "ssl.cipher.suites", "ssl.endpoint.identification.algorithm",
    "ssl.principal.mapping.rules", "ssl.engine.factory.class", "ssl.ca.location", "ssl.certificate.location", "ssl.key.location",
    "ssl.ca.pem", "ssl.certificate.pem", "ssl.key.pem", "enable.ssl.certificate.verification", "ssl.crl.location",
  ]

  public init(caFile: String? = nil, certificateFile: String? = nil, keyFile: String? = nil, keyPassword: Secret? = nil) {
    self.truststore = caFile.map { .file($0) }
    self.certificateChain = certificateFile.map { .file($0) }
    self.keystore = keyFile.map { .file($0) }
    (self.keystorePassword, self.keyPassword) = (keyPassword, keyPassword)
  }

  /// Reads Kafka's and librdkafka's keys. `lookup` returns nil for a key that is not set.
  public init(lookup: (String) -> String?) throws(TLSError) {
    func text(_ key: String) -> String? { lookup(key).map { trimmed($0[...]) }.flatMap { $0.isEmpty ? nil : $0 } }
    func source(_ keys: String...) throws(TLSError) -> Source? {
      let found = keys.compactMap { key in text(key).map { (key: key, value: $0) } }
      guard let (key, value) = found.first else { return nil }
      guard found.count == 1 else { throw TLSError("\(key) and \(found[1].key) are both set: remove one") }
      guard key.hasSuffix(".location") else { return .inline(Secret(value)) }
      // Errors quote paths, so a key pasted here would be logged.
      guard !value.contains("-----BEGIN") else { throw TLSError("\(key) must be a file path, not PEM text") }
      return key == "ssl.ca.location" && value == "probe" ? nil : .file(value)
    }
    func choice(_ key: String, _ allowed: String...) throws(TLSError) -> String? {
      guard let value = text(key) else { return nil }
      if let match = allowed.first(where: { $0.lowercased() == value.lowercased() }) { return match }
      throw TLSError("\(key)=\(value) is not supported: use \(allowed.joined(separator: " or "))")
    }

    for key in ["ssl.keystore.type", "ssl.truststore.type"] { _ = try choice(key, "JKS", "PKCS12", "PEM") }
    _ = try choice("ssl.engine.factory.class", "org.apache.kafka.common.security.ssl.DefaultSslEngineFactory")
    guard text("ssl.crl.location") == nil else { throw TLSError("ssl.crl.location is not supported: revocation is not checked") }
    self.keystore = try source("ssl.keystore.location", "ssl.keystore.key", "ssl.key.location", "ssl.key.pem")
    self.certificateChain = try source("ssl.keystore.certificate.chain", "ssl.certificate.location", "ssl.certificate.pem")
    self.truststore = try source("ssl.truststore.location", "ssl.truststore.certificates", "ssl.ca.location", "ssl.ca.pem")
    self.keystorePassword = text("ssl.keystore.password").map { Secret($0) }
    self.keyPassword = text("ssl.key.password").map { Secret($0) }
    self.truststorePassword = text("ssl.truststore.password").map { Secret($0) }
    if self.truststore == nil, self.truststorePassword != nil {
      throw TLSError("ssl.truststore.password is set, but ssl.truststore.location is not")
    }
    self.clientAuth = try choice("ssl.client.auth", "none", "requested", "required").flatMap { ClientAuth(rawValue: $0) } ?? .none
    if lookup("ssl.endpoint.identification.algorithm") != nil {
      self.verifiesHostName = try choice("ssl.endpoint.identification.algorithm", "https", "none") == "https"
    }
    self.verifiesServer = try choice("enable.ssl.certificate.verification", "true", "false") != "false"
    if let rules = text("ssl.principal.mapping.rules") { self.principalMapping = try PrincipalMappingRules(rules) }
    self.protocols = try ProtocolOptions(versions: text("ssl.enabled.protocols"), cipherSuites: text("ssl.cipher.suites"))
    // In Java, ssl.enabled.protocols decides the versions.
    _ = try choice("ssl.protocol", "TLSv1.3", "TLSv1.2", "TLS", "SSL")
  }
}

func trimmed(_ text: Substring) -> String {
  var text = text.drop { $0.isWhitespace }
  while text.last?.isWhitespace == true { text.removeLast() }
  return String(text)
}
