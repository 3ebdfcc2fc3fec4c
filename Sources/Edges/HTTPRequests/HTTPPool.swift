import NIOCore
import NIOHTTP1

/// Keep-alive connections to one origin, for frequent requests with large bodies. It follows no redirect and decompresses nothing.
/// Only the event loop uses the variables.
package final class HTTPPool: @unchecked Sendable {
  package struct Response: Sendable {
    package var status: Int = 0
    package var headers: HTTPHeaders = [:]
    package var body: ByteBuffer = ByteBuffer()
  }

  private static let connectionCountMax: Int = 64
  /// In bytes per second: one of eight uploads at 2 Mbit/s.
  private static let slowestRate: Int = 32_000

  package let url: HTTPURL
  private let limits: HTTPRequester.Limits
  private let proxy: Proxy?
  private let route: HTTPRoute
  private let loop: any EventLoop

  private var idle: [HTTPConnection] = []
  private var busyCount: Int = 0
  /// Of the last large upload. Zero if it failed.
  private var uploadRate: Int = 0
  /// The callers bound it.
  private var waiting: CircularBuffer<EventLoopPromise<Void>> = []

  /// `tls` is required for an `https:` URL.
  package init(
    _ url: HTTPURL, limits: HTTPRequester.Limits, proxies: ProxySettings, tls: HTTPRequester.TLSFactory?, on loop: any EventLoop
  ) throws(HTTPFailure) {
    let proxy: Proxy? = try proxies.proxy(for: url)
    (self.url, self.limits, self.proxy, self.loop) = (url, limits, proxy, loop)
    self.route = HTTPRoute(to: url, proxy: proxy, tls: tls, limits: limits)
  }

  deinit { self.loop.execute { [idle] in for connection in idle { connection.close() } } }

  /// Fails only with `HTTPFailure`.
  ///
  /// - Parameter isTransfer: it may take any time, as long as it makes progress.
  package func send(
    _ method: HTTPMethod, _ target: String, headers: HTTPHeaders, body: ByteBuffer?, isTransfer: Bool = false
  ) -> EventLoopFuture<Response> {
    let head: HTTPRequestHead = self.route.head(method, target, headers: headers, body: body)
    let deadline: NIODeadline = isTransfer ? .distantFuture : .now() + .milliseconds(Int64(self.limits.totalMs))
    let response: EventLoopFuture<Response> = self.loop.flatSubmit { self.acquire() }.flatMap { connection in
      let (byteCount, start): (Int, NIODeadline) = (body?.readableBytes ?? 0, .now())
      connection.drainSeconds = min(byteCount / max(Self.slowestRate, self.uploadRate / 8), 300)
      return connection.exchange(head, body: body, deadline: deadline).always { result in
        if connection.isOpen { self.idle.append(connection) }
        guard byteCount > 256 << 10 else { return }
        let milliseconds: Int = 1 + Int((NIODeadline.now() - start).nanoseconds / 1_000_000)
        self.uploadRate = (try? result.get())?.status == 200 ? byteCount * 1_000 / milliseconds : 0
      }
    }
    return response.always { _ in self.release() }.flatMapThrowing { response in
      if response.status == 407 { throw HTTPFailure.proxyLogin }
      return response
    }.flatMapErrorThrowing { error in
      let failure: HTTPFailure = HTTPFailure(error, limits: self.limits)
      throw self.proxy.map { HTTPFailure(failure.kind, "\(failure) (through \($0))") } ?? failure
    }
  }

  private func acquire() -> EventLoopFuture<HTTPConnection> {
    let turn: EventLoopPromise<Void> = self.loop.makePromise()
    self.busyCount += 1
    if self.busyCount <= Self.connectionCountMax { turn.succeed() } else { self.waiting.append(turn) }
    return turn.futureResult.flatMap {
      self.idle.removeAll { !$0.isOpen }
      return self.idle.popLast().map { self.loop.makeSucceededFuture($0) } ?? self.route.connect(on: self.loop)
    }
  }

  private func release() {
    self.busyCount -= 1
    self.waiting.popFirst()?.succeed()
  }
}
