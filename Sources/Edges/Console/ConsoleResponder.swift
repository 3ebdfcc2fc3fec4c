import HTTPTypes
import Hummingbird
import JSON
import NIOCore

/// Finds out what a request is about, and answers it.
struct ConsoleResponder: Sendable {
  private static let bodyByteCountMax = 2 << 20

  private let settings: ConsoleServer.Settings
  private let source: ConsoleSource
  private let hosts: HostRule

  init(_ settings: ConsoleServer.Settings, _ source: ConsoleSource) {
    (self.settings, self.source, self.hosts) = (settings, source, HostRule(settings.hosts))
  }

  func respond(to request: Request) async -> Response {
    let response = await self.response(to: request)
    return request.method == .head ? response.createHeadResponse() : response
  }

  private func response(to request: Request) async -> Response {
    do throws(ConsoleRefusal) {
      return try await self.answer(request)
    } catch {
      return Self.json(.object([("error", .string(error.reason))]), HTTPResponse.Status(code: error.status))
    }
  }

  private func answer(_ request: Request) async throws(ConsoleRefusal) -> Response {
    let path = request.uri.path
    let parameters = request.uri.queryParameters
    func parameter(_ name: String) -> String? { parameters[name[...]].map(String.init) }
    switch (request.method, path) {
    case (.get, "/metrics"), (.head, "/metrics"):
      guard let detail = ConsoleSource.Detail(rawValue: parameter("by") ?? "cluster") else {
        throw ConsoleRefusal(400, "parameter 'by' must be 'cluster', 'topic' or 'partition'")
      }
      let (contentType, text) = await self.source.metrics(detail)
      return Self.response(.ok, contentType, ByteBuffer(string: text))
    case (.get, "/healthz"), (.head, "/healthz"), (.get, "/readyz"), (.head, "/readyz"):
      let (isReady, report) = self.source.health()
      // Who answers lives.
      return Self.json(report, path == "/healthz" || isReady ? .ok : .serviceUnavailable)
    default: break
    }
    guard let answer = self.source.answer else {
      throw ConsoleRefusal(404, "the console is disabled (console.enable); only /metrics, /healthz and /readyz are served")
    }
    let host = request.head.authority ?? ""
    guard self.hosts.admits(host) else {
      throw ConsoleRefusal(421, "host '\(host)' is not allowed: \(self.settings.adviceOnHosts), or open the console by IP address")
    }
    // A page from elsewhere could not read the answer, but have it made.
    if request.headers[HTTPField.Name("Sec-Fetch-Site")!] == "cross-site", path != "/" {
      throw ConsoleRefusal(403, "cross-site requests are not allowed")
    }
    if request.method == .get, path == "/api/console" {
      return Self.json(.object([("writes", .bool(self.settings.allowsWrites))] + self.settings.about))
    }
    if request.method == .get, path == "/flight", let flight = self.source.flight {
      return Self.response(.ok, "text/plain; charset=utf-8", ByteBuffer(string: flight()))
    }
    guard path.hasPrefix("/api/") else { return try self.page(request) }
    let name = path.dropFirst(5)
    let question: ConsoleQuestion
    switch request.method {
    case .get: question = try ConsoleQuestion(name, parameter)
    case .post: question = try await self.write(name, request)
    default: throw ConsoleRefusal(405, "only GET and POST are allowed")
    }
    return Self.json(try await answer(question))
  }

  /// Reads what is to be done, if anything may be.
  private func write(_ name: Substring, _ request: Request) async throws(ConsoleRefusal) -> ConsoleQuestion {
    guard self.settings.allowsWrites else {
      throw ConsoleRefusal(403, "the console is read-only: enable writes with \(self.settings.adviceOnWrites)")
    }
    // A page of another origin cannot set it without being asked for its permission first.
    guard request.headers[HTTPField.Name("X-Apus-Console")!] != nil else {
      throw ConsoleRefusal(403, "the header X-Apus-Console is missing")
    }
    let body: ByteBuffer
    do { body = try await request.body.collect(upTo: Self.bodyByteCountMax) } catch {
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

  private func page(_ request: Request) throws(ConsoleRefusal) -> Response {
    guard request.method == .get || request.method == .head else { throw ConsoleRefusal(405, "only GET and HEAD are allowed") }
    guard let page = ConsolePage.all[request.uri.path] else { throw ConsoleRefusal(404, "page not found; the console is at /") }
    var response = Self.response(.ok, page.contentType, page.bytes)
    response.headers[.eTag] = page.tag
    if request.headers[.ifNoneMatch] == page.tag { response = Response(status: .notModified, headers: response.headers) }
    return response
  }

  // MARK: Answers

  private static func json(_ value: JSONValue, _ status: HTTPResponse.Status = .ok) -> Response {
    self.response(status, "application/json", ByteBuffer(bytes: value.bytes))
  }

  /// Nothing may be loaded from elsewhere, shown in somebody else's frame, or taken for another type.
  private static func response(_ status: HTTPResponse.Status, _ contentType: String, _ body: ByteBuffer) -> Response {
    Response(
      status: status,
      headers: [
        .contentType: contentType, .cacheControl: "no-cache", .xContentTypeOptions: "nosniff",
        .contentSecurityPolicy: "default-src 'self'; frame-ancestors 'none'; base-uri 'none'; form-action 'none'",
        HTTPField.Name("Referrer-Policy")!: "no-referrer",
      ],
      body: ResponseBody(byteBuffer: body))
  }
}
