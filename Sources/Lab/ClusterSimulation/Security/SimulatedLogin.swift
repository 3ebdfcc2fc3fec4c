import AccessControl
import Configuration
import NIOCore
import Wire

/// Replaces TLS and SASL, which the simulator does not run. A client with the ID `user:NAME` is `User:NAME`. Nodes and all other clients
/// are a super user.
struct SimulatedLogin: ScramKeyDeriver {
  static let settings: [String] = [
    Keys.access.authorizerClassName.line("org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
    Keys.access.superUsers.line("User:system"),
  ]
  private static let prefix: String = "user:"

  static func clientID(of user: String) -> String { Self.prefix + user }

  static func principal(of frame: ByteBuffer) -> Principal {
    var reader = WireReader(frame)
    guard let id = (try? RequestHeader(from: &reader))?.clientId, id.hasPrefix(Self.prefix) else { return Principal(user: "system") }
    return Principal(user: String(id.dropFirst(Self.prefix.count)))
  }

  /// No login uses the keys, so they are stored as they arrive.
  func credential(_ mechanism: ScramMechanism, saltedPassword: Secret, salt: Secret, iterations: Int32) -> ScramCredential {
    ScramCredential(salt: salt, storedKey: saltedPassword, serverKey: saltedPassword, iterations: iterations)
  }
}
