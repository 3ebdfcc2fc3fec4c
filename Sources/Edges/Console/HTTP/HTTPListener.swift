import Logging
import NIOCore
import NIOHTTP1
import NIOPosix
import Synchronization
import TLS

/// An HTTP port. All of them share one thread, which serves no Kafka client.
public final class HTTPListener: Sendable {
  public struct Settings: Sendable {
    public var host: String
    public var port: Int
    /// Nil for plain HTTP.
    public var tls: TLSContext?
    public var reportTLSFailure: @Sendable (_ host: String, _ reason: String) -> Void = { _, _ in }
    /// How long a client may take to send a request, and to read a response.
    var timeout: TimeAmount = .seconds(30)

    public init(host: String, port: Int) { (self.host, self.port) = (host, port) }
  }

  /// What the connections of one port share.
  final class Service: Sendable {
    let settings: Settings
    /// A larger request body is read and discarded.
    let bodyByteCountMax: Int
    let respond: @Sendable (HTTPRequest) async -> HTTPResponse
    let connectionCount: Atomic<Int> = Atomic(0)

    init(_ settings: Settings, bodyByteCountMax: Int, respond: @escaping @Sendable (HTTPRequest) async -> HTTPResponse) {
      (self.settings, self.bodyByteCountMax, self.respond) = (settings, bodyByteCountMax, respond)
    }

    /// Idle connections would keep new clients waiting.
    var isCrowded: Bool { self.connectionCount.load(ordering: .relaxed) > HTTPListener.connectionsMax * 3 / 4 }
  }

  /// More wait in the system's queue, so that clients cannot take the node's descriptors.
  private static let connectionsMax: Int = 256

  /// Never shut down: a request that is still running when the server stops must find its event loop.
  private static let group: MultiThreadedEventLoopGroup = .init(numberOfThreads: 1)

  /// With the port that the system chose if it was 0.
  public let port: Int
  private let listener: any Channel

  /// `name` is the listener's config key. Throws the system's error if the port cannot be opened.
  init(_ service: Service, name: String, log: Logger) async throws {
    let settings: Settings = service.settings
    self.listener = try await ServerBootstrap(group: Self.group)
      .serverChannelOption(ChannelOptions.socketOption(.so_reuseaddr), value: 1)
      .serverChannelOption(ChannelOptions.backlog, value: 256)
      .serverChannelOption(ChannelOptions.maxMessagesPerRead, value: 1)
      .serverChannelInitializer { channel in
        channel.eventLoop.makeCompletedFuture {
          let backoff = AcceptBackoffHandler { error in
            log.warning("\(name) cannot accept a connection; retrying in 1 s", metadata: ["error": "\(error)"])
            return .seconds(1)
          }
          try channel.pipeline.syncOperations.addHandlers(backoff, AcceptLimiter(limit: Self.connectionsMax))
        }
      }
      .childChannelOption(ChannelOptions.allowRemoteHalfClosure, value: settings.tls == nil)
      .childChannelOption(ChannelOptions.tcpOption(.tcp_nodelay), value: 1)
      .childChannelInitializer { channel in
        channel.eventLoop.makeCompletedFuture {
          if let tls = settings.tls { try channel.pipeline.syncOperations.addHandler(tls.makeServerHandler()) }
          try channel.pipeline.syncOperations.configureHTTPServerPipeline()
          try channel.pipeline.syncOperations.addHandler(
            HTTPConnection(service))
        }
      }
      .bind(host: settings.host, port: settings.port).get()
    self.port = self.listener.localAddress?.port ?? settings.port
  }

  /// Closes the port and all connections.
  public func stop() async { try? await self.listener.close() }
}
