import JSON
import NIOCore
import NIOHTTP1

/// Finds out what a request is about, and answers it.
struct ConsoleResponder: Sendable {
  static let bodyByteCountMax = 2 << 20

  private let settings: ConsoleServer.Settings
  private let source: ConsoleSource
  private let hosts: HostRule

  init(_ settings: ConsoleServer.Settings, _ source: ConsoleSource) {
    (self.settings, self.source, self.hosts) = (settings, source, HostRule(settings.hosts))
  }

  func respond(to request: HTTPRequest) async -> HTTPResponse {
    do throws(ConsoleRefusal) {
      return try await self.answer(request)
    } catch {
      return Self.json(.object([("error", .string(error.reason))]), HTTPResponseStatus(statusCode: error.status))
    }
  }

  private func answer(_ request: HTTPRequest) async throws(ConsoleRefusal) -> HTTPResponse {
    let path = request.path
    func parameter(_ name: String) -> String? { request.parameter(name) }
    switch (request.method, path) {
    case (.GET, "/metrics"), (.HEAD, "/metrics"):
      guard let detail = ConsoleSource.Detail(rawValue: parameter("by") ?? "cluster") else {
        throw ConsoleRefusal(400, "parameter 'by' must be 'cluster', 'topic' or 'partition'")
      }
      let (contentType, text) = await self.source.metrics(detail)
      return Self.response(.ok, contentType, ByteBuffer(string: text))
    case (.GET, "/healthz"), (.HEAD, "/healthz"), (.GET, "/readyz"), (.HEAD, "/readyz"):
      let (isReady, report) = self.source.health()
      // Who answers lives.
      return Self.json(report, path == "/healthz" || isReady ? .ok : .serviceUnavailable)
    default: break
    }
    guard let answer = self.source.answer else {
      throw ConsoleRefusal(404, "the console is disabled (console.enable); only /metrics, /healthz and /readyz are served")
    }
    let host = request.headers.first(name: "Host") ?? ""
    guard self.hosts.admits(host) else {
      throw ConsoleRefusal(421, "host '\(host)' is not allowed: \(self.settings.adviceOnHosts), or open the console by IP address")
    }
    // A page from elsewhere could not read the answer, but have it made.
    if request.headers.first(name: "Sec-Fetch-Site") == "cross-site", path != "/" {
      throw ConsoleRefusal(403, "cross-site requests are not allowed")
    }
    if request.method == .GET, path == "/api/console" {
      return Self.json(.object([("writes", .bool(self.settings.allowsWrites))] + self.settings.about))
    }
    if request.method == .GET, path == "/flight", let flight = self.source.flight {
      return Self.response(.ok, "text/plain; charset=utf-8", ByteBuffer(string: flight()))
    }
    guard path.hasPrefix("/api/") else { return try self.page(request) }
    let name = path.dropFirst(5)
    let question: ConsoleQuestion
    switch request.method {
    case .GET: question = try ConsoleQuestion(name, parameter)
    case .POST: question = try self.write(name, request)
    default: throw ConsoleRefusal(405, "only GET and POST are allowed")
    }
    return Self.json(try await answer(question))
  }

  /// Reads what is to be done, if anything may be.
  private func write(_ name: Substring, _ request: HTTPRequest) throws(ConsoleRefusal) -> ConsoleQuestion {
    guard self.settings.allowsWrites else {
      throw ConsoleRefusal(403, "the console is read-only: enable writes with \(self.settings.adviceOnWrites)")
    }
    // A page of another origin cannot set it without being asked for its permission first.
    guard request.headers.first(name: "X-Apus-Console") != nil else {
      throw ConsoleRefusal(403, "the header X-Apus-Console is missing")
    }
    guard let body = request.body else {
      throw ConsoleRefusal(413, "the request body exceeds \(Self.bodyByteCountMax) bytes")
    }
    let value: JSONValue
    do throws(JSONParser.Failure) {
      value = try body.withUnsafeReadableBytes { (bytes) throws(JSONParser.Failure) in try JSONParser.parse(bytes) }
    } catch {
      throw ConsoleRefusal(400, "the body is not JSON: \(error)")
    }
    return try ConsoleQuestion(name, body: value)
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
