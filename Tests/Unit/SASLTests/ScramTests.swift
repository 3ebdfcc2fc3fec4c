import AccessControl
import Synchronization
import Testing

@testable import SASL

/// The exchange is the example of RFC 7677, section 3.
struct ScramTests {
  let clientNonce: String = "rOprNGfwEbeRWgbNEkqO"
  let serverNonce: String = "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0"
  let salt: Secret = Secret(bytes: Text.bytes(base64: "W22ZaJ0SNY7soEsUEjb6gQ==")!)
  let serverFinal: String = "v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4="
  var nonce: String { self.clientNonce + self.serverNonce }
  var clientFirst: String { "n,,n=user,r=\(self.clientNonce)" }
  var serverFirst: String { "r=\(self.nonce),s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096" }
  var clientFinal: String { "c=biws,r=\(self.nonce),p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=" }

  private func server(exists: @escaping @Sendable () -> Bool = { true }) throws -> ScramServer {
    let stored = try storedUsers(["user": "pencil"], salt: self.salt)
    let users = UserDirectory(
      role: .client, isFirstUser: { _ in false }, credentials: { exists() ? stored($0, $1) : nil }, hasMetadata: { true })
    return try ScramServer(.sha256, message: self.clientFirst, users: users, nonce: self.serverNonce)
  }

  private func clientMessages(_ responses: String...) -> [String] {
    let passwords = SaltedPasswordCache(password: Secret("pencil"))
    var step = ScramClient(mechanism: .sha256, user: "user", passwords: passwords, queue: WorkQueue(), nonce: self.clientNonce).start()
    var messages: [String] = []
    while true {
      switch step {
      case .send(let message, let next):
        step = next(responses[messages.count])
        messages.append(message)
      case .work(_, let body): step = body()
      case .done: return messages
      case .failed, .sendBinary: return messages + ["failed"]
      }
    }
  }

  @Test func bothSidesMatchTheRFC() throws {
    let server = try self.server()
    #expect(server.challenge == self.serverFirst)
    #expect(server.finish(self.clientFinal).finalText == self.serverFinal)
    #expect(self.clientMessages(self.serverFirst, self.serverFinal) == [self.clientFirst, self.clientFinal])
  }

  @Test func clientRejectsAFalseServer() {
    for (old, new) in [
      ("i=4096", "i=4095"), ("i=4096", "i=2000000000"), ("r=r", "r=x"), (self.serverNonce, ""), ("W22ZaJ0SNY7soEsUEjb6gQ==", ""),
    ] {
      #expect(self.clientMessages(self.serverFirst.replacing(old, with: new), "") == [self.clientFirst, "failed"])
    }
    for final in ["", "v=", "e=other-error", self.serverFinal.replacing("6", with: "7")] {
      #expect(self.clientMessages(self.serverFirst, final).last == "failed")
    }
  }

  @Test func exactlyTwoNonceFormsAreAccepted() throws {
    let server = try self.server()
    let salted = try Scram.saltedPassword(.sha256, password: Secret("pencil"), salt: self.salt, iterations: 4096)
    let valid = ["c=biws,r=\(self.nonce)", "c=biws,r=\(self.clientNonce)\(self.nonce)"]
    for final in valid + ["c=biws,r=x\(self.nonce)", "c=biws,r=\(self.nonce)x", "c=biws,r=\(self.serverNonce)", "c=eSws,r=\(self.nonce)"] {
      let proof = Scram.proof(.sha256, saltedPassword: salted, transcript: "\(self.clientFirst.dropFirst(3)),\(self.serverFirst),\(final)")
      #expect((server.finish("\(final),p=\(Text.base64(proof))").finalText != nil) == valid.contains(final))
      #expect(server.finish("\(final),p=\(Text.base64(proof + [0]))").finalText == nil)
    }
  }

  @Test func aUserThatArrivesDuringTheExchangeMayRetry() throws {
    let exists = Mutex(false)
    let server = try self.server { exists.withLock { $0 } }
    exists.withLock { $0 = true }
    guard case .failed(let error) = server.finish(self.clientFinal) else { throw SASLError("the proof was for another salt") }
    #expect(error.isRetriable)
  }

  @Test func aUserDeletedDuringTheExchangeFails() throws {
    let exists = Mutex(true)
    let server = try self.server { exists.withLock { $0 } }
    exists.withLock { $0 = false }
    #expect(server.finish(self.clientFinal).finalText == nil)
  }

  @Test(arguments: [
    "", "n,,n=,r=a", "n,,n=a,r=", "n,,n=a=2X,r=a", "p=tls,,n=a,r=a", "n,a=b,n=a,r=a", "n,,m=x,n=a,r=a", "n,,n=a,r=a,tokenauth=true",
  ])
  func rejects(firstMessage: String) throws {
    let server = try SASLServer(settings: serverSettings(), credentials: { _, _ in nil })
    #expect(server.begin(.scramSHA256, message: firstMessage).challengeText == nil)
    #expect(server.begin(.scramSHA256, message: "n,a=a,n=a,r=a,other=1").challengeText != nil)
  }

  @Test func anUnknownUsersSaltLooksRealAndDependsOnTheClustersSecret() throws {
    func salt(_ user: String, secret: String = "secret", like salt: Secret = Scram.randomSalt()) throws -> [UInt8] {
      let template = ScramCredential(salt: salt, storedKey: Secret(secret), serverKey: Secret(secret), iterations: 8192)
      let node = try SASLServer(settings: serverSettings(), credentials: { user, _ in user.isEmpty ? template : nil })
      let fields = Text.split(try #require(node.begin(.scramSHA512, message: "n,,n=\(user),r=a").challengeText), at: ",")
      #expect(fields[2] == "i=8192")
      return try #require(Text.bytes(base64: String(fields[1].dropFirst(2))))
    }
    #expect(try salt("a") == salt("a"))
    #expect(try Set([salt("a"), salt("b"), salt("a", secret: "other")]).count == 3)
    #expect(try String(decoding: salt("a"), as: UTF8.self).wholeMatch(of: #/[0-9a-z]{25}/#) != nil)
    let binary = try salt("a", like: self.salt)
    #expect(binary.count == 16 && binary.contains { $0 > 127 })
  }
}
