import AccessControl
import FoundationEssentials
import JSON

/// How a secured node identifies the users of its console.
public struct ConsoleAuthentication: Sendable {
  public enum Method: String, Sendable { case password, token }
  /// Throws 401 for a wrong credential, and 503 if it cannot be checked now.
  public typealias LogIn = @Sendable (ConsoleCredential, _ host: String) async throws(ConsoleRefusal) -> any ConsoleUser
  /// Identifies a client that has not logged in. The principal is that of its certificate, or anonymous.
  public typealias Identify = @Sendable (Principal) throws(ConsoleRefusal) -> any ConsoleUser

  /// What the login form offers.
  var methods: [Method]
  var cookieName: String
  var sessionTimeout: Duration
  var logIn: LogIn
  public var identify: Identify

  public init(methods: [Method], cookieName: String, sessionTimeout: Duration, logIn: @escaping LogIn, identify: @escaping Identify) {
    (self.methods, self.cookieName, self.sessionTimeout) = (methods, cookieName, sessionTimeout)
    (self.logIn, self.identify) = (logIn, identify)
  }
}

/// An authenticated user. Each `host` is the IP address of the HTTP client.
public protocol ConsoleUser: Sendable {
  var principal: Principal { get }

  /// Throws 401 if the user's credential is no longer valid.
  func verify() async throws(ConsoleRefusal)
  func answer(_ question: ConsoleQuestion, host: String) async throws(ConsoleRefusal) -> JSONValue
  /// Throws 403 unless the user may read the flight recorder and protected metrics, which name all topics and groups.
  func authorizeDiagnostics(host: String) throws(ConsoleRefusal)
  /// Drops the user's connections and caches. The next request creates them again.
  func releaseResources()
}

/// What a user logs in with.
public enum ConsoleCredential: Sendable {
  case password(user: String, Secret)
  case token(Secret)

  static let byteCountMax: Int = 32 << 10

  var secret: Secret {
    switch self {
    case .password(_, let secret), .token(let secret): secret
    }
  }

  init(authorization header: String) throws(ConsoleRefusal) {
    let parts = header.utf8.count <= Self.byteCountMax ? header.split(separator: " ", maxSplits: 1) : []
    if parts.count == 2, parts[0].lowercased() == "bearer" {
      self = .token(Secret(String(parts[1].drop { $0 == " " })))
    } else if parts.count == 2, parts[0].lowercased() == "basic", let bytes = Data(base64Encoded: String(parts[1].drop { $0 == " " })),
      let colon = bytes.firstIndex(of: UInt8(ascii: ":"))
    {
      self = .password(user: String(decoding: bytes[..<colon], as: UTF8.self), Secret(bytes: Array(bytes[colon...].dropFirst())))
    } else {
      throw ConsoleRefusal(401, "the Authorization header must hold Basic or Bearer credentials")
    }
  }

  init(body: JSONValue) throws(ConsoleRefusal) {
    if case .string(let token)? = body["token"] {
      self = .token(Secret(token))
    } else if case .string(let user)? = body["username"], case .string(let password)? = body["password"] {
      self = .password(user: user, Secret(password))
    } else {
      throw ConsoleRefusal(400, "send 'username' and 'password', or 'token'")
    }
  }
}
