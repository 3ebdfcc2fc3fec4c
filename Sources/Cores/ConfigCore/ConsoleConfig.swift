import AccessControl
import Model

/// Where a node answers HTTP, and what it shows there.
public struct ConsoleConfig: Hashable, Sendable {
  /// Nil: nowhere.
  public var address: (host: String, port: Int)? { self.host.map { ($0, self.port) } }
  private var host: String?
  private var port: Int
  /// `http.listener` was set, so that the node is not to start without it.
  public var isRequired: Bool
  public var hasPages: Bool
  public var allowsWrites: Bool
  /// Names with a dot by which the console may be opened.
  public var hosts: [String]
  public var access: ConsoleAccess
  public var sessionTimeout: Duration
  public var metricsToken: Secret?
  /// Of the built-in schema registry. Nil: it is off.
  public var registryAddress: (host: String, port: Int)? { self.registryHost.map { ($0, self.registryPort) } }
  private var registryHost: String?
  private var registryPort: Int
  public var registryURL: Secret?
  public var schemaWorkerBytes: Int
  public var schemaWorkerTimeout: Duration

  init(_ reader: BrokerConfigReader, security: SecurityConfig, listeners: ListenerConfig) throws(ConfigError) {
    self.access = try ConsoleAccess(reader, security: security, listeners: listeners)
    self.sessionTimeout = try reader.read(Keys.console.sessionTimeoutMs)
    self.metricsToken = reader.text(Keys.console.httpMetricsToken).map { Secret($0) }
    self.isRequired = reader.isSet(Keys.console.httpListener)
    self.hasPages = try reader.read(Keys.console.enable)
    self.allowsWrites = try reader.read(Keys.console.writesEnable)
    self.hosts = try reader.read(Keys.console.hosts).map { $0.lowercased() }
    self.schemaWorkerBytes = try reader.read(Keys.console.schemaWorkerMemoryBytes)
    self.schemaWorkerTimeout = try reader.read(Keys.console.schemaWorkerTimeoutMs)
    self.registryURL = reader.text(Keys.console.registryURL).map { Secret($0) }
    (self.host, self.port) = try Self.address(Keys.console.httpListener, reader, of: "HTTP")
    (self.registryHost, self.registryPort) = try Self.address(Keys.console.registryListener, reader, of: "it")
  }

  private static func address(
    _ key: BrokerKey<String>, _ reader: BrokerConfigReader, of what: String
  ) throws(ConfigError) -> (String?, Int) {
    guard let text = reader.text(key) else { return (nil, 0) }
    guard !text.contains("/"), let colon = text.lastIndex(of: ":"), let port = UInt16(text[text.index(after: colon)...]) else {
      throw .invalid(key.name, text, "use HOST:PORT, with a port from 0 to 65535, or an empty value to disable \(what)")
    }
    var host = text[..<colon]
    if host.hasPrefix("["), host.hasSuffix("]") { host = host.dropFirst().dropLast() }
    return (host.isEmpty ? "0.0.0.0" : String(host), Int(port))
  }
}
