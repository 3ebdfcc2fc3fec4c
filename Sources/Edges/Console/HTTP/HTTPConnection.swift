import AccessControl
import NIOCore
import NIOHTTP1
import Synchronization
import TLS

/// Collects each request of a connection and writes its response. NIO's pipelining handler delivers one request at a time.
final class HTTPConnection: ChannelDuplexHandler {
  typealias InboundIn = HTTPServerRequestPart
  typealias OutboundIn = HTTPServerResponsePart

  private let service: HTTPListener.Service
  private var host: String = ""
  private var head: HTTPRequestHead?
  private var body: ByteBuffer?
  private var timer: Scheduled<Void>?
  /// Nil unless a response is in progress.
  private var task: Task<Void, Never>?
  private var isInputClosed: Bool = false

  init(_ service: HTTPListener.Service) {
    self.service = service
    service.connectionCount.add(1, ordering: .relaxed)
  }

  deinit { self.service.connectionCount.subtract(1, ordering: .relaxed) }

  private var settings: HTTPListener.Settings { self.service.settings }

  func channelActive(context: ChannelHandlerContext) {
    self.host = context.remoteAddress?.ipAddress ?? ""
    self.restartTimer(context.channel)
  }

  func channelInactive(context: ChannelHandlerContext) {
    self.timer?.cancel()
    self.task?.cancel()
  }

  func errorCaught(context: ChannelHandlerContext, error: any Error) {
    if let cause = TLSFailure.cause(of: error), !TLSFailure.isDisconnect(error) {
      self.settings.reportTLSFailure(self.host, cause)
    }
    context.close(promise: nil)
  }

  func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
    // The pipelining handler delivers this event after the last request, whose response may still be in progress.
    guard event as? ChannelEvent == .inputClosed else { return }
    self.isInputClosed = true
    if self.task == nil { context.close(promise: nil) }
  }

  func channelRead(context: ChannelHandlerContext, data: NIOAny) {
    switch self.unwrapInboundIn(data) {
    case .head(let head):
      self.head = head
      self.body = ByteBuffer()
    case .body(let part):
      if (self.body?.readableBytes ?? 0) + part.readableBytes > self.service.bodyByteCountMax { self.body = nil }
      self.body?.writeImmutableBuffer(part)
    case .end:
      guard var head = self.head.take() else { return }
      if self.service.isCrowded { head.headers.replaceOrAdd(name: "Connection", value: "close") }
      self.timer?.cancel()
      var request = HTTPRequest(head, body: self.body.take())
      request.peer = HTTPPeer(host: self.host, principal: (try? self.settings.tls?.principal(of: context.channel)) ?? .anonymous)
      self.task = Task { [request, head, service = self.service, channel = context.channel] in
        let response: HTTPResponse = await service.respond(request)
        let isSent: Bool = (try? await HTTPConnection.send(response, to: head, on: channel)) != nil
        if !isSent || !head.isKeepAlive { channel.close(promise: nil) }
      }
    }
  }

  func write(context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?) {
    self.restartTimer(context.channel)
    guard case .end = self.unwrapOutboundIn(data) else { return context.write(data, promise: promise) }
    // Writing the end can deliver the next request at once, so update the state first. The body is already flushed.
    self.task = nil
    let isLast: Bool = self.isInputClosed
    context.write(data, promise: promise)
    if isLast { context.close(promise: nil) }
  }

  private static func send(_ response: HTTPResponse, to request: HTTPRequestHead, on channel: any Channel) async throws {
    var head = HTTPResponseHead(version: .http1_1, status: response.status, headers: response.headers)
    head.headers.add(name: "Content-Length", value: String(response.body.readableBytes))
    head.headers.add(name: "Connection", value: request.isKeepAlive ? "keep-alive" : "close")
    let body: ByteBuffer = request.method != .HEAD && response.status.mayHaveResponseBody ? response.body : ByteBuffer()
    channel.write(HTTPServerResponsePart.head(head), promise: nil)
    // Ending the response releases the next request. Waiting for the body first bounds the memory of a client that does not read.
    try await channel.writeAndFlush(HTTPServerResponsePart.body(.byteBuffer(body))).get()
    try await channel.writeAndFlush(HTTPServerResponsePart.end(nil)).get()
  }

  private func restartTimer(_ channel: any Channel) {
    self.timer?.cancel()
    guard channel.isActive else { return }
    self.timer = channel.eventLoop.scheduleTask(in: self.settings.timeout) { channel.close(promise: nil) }
  }
}
