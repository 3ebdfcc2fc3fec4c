import AccessControl
import AsyncHTTPClient
import NIOCore
import NIOHTTP1
import NIOSSL

/// Sets up a client of the library for one origin: its TLS and its proxy.
///
/// The library's TLS takes no verification callback, and accepts a certificate for the address that it connected to, even the proxy's.
/// So the library always gets an `http:` URL, and each new connection or tunnel gets the TLS handler that Kafka connections use.
struct HTTPRoute: Sendable {
  private let url: HTTPURL
  private let proxy: Proxy?
  private let tls: HTTPRequester.TLSFactory?

  /// `tls` is required for an `https:` URL.
  init(to url: HTTPURL, proxy: Proxy?, tls: HTTPRequester.TLSFactory?) {
    precondition(url.usesTLS == (tls != nil))
    (self.url, self.proxy, self.tls) = (url, proxy, tls)
  }

  /// The proxy that gets the request itself. The library would use CONNECT for plain HTTP too, which proxies allow only to port 443.
  private var forwarder: Proxy? { self.url.usesTLS || self.proxy?.isSOCKS == true ? nil : self.proxy }

  /// - Parameter readBytesMax: the largest read from the socket, instead of 64 KiB.
  func apply(to configuration: inout HTTPClient.Configuration, readBytesMax: Int? = nil) {
    if let proxy = self.proxy, self.forwarder == nil {
      let (host, port) = (proxy.url.host, proxy.url.port)
      let login = proxy.credentials.map { HTTPClient.Authorization.basic(credentials: $0.revealedText) }
      configuration.proxy = proxy.isSOCKS ? .socksServer(host: host, port: port) : .server(host: host, port: port, authorization: login)
    }
    // This is the library's only hook into a new connection. No request is written unless it succeeds.
    configuration.http1_1ConnectionDebugInitializer = { channel in
      do {
        if let readBytesMax {
          let allocator = AdaptiveRecvByteBufferAllocator(minimum: 4_096, initial: 16_384, maximum: readBytesMax)
          try channel.syncOptions?.setOption(.recvAllocator, value: allocator)
        }
        try self.addHandlers(to: channel.pipeline.syncOperations)
        return channel.eventLoop.makeSucceededVoidFuture()
      } catch {
        channel.eventLoop.execute { channel.close(promise: nil) }
        return channel.eventLoop.makeFailedFuture(error)
      }
    }
  }

  /// Only for a client that was configured by `apply`.
  func request(for target: String, method: HTTPMethod) throws -> HTTPClient.Request {
    var headers: HTTPHeaders = ["Host": self.url.authority]
    if let login = self.forwarder?.credentials { headers.add(name: "Proxy-Authorization", value: "Basic " + login.revealedText) }
    return try HTTPClient.Request(url: "http://" + (self.forwarder?.url ?? self.url).hostAndPort + target, method: method, headers: headers)
  }

  private func addHandlers(to pipeline: ChannelPipeline.SynchronousOperations) throws {
    if let tls = self.tls {
      try pipeline.addHandler(TLSErrorFilter(), position: .first)
      try pipeline.addHandler(tls(self.url.host), position: .first)
    } else if self.forwarder != nil {
      try pipeline.addHandler(AbsoluteTarget(origin: self.url.origin), position: .after(pipeline.handler(type: HTTPRequestEncoder.self)))
    }
  }
}

/// Passes the errors of the TLS handler to the library.
private final class TLSErrorFilter: ChannelDuplexHandler {
  typealias InboundIn = ByteBuffer
  typealias OutboundIn = IOData

  private var failure: (any Error)?

  func errorCaught(context: ChannelHandlerContext, error: any Error) {
    // Many servers end a body that has no length by closing without close_notify. Java accepts that, and truncated JSON does not parse.
    if case .uncleanShutdown? = error as? NIOSSLError { return }
    self.failure = self.failure ?? error
    context.fireErrorCaught(error)
  }

  /// After a failed handshake the library closes the connection, and reports the write that this fails. So the write gets the cause.
  func write(context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?) {
    guard let promise else { return context.write(data, promise: nil) }
    context.write(data).assumeIsolated().whenComplete { result in promise.completeWith(result.mapError { self.failure ?? $0 }) }
  }
}

/// Puts the whole URL into the request line, as a proxy expects (RFC 9112, section 3.2.2).
private final class AbsoluteTarget: ChannelOutboundHandler {
  typealias OutboundIn = HTTPClientRequestPart
  typealias OutboundOut = HTTPClientRequestPart

  private let origin: String

  init(origin: String) { self.origin = origin }

  func write(context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?) {
    guard case .head(var head) = self.unwrapOutboundIn(data) else { return context.write(data, promise: promise) }
    head.uri = self.origin + head.uri
    context.write(self.wrapOutboundOut(.head(head)), promise: promise)
  }
}
