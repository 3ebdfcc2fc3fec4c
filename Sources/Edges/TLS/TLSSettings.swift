import AccessControl

/// The keys, trust and protocol options of one listener or client. Creating it reads no file.
public struct TLSSettings: Sendable, Hashable {
  /// PEM, DER, PKCS12 or JKS. The format is recognised by content.
  public enum Source: Sendable, Hashable {
    case file(String)
    case inline(Secret)
  }

  public enum ClientAuth: String, Sendable { case none, requested, required }

  /// Clients use this module, so it cannot import the broker's `Keys`. `SecurityKeyTests` checks these names against them.
  package enum Key: String, CaseIterable, CustomStringConvertible {
    case keystoreType = "ssl.keystore.type"
    case keystoreLocation = "ssl.keystore.location"
    case keystorePassword = "ssl.keystore.password"
    case keystoreKey = "ssl.keystore.key"
    case keystoreCertificateChain = "ssl.keystore.certificate.chain"
    case keyPassword = "ssl.key.password"
    case truststoreType = "ssl.truststore.type"
    case truststoreLocation = "ssl.truststore.location"
    case truststorePassword = "ssl.truststore.password"
    case truststoreCertificates = "ssl.truststore.certificates"
    case clientAuth = "ssl.client.auth"
    case protocolVersion = "ssl.protocol"
    case enabledProtocols = "ssl.enabled.protocols"
    case cipherSuites = "ssl.cipher.suites"
    case endpointIdentificationAlgorithm = "ssl.endpoint.identification.algorithm"
    case principalMappingRules = "ssl.principal.mapping.rules"
    case engineFactoryClass = "ssl.engine.factory.class"
    case caLocation = "ssl.ca.location"
    case certificateLocation = "ssl.certificate.location"
    case keyLocation = "ssl.key.location"
    // Only librdkafka has these.
    case caPEM = "ssl.ca.pem"
    case certificatePEM = "ssl.certificate.pem"
    case keyPEM = "ssl.key.pem"
    case certificateVerification = "enable.ssl.certificate.verification"
    case crlLocation = "ssl.crl.location"

    package var description: String { self.rawValue }
  }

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
  public static let keys: [String] = Key.allCases.map { $0.rawValue }

  public init(caFile: String? = nil, certificateFile: String? = nil, keyFile: String? = nil, keyPassword: Secret? = nil) {
    self.truststore = caFile.map { .file($0) }
    self.certificateChain = certificateFile.map { .file($0) }
    self.keystore = keyFile.map { .file($0) }
    (self.keystorePassword, self.keyPassword) = (keyPassword, keyPassword)
  }

  /// Reads Kafka's and librdkafka's keys. `lookup` returns nil for a key that is not set.
  public init(lookup: (String) -> String?) throws(TLSError) {
    func text(_ key: Key) -> String? { lookup(key.rawValue).map { trimmed($0[...]) }.flatMap { $0.isEmpty ? nil : $0 } }
    func source(_ keys: Key...) throws(TLSError) -> Source? {
      let found = keys.compactMap { key in text(key).map { (key: key, value: $0) } }
      guard let (key, value) = found.first else { return nil }
      guard found.count == 1 else { throw TLSError("\(key) and \(found[1].key) are both set: remove one") }
      guard key.rawValue.hasSuffix(".location") else { return .inline(Secret(value)) }
      // Errors quote paths, so a key pasted here would be logged.
      guard !value.contains("-----BEGIN") else { throw TLSError("\(key) must be a file path, not PEM text") }
      return key == .caLocation && value == "probe" ? nil : .file(value)
    }
    func choice(_ key: Key, _ allowed: String...) throws(TLSError) -> String? {
      guard let value = text(key) else { return nil }
      if let match = allowed.first(where: { $0.lowercased() == value.lowercased() }) { return match }
      throw TLSError("\(key)=\(value) is not supported: use \(allowed.joined(separator: " or "))")
    }

    for key in [Key.keystoreType, .truststoreType] { _ = try choice(key, "JKS", "PKCS12", "PEM") }
    _ = try choice(.engineFactoryClass, "org.apache.kafka.common.security.ssl.DefaultSslEngineFactory")
    guard text(.crlLocation) == nil else { throw TLSError("ssl.crl.location is not supported: revocation is not checked") }
    self.keystore = try source(.keystoreLocation, .keystoreKey, .keyLocation, .keyPEM)
    self.certificateChain = try source(.keystoreCertificateChain, .certificateLocation, .certificatePEM)
    self.truststore = try source(.truststoreLocation, .truststoreCertificates, .caLocation, .caPEM)
    self.keystorePassword = text(.keystorePassword).map { Secret($0) }
    self.keyPassword = text(.keyPassword).map { Secret($0) }
    self.truststorePassword = text(.truststorePassword).map { Secret($0) }
    if self.truststore == nil, self.truststorePassword != nil {
      throw TLSError("ssl.truststore.password is set, but ssl.truststore.location is not")
    }
    self.clientAuth = try choice(.clientAuth, "none", "requested", "required").flatMap { ClientAuth(rawValue: $0) } ?? .none
    if lookup(Key.endpointIdentificationAlgorithm.rawValue) != nil {
      self.verifiesHostName = try choice(.endpointIdentificationAlgorithm, "https", "none") == "https"
    }
    self.verifiesServer = try choice(.certificateVerification, "true", "false") != "false"
    if let rules = text(.principalMappingRules) { self.principalMapping = try PrincipalMappingRules(rules) }
    self.protocols = try ProtocolOptions(versions: text(.enabledProtocols), cipherSuites: text(.cipherSuites))
    // In Java, ssl.enabled.protocols decides the versions.
    _ = try choice(.protocolVersion, "TLSv1.3", "TLSv1.2", "TLS", "SSL")
  }
}

func trimmed(_ text: Substring) -> String {
  var text = text.drop { $0.isWhitespace }
  while text.last?.isWhitespace == true { text.removeLast() }
  return String(text)
}
