import Base
import Model

/// Decides when a broker checks that it can connect to the other brokers, and which of them it reports to the controller.
///
/// A broker is probed until it responds: after it registers, after it was fenced, and when replication from it fails. A cluster without
/// such events sends no probes.
public struct BrokerReachability: Sendable {
  /// Another broker's registration.
  public struct Broker: Sendable, Hashable {
    public var id: NodeID
    public var epoch: BrokerEpoch
    public var isFenced: Bool
    public init(id: NodeID, epoch: BrokerEpoch, isFenced: Bool) { (self.id, self.epoch, self.isFenced) = (id, epoch, isFenced) }
  }

  /// The probes of a broker that has not responded yet.
  private struct Check: Sendable {
    var since: Instant
    /// The broker has restarted, perhaps at a new address. It leads nothing yet, so an early report costs nothing.
    var followsRestart: Bool = false
    /// Nil while a probe is in flight.
    var probeAt: Instant?
    var failureCount: Int = 0
    var hasFailed: Bool = false
  }

  private struct Target: Sendable {
    var broker: Broker
    var check: Check?

    /// A fenced broker is usually down.
    var probeAt: Instant? {
      self.check.flatMap { !self.broker.isFenced || $0.followsRestart || $0.hasFailed ? $0.probeAt : nil }
    }
  }

  /// A restarted broker is reported if it has not responded by then.
  private static let restartGrace: Duration = .milliseconds(150)
  /// Any other one loses its leaderships by a report, so two probes must fail and this much time must pass.
  private static let failureTime: Duration = .seconds(1)
  private static let retryInterval: Duration = .milliseconds(250)
  /// For a fenced broker, and after the time for which DNS usually caches an address.
  private static let slowRetryInterval: Duration = .seconds(2)
  private static let fastRetryTime: Duration = .seconds(60)

  private var targets: [Target] = []
  private var lastHeartbeatResponse: Instant?

  public init() {}

  /// When `takeProbes` has something to return.
  public var nextDeadline: Instant? { self.targets.compactMap(\.probeAt).min() }

  /// The unfenced brokers that have not responded yet, however recently they were first probed.
  public var unverified: [NodeID] { self.targets.filter { $0.check != nil && !$0.broker.isFenced }.map(\.broker.id) }

  /// The brokers to report in a heartbeat.
  public func unreachable(at now: Instant) -> [NodeID] {
    self.targets.compactMap { target in
      guard let check = target.check else { return nil }
      return check.hasFailed || (check.followsRestart && now >= check.since + Self.restartGrace) ? target.broker.id : nil
    }
  }

  /// Takes all other brokers, ordered by ID.
  public mutating func update(_ brokers: [Broker], now: Instant) {
    var known: ArraySlice<Target> = self.targets[...]
    self.targets = brokers.map { broker in
      known = known.drop { $0.broker.id < broker.id }
      guard let old = known.first, old.broker.id == broker.id else { return Target(broker: broker, check: Check(since: now, probeAt: now)) }
      if old.broker.epoch != broker.epoch { return Target(broker: broker, check: Check(since: now, followsRestart: true, probeAt: now)) }
      var check: Check? = old.check
      if broker.isFenced, !old.broker.isFenced, check == nil { check = Check(since: now, probeAt: now) }
      if old.broker.isFenced, !broker.isFenced {
        if check?.probeAt != nil { check?.probeAt = now }
        if let old = check, !old.followsRestart, !old.hasFailed { check = Check(since: now, probeAt: old.probeAt) }
      }
      return Target(broker: broker, check: check)
    }
  }

  /// A replica fetcher has been without a connection to this broker for a while.
  public mutating func replicationFailed(from id: NodeID, now: Instant) {
    guard let index = self.targets.firstIndex(where: { $0.broker.id == id }), self.targets[index].check == nil else { return }
    self.targets[index].check = Check(since: now, probeAt: now)
  }

  /// The controller has responded, so this broker is not cut off itself.
  public mutating func heartbeatSucceeded(now: Instant) { self.lastHeartbeatResponse = now }

  /// The brokers to probe now. Each probe must end with `probeEnded`.
  public mutating func takeProbes(now: Instant) -> [Broker] {
    var due: [Broker] = []
    for index in self.targets.indices where self.targets[index].probeAt ?? .distantFuture <= now {
      self.targets[index].check?.probeAt = nil
      due.append(self.targets[index].broker)
    }
    return due
  }

  /// - Returns: whether this failure is the one that makes the problem worth a warning.
  public mutating func probeEnded(_ broker: Broker, hasResponded: Bool, now: Instant) -> Bool {
    guard let index = self.targets.firstIndex(where: { $0.broker.id == broker.id && $0.broker.epoch == broker.epoch }),
      var check = self.targets[index].check
    else { return false }
    if hasResponded {
      self.targets[index].check = nil
      return false
    }
    // A broker that is cut off must not report healthy leaders when it returns.
    if !check.followsRestart, !check.hasFailed, self.lastHeartbeatResponse.map({ now > $0 + Self.failureTime }) ?? true {
      self.targets[index].check = Check(since: now, probeAt: now + Self.retryInterval)
      return false
    }
    let isSlow: Bool = self.targets[index].broker.isFenced || now >= check.since + Self.fastRetryTime
    let isLasting: Bool = !check.hasFailed && check.failureCount > 0 && now >= check.since + Self.failureTime
    check.probeAt = now + (isSlow ? Self.slowRetryInterval : Self.retryInterval)
    check.failureCount += 1
    check.hasFailed = check.hasFailed || isLasting
    self.targets[index].check = check
    return isLasting
  }
}
