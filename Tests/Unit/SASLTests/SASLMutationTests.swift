import AccessControl
import Base
import NIOCore
import Testing

@testable import SASL

/// Seeded damage to valid inputs. Nothing may trap, log in or put a control character into a log line.
struct SASLMutationTests {
  private func mutate(_ bytes: [UInt8], _ random: inout SeededGenerator) -> [UInt8] {
    var bytes = bytes
    for _ in 0...random.next() % 3 where !bytes.isEmpty {
      let index = Int.random(in: bytes.indices, using: &random)
      switch random.next() % 5 {
      case 0: bytes.remove(at: index)
      case 1: bytes.insert(Array("\0\u{1}\n\"\\,=;./*{}[%:-7e".utf8).randomElement(using: &random)!, at: index)
      case 2: bytes.removeSubrange(index...)
      case 3: bytes.insert(contentsOf: bytes[index...].prefix(12), at: index)
      default: bytes[index] = UInt8(truncatingIfNeeded: random.next())
      }
    }
    return bytes
  }

  private func check(_ valid: String, _ parse: (String) throws -> Void) throws {
    try parse(valid)
    var (random, errors) = (SeededGenerator(seed: 41), [String]())
    for _ in 0..<600 {
      do { try parse(String(decoding: self.mutate(Array(valid.utf8), &random), as: UTF8.self)) } catch { errors.append("\(error)") }
    }
    #expect(errors.count > 100)
    #expect(errors.filter { $0.utf8.contains { $0 < 0x20 } || $0.contains("node-secret") } == [])
  }

  @Test func textParsers() throws {
    try self.check(SASLSettingsTests.file) { _ = try serverSettings(file: JAASFile(parsing: $0)) }
    try self.check("https://[::1]:8443/a%20b?c=d") { _ = try Endpoint($0, key: "url") }
    try self.check(#"{"access_token":"a.b.c","expires_in":3.5e2}"#) { _ = try OAuthClientCredentials.parseResponse($0) }
    let (keys, token) = (try JWKS(parsing: OAuthTests.rfcKeys), try JWT(OAuthTests.rfcToken))
    try self.check(OAuthTests.rfcKeys) { _ = try JWKS(parsing: $0) }
    try self.check(OAuthTests.rfcToken) { text in
      let mutated = try JWT(text)
      try keys.verify(mutated)
      #expect(mutated.signedBytes == token.signedBytes)
    }
    let settings = try #require(try serverSettings(Issuer.settings).oauth)
    try self.check(Issuer.claims) { _ = try JWT("eyJhbGciOiJFZERTQSJ9.\(Text.base64(Array($0.utf8))).AAAA").checkClaims(settings, now: 1) }
  }

  @Test(arguments: [SASLMechanism.plain, .scramSHA256]) func frames(mechanism: SASLMechanism) async throws {
    let settings = try serverSettings(["sasl.enabled.mechanisms": mechanism.rawValue], plain: "\(plainModule) required user_alice=secret;")
    let server = try SASLServer(settings: settings, credentials: storedUsers(["alice": "secret"]))
    let guesser = client(mechanism, "alice", "wrong")
    var random = SeededGenerator(seed: 41)
    for round in 0..<900 {
      let connection = Conversation(server)
      connection.tamper = { random.next() % 4 == 0 ? ByteBuffer(bytes: self.mutate(Array($0.readableBytesView), &random)) : $0 }
      _ = await connection.logIn(guesser, version: Int16(round % 3))
      #expect(connection.authenticator.principal == nil)
      #expect("\(connection.failure?.reason ?? "")\(connection.clientError?.description ?? "")".utf8.allSatisfy { $0 >= 0x20 })
    }
  }
}
