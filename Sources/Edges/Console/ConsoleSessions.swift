import AccessControl
import Crypto
import FoundationEssentials
import NIOHTTP1
import Synchronization

/// Finds the user of a request, from its `Authorization` header, its session cookie or its certificate.
final class ConsoleSessions: Sendable {
  /// A deleted user, a changed password or an expired token is noticed after at most this time.
  private static let verificationInterval: Duration = .seconds(5)
  /// Each login hashes a password.
  private static let pendingLoginsMax: Int = 16
  private static let pendingLoginsPerHostMax: Int = 8

  let authentication: ConsoleAuthentication
  private let cookieAttributes: String
  private let hashKey: SymmetricKey = SymmetricKey(size: .bits256)
  private let table: Mutex<SessionTable> = Mutex(SessionTable())
  private let pendingLoginHosts: Mutex<[String]> = Mutex([])

  init(_ authentication: ConsoleAuthentication, usesTLS: Bool) {
    self.authentication = authentication
    self.cookieAttributes = "Path=/; HttpOnly; SameSite=Strict" + (usesTLS ? "; Secure" : "")
  }

  func user(of request: HTTPRequest) async throws(ConsoleRefusal) -> any ConsoleUser {
    if let key = self.cookieKey(of: request), let user = try await self.user(key) { return user }
    guard !self.authentication.methods.isEmpty, let header = request.headers.first(name: "Authorization") else {
      return try self.authentication.identify(request.peer.principal)
    }
    let key = self.key("header " + header)
    if let user = try await self.user(key) { return user }
    return try await self.open(key, ConsoleCredential(authorization: header), host: request.peer.host)
  }

  /// Returns the value of `Set-Cookie`.
  func logIn(_ credential: ConsoleCredential, _ request: HTTPRequest) async throws(ConsoleRefusal) -> String {
    let cookie = SymmetricKey(size: .bits256).withUnsafeBytes { Data($0).base64EncodedString() }
    _ = try await self.open(self.key("cookie " + cookie), credential, host: request.peer.host)
    _ = self.logOut(request)
    return "\(self.authentication.cookieName)=\(cookie); \(self.cookieAttributes)"
  }

  /// Returns the value of `Set-Cookie`.
  func logOut(_ request: HTTPRequest) -> String {
    if let key = self.cookieKey(of: request) { self.table.withLock { $0.remove(key) } }
    return "\(self.authentication.cookieName)=; Max-Age=0; \(self.cookieAttributes)"
  }

  private func user(_ key: [UInt8]) async throws(ConsoleRefusal) -> (any ConsoleUser)? {
    let now = Self.now
    guard let session = self.table.withLock({ $0.use(key, now: now) }) else { return nil }
    if now - session.verifiedAt < Self.verificationInterval { return session.user }
    do { try await session.user.verify() } catch {
      guard error.status == 401 else { throw error }
      self.table.withLock { $0.remove(key) }
      return nil
    }
    self.table.withLock { $0.markVerified(key, now: now) }
    return session.user
  }

  private func open(_ key: [UInt8], _ credential: ConsoleCredential, host: String) async throws(ConsoleRefusal) -> any ConsoleUser {
    let isAdmitted = self.pendingLoginHosts.withLock { hosts in
      guard hosts.count < Self.pendingLoginsMax, hosts.count(where: { $0 == host }) < Self.pendingLoginsPerHostMax else { return false }
      hosts.append(host)
      return true
    }
    guard isAdmitted else { throw ConsoleRefusal(429, "too many logins are in progress; retry later") }
    defer { self.pendingLoginHosts.withLock { hosts in if let index = hosts.firstIndex(of: host) { hosts.remove(at: index) } } }
    let user = try await self.authentication.logIn(credential, host)
    let session = SessionTable.Session(key: key, user: user, expiresAt: Self.now + self.authentication.sessionTimeout, verifiedAt: Self.now)
    self.table.withLock { $0.insert(session) }
    return user
  }

  private func cookieKey(of request: HTTPRequest) -> [UInt8]? {
    let prefix = self.authentication.cookieName + "="
    let cookies = request.headers["Cookie"].flatMap { $0.split { $0 == ";" || $0 == " " } }
    return cookies.first { $0.hasPrefix(prefix) }.map { self.key("cookie \($0.dropFirst(prefix.count))") }
  }

  /// Sessions are found by a keyed hash, so the time of a lookup reveals nothing about a secret.
  private func key(_ text: String) -> [UInt8] { Array(HMAC<SHA256>.authenticationCode(for: Array(text.utf8), using: self.hashKey)) }

  private static var now: ContinuousClock.Instant { .now }
}

extension HTTPRequest {
  /// Whether `secret` is the request's Bearer token or Basic password. Digests are compared in constant time.
  func presents(_ secret: Secret) -> Bool {
    guard let header = self.headers.first(name: "Authorization"), let given = try? ConsoleCredential(authorization: header) else {
      return false
    }
    return SHA256.hash(data: given.secret.revealedBytes) == SHA256.hash(data: secret.revealedBytes)
  }
}
