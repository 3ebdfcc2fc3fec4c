import NIOCore
import NIOHTTP1
import NIOSSL

/// Sends one request at a time over NIO's HTTP/1.1 handlers, and fails it when no byte moves. Only its event loop uses it.
final class HTTPConnection: ChannelInboundHandler, RemovableChannelHandler, @unchecked Sendable {
  typealias InboundIn = HTTPClientResponsePart

  private static let chunkByteCount: Int = 64 << 10
  /// S3 closes a connection that is idle for about 20 seconds.
  private static let idleMs: Int = 15_000

  private let channel: any Channel
  private let limits: HTTPRequester.Limits
  private(set) var isOpen: Bool = true
  /// Proxies and sockets can hold megabytes of a body, whose progress does not show here. The response may take this much longer.
  var drainSeconds: Int = 0

  private var promise: EventLoopPromise<HTTPPool.Response>?
  private var response: HTTPPool.Response = HTTPPool.Response()
  private var isReusable: Bool = false
  private var announcedCount: Int = 0
  private var unsentCount: Int = 0
  private var bodyCount: Int = 0
  private var deadline: NIODeadline = .distantFuture
  private var timer: Scheduled<Void>?

  init(_ channel: any Channel, limits: HTTPRequester.Limits) { (self.channel, self.limits) = (channel, limits) }

  /// - Parameter deadline: for the whole response, however steadily it arrives.
  func exchange(_ head: HTTPRequestHead, body: ByteBuffer?, deadline: NIODeadline) -> EventLoopFuture<HTTPPool.Response> {
    guard self.isOpen, self.channel.isActive else { return self.channel.eventLoop.makeFailedFuture(ChannelError.ioOnClosedChannel) }
    let promise: EventLoopPromise<HTTPPool.Response> = self.channel.eventLoop.makePromise()
    (self.promise, self.deadline, self.bodyCount) = (promise, deadline, body?.readableBytes ?? 0)
    self.isReusable = head.method == .CONNECT
    self.channel.pipeline.syncOperations.write(NIOAny(HTTPClientRequestPart.head(head)), promise: nil)
    self.send(body ?? ByteBuffer())
    return promise.futureResult
  }

  func close(_ error: any Error = ChannelError.ioOnClosedChannel) {
    guard self.isOpen else { return }
    self.isOpen = false
    self.timer.take()?.cancel()
    self.channel.close(promise: nil)
    self.promise.take()?.fail(error)
  }

  /// In chunks, because TLS reports only the end of a flush.
  private func send(_ body: ByteBuffer) {
    guard self.isOpen else { return }
    let pipeline: ChannelPipeline.SynchronousOperations = self.channel.pipeline.syncOperations
    var rest: ByteBuffer = body
    let chunk: NIOAny? = rest.readSlice(length: min(body.readableBytes, Self.chunkByteCount)).flatMap {
      $0.readableBytes == 0 ? nil : NIOAny(HTTPClientRequestPart.body(.byteBuffer($0)))
    }
    self.unsentCount = rest.readableBytes
    self.noteProgress()
    if let chunk, rest.readableBytes > 0 {
      let written: EventLoopPromise<Void> = self.channel.eventLoop.makePromise()
      written.futureResult.whenSuccess { [rest] in self.channel.eventLoop.execute { self.send(rest) } }
      return pipeline.writeAndFlush(chunk, promise: written)
    }
    if let chunk { pipeline.write(chunk, promise: nil) }
    pipeline.writeAndFlush(NIOAny(HTTPClientRequestPart.end(nil)), promise: nil)
  }

  private var patienceMs: Int {
    if self.promise == nil { return Self.idleMs }
    let written: Int = self.response.status == 0 ? self.bodyCount - self.unsentCount : 0
    return self.limits.readMs + self.drainSeconds * written / max(1, self.bodyCount) * 1_000
  }

  private func noteProgress() {
    self.timer?.cancel()
    self.timer = self.channel.eventLoop.scheduleTask(deadline: min(self.deadline, .now() + .milliseconds(Int64(self.patienceMs)))) {
      self.close(HTTPFailure(.timeout, self.silence))
    }
  }

  private var silence: String {
    if .now() >= self.deadline { return "no complete response within \(self.limits.totalMs) ms" }
    let time: String = "\(self.patienceMs) ms"
    if self.response.status != 0 { return "the download made no progress for \(time), after \(self.response.body.readableBytes) bytes" }
    if self.unsentCount == 0 { return "no response within \(time)" }
    return "the upload made no progress for \(time), after \(self.bodyCount - self.unsentCount) of \(self.bodyCount) bytes"
  }

  func channelRead(context: ChannelHandlerContext, data: NIOAny) {
    guard self.promise != nil else { return self.close() }
    switch self.unwrapInboundIn(data) {
    case .head(let head):
      (self.response.status, self.response.headers) = (Int(head.status.code), head.headers)
      self.announcedCount = head.headers.first(name: "Content-Length").flatMap { Int($0) } ?? 0
      self.isReusable = self.isReusable || head.isKeepAlive
      self.noteProgress()
    case .body(let bytes):
      let byteCount: Int = max(self.announcedCount, self.response.body.readableBytes + bytes.readableBytes)
      guard byteCount <= self.limits.responseMebibytes << 20 else { return self.close(HTTPFailure.tooLarge(self.limits)) }
      self.response.body.reserveCapacity(byteCount)
      self.response.body.writeImmutableBuffer(bytes)
      self.noteProgress()
    case .end:
      let (promise, response): (EventLoopPromise<HTTPPool.Response>?, HTTPPool.Response) = (self.promise.take(), self.response)
      (self.response, self.deadline) = (HTTPPool.Response(), .distantFuture)
      // A server can reject a request before it has read the body.
      if self.isReusable, self.unsentCount == 0 { self.noteProgress() } else { self.close() }
      // Not from within the decoder, which may yet find surplus bytes or the end of the stream.
      context.eventLoop.execute { promise?.succeed(response) }
    }
  }

  func errorCaught(context: ChannelHandlerContext, error: any Error) {
    // Many servers end a body that has no length by closing without close_notify. Java accepts that, and truncated JSON does not parse.
    if case .uncleanShutdown? = error as? NIOSSLError { return }
    self.close(error)
  }

  func channelInactive(context: ChannelHandlerContext) { self.close() }

  func handlerRemoved(context: ChannelHandlerContext) { self.timer.take()?.cancel() }
}
