import AccessControl
import JSON
import NIOCore
import NIOHTTP1

/// Finds out what a request is about, and answers it.
struct ConsoleResponder: Sendable {
  static let bodyByteCountMax = 2 << 20

  private let settings: ConsoleServer.Settings
  private let source: ConsoleSource
  private let hosts: HostRule
  private let sessions: ConsoleSessions?

  init(_ settings: ConsoleServer.Settings, _ source: ConsoleSource) {
    (self.settings, self.source, self.hosts) = (settings, source, HostRule(settings.hosts))
    self.sessions = settings.authentication.map { ConsoleSessions($0, usesTLS: settings.listener.tls != nil) }
  }

  func respond(to request: HTTPRequest) async -> HTTPResponse {
    var response: HTTPResponse
    do throws(ConsoleRefusal) {
      response = try await self.answer(request)
    } catch {
      response = Self.json(.object([("error", .string(error.reason))]), HTTPResponseStatus(statusCode: error.status))
      // A Basic challenge would make browsers show their own dialog and keep the password after logout.
      if error.status == 401 { response.headers.add(name: "WWW-Authenticate", value: "Bearer realm=\"apus\"") }
    }
    if self.sessions != nil, !response.headers.contains(name: "ETag") {
      response.headers.replaceOrAdd(name: "Cache-Control", value: "no-store")
    }
    return response
  }

  private func answer(_ request: HTTPRequest) async throws(ConsoleRefusal) -> HTTPResponse {
    let path = request.path
    func parameter(_ name: String) -> String? { request.parameter(name) }
    switch (request.method, path) {
    case (.GET, "/metrics"), (.HEAD, "/metrics"):
      try await self.authorizeMetrics(request)
      guard let detail = ConsoleSource.Detail(rawValue: parameter("by") ?? "cluster") else {
        throw ConsoleRefusal(400, "parameter 'by' must be 'cluster', 'broker', 'topic' or 'partition'")
      }
      let (contentType, text) = await self.source.metrics(detail)
      return Self.response(.ok, contentType, ByteBuffer(string: text))
    case (.GET, "/healthz"), (.HEAD, "/healthz"), (.GET, "/readyz"), (.HEAD, "/readyz"):
      let (isReady, report) = self.source.health()
      // Who answers lives.
      return Self.json(report, path == "/healthz" || isReady ? .ok : .serviceUnavailable)
    case (.GET, "/brokerz"), (.HEAD, "/brokerz"):
      guard let fencing = self.source.fencing else { break }
      guard let id = parameter("id").flatMap({ Int32($0) }), id >= 0 else {
        throw ConsoleRefusal(400, "parameter 'id' must be a broker's node ID, as in /brokerz?id=1")
      }
      let check: BrokerCheck = fencing(id)
      return Self.json(check.report(broker: id), check.status)
    default: break
    }
    guard let answer = self.source.answer else {
      throw ConsoleRefusal(404, "the console is disabled (console.enable); only /metrics, /healthz, /readyz and /brokerz are served")
    }
    let host = request.headers.first(name: "Host") ?? ""
    guard self.hosts.admits(host) else {
      throw ConsoleRefusal(421, "host '\(host)' is not allowed: \(self.settings.adviceOnHosts), or open the console by IP address")
    }
    // A page from elsewhere could not read the answer, but have it made.
    if request.headers.first(name: "Sec-Fetch-Site") == "cross-site", path != "/" {
      throw ConsoleRefusal(403, "cross-site requests are not allowed")
    }
    if request.method == .GET, path == "/api/console" { return Self.json(try await self.about(request)) }
    if request.method == .POST, path == "/api/login" || path == "/api/logout", let sessions = self.sessions {
      return try await Self.changeSession(request, sessions)
    }
    if request.method == .GET, path == "/flight", let flight = self.source.flight {
      try await self.sessions?.user(of: request).authorizeDiagnostics(host: request.peer.host)
      return Self.response(.ok, "text/plain; charset=utf-8", ByteBuffer(string: flight()))
    }
    guard path.hasPrefix("/api/") else { return try self.page(request) }
    let user = try await self.sessions?.user(of: request)
    let name = path.dropFirst(5)
    let question: ConsoleQuestion
    switch request.method {
    case .GET: question = try ConsoleQuestion(name, parameter)
    case .POST: question = try self.write(name, request)
    default: throw ConsoleRefusal(405, "only GET and POST are allowed")
    }
    if let user { return Self.json(try await user.answer(question, host: request.peer.host)) }
    return Self.json(try await answer(question))
  }

  /// Needs no login: it tells the page whether to show the login form.
  private func about(_ request: HTTPRequest) async throws(ConsoleRefusal) -> JSONValue {
    let about: [(String, JSONValue)] = [("writes", .bool(self.settings.allowsWrites))] + self.settings.about
    guard let sessions = self.sessions else { return .object(about) }
    let methods: (String, JSONValue) = ("methods", .array(sessions.authentication.methods.map { .string($0.rawValue) }))
    do throws(ConsoleRefusal) {
      let user = try await sessions.user(of: request)
      return .object(about + [("login", .object([methods, ("user", .string(user.principal.name))]))])
    } catch {
      guard error.status == 401 else { throw error }
      return .object([("login", .object([methods, ("user", .null), ("reason", .string(error.reason))]))])
    }
  }

  private static func changeSession(_ request: HTTPRequest, _ sessions: ConsoleSessions) async throws(ConsoleRefusal) -> HTTPResponse {
    let body = try Self.body(of: request, byteCountMax: ConsoleCredential.byteCountMax)
    let cookie = request.path == "/api/login" ? try await sessions.logIn(ConsoleCredential(body: body), request) : sessions.logOut(request)
    var response = Self.json(.object([]))
    response.headers.add(name: "Set-Cookie", value: cookie)
    return response
  }

  private func authorizeMetrics(_ request: HTTPRequest) async throws(ConsoleRefusal) {
    guard let token = self.settings.metricsToken, !request.presents(token) else { return }
    guard let user = try? await self.sessions?.user(of: request), user.principal != .anonymous else {
      throw ConsoleRefusal(401, "/metrics requires http.metrics.token as a Bearer token or a Basic password")
    }
    try user.authorizeDiagnostics(host: request.peer.host)
  }

  /// Reads what is to be done, if anything may be.
  private func write(_ name: Substring, _ request: HTTPRequest) throws(ConsoleRefusal) -> ConsoleQuestion {
    guard self.settings.allowsWrites else {
      throw ConsoleRefusal(403, "the console is read-only: enable writes with \(self.settings.adviceOnWrites)")
    }
    return try ConsoleQuestion(name, body: Self.body(of: request, byteCountMax: Self.bodyByteCountMax))
  }

  private static func body(of request: HTTPRequest, byteCountMax: Int) throws(ConsoleRefusal) -> JSONValue {
    // A page of another origin cannot set it without being asked for its permission first.
    guard request.headers.first(name: "X-Apus-Console") != nil else {
      throw ConsoleRefusal(403, "the header X-Apus-Console is missing")
    }
    guard let body = request.body, body.readableBytes <= byteCountMax else {
      throw ConsoleRefusal(413, "the request body exceeds \(byteCountMax) bytes")
    }
    do throws(JSONParser.Failure) {
      return try body.withUnsafeReadableBytes { (bytes) throws(JSONParser.Failure) in try JSONParser.parse(bytes) }
    } catch {
      throw ConsoleRefusal(400, "the body is not JSON: \(error)")
    }
  }

  private func page(_ request: HTTPRequest) throws(ConsoleRefusal) -> HTTPResponse {
    guard request.method == .GET || request.method == .HEAD else { throw ConsoleRefusal(405, "only GET and HEAD are allowed") }
    guard let page = ConsolePage.all[request.path] else { throw ConsoleRefusal(404, "page not found; the console is at /") }
    var response = Self.response(.ok, page.contentType, page.bytes)
    response.headers.add(name: "ETag", value: page.tag)
    if request.headers.first(name: "If-None-Match") == page.tag { response.status = .notModified }
    return response
  }

  // MARK: Answers

  private static func json(_ value: JSONValue, _ status: HTTPResponseStatus = .ok) -> HTTPResponse {
    self.response(status, "application/json", ByteBuffer(bytes: value.bytes))
  }

  /// Nothing may be loaded from elsewhere, shown in somebody else's frame, or taken for another type.
  private static func response(_ status: HTTPResponseStatus, _ contentType: String, _ body: ByteBuffer) -> HTTPResponse {
    HTTPResponse(
      status: status,
      headers: [
        "Content-Type": contentType, "Cache-Control": "no-cache", "X-Content-Type-Options": "nosniff",
        "Content-Security-Policy": "default-src 'self'; frame-ancestors 'none'; base-uri 'none'; form-action 'none'",
        "Referrer-Policy": "no-referrer",
      ],
      body: body)
  }
}
