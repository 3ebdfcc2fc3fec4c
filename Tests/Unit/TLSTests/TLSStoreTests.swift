import AccessControl
import Base
import FoundationEssentials
import Testing

@testable import TLS

@Suite struct TLSStoreTests {
  @Test func trustSubjectsAndExpiryEqualJavas() throws {
    let expected = try StoreFixtures.text("java.txt").split(separator: "\n").map { String($0) }
    var found: [String] = []
    for file in Set(expected.map { String($0.prefix { $0 != "|" }) }) {
      let store = try KeyStore.parse(StoreFixtures.bytes(file), password: Secret("changeit"), passwordKey: "")
      found += try TrustAnchors(store).certificates.map { "\(file)|\($0.subject)|\($0.notAfter)" }
    }
    #expect(expected.count == 13)
    #expect(found.sorted() == expected.sorted())
  }

  @Test(arguments: ["ec.key", "ec-sec1.key", "ec-sec1-aes.key", "ec-aes.key", "ec-3des.key"], ["\n", "\r\n", " ", "", "\\n", "\n\n"])
  func inlinePEMNeedsNoLineBreaks(key: String, lineEnd: String) throws {
    func inline(_ name: String) throws -> String { try "\u{FEFF}" + StoreFixtures.text(name).replacing("\n", with: lineEnd) }
    let values = try ["keystore.key": inline(key), "keystore.certificate.chain": inline("ec.crt"), "key.password": "changeit"]
    #expect(try StoreFixtures.context(values).principal == Principal(user: "CN=ec"))
  }

  @Test func theChainMayBeInAnyOrder() throws {
    var settings = TLSSettings()
    settings.keystore = .inline(Secret(try ["root.crt", "rsa.crt", "ec.key", "ec.crt"].map(StoreFixtures.text).joined()))
    #expect(try Identity.load(settings, StoreContents(settings))?.chain.map { $0.subject } == ["CN=ec", "CN=issuer", "CN=root"])
  }

  @Test(arguments: ["keytool.p12", "keytool.jks"]) func theKeyPasswordAlsoOpensAKeystore(file: String) throws {
    let settings = TLSSettings(keyFile: StoreFixtures.path(file), keyPassword: Secret("changeit"))
    #expect(try TLSContext(settings, role: .client).principal == Principal(user: "CN=ec"))
  }

  @Test(arguments: ["ec.key", "ec-sec1.key", "ec-aes.key", "ec-3des.key", "rsa.key", "rsa-pkcs1.key"])
  func keysAndCertificatesMayBeDER(key: String) throws {
    func der(_ file: String) throws -> TLSSettings.Source {
      let lines = try StoreFixtures.text(file).split(separator: "\n").dropFirst().prefix { !$0.hasPrefix("-") }
      return .inline(Secret(bytes: Array(try #require(Data(base64Encoded: lines.joined())))))
    }
    let name = key.prefix { $0.isLetter }
    var settings = TLSSettings(keyPassword: Secret("changeit"))
    (settings.keystore, settings.certificateChain, settings.truststore) = try (der(key), der("\(name).crt"), der("root.crt"))
    let stores = try LoadedStores(settings, role: .server, contents: StoreContents(settings))
    #expect(stores.identity?.chain.map { $0.subject } == ["CN=\(name)"])
    #expect(stores.trust?.certificates.map { $0.subject } == ["CN=root"])
  }

  @Test(arguments: [
    ("rsa.key ec.key ec.crt rsa.crt", "CN=rsa"), ("rsa.key ec.key ec.crt", "CN=ec"), ("ec-aes.key rsa.key ec.crt rsa.crt", "CN=rsa"),
  ])
  func theFirstUsableKeyIsPresented(files: String, subject: String) throws {
    let text = try files.split(separator: " ").map { try StoreFixtures.text(String($0)) }.joined()
    #expect(try StoreFixtures.context(["keystore.key": text]).principal == Principal(user: subject))
  }

  private static let badInputs: [([String: String], String)] = [
    (["keystore.location": "keytool.p12"], "a password is required: set ssl.keystore.password"),
    (["keystore.location": "key-password.jks", "keystore.password": "changeit"], "wrong password for the private key"),
    (["keystore.location": "trust-legacy.p12", "keystore.password": "changeit"], "no private key"),
    (["keystore.location": "java.txt"], "not PEM, PKCS12 or JKS"),
    (["keystore.location": "."], "not a regular file"),
    (["keystore.location": "ec.key"], "has no certificate"),
    (["keystore.location": "ec.key", "keystore.key": "x"], "both set"),
    (["keystore.key": "-----BEGIN PRIVATE KEY-----AAAA"], "no END line"),
    (["key.location": "ec-aes.key"], "is encrypted: set ssl.key.password"),
    (["key.location": "ec-aes.key", "key.password": "ü"], "wrong password"),
    (["key.location": "ec-3des.key", "key.password": "ü"], "ASCII passwords only"),
    (["key.location": "ec-sec1-aes.key", "key.password": "x"], "wrong password"),
    (["truststore.location": "ec.key"], "no trusted certificate"),
    (["truststore.location": "trust-legacy.p12"], "a password is required"),
    (["truststore.location": "keytool-legacy.p12", "truststore.password": "changeit"], "cannot be a truststore"),
    (["truststore.password": "x"], "ssl.truststore.location is not"),
    (["keystore.type": "PKCS11"], "PKCS11 is not supported"),
    (["client.auth": "yes"], "ssl.client.auth=yes"),
    (["enabled.protocols": "TLSv1.1"], "use TLSv1.2"),
    (["cipher.suites": "TLS_NULL"], "no supported suite"),
    (["endpoint.identification.algorithm": "htps"], "use https or none"),
    (["principal.mapping.rules": "RULE:(/x/"], "invalid pattern"),
    (["principal.mapping.rules": "RULE:a/b"], "expected DEFAULT or RULE"),
  ]

  @Test(arguments: Self.badInputs) func badInputNamesItsCause(values: [String: String], cause: String) {
    let error = #expect(throws: TLSError.self) { try StoreFixtures.context(values) }
    #expect("\(error as Any)".contains(cause))
  }

  @Test func keysListsWhatIsRead() throws {
    var read: Set<String> = []
    let settings = try TLSSettings { key in
      read.insert(key)
      return nil
    }
    #expect(read == Set(TLSSettings.keys) && settings == TLSSettings())
  }

  @Test func hostNames() throws {
    let certificate = try #require(try PEM.parse(StoreFixtures.bytes("ec.crt"))?.certificates.first)
    for host in ["localhost", "LocalHost.", "a_1.example.com", "127.0.0.1", "0:0::1"] {
      #expect(certificate.matches(host: host), "\(host)")
    }
    for host in ["", "ec", "example.com", ".example.com", "a.b.example.com", "localhost.org", "127.0.0.2"] {
      #expect(!certificate.matches(host: host), "\(host)")
    }
    #expect(try PEM.parse(StoreFixtures.bytes("root.crt"))?.certificates.first?.matches(host: "root") == true)
  }

  /// A JKS file has a checksum, so with its password no mutation may be accepted. No format may trap.
  @Test(arguments: ["combined.jks", "one-round.p12", "unencrypted.p12", "trust-legacy-empty-password.p12", "ec.crt", "ec-sec1-aes.key"])
  func mutationsNeverTrap(file: String) throws {
    let original = try StoreFixtures.bytes(file)
    let count = ProcessInfo.processInfo.environment["TLS_MUTATIONS"].flatMap { Int($0) } ?? 100
    var random = SeededGenerator(seed: 41)
    var rejectedCount = 0
    for _ in 0..<count {
      var bytes = original
      let position = Int.random(in: bytes.indices, using: &random)
      switch Int.random(in: 0..<8, using: &random) {
      case 0: bytes.removeSubrange(position...)
      case 1: bytes.remove(at: position)
      case 2, 3: bytes[position] ^= UInt8.random(in: 1...255, using: &random)
      default: bytes[position] ^= UInt8(1) << Int.random(in: 0..<8, using: &random)
      }
      KeyStoreFuzzing.parse(bytes)
      if (try? KeyStore.parse(bytes, password: Secret("changeit"), passwordKey: "")) == nil { rejectedCount += 1 }
    }
    #expect(rejectedCount >= (file.hasSuffix(".jks") ? count : 1))
  }
}
