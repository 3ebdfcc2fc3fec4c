import AccessControl
import AsyncHTTPClient
import NIOCore
import NIOHTTP1
import NIOHTTPCompression
import NIOPosix

/// The project's HTTP client, on async-http-client. It adds Apus's TLS, the choice of a proxy, safe redirects and plain error messages.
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
    /// Additional time for large bodies.
    var transferMs: Int = 0

    package init(connectMs: Int, readMs: Int, responseMebibytes: Int) {
      (self.connectMs, self.readMs, self.responseMebibytes) = (connectMs, readMs, responseMebibytes)
    }

    /// For a request with all its redirects.
    var totalMs: Int { self.connectMs + self.readMs + self.transferMs }

    var configuration: HTTPClient.Configuration {
      var configuration = HTTPClient.Configuration()
      configuration.redirectConfiguration = .disallow
      configuration.timeout.connect = .milliseconds(Int64(self.connectMs))
      configuration.timeout.read = .milliseconds(Int64(self.readMs))
      // The callers have their own backoff, and need the cause at once.
      configuration.connectionPool.retryConnectionEstablishment = false
      return configuration
    }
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
    let route = HTTPRoute(to: request.url, proxy: proxy, tls: request.url.usesTLS ? try self.loadTLS() : nil)
    let byteCountMax = self.limits.responseMebibytes << 20
    var configuration = self.limits.configuration
    configuration.decompression = .enabled(limit: .size(byteCountMax))
    route.apply(to: &configuration)
    let client = HTTPClient(eventLoopGroup: Self.loops, configuration: configuration)
    defer { client.shutdown { _ in } }

    let method: HTTPMethod = request.rest.map { HTTPMethod(rawValue: $0.method) } ?? (request.form == nil ? .GET : .POST)
    var message = try route.request(for: request.url.target, method: method)
    message.headers.add(contentsOf: [("Accept", request.accept), ("User-Agent", "apus"), ("Connection", "close")])
    if let authorization = request.authorization { message.headers.add(name: "Authorization", value: authorization.revealedText) }
    if let form = request.form {
      message.headers.add(name: "Content-Type", value: "application/x-www-form-urlencoded")
      message.body = .string(form)
    } else if let rest = request.rest, !rest.body.isEmpty {
      message.headers.add(name: "Content-Type", value: rest.contentType)
      message.body = .bytes(rest.body)
    }
    let accumulator = ResponseAccumulator(request: message, maxBodySize: byteCountMax)
    let response = try client.execute(request: message, delegate: accumulator, deadline: deadline).futureResult.wait()
    if proxy != nil, response.status.code == 407 { throw HTTPClientError.proxyAuthenticationRequired }
    return Response(
      status: Int(response.status.code), body: response.body.map { Array($0.readableBytesView) } ?? [],
      location: response.headers.first(name: "Location"), challenge: response.headers.first(name: "WWW-Authenticate"))
  }
}
