import AccessControl
import Base
import Model
import Wire

/// What one request was charged for `controller_mutation_rate`. Topics are charged before the controller decides, so that concurrent
/// requests cannot spend the same credit, and refunded if they fail.
struct MutationCharge: Sendable {
  struct Client: Sendable {
    var quotas: ClientQuotas
    var quota: ResolvedQuota
    /// The request's version knows THROTTLING_QUOTA_EXCEEDED. Older versions are served and then throttled.
    var isStrict: Bool
    var now: @Sendable () -> Instant
    var mute: @Sendable (Duration) -> Void
  }

  private static let message: String = "The controller_mutation_rate quota is exceeded. Retry after the throttle time."

  private let client: Client?
  private var seen: Set<String> = []
  private var refunds: [String: Double] = [:]
  private var rejected: [(name: String, id: KafkaUUID)] = []

  /// Nil: no quota applies.
  init(_ client: Client? = nil) { self.client = client }

  var isActive: Bool { self.client != nil }

  /// Whether the topic stays in the request. Duplicates stay or go together, so that the controller still rejects them.
  mutating func admit(_ name: String, _ partitionCount: Int, id: KafkaUUID = .zero) -> Bool {
    guard let client = self.client, partitionCount > 0 else { return true }
    guard self.seen.insert(name).inserted else { return self.refunds[name] != nil }
    self.refunds[name] = client.quotas.admit(partitionCount: partitionCount, to: client.quota, isStrict: client.isStrict, now: client.now())
    if self.refunds[name] == nil { self.rejected.append((name, id)) }
    return self.refunds[name] != nil
  }

  func settle(_ response: CreateTopicsResponse) -> CreateTopicsResponse {
    var response = response
    response.throttleTimeMs = self.settle(outcomes: response.topics.map { ($0.name, $0.errorCode) })
    response.topics += self.rejected.map {
      .init(name: $0.name, errorCode: .throttlingQuotaExceeded, errorMessage: Self.message, configs: [])
    }
    return response
  }

  func settle(_ response: CreatePartitionsResponse) -> CreatePartitionsResponse {
    var response = response
    response.throttleTimeMs = self.settle(outcomes: response.results.map { ($0.name, $0.errorCode) })
    response.results += self.rejected.map { .init(name: $0.name, errorCode: .throttlingQuotaExceeded, errorMessage: Self.message) }
    return response
  }

  func settle(_ response: DeleteTopicsResponse) -> DeleteTopicsResponse {
    var response = response
    response.throttleTimeMs = self.settle(outcomes: response.responses.map { ($0.name ?? "", $0.errorCode) })
    response.responses += self.rejected.map {
      .init(name: $0.name, topicId: $0.id, errorCode: .throttlingQuotaExceeded, errorMessage: Self.message)
    }
    return response
  }

  /// Refunds the failed topics and returns the throttle time in milliseconds.
  private func settle(outcomes: [(name: String, code: ErrorCode)]) -> Int32 {
    guard let client = self.client else { return 0 }
    var refunds = self.refunds
    // A request that timed out may still take effect.
    for (name, code) in outcomes where code == .none || code == .requestTimedOut { refunds[name] = nil }
    for (name, _) in outcomes {
      if let refund = refunds.removeValue(forKey: name) { client.quotas.record(-refund, to: client.quota, now: client.now()) }
    }
    if client.isStrict, self.rejected.isEmpty { return 0 }
    let throttle = client.quotas.throttle(0, to: client.quota, connectionID: 0, now: client.now())
    if throttle > .zero { client.mute(throttle) }
    return Int32(clamping: throttle.wholeMilliseconds)
  }
}
