import AccessControl
import Base
import ConfigCore
import Environment
import Metadata
import Model
import Synchronization

/// The quotas and accounts of one node, for use from any thread.
///
/// Clients on different event loops can share an account, so the accounts are split by their names instead of by loop.
final class ClientQuotas: Sendable {
  private struct Accounts: Sendable {
    var ledger: QuotaLedger
    var totals: [QuotaKey: ThrottleTotals]
  }

  static let keys: [QuotaKey] = [.producerByteRate, .consumerByteRate, .requestPercentage, .controllerMutationRate]

  private let hasQuotas: Atomic<Bool> = Atomic(false)
  private let current: Published<QuotaTable>
  private let handovers: Mutex<HandoverWindows> = Mutex(HandoverWindows())
  private let shards: PerLoop<Accounts>
  /// Open connections that have fetched under a quota, and until when each was muted for it.
  private let consumers: PerLoop<[UInt64: Instant?]>

  init(config: BrokerConfig, loops: EventLoops) {
    let totals = Dictionary(uniqueKeysWithValues: Self.keys.map { ($0, ThrottleTotals()) })
    let ledger = QuotaLedger(config: config.security.quotas, byteCountMax: QuotaLedger.defaultByteCountMax / loops.count)
    self.current = Published(QuotaTable(), loops: loops)
    self.shards = PerLoop(loops) { Accounts(ledger: ledger, totals: totals) }
    self.consumers = PerLoop(loops) { [:] }
  }

  /// Whether any user or client ID has a quota. Requests check this first.
  var isEnabled: Bool { self.hasQuotas.load(ordering: .relaxed) }
  var table: QuotaTable { self.current.value }

  var totals: [QuotaKey: ThrottleTotals] {
    var sum: [QuotaKey: ThrottleTotals] = [:]
    for shard in self.shards.parts {
      for (key, totals) in shard.state.withLock({ $0.totals }) { sum[key, default: ThrottleTotals()].record(totals.time) }
    }
    return sum
  }

  private func shard(_ quota: ResolvedQuota) -> PerLoop<Accounts>.Part {
    self.shards.part(of: UInt64(truncatingIfNeeded: quota.account.hashValue))
  }

  func apply(_ image: MetadataImage, now: Instant) {
    self.current.publish(image.clientQuotas)
    self.hasQuotas.store(Self.keys.contains { image.clientQuotas.contains($0) }, ordering: .relaxed)
    self.handovers.withLock { $0.apply(image, now: now) }
  }

  func disconnected(_ connectionID: UInt64) {
    self.consumers.part(of: connectionID).state.withLock { _ = $0.removeValue(forKey: connectionID) }
  }

  func isHandingOver(_ broker: NodeID, now: Instant) -> Bool { self.handovers.withLock { $0.isOpen(for: broker, now: now) } }

  func resolve(_ key: QuotaKey, _ client: ClientContext, clientID: String?) -> ResolvedQuota? {
    self.table.resolve(key, user: client.principal.name, clientID: clientID ?? "")
  }

  /// Records usage, or a refund, without throttling.
  func record(_ amount: Double, to quota: ResolvedQuota, now: Instant) {
    self.shard(quota).state.withLock { _ = $0.ledger.charge(amount, to: quota, now: now) }
  }

  /// Records usage and returns the throttle time, which the caller must apply.
  func throttle(_ amount: Double, to quota: ResolvedQuota, connectionID: UInt64, now: Instant) -> Duration {
    let throttle: Duration = self.shard(quota).state.withLock { accounts in
      let throttle = accounts.ledger.charge(amount, to: quota, now: now)
      accounts.totals[quota.key]?.record(throttle)
      return throttle
    }
    guard quota.key == .consumerByteRate else { return throttle }
    self.consumers.part(of: connectionID).state.withLock { consumers in
      // A response can complete after its connection has closed, and must not add the entry again.
      if consumers[connectionID] != nil { consumers[connectionID] = now + throttle }
    }
    return throttle
  }

  /// See `QuotaLedger.admit`.
  func admit(partitionCount: Int, to quota: ResolvedQuota, isStrict: Bool = true, now: Instant) -> Double? {
    self.shard(quota).state.withLock { $0.ledger.admit(Double(partitionCount), to: quota, isStrict: isStrict, now: now) }
  }

  /// The size limit of a consumer's fetch, or nil if the response must be empty.
  func fetchByteCountMax(_ context: RequestContext, now: @autoclosure () -> Instant) -> Int? {
    guard self.isEnabled, let quota = self.resolve(.consumerByteRate, context.client, clientID: context.clientID), !context.isRepairFetch
    else { return .max }
    return self.fetchByteCountMax(quota, connectionID: context.client.connectionID, now: now())
  }

  /// A connection that has waited out its throttle may fetch even if others have overdrawn the account again. Otherwise one consumer could
  /// starve the others of its account. A new connection has not waited, so reconnecting gains nothing.
  private func fetchByteCountMax(_ quota: ResolvedQuota, connectionID: UInt64, now: Instant) -> Int? {
    let mutedUntil: Instant? = self.consumers.part(of: connectionID).state.withLock { $0.updateValue(nil, forKey: connectionID) ?? nil }
    let balance: Double = self.shard(quota).state.withLock { $0.ledger.balance(of: quota, now: now) }
    if balance < 0, now < mutedUntil ?? .distantFuture { return nil }
    // Small responses keep the throttle times short and the rate even.
    return Int(min(Double(Int32.max), max(1, balance, quota.value / 4)))
  }

  /// The topics that `controller_mutation_rate` lets a client create automatically. The broker asks the controller for them in its own
  /// name, so it also keeps the account.
  func admitAutomaticTopics(_ names: [String], _ context: RequestContext, node: NodeContext) -> [String] {
    guard self.isEnabled, let quota = self.resolve(.controllerMutationRate, context.client, clientID: context.clientID) else {
      return names
    }
    let (count, now) = (Int(node.config.numPartitions), node.environment.now())
    return names.filter { TopicName.isInternal($0) || self.admit(partitionCount: count, to: quota, now: now) != nil }
  }
}
