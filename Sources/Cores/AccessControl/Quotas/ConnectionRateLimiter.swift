import Base

/// Limits new connections per second: for each address, each listener and the node (KIP-612).
public struct ConnectionRateLimiter: Sendable {
  public struct Verdict: Sendable, Hashable {
    /// How long to hold the connection without reading from it.
    public var delay: Duration = .zero
    /// If set, the connection is closed after the delay, for this reason.
    public var rejection: String?
  }

  private static let addressDelayMax: Duration = .seconds(1)
  /// Bounds the connections that wait for the rate of a listener or of the node.
  private static let queueDelayMax: Duration = .seconds(10)

  private var addresses: QuotaLedger = QuotaLedger()
  /// By listener name; nil is the whole node.
  private var buckets: [String?: TokenBucket] = [:]
  public private(set) var throttles: ThrottleTotals = ThrottleTotals()

  public init() {}

  /// Decides on a new connection. A rejected one is not charged. If `isClient` is false, only the listener's own rate applies.
  public mutating func admit(
    address: String, listener: String, isClient: Bool, config: ConnectionQuotaConfig, table: QuotaTable, now: Instant
  ) -> Verdict {
    let quota = isClient ? table.resolve(address: address) : nil
    var verdict = Verdict(delay: quota.map { self.addresses.charge(1, to: $0, now: now) } ?? .zero)
    if verdict.delay > Self.addressDelayMax { verdict.rejection = "\(address) exceeds its connection_creation_rate quota" }
    var charged: [(scope: String?, bucket: TokenBucket)] = []
    let limits: [(String?, Int?)] = [(listener, config.listenerCreationRates[listener]), (nil, isClient ? config.creationRate : nil)]
    for case (let scope, let limit?) in limits where limit < Int32.max && verdict.rejection == nil {
      // Kafka delays a connection by one second at most, so a limit of 0 acts as 1.
      let rate = Double(max(1, limit))
      var bucket = self.buckets[scope] ?? TokenBucket(rate: rate, burst: .seconds(1), now: now)
      bucket.advance(to: now, rate: rate)
      bucket.charge(1, debtMax: QuotaLedger.throttleMax)
      charged.append((scope, bucket))
      verdict.delay = max(verdict.delay, bucket.delay)
      if bucket.delay > Self.queueDelayMax {
        let prefix = scope.map { "listener.name.\($0.lowercased())." } ?? ""
        verdict.rejection = "too many connections are waiting for \(prefix)max.connection.creation.rate=\(limit)"
      }
    }
    if verdict.rejection == nil {
      for (scope, bucket) in charged { self.buckets[scope] = bucket }
    } else {
      verdict.delay = Self.addressDelayMax
      if let quota { self.addresses.charge(-1, to: quota, now: now) }
    }
    self.throttles.record(verdict.delay)
    return verdict
  }
}
