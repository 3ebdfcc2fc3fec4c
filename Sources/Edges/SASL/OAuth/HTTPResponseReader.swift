import NIOCore
import NIOHTTP1
import TLS

/// Collects the status and body of one HTTP response, up to a size limit.
final class HTTPResponseReader: ChannelInboundHandler {
  typealias InboundIn = HTTPClientResponsePart

  private static let byteCountMax: Int = 1 << 20

  private let response: EventLoopPromise<(UInt, String)>
  private var status: UInt = 0
  private var body: ByteBuffer = ByteBuffer()

  init(_ response: EventLoopPromise<(UInt, String)>) { self.response = response }

  func channelRead(context: ChannelHandlerContext, data: NIOAny) {
    switch self.unwrapInboundIn(data) {
    case .head(let head): self.status = head.status.code
    case .body(let part):
      guard self.body.readableBytes + part.readableBytes <= Self.byteCountMax else {
        return self.response.fail(SASLError("the response is larger than \(Self.byteCountMax >> 20) MiB"))
      }
      self.body.writeImmutableBuffer(part)
    case .end: self.response.succeed((self.status, String(buffer: self.body)))
    }
  }

  func errorCaught(context: ChannelHandlerContext, error: any Error) {
    // Many servers end a body by closing without close_notify. Truncated JSON does not parse, so that is safe.
    if !TLSFailure.isDisconnect(error) { self.response.fail(error) }
  }

  func channelInactive(context: ChannelHandlerContext) { self.response.fail(SASLError("the server closed the connection")) }
}
