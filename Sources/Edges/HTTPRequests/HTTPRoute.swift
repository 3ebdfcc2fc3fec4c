import AccessControl
import NIOCore
import NIOHTTP1
import NIOHTTPCompression
import NIOPosix
import NIOSOCKS

/// Opens connections to one origin: through its proxy, and with the TLS handler that Kafka connections use.
///
/// async-http-client cannot do this. Its TLS takes no verification callback, and accepts a certificate for the address that it connected
/// to, even the proxy's.
struct HTTPRoute: Sendable {
  private let url: HTTPURL
  private let proxy: Proxy?
  private let tls: HTTPRequester.TLSFactory?
  private let limits: HTTPRequester.Limits

  /// `tls` is required for an `https:` URL.
  init(to url: HTTPURL, proxy: Proxy?, tls: HTTPRequester.TLSFactory?, limits: HTTPRequester.Limits) {
    precondition(url.usesTLS == (tls != nil))
    (self.url, self.proxy, self.tls, self.limits) = (url, proxy, tls, limits)
  }

  /// The proxy gets the request itself. Proxies allow CONNECT only to port 443.
  private var isForwarded: Bool { !self.url.usesTLS && self.proxy?.isSOCKS == false }

  private var proxyLogin: HTTPHeaders { self.proxy?.credentials.map { ["Proxy-Authorization": "Basic " + $0.revealedText] } ?? [:] }

  func head(_ method: HTTPMethod, _ target: String, headers: HTTPHeaders, body: ByteBuffer?) -> HTTPRequestHead {
    var all: HTTPHeaders = ["Host": self.url.authority, "User-Agent": "apus"]
    all.add(contentsOf: headers)
    if self.isForwarded { all.add(contentsOf: self.proxyLogin) }
    if body != nil || method != .GET { all.add(name: "Content-Length", value: "\(body?.readableBytes ?? 0)") }
    // RFC 9112, section 3.2.2.
    return HTTPRequestHead(version: .http1_1, method: method, uri: (self.isForwarded ? self.url.origin : "") + target, headers: all)
  }

  func connect(on loop: any EventLoop, decompresses: Bool = false) -> EventLoopFuture<HTTPConnection> {
    let server: HTTPURL = self.proxy?.url ?? self.url
    return ClientBootstrap(group: loop).connectTimeout(.milliseconds(Int64(self.limits.connectMs)))
      .channelOption(.recvAllocator, value: AdaptiveRecvByteBufferAllocator(minimum: 4_096, initial: 16_384, maximum: 256 << 10))
      .connect(host: server.host, port: server.port).flatMap { channel in
        let connection: EventLoopFuture<HTTPConnection> = self.openTunnel(channel).flatMapThrowing {
          try self.addHandlers(to: channel, decompresses: decompresses)
        }
        connection.whenFailure { _ in channel.close(promise: nil) }
        return connection
      }
  }

  private func addHandlers(to channel: any Channel, decompresses: Bool) throws -> HTTPConnection {
    #if os(Linux)
      // TCP_NOTSENT_LOWAT: a write then completes when the link has taken it, and not when megabytes of buffer have.
      try? channel.syncOptions?.setOption(.tcpOption(NIOBSDSocket.Option(rawValue: 25)), value: 128 << 10)
    #endif
    let pipeline: ChannelPipeline.SynchronousOperations = channel.pipeline.syncOperations
    let connection: HTTPConnection = HTTPConnection(channel, limits: self.limits)
    if let tls = self.tls { try pipeline.addHandler(tls(self.url.host)) }
    try pipeline.addHTTPClientHandlers()
    if decompresses { try pipeline.addHandler(NIOHTTPResponseDecompressor(limit: .size(self.limits.responseMebibytes << 20))) }
    try pipeline.addHandler(connection)
    return connection
  }

  private func openTunnel(_ channel: any Channel) -> EventLoopFuture<Void> {
    guard let proxy = self.proxy, !self.isForwarded else { return channel.eventLoop.makeSucceededVoidFuture() }
    let opened: EventLoopPromise<Void> = channel.eventLoop.makePromise()
    let timer: Scheduled<Void> = channel.eventLoop.scheduleTask(in: .milliseconds(Int64(self.limits.connectMs))) {
      opened.fail(HTTPFailure(.connection, "the proxy did not open a tunnel in time"))
    }
    do {
      if proxy.isSOCKS {
        let client: SOCKSClientHandler = SOCKSClientHandler(targetAddress: .domain(self.url.host, port: self.url.port))
        try channel.pipeline.syncOperations.addHandlers(client, SOCKSOutcome(opened))
      } else {
        opened.completeWith(try self.sendConnect(channel))
      }
    } catch { opened.fail(error) }
    return opened.futureResult.always { _ in timer.cancel() }
  }

  private func sendConnect(_ channel: any Channel) throws -> EventLoopFuture<Void> {
    let connection: HTTPConnection = HTTPConnection(channel, limits: self.limits)
    var framing: HTTPRequestEncoder.Configuration = HTTPRequestEncoder.Configuration()
    framing.automaticallySetFramingHeaders = false
    let handlers: [any ChannelHandler] = [
      HTTPRequestEncoder(configuration: framing), ByteToMessageHandler(HTTPResponseDecoder()), connection,
    ]
    let names: [String] = handlers.indices.map { "connect-\($0)" }
    for (handler, name) in zip(handlers, names) { try channel.pipeline.syncOperations.addHandler(handler, name: name) }
    var head: HTTPRequestHead = HTTPRequestHead(version: .http1_1, method: .CONNECT, uri: self.url.hostAndPort, headers: self.proxyLogin)
    head.headers.add(name: "Host", value: self.url.hostAndPort)
    return connection.exchange(head, body: nil, deadline: .distantFuture).flatMap { response in
      guard (200..<300).contains(response.status) else {
        let refusal: HTTPFailure = HTTPFailure(
          .connection, "the proxy refused CONNECT: it forbids that host and port, or cannot reach them")
        return channel.eventLoop.makeFailedFuture(response.status == 407 ? HTTPFailure.proxyLogin : refusal)
      }
      return .andAllSucceed(names.map { channel.pipeline.removeHandler(name: $0) }, on: channel.eventLoop)
    }
  }
}

/// Completes a promise at the end of the SOCKS handshake. Later events leave it as it is.
private final class SOCKSOutcome: ChannelInboundHandler {
  typealias InboundIn = ByteBuffer

  private let opened: EventLoopPromise<Void>

  init(_ opened: EventLoopPromise<Void>) { self.opened = opened }

  func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
    if event is SOCKSProxyEstablishedEvent { self.opened.succeed() } else { context.fireUserInboundEventTriggered(event) }
  }

  func errorCaught(context: ChannelHandlerContext, error: any Error) {
    self.opened.fail(error)
    context.fireErrorCaught(error)
  }

  func channelInactive(context: ChannelHandlerContext) {
    self.opened.fail(HTTPFailure(.connection, "the proxy closed the connection"))
    context.fireChannelInactive()
  }
}
