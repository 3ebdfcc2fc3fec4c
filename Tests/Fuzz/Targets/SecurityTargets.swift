import AccessControl
import Base
import ConfigCore
import Dispatch
import FoundationEssentials
import Model
import NIOCore
import SASL
import TLS
import Wire

/// The parsers of logins and security settings. No input can make them open a file or a connection.
enum SecurityTargets {
  /// Every path has the same content.
  private struct Files: ConfigFiles {
    let content: String
    func text(at path: String) -> String { self.content }
  }

  private static let keysFile: URL = FuzzTarget.oauth.seedDirectory.appending(path: "keys")
  private static let keys: JWKS = try! JWKS(parsing: String(contentsOf: keysFile, encoding: .utf8))
  private static let token: JWT = try! JWT(String(contentsOf: FuzzTarget.oauth.seedDirectory.appending(path: "token"), encoding: .utf8))
  private static let client: SASLClient = SASLClient(
    settings: SASLClientSettings(mechanism: .scramSHA256, credentials: .password(user: "alice", password: Secret("secret"))))

  /// No input can log in: the stored keys are random, and the seed token has another issuer.
  private static let server: SASLServer = {
    let values = [
      "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER",
      "sasl.oauthbearer.jwks.endpoint.url": keysFile.absoluteString,
      "sasl.oauthbearer.expected.issuer": "issuer", "sasl.oauthbearer.expected.audience": "kafka",
    ]
    let stored = ScramCredential(salt: Secret("salt"), storedKey: Scram.randomSecret(), serverKey: Scram.randomSecret(), iterations: 1)
    let settings = try! SASLServerSettings(listener: "A", lookup: { values[$0] }, mechanismLookup: { _, _ in nil }, jaasFile: nil)
    return try! SASLServer(settings: settings, credentials: { user, _ in user.utf8.count < 6 ? stored : nil })
  }()

  static func login(_ bytes: [UInt8]) {
    let authenticator = SASLAuthenticator(server: self.server)
    var rest = ByteBuffer(bytes: bytes)
    while let frame = rest.readLengthPrefixedSlice(as: UInt16.self) { self.send(frame, to: authenticator) }
  }

  /// `$` in the input stands for the exchange's random nonce.
  static func sasl(_ bytes: [UInt8]) {
    func message(nonce: String) -> ByteBuffer { ByteBuffer(bytes: bytes.flatMap { $0 == UInt8(ascii: "$") ? Array(nonce.utf8) : [$0] }) }
    func nonce(in frame: ByteBuffer) -> String { String(String(buffer: frame).split(separator: "r=").last!.prefix { $0 != "," }) }
    for mechanism in SASLMechanism.allCases { self.send(ByteBuffer(bytes: bytes), to: self.afterHandshake(mechanism)) }
    let authenticator = self.afterHandshake(.scramSHA256)
    let challenge = self.send(ByteBuffer(string: "n,,n=alice,r=abc"), to: authenticator)!
    self.send(message(nonce: nonce(in: challenge)), to: authenticator)

    let login = SASLLogin(client: self.client, clientID: "fuzz")
    _ = login.start()
    let handshake = self.body(Frame.response(SaslHandshakeResponse(), version: 1, correlationId: .max - 7))
    guard case .send(let first) = login.receive(handshake) else { fatalError("the client did not begin the exchange") }
    let response = SaslAuthenticateResponse(authBytes: message(nonce: nonce(in: first)))
    if case .work(let work) = login.receive(self.body(Frame.response(response, version: 1, correlationId: .max - 6))) {
      self.run(work)
      _ = login.resume()
    }
    if case .done = login.receive(self.body(Frame.response(response, version: 1, correlationId: .max - 5))) {
      fatalError("the client trusted a server without its credential")
    }
  }

  static func jaas(_ bytes: [UInt8]) {
    let text = String(decoding: bytes, as: UTF8.self)
    _ = JAASFile.path(inJavaOptions: text)
    let file = try? JAASFile(parsing: text)
    for mechanism in ["PLAIN", "OAUTHBEARER"] {
      var values = ["sasl.mechanism": mechanism, "sasl.enabled.mechanisms": mechanism, "sasl.oauthbearer.token": "token"]
      if file == nil { values["sasl.jaas.config"] = text }
      self.parseSettings(values, file: file)
    }
  }

  static func oauth(_ bytes: [UInt8]) {
    let text = String(decoding: bytes, as: UTF8.self)
    try? JWKS(parsing: text).verify(self.token)
    try? self.keys.verify(JWT(text))
    _ = try? OAuthClientCredentials.parseResponse(text)
    let encoded = Data(bytes).base64EncodedString()
    try? self.keys.verify(JWT("\(encoded).e30.AAAA"))
    _ = try? JWT("eyJhbGciOiJSUzI1NiJ9.\(encoded).AAAA").checkClaims(self.server.settings.oauth!, now: 1_700_000_000)
  }

  static func config(_ bytes: [UInt8]) {
    let text = String(decoding: bytes, as: UTF8.self)
    if let settings = try? StaticConfig(file: ("fuzz", text), environment: [("SECRET", "secret")], files: Files(content: text)) {
      _ = settings.redact(text)
      _ = try? BrokerConfig(BrokerConfigLayers(staticConfig: settings))
    }
    guard let properties = try? parseProperties(text) else { return }
    var overrides: ConfigValues = [:]
    for property in properties { overrides[property.key] = property.value }
    try? TopicConfig.validate(overrides, over: TopicConfig())
    self.parseSettings(Dictionary(properties.map { ($0.key, $0.value) }) { $1 }, file: nil)
  }

  private static func parseSettings(_ values: [String: String], file: JAASFile?) {
    _ = try? TLSSettings(lookup: { values[$0] })
    _ = try? SASLClientSettings(lookup: { values[$0] }, jaasFile: file)
    _ = try? SASLServerSettings(listener: "A", lookup: { values[$0] }, mechanismLookup: { values[$1] }, jaasFile: file)
  }

  private static func afterHandshake(_ mechanism: SASLMechanism) -> SASLAuthenticator {
    let authenticator = SASLAuthenticator(server: self.server)
    let request = SaslHandshakeRequest(mechanism: mechanism.rawValue)
    self.send(self.body(Frame.request(request, version: 0, correlationId: 1, clientId: nil)), to: authenticator)
    return authenticator
  }

  @discardableResult
  private static func send(_ frame: ByteBuffer, to authenticator: SASLAuthenticator) -> ByteBuffer? {
    var action = authenticator.handle(frame, now: .origin)
    while case .work(let work) = action {
      self.run(work)
      action = authenticator.resume(now: .origin)
    }
    precondition(authenticator.principal == nil, "logged in without a credential")
    if case .serve = action { precondition(frame.peekInteger() == ApiKey.apiVersions.rawValue, "served a request before login") }
    if case .fail(let failure) = action { precondition(failure.reason.utf8.allSatisfy { $0 >= 0x20 }, "unescaped text for the log") }
    return if case .respond(let response) = action { response } else { nil }
  }

  private static func run(_ work: SASLWork) {
    let done = DispatchSemaphore(value: 0)
    work.start { done.signal() }
    done.wait()
  }

  private static func body(_ frame: WireWriter) -> ByteBuffer { ByteBuffer(frame.buffer.readableBytesView.dropFirst(4)) }
}
