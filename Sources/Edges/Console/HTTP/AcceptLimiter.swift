import NIOCore

/// Stops accepting connections while `limit` are open. Further clients wait in the listen backlog.
///
/// The listener and its connections must share one event loop.
final class AcceptLimiter: ChannelDuplexHandler {
  typealias InboundIn = any Channel
  typealias OutboundIn = Never

  private let limit: Int
  private var open: [ObjectIdentifier: any Channel] = [:]
  private var isPaused: Bool = false

  init(limit: Int) { self.limit = limit }

  func read(context: ChannelHandlerContext) {
    self.isPaused = self.open.count >= self.limit
    if !self.isPaused { context.read() }
  }

  func channelRead(context: ChannelHandlerContext, data: NIOAny) {
    let connection: any Channel = self.unwrapInboundIn(data)
    let listener: any Channel = context.channel
    self.open[ObjectIdentifier(connection)] = connection
    connection.closeFuture.assumeIsolated().whenComplete { _ in
      self.open[ObjectIdentifier(connection)] = nil
      if self.isPaused { listener.read() }
    }
    context.fireChannelRead(data)
  }

  /// Closing the listener closes its connections.
  func channelInactive(context: ChannelHandlerContext) {
    for connection in self.open.values { connection.close(promise: nil) }
    context.fireChannelInactive()
  }
}
