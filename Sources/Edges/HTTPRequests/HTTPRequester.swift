import AccessControl
import NIOCore
import NIOHTTP1
import NIOPosix

/// The project's HTTP client, on NIO's handlers. It adds Apus's TLS, the choice of a proxy, safe redirects and plain error messages.
///
/// It is meant for rare requests with small responses: each gets its own connection, and the body is returned whole and decompressed.
package struct HTTPRequester: Sendable {
  /// Returns the client's TLS handler for a host. Runs on the event loop.
  package typealias TLSFactory = @Sendable (_ host: String) throws -> any ChannelHandler

  package struct Limits: Sendable, Hashable {
    package var connectMs: Int
    /// The longest silence of the server.
    package var readMs: Int
    /// Applies after decompression.
    package var responseMebibytes: Int

    package init(connectMs: Int, readMs: Int, responseMebibytes: Int) {
      (self.connectMs, self.readMs, self.responseMebibytes) = (connectMs, readMs, responseMebibytes)
    }

    /// For a request with all its redirects.
    var totalMs: Int { self.connectMs + self.readMs }
  }

  package struct Response: Sendable {
    package let status: Int
    package let body: [UInt8]
    let location: String?
    /// The `WWW-Authenticate` header.
    package let challenge: String?
  }

  private static let redirectCountMax: Int = 10
  /// Started by the first request. No other work runs on it.
  private static let loops: MultiThreadedEventLoopGroup = MultiThreadedEventLoopGroup(numberOfThreads: 1)

  private let limits: Limits
  private let proxies: ProxySettings
  private let followsRedirects: Bool
  private let loadTLS: @Sendable () throws -> TLSFactory

  /// - Parameter loadTLS: runs on the caller's thread before each HTTPS request, so it may read files.
  package init(
    limits: Limits, proxies: ProxySettings = ProxySettings(), followsRedirects: Bool = false,
    loadTLS: @escaping @Sendable () throws -> TLSFactory
  ) {
    (self.limits, self.proxies, self.followsRedirects, self.loadTLS) = (limits, proxies, followsRedirects, loadTLS)
  }

  /// Blocks.
  package func send(_ first: HTTPRequest) throws(HTTPFailure) -> Response {
    let deadline = NIODeadline.now() + .milliseconds(Int64(self.limits.totalMs))
    var request = first
    for _ in 0...Self.redirectCountMax {
      let proxy = try self.proxies.proxy(for: request.url)
      let response: Response
      do { response = try self.exchange(request, through: proxy, deadline: deadline) } catch {
        let failure = HTTPFailure(error, limits: self.limits)
        let route = [request.url == first.url ? nil : "redirected to \(request.url)", proxy.map { "through \($0)" }].compactMap { $0 }
        throw route.isEmpty ? failure : HTTPFailure(failure.kind, "\(failure) (\(route.joined(separator: ", ")))")
      }
      guard self.followsRedirects, let next = try request.redirected(status: response.status, location: response.location) else {
        return response
      }
      request = next
    }
    throw HTTPFailure(.refused, "more than \(Self.redirectCountMax) redirects, the last to \(request.url)")
  }

  private func exchange(_ request: HTTPRequest, through proxy: Proxy?, deadline: NIODeadline) throws -> Response {
    let route = HTTPRoute(to: request.url, proxy: proxy, tls: request.url.usesTLS ? try self.loadTLS() : nil, limits: self.limits)
    let method: HTTPMethod = request.rest.map { HTTPMethod(rawValue: $0.method) } ?? (request.form == nil ? .GET : .POST)
    var (headers, body): (HTTPHeaders, ByteBuffer?) = (["Accept": request.accept, "Connection": "close"], nil)
    if let authorization = request.authorization { headers.add(name: "Authorization", value: authorization.revealedText) }
    if let form = request.form {
      headers.add(name: "Content-Type", value: "application/x-www-form-urlencoded")
      body = ByteBuffer(string: form)
    } else if let rest = request.rest, !rest.body.isEmpty {
      headers.add(name: "Content-Type", value: rest.contentType)
      body = ByteBuffer(bytes: rest.body)
    }
    let head: HTTPRequestHead = route.head(method, request.url.target, headers: headers, body: body)
    let loop: any EventLoop = Self.loops.next()
    // All on the loop, so that no event comes between the connection and its handlers.
    let response: HTTPPool.Response = try loop.flatSubmit { [body] in
      route.connect(on: loop, decompresses: true).flatMap { connection in
        connection.exchange(head, body: body, deadline: deadline).always { _ in connection.close() }
      }
    }.wait()
    if proxy != nil, response.status == 407 { throw HTTPFailure.proxyLogin }
    return Response(
      status: response.status, body: Array(buffer: response.body),
      location: response.headers.first(name: "Location"), challenge: response.headers.first(name: "WWW-Authenticate"))
  }
}
