import KafkaClient
import NIOCore
import NIOHTTP1
import NIONetwork
import NIOPosix

/// One GET of what a node serves beside Kafka's protocol.
package enum HTTPQuestion {
  private static let byteCountMax = 256 << 20

  /// The answer's body, whatever its status.
  package static func get(_ path: String, from address: BrokerAddress) async throws -> [UInt8] {
    let loop = MultiThreadedEventLoopGroup.singleton.next()
    let answer = loop.makePromise(of: [UInt8].self)
    let connecting = ClientBootstrap(group: loop).connectTimeout(.seconds(2)).channelInitializer { channel in
      channel.eventLoop.makeCompletedFuture {
        try channel.pipeline.syncOperations.addHTTPClientHandlers()
        try channel.pipeline.syncOperations.addHandlers([
          NIOHTTPClientResponseAggregator(maxContentLength: Self.byteCountMax), AnswerHandler(answer),
        ])
      }
    }.connect(host: address.host, port: address.port)
    connecting.whenFailure { answer.fail($0) }
    let channel: any Channel
    do { channel = try await connecting.get() } catch let error as NIOConnectionError {
      let reason = error.connectionErrors.first.map { SocketErrorText.reason($0.error) } ?? "no such host"
      throw KafkaError(.connection, "cannot connect to \(address): \(reason)")
    }
    let limit = loop.scheduleTask(in: .seconds(10)) { answer.fail(KafkaError(.timeout, "no response within 10 s")) }
    defer {
      limit.cancel()
      channel.close(promise: nil)
    }
    let head = HTTPRequestHead(version: .http1_1, method: .GET, uri: path, headers: ["Host": "\(address)", "Connection": "close"])
    channel.write(HTTPClientRequestPart.head(head), promise: nil)
    channel.writeAndFlush(HTTPClientRequestPart.end(nil), promise: nil)
    return try await answer.futureResult.get()
  }

  private final class AnswerHandler: ChannelInboundHandler {
    typealias InboundIn = NIOHTTPClientResponseFull
    private let answer: EventLoopPromise<[UInt8]>

    init(_ answer: EventLoopPromise<[UInt8]>) { self.answer = answer }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
      self.answer.succeed(self.unwrapInboundIn(data).body.map { Array($0.readableBytesView) } ?? [])
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) { self.answer.fail(error) }

    func channelInactive(context: ChannelHandlerContext) { self.answer.fail(KafkaError(.connection, "closed without a response")) }
  }
}
