import AccessControl
import Base
import NIOCore
import Testing
import Wire

@testable import SASL

let plainModule = "org.apache.kafka.common.security.plain.PlainLoginModule"
let scramModule = "org.apache.kafka.common.security.scram.ScramLoginModule"

func serverSettings(_ values: [String: String] = [:], plain: String? = nil, file: JAASFile? = nil) throws(SASLError) -> SASLServerSettings {
  let values = values.merging(["sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512"]) { given, _ in given }
  return try SASLServerSettings(
    listener: "CLIENT", lookup: { values[$0] }, mechanismLookup: { $0 == .plain && $1 == "sasl.jaas.config" ? plain : nil }, jaasFile: file)
}

func storedUsers(_ passwords: [String: String], salt: Secret = Scram.randomSalt()) throws
  -> @Sendable (String, ScramMechanism) -> ScramCredential?
{
  var stored: [ExactName: [ScramMechanism: ScramCredential]] = [:]
  for (user, password) in passwords {
    for mechanism in ScramMechanism.allCases {
      let salted = try Scram.saltedPassword(mechanism, password: Secret(password), salt: salt, iterations: 4096)
      stored[ExactName(user), default: [:]][mechanism] = Scram.credential(mechanism, saltedPassword: salted, salt: salt, iterations: 4096)
    }
  }
  return { [stored] in stored[ExactName($0)]?[$1] }
}

func client(_ mechanism: SASLMechanism, _ user: String, _ password: String) -> SASLClient {
  SASLClient(settings: SASLClientSettings(mechanism: mechanism, credentials: .password(user: user, password: Secret(password))))
}

func withoutLength(_ frame: ByteBuffer) -> ByteBuffer { ByteBuffer(frame.readableBytesView.dropFirst(4)) }

func run(_ work: SASLWork) async { await withCheckedContinuation { continuation in work.start { continuation.resume() } } }

extension ServerStep {
  var challengeText: String? { if case .challenge(let text, _) = self { text } else { nil } }
  var finalText: String? { if case .verified(_, let text, _) = self { text } else { nil } }
}

/// One connection between a client and a server, without sockets.
final class Conversation {
  let authenticator: SASLAuthenticator
  var now: Instant = .origin
  /// Changes frames in both directions.
  var tamper: (ByteBuffer) -> ByteBuffer = { $0 }
  private(set) var failure: SASLFailure?
  private(set) var clientError: SASLError?
  private(set) var lifetime: Duration?
  private(set) var workCount: Int = 0

  init(_ server: SASLServer) { self.authenticator = SASLAuthenticator(server: server) }

  /// Returns the response, or the frame itself if it is passed to the broker.
  func send(_ frame: ByteBuffer) async -> ByteBuffer? {
    var action = self.authenticator.handle(frame, now: self.now)
    while true {
      switch action {
      case .serve: return frame
      case .respond(let response), .authenticated(let response, _, _): return withoutLength(response)
      case .work(let work):
        self.workCount += 1
        await run(work)
        action = self.authenticator.resume(now: self.now)
      case .fail(let failure):
        self.failure = failure
        return failure.response.map(withoutLength)
      }
    }
  }

  func logIn(_ client: SASLClient, version: Int16 = 1) async -> Bool {
    let login = SASLLogin(client: client, clientID: "test", authenticateVersion: version)
    var step = login.start()
    while true {
      switch step {
      case .send(let frame):
        guard let response = await self.send(self.tamper(withoutLength(frame))) else { return false }
        step = login.receive(self.tamper(response))
      case .work(let work):
        self.workCount += 1
        await run(work)
        step = login.resume()
      case .done(let lifetime):
        self.lifetime = lifetime
        return true
      case .failed(let error):
        self.clientError = error
        return false
      }
    }
  }
}
