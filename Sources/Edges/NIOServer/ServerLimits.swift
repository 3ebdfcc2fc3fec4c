import AccessControl

/// What one listener allows its clients. Every limit is a configuration key; the defaults are Kafka's where Kafka has the key.
public struct ServerLimits: Hashable, Sendable {
  /// `socket.request.max.bytes`.
  public var frameByteCountMax = 100 << 20
  /// Requests of one connection that may wait for their answers; further ones stay in the socket.
  public var inFlightRequestsMax = 1024
  /// Bytes of requests of one connection that may wait for their answers, all together; one request is always served. What a request
  /// holds while it waits is in proportion to its size.
  public var inFlightByteCountMax = 100 << 20
  /// Bytes of answers of one connection that the socket has not taken yet. Above it no further request of that connection is served.
  public var outboundByteCountMax = 8 << 20
  /// `connections.max.idle.ms`: a connection on which nothing moved for so long is closed.
  public var idleMax: Duration = .seconds(600)
  /// `queued.max.request.bytes`, for the whole node.
  public var requestBudgetByteCount = 256 << 20
  /// `queued.max.response.bytes`, for the whole node.
  public var responseBudgetByteCount = 128 << 20
  /// `connections.max.stall.ms`.
  public var stallMax: Duration = .seconds(30)
  /// The broker listener to which `max.connections` does not apply.
  public var exemptListener: String?
  /// `max.connections`.
  public var connectionsMax = Int(Int32.max)
  /// With so many connections and open files together no more clients are taken, whatever the configuration allows.
  public var descriptorsMax = Int.max
  /// `max.connections.per.ip`.
  public var connectionsPerAddressMax = Int(Int32.max)
  /// `max.connections.per.ip.overrides`: by address as text.
  public var connectionsPerAddressOverrides: [String: Int] = [:]
  /// `socket.receive.buffer.bytes`; nil leaves it to the system, which is up to twice as fast on a fast network.
  public var receiveBufferByteCount: Int?
  /// `socket.send.buffer.bytes`.
  public var sendBufferByteCount: Int?
  /// How long a connection that is being closed may take to accept its last answers.
  public var closingMax: Duration = .seconds(5)
  /// `connection.authentication.timeout.ms`.
  public var authenticationTimeout: Duration = .seconds(10)
  /// `max.unauthenticated.connections`, for each listener with TLS or SASL.
  public var unauthenticatedConnectionsMax: Int = 1024
  /// Limits on the rate of new connections, and on connections per listener.
  public var connectionQuotas: ConnectionQuotaConfig = ConnectionQuotaConfig()

  public init() {}

  /// The budgets count a connection's memory in whole units, so small requests and responses never wait for them.
  static var budgetUnit: Int { 64 << 10 }
  static func budgeted(_ byteCount: Int) -> Int { byteCount - byteCount % Self.budgetUnit }
}
