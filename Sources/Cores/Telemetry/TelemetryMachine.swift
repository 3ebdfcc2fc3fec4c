import Base
import ConfigCore
import Model

/// One client instance, as the broker sees it.
public struct TelemetryClient: Hashable, Sendable {
  public var instanceID: KafkaUUID
  public var clientID: String
  public var softwareName: String = "unknown"
  public var softwareVersion: String = "unknown"
  public var host: String
  public var port: Int

  public init(_ instanceID: KafkaUUID, clientID: String, host: String, port: Int) {
    (self.instanceID, self.clientID, self.host, self.port) = (instanceID, ClientPush.text(clientID.utf8), host, port)
  }

  fileprivate func attribute(_ selector: ClientSubscription.Selector) -> String {
    switch selector {
    case .instanceID: self.instanceID.description
    case .clientID: self.clientID
    case .softwareName: self.softwareName
    case .softwareVersion: self.softwareVersion
    case .address: self.host
    case .port: String(self.port)
    }
  }
}

/// What one client is asked to push. Every broker computes the same, so a client can change brokers without subscribing again.
public struct TelemetryOrder: Hashable, Sendable {
  public let metrics: [String]
  /// Without metrics, the time until the client asks again.
  public let interval: Duration
  public let id: Int32

  public init(for client: TelemetryClient, _ subscriptions: [ClientSubscription]) {
    let matching: [ClientSubscription] = subscriptions.filter { $0.matches(client.attribute) }
    let prefixes: [String] = Set(matching.flatMap { $0.metrics }).sorted()
    self.metrics = prefixes.contains("*") ? ["*"] : prefixes
    self.interval = matching.reduce(.seconds(prefixes.isEmpty ? 60 : 300)) { min($0, $1.interval) }
    let text: String = "\(client.instanceID),\(self.interval.wholeMilliseconds)," + self.metrics.joined(separator: ",")
    // FNV-1a. With any ID but 0, librdkafka logs a line, although it has nothing to push.
    self.id = prefixes.isEmpty ? 0 : Int32(bitPattern: text.utf8.reduce(2_166_136_261) { ($0 ^ UInt32($1)) &* 16_777_619 })
  }
}

/// Decides which pushes a broker accepts (KIP-714). It keeps nothing for a client that only asks for its subscription.
public struct TelemetryMachine: Sendable {
  private struct Instance: Sendable {
    var orderID: Int32
    var nextPushAt: Instant
    var expiresAt: Instant
    /// For its next push.
    var error: ErrorCode?
    var hasTerminated: Bool
  }

  static let instanceCountMax: Int = 16_384
  /// For the pushes that wait to be decoded. Each counts as at least `pushByteCountMin`.
  static let queuedByteCountMax: Int = 16 << 20
  private static let pushByteCountMin: Int = 4_096

  private var instances: [KafkaUUID: Instance] = [:]
  private var queuedByteCount: Int = 0
  private var sweptAt: Instant = .origin
  private let byteCountMax: Int
  private let mutant: TelemetryMutant?

  public init(byteCountMax: Int, mutant: TelemetryMutant? = nil) { (self.byteCountMax, self.mutant) = (byteCountMax, mutant) }

  /// Returns `.none` if the push is to be decoded. `finish` must follow then.
  public mutating func admit(
    _ id: KafkaUUID, _ order: TelemetryOrder, subscriptionID: Int32, isTerminating: Bool, byteCount: Int, now: Instant
  ) -> ErrorCode {
    if now - self.sweptAt >= .seconds(10) {
      // In any order.
      (self.instances, self.sweptAt) = (self.instances.filter { $0.value.expiresAt > now }, now)
    }
    let known: Instance? = self.instances[id]
    if id == .zero || id == .metadataTopic || known?.hasTerminated == true { return .invalidRequest }
    if subscriptionID != order.id || order.metrics.isEmpty { return .unknownSubscriptionId }
    if byteCount > self.byteCountMax { return .telemetryTooLarge }
    if let error = self.instances[id]?.error.take() { return error }
    if let known, known.orderID == order.id, now < known.nextPushAt, !isTerminating, self.mutant != .acceptsEarlyPushes {
      return .throttlingQuotaExceeded
    }
    if known == nil && self.instances.count >= Self.instanceCountMax || self.queuedByteCount >= Self.queuedByteCountMax {
      return .throttlingQuotaExceeded
    }
    // After subscribing again, a client may wait as little as half an interval.
    self.instances[id] = Instance(
      orderID: order.id, nextPushAt: now + order.interval / 2, expiresAt: now + max(order.interval * 3, .seconds(60)),
      hasTerminated: isTerminating)
    self.queuedByteCount += max(byteCount, Self.pushByteCountMin)
    return .none
  }

  /// The response has not waited for the decoding, which would hold up the client's other requests. The next one reports `error`.
  public mutating func finish(_ id: KafkaUUID, byteCount: Int, error: ErrorCode?) {
    self.queuedByteCount -= max(byteCount, Self.pushByteCountMin)
    if let error { self.instances[id]?.error = error }
  }
}
