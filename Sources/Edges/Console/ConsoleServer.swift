import AccessControl
import JSON
import Logging
import NIOCore
import NIOHTTP1
import NIOPosix
import TLS

/// What a node says over HTTP.
public struct ConsoleSource: Sendable {
  public enum Detail: String, Sendable { case cluster, broker, topic, partition }
  public typealias Answer = @Sendable (ConsoleQuestion) async throws(ConsoleRefusal) -> JSONValue

  /// Prometheus's text.
  public var metrics: @Sendable (Detail) async -> (contentType: String, text: String)
  /// Whether the node serves, and why not.
  public var health: @Sendable () -> (isReady: Bool, report: JSONValue)
  /// What the node did last, as `apus explain` reads it; nil: it has no recorder.
  public var flight: (@Sendable () -> String)?
  /// Nil: there are no pages.
  public var answer: Answer?

  public init(
    metrics: @escaping @Sendable (Detail) async -> (contentType: String, text: String),
    health: @escaping @Sendable () -> (isReady: Bool, report: JSONValue),
    flight: (@Sendable () -> String)?, answer: Answer?
  ) {
    (self.metrics, self.health, self.flight, self.answer) = (metrics, health, flight, answer)
  }
}

/// An HTTP server with a thread of its own, so that nobody who looks on takes time from the event loops of Kafka's clients.
public final class ConsoleServer: Sendable {
  public struct Settings: Sendable {
    public var host: String
    public var port: Int
    public var allowsWrites: Bool
    /// Names with a dot by which it may be opened.
    public var hosts: [String]
    /// `version` and `node`, for the pages.
    public var about: [(String, JSONValue)]
    /// How somebody lets it be opened by another name, and lets it write.
    public var adviceOnHosts = "add the name to console.hosts"
    public var adviceOnWrites = "console.writes.enable=true"
    /// Nil for plain HTTP.
    public var tls: TLSContext?
    public var reportTLSFailure: @Sendable (_ host: String, _ reason: String) -> Void = { _, _ in }
    /// If set, each request is served as its user, and `ConsoleSource.answer` is not called.
    public var authentication: ConsoleAuthentication?
    /// Nil if /metrics is open.
    public var metricsToken: Secret?
    /// How long a client may take to send a request, and to read a response.
    var timeout: TimeAmount = .seconds(30)

    public init(host: String, port: Int, allowsWrites: Bool, hosts: [String], about: [(String, JSONValue)]) {
      (self.host, self.port, self.allowsWrites, self.hosts, self.about) = (host, port, allowsWrites, hosts, about)
    }
  }

  /// More wait in the system's queue: who opens thousands must not take the node's descriptors.
  private static let connectionsMax = 256

  /// Never shut down: a request that is still running when the server stops must find its event loop.
  private static let group: MultiThreadedEventLoopGroup = .init(numberOfThreads: 1)

  /// With the port that the system chose if it was 0.
  public let port: Int
  private let listener: any Channel

  /// Takes the port and serves. Throws what the system says if it cannot.
  public init(_ settings: Settings, _ source: ConsoleSource, log: Logger) async throws {
    let responder = ConsoleResponder(settings, source)
    // A read-only console needs request bodies only for logins.
    let loginByteCountMax: Int = settings.authentication == nil ? 0 : ConsoleCredential.byteCountMax
    let bodyByteCountMax: Int = settings.allowsWrites ? ConsoleResponder.bodyByteCountMax : loginByteCountMax
    self.listener = try await ServerBootstrap(group: Self.group)
      .serverChannelOption(ChannelOptions.socketOption(.so_reuseaddr), value: 1)
      .serverChannelOption(ChannelOptions.backlog, value: 256)
      .serverChannelOption(ChannelOptions.maxMessagesPerRead, value: 1)
      .serverChannelInitializer { channel in
        channel.eventLoop.makeCompletedFuture {
          let backoff = AcceptBackoffHandler { error in
            log.warning("http.listener cannot accept a connection; retrying in 1 s", metadata: ["error": "\(error)"])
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
            HTTPConnection(responder, bodyByteCountMax: bodyByteCountMax, settings: settings))
        }
      }
      .bind(host: settings.host, port: settings.port).get()
    self.port = self.listener.localAddress?.port ?? settings.port
  }

  /// Closes the port and all connections.
  public func stop() async { try? await self.listener.close() }
}
