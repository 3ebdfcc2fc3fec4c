import AccessControl
import Logging
import NIOCore
import NIOHTTP1

/// A JSON API for programs, on a port of its own and with the console's logins.
public struct RESTService: Sendable {
  public typealias Header = @Sendable (_ name: String) -> String?
  public typealias Handler =
    @Sendable (_ method: String, _ target: String, _ body: [UInt8], Header, AclSubject) async -> (status: Int, body: [UInt8])

  private let contentType: String
  private let bodyByteCountMax: Int
  private let hosts: HostRule
  private let sessions: ConsoleSessions?
  private let errorBody: @Sendable (ConsoleRefusal) -> [UInt8]
  private let handle: Handler

  public init(
    contentType: String, bodyByteCountMax: Int, hosts: [String], authentication: ConsoleAuthentication?,
    errorBody: @escaping @Sendable (ConsoleRefusal) -> [UInt8], handle: @escaping Handler
  ) {
    (self.contentType, self.bodyByteCountMax, self.errorBody, self.handle) = (contentType, bodyByteCountMax, errorBody, handle)
    self.hosts = HostRule(hosts)
    self.sessions = authentication.map { ConsoleSessions($0, usesTLS: false) }
  }

  public func listen(_ settings: HTTPListener.Settings, name: String, log: Logger) async throws -> HTTPListener {
    try await HTTPListener(.init(settings, bodyByteCountMax: self.bodyByteCountMax, respond: self.respond), name: name, log: log)
  }

  /// Programs reach the port under any name, and only a browser can be tricked by one. A page cannot remove `Accept-Language`. Node
  /// sends that too, but with only one of the `Sec-Fetch` headers, which a page cannot set.
  private static func isFromBrowser(_ headers: HTTPHeaders) -> Bool {
    let agent: String = headers.first(name: "User-Agent") ?? ""
    if headers.contains(name: "Sec-Fetch-Site") || agent.hasPrefix("Mozilla/") && !agent.contains("PowerShell") { return true }
    return headers.contains(name: "Accept-Language") && !headers.contains(name: "Sec-Fetch-Mode")
  }

  private func respond(to request: HTTPRequest) async -> HTTPResponse {
    let result: (status: Int, body: [UInt8])
    do throws(ConsoleRefusal) {
      // Any web page could otherwise write to a port that has no login.
      if request.headers.contains(name: "Origin") { throw ConsoleRefusal(403, "requests from web pages are not allowed") }
      if let host = request.headers.first(name: "Host"), Self.isFromBrowser(request.headers), !self.hosts.admits(host) {
        throw ConsoleRefusal(421, "host '\(host)' is not allowed in a browser: add it to console.hosts, or use the IP address")
      }
      let user: AclSubject = AclSubject(try await self.sessions?.user(of: request).principal ?? .anonymous, host: request.peer.host)
      guard let body = request.body else { throw ConsoleRefusal(413, "the request body exceeds \(self.bodyByteCountMax) bytes") }
      let method: String = request.method == .HEAD ? "GET" : request.method.rawValue
      result = await self.handle(method, "\(request.path)?\(request.query)", Array(buffer: body), { request.headers.first(name: $0) }, user)
    } catch { result = (error.status, self.errorBody(error)) }
    let type: String = request.headers.first(name: "Accept")?.hasPrefix("application/json") == true ? "application/json" : self.contentType
    var headers: HTTPHeaders = ["Content-Type": type, "X-Content-Type-Options": "nosniff"]
    if result.status == 401 { headers.add(name: "WWW-Authenticate", value: "Basic realm=\"apus\"") }
    return HTTPResponse(status: HTTPResponseStatus(statusCode: result.status), headers: headers, body: ByteBuffer(bytes: result.body))
  }
}
