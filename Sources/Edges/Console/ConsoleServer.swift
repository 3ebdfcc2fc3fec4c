import AccessControl
import JSON
import Logging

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
  /// Nil unless a node serves the console.
  public var fencing: (@Sendable (_ broker: Int32) -> BrokerCheck)?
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

/// Serves the console, metrics and health checks.
public final class ConsoleServer: Sendable {
  public struct Settings: Sendable {
    public var listener: HTTPListener.Settings
    public var allowsWrites: Bool
    /// Names with a dot by which it may be opened.
    public var hosts: [String]
    /// `version` and `node`, for the pages.
    public var about: [(String, JSONValue)]
    /// How somebody lets it be opened by another name, and lets it write.
    public var adviceOnHosts = "add the name to console.hosts"
    public var adviceOnWrites = "console.writes.enable=true"
    /// If set, each request is served as its user, and `ConsoleSource.answer` is not called.
    public var authentication: ConsoleAuthentication?
    /// Nil if /metrics is open.
    public var metricsToken: Secret?

    public init(host: String, port: Int, allowsWrites: Bool, hosts: [String], about: [(String, JSONValue)]) {
      (self.listener, self.allowsWrites, self.hosts, self.about) = (.init(host: host, port: port), allowsWrites, hosts, about)
    }
  }

  private let listener: HTTPListener

  /// With the port that the system chose if it was 0.
  public var port: Int { self.listener.port }

  /// Takes the port and serves. Throws what the system says if it cannot.
  public init(_ settings: Settings, _ source: ConsoleSource, log: Logger) async throws {
    let responder = ConsoleResponder(settings, source)
    // A read-only console needs request bodies only for logins.
    let loginByteCountMax: Int = settings.authentication == nil ? 0 : ConsoleCredential.byteCountMax
    let bodyByteCountMax: Int = settings.allowsWrites ? ConsoleResponder.bodyByteCountMax : loginByteCountMax
    let service = HTTPListener.Service(settings.listener, bodyByteCountMax: bodyByteCountMax, respond: responder.respond)
    self.listener = try await HTTPListener(service, name: "http.listener", log: log)
  }

  /// Closes the port and all connections.
  public func stop() async { await self.listener.stop() }
}
