import AsyncHTTPClient
import NIOCore
import NIOHTTP1

/// Keep-alive connections to one origin, for frequent requests with large bodies. It follows no redirect and decompresses nothing.
package final class HTTPPool: Sendable {
  package struct Response: Sendable {
    package var status: Int = 0
    package var headers: HTTPHeaders = [:]
    package var body: ByteBuffer = ByteBuffer()
  }

  package let url: HTTPURL
  private let limits: HTTPRequester.Limits
  private let proxy: Proxy?
  private let route: HTTPRoute
  private let loop: any EventLoop
  private let client: HTTPClient

  /// `tls` is required for an `https:` URL.
  package init(
    _ url: HTTPURL, limits: HTTPRequester.Limits, proxies: ProxySettings, tls: HTTPRequester.TLSFactory?, on loop: any EventLoop
  ) throws(HTTPFailure) {
    let proxy: Proxy? = try proxies.proxy(for: url)
    let route: HTTPRoute = HTTPRoute(to: url, proxy: proxy, tls: tls)
    var configuration: HTTPClient.Configuration = limits.configuration
    configuration.connectionPool.concurrentHTTP1ConnectionsPerHostSoftLimit = 64
    // S3 closes a connection that is idle for about 20 seconds.
    configuration.connectionPool.idleTimeout = .seconds(15)
    route.apply(to: &configuration, readBytesMax: 256 << 10)
    (self.url, self.limits, self.proxy, self.route, self.loop) = (url, limits, proxy, route, loop)
    self.client = HTTPClient(eventLoopGroup: loop, configuration: configuration)
  }

  deinit { self.client.shutdown { _ in } }

  /// Fails only with `HTTPFailure`.
  ///
  /// - Parameter transferMs: the time for large bodies, in addition to the limits.
  package func send(
    _ method: HTTPMethod, _ target: String, headers: HTTPHeaders, body: ByteBuffer?, transferMs: Int = 0
  ) -> EventLoopFuture<Response> {
    var limits: HTTPRequester.Limits = self.limits
    limits.transferMs = transferMs
    let response: EventLoopFuture<Response>
    do {
      var message: HTTPClient.Request = try self.route.request(for: target, method: method)
      message.headers.add(contentsOf: headers)
      message.headers.add(name: "User-Agent", value: "apus")
      message.body = body.map { .byteBuffer($0) }
      let collector: ResponseCollector = ResponseCollector(byteCountMax: limits.responseMebibytes << 20)
      let deadline: NIODeadline = .now() + .milliseconds(Int64(limits.totalMs))
      response = self.client.execute(request: message, delegate: collector, deadline: deadline).futureResult
    } catch { response = self.loop.makeFailedFuture(error) }
    // This also keeps the pool open until the response is complete.
    return response.flatMapErrorThrowing { [limits] error in
      let failure: HTTPFailure = HTTPFailure(error, limits: limits)
      throw self.proxy.map { HTTPFailure(failure.kind, "\(failure) (through \($0))") } ?? failure
    }
  }
}

/// Copies a body into one buffer of its announced size. Only the event loop uses it.
private final class ResponseCollector: HTTPClientResponseDelegate, @unchecked Sendable {
  private let byteCountMax: Int
  private var announcedCount: Int = 0
  private var isTooLarge: Bool = false
  private var response: HTTPPool.Response = HTTPPool.Response()

  init(byteCountMax: Int) { self.byteCountMax = byteCountMax }

  func didReceiveHead(task: HTTPClient.Task<HTTPPool.Response>, _ head: HTTPResponseHead) -> EventLoopFuture<Void> {
    (self.response.status, self.response.headers) = (Int(head.status.code), head.headers)
    self.announcedCount = head.headers.first(name: "Content-Length").flatMap { Int($0) } ?? 0
    return task.eventLoop.makeSucceededVoidFuture()
  }

  func didReceiveBodyPart(task: HTTPClient.Task<HTTPPool.Response>, _ buffer: ByteBuffer) -> EventLoopFuture<Void> {
    let byteCount: Int = max(self.announcedCount, self.response.body.readableBytes + buffer.readableBytes)
    guard byteCount <= self.byteCountMax else {
      self.isTooLarge = true
      return task.eventLoop.makeFailedFuture(ResponseAccumulator.ResponseTooBigError(maxBodySize: self.byteCountMax))
    }
    self.response.body.reserveCapacity(byteCount)
    self.response.body.writeImmutableBuffer(buffer)
    return task.eventLoop.makeSucceededVoidFuture()
  }

  func didFinishRequest(task: HTTPClient.Task<HTTPPool.Response>) throws -> HTTPPool.Response {
    if self.isTooLarge { throw ResponseAccumulator.ResponseTooBigError(maxBodySize: self.byteCountMax) }
    if self.response.status == 407 { throw HTTPClientError.proxyAuthenticationRequired }
    return self.response
  }
}
