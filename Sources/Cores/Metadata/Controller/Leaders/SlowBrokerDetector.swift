import Base
import Model

/// Decides from the brokers' reports which of them are demoted.
///
/// Evidence is a duration. It grows with each report that shows an outlier and shrinks with each other one, so a spike fades and an
/// intermittent fault adds up. Only reports change it: a broker that falls silent is neither demoted nor restored.
struct SlowBrokerDetector: Sendable {
  /// One latency of a broker. `directory` is zero unless the signal is `sync`.
  private struct Evidence: Sendable {
    var directory: KafkaUUID
    var cause: MoveCause
    var slowFor: Duration = .zero
    var isSlow: Bool = false
  }

  private struct Observed: Sendable {
    var epoch: BrokerEpoch
    var report: LoadReport
    var receivedAt: Instant
    var evidence: [Evidence] = []
    var healthyFor: Duration = .zero
    /// Set when a latency is high, and the peers are fast or were not measured. It lasts until the probes have results.
    var suspectUntil: Instant = .origin
  }

  /// How many times slower than its peers a broker must be.
  static var ratio: Int64 { 5 }
  private static var doublingsMax: Int8 { 6 }
  /// A broker that stays healthy for this long starts again without a backoff.
  private static var backoffMemory: Duration { .seconds(1_800) }
  /// A broker that sends heartbeats for this long without a first report runs Kafka or Apus 0.1.0, and could never show its recovery.
  private static var firstReportTimeout: Duration { .seconds(60) }

  private var observations: [NodeID: Observed] = [:]

  func latest(of node: NodeID, now: Instant) -> (report: LoadReport, age: Duration)? {
    guard let observed = self.observations[node], now - observed.receivedAt <= LoadReport.ageMax else { return nil }
    return (observed.report, now - observed.receivedAt)
  }

  func hasSuspect(now: Instant) -> Bool { self.observations.values.contains { now < $0.suspectUntil } }

  func isGatheringEvidence(against node: NodeID, _ settings: LeaderPolicy.Settings) -> Bool {
    self.observations[node]?.evidence.contains { $0.isSlow && $0.slowFor < settings.detectionTime } ?? false
  }

  mutating func forget(_ node: NodeID) { self.observations[node] = nil }

  /// The upper median: of two peers, the slower one counts.
  static func median(_ values: [Int64]) -> Int64 { values.isEmpty ? 0 : values.sorted()[values.count / 2] }

  mutating func receive(
    _ report: LoadReport, from broker: BrokerRegistration, _ image: MetadataImage, _ settings: LeaderPolicy.Settings, now: Instant
  ) {
    let node = broker.nodeID
    var observed = Observed(epoch: broker.epoch, report: report, receivedAt: now)
    var previous = observed
    if let known = self.observations[node], known.epoch == broker.epoch, now - known.receivedAt <= LoadReport.ageMax { previous = known }
    observed.suspectUntil = previous.suspectUntil
    let elapsed = min(now - previous.receivedAt, LoadReport.interval * 2)
    let others = image.brokers.filter { $0.nodeID != node && $0.isActive }
    let peers = others.compactMap {
      settings.mutates(.trustsStaleReports) ? self.observations[$0.nodeID]?.report : self.latest(of: $0.nodeID, now: now)?.report
    }
    // Queueing on a broker that serves more traffic than its peers is no fault: it would follow the leaders to the next broker.
    let busyness = min(max(1, report.total.cost / (Self.median(peers.map { $0.total.cost }) + 1 << 20)), 1_000)
    let restriction = image.restrictions[node]
    var isHealthy = true
    for signal in [MoveCause.Signal.sync, .request, .replication] {
      let values = peers.compactMap { $0.latency(signal) }
      var reference = Self.median(values)
      // Most peers may be idle, such as new brokers. Then only those that store the same writes show what is normal.
      if report.latency(signal) ?? 0 >= max(settings.latencyMinMicros, reference &* Self.ratio) / 5 * 3 {
        let partners = Self.busiestPartners(of: node, peers + [report], image)
        reference = max(reference, partners.compactMap { self.latest(of: $0, now: now)?.report.latency(signal) }.min() ?? 0)
      }
      if settings.mutates(.demotesWithoutComparing) { reference = 0 }
      let limit = max(settings.latencyMinMicros, reference &* Self.ratio &* (signal == .sync ? 1 : busyness))
      let hasMajority = values.count * 2 > others.count + 1
      let samples = signal == .sync ? report.syncs : report.latency(signal).map { [LoadReport.Sync(directory: .zero, micros: $0)] } ?? []
      for sample in samples {
        let cause = MoveCause(nodeID: node, signal: signal, measured: sample.micros, reference: reference)
        let before = previous.evidence.first { $0.directory == sample.directory && $0.cause.signal == signal }?.slowFor ?? .zero
        let isSlow = hasMajority && sample.micros >= limit
        let slowFor = isSlow ? min(before + elapsed, settings.detectionTime) : max(.zero, before - elapsed)
        observed.evidence.append(Evidence(directory: sample.directory, cause: cause, slowFor: slowFor, isSlow: isSlow))
        // Until it is probed in bursts, a lossy link shows only a part of its delay.
        let suspicious = signal == .replication ? max(limit / 4, reference &* Self.ratio &* busyness) : limit
        if sample.micros >= suspicious || slowFor > .zero { observed.suspectUntil = now + LoadReport.interval * 3 }
        // The cause must fall below a lower limit, so that it does not flap. Other latencies may always have been near theirs.
        let isCause =
          restriction.demotion?.signal == signal
          && (restriction.slowDirectories.isEmpty || restriction.slowDirectories.contains(sample.directory))
        if sample.micros >= (isCause ? limit / 5 * 3 : limit) { isHealthy = false }
      }
    }
    if !isHealthy {
      observed.healthyFor = max(.zero, previous.healthyFor - elapsed * 4)
    } else {
      observed.healthyFor = previous.healthyFor + (Self.measuresCause(of: restriction, report, broker) ? elapsed : .zero)
    }
    self.observations[node] = observed
  }

  /// The other replicas of the partition that writes most to `node`. It looks only at the eight busiest partitions of each leader.
  private static func busiestPartners(of node: NodeID, _ reports: [LoadReport], _ image: MetadataImage) -> [NodeID] {
    var busiest: (bytes: Int64, replicas: [NodeID]) = (0, [])
    for report in reports {
      for partition in report.partitions.prefix(8) where partition.rates.bytesIn > busiest.bytes {
        guard let replicas = image.partition(partition.id)?.assignedReplicas, replicas.contains(node) else { continue }
        busiest = (partition.rates.bytesIn, replicas)
      }
    }
    return busiest.replicas.filter { $0 != node }
  }

  private static func measuresCause(of restriction: LeaderRestriction, _ report: LoadReport, _ broker: BrokerRegistration) -> Bool {
    guard let cause = restriction.demotion else { return true }
    return report.latency(cause.signal) != nil
      && restriction.slowDirectories.allSatisfy { id in !broker.logDirectories.contains(id) || report.syncs.contains { $0.directory == id }
      }
  }

  /// The next restriction to record, if any.
  mutating func decide(on state: ControllerMachine, _ settings: LeaderPolicy.Settings, now: Instant) -> LeaderRestriction? {
    let image = state.image
    let demotedCount = settings.mutates(.demotesMajority) ? 0 : image.restrictions.all.count { $0.demotion != nil }
    for broker in image.brokers {
      let (node, old) = (broker.nodeID, image.restrictions[broker.nodeID])
      let observed =
        self.latest(of: node, now: now) != nil && self.observations[node]?.epoch == broker.epoch ? self.observations[node] : nil
      let healthyFor = observed?.healthyFor ?? .zero
      let doublings = settings.mutates(.demotionNeverBacksOff) ? 0 : min(max(old.demotionCount, 1) - 1, Self.doublingsMax)
      let recoveryTime: Duration = ExponentialBackoff(from: settings.detectionTime * 2).delay(step: Int(doublings))
      let hasRecovered = healthyFor >= recoveryTime && !settings.mutates(.demotionNeverEnds)
      let cannotReport =
        self.observations[node]?.epoch != broker.epoch && broker.isActive
        && state.sessions.aliveFor(node, broker.epoch) ?? .zero >= Self.firstReportTimeout
      var new = old
      // Unregistering other brokers can turn a minority into half of the cluster.
      if old.demotion != nil, hasRecovered || cannotReport || !settings.detectsSlowBrokers || demotedCount * 2 >= image.brokers.count {
        (new.demotion, new.slowDirectories) = (nil, [])
      } else if settings.detectsSlowBrokers, let demoted = Self.demoting(old, observed?.evidence ?? [], broker, settings) {
        let isMinority = (demotedCount + 1) * 2 < image.brokers.count { $0.isActive || $0.nodeID == node }
        // A broker that is still catching up is expected to be slow, and delays few partitions.
        let isServing = state.index.ledCount(node) > 0 || state.index.inSyncCount(node) * 2 > state.index.assignedCount(node)
        if old.demotion != nil || (isMinority && isServing) { new = demoted }
      } else if old.demotion == nil, healthyFor >= Self.backoffMemory {
        new.demotionCount = 0
      }
      if new == old { continue }
      self.observations[node]?.healthyFor = .zero
      return new
    }
    return nil
  }

  /// Nil unless the evidence calls for a new demotion, or a wider one.
  private static func demoting(
    _ old: LeaderRestriction, _ evidence: [Evidence], _ broker: BrokerRegistration, _ settings: LeaderPolicy.Settings
  ) -> LeaderRestriction? {
    if old.demotion != nil, old.slowDirectories.isEmpty { return nil }
    // Reports do not arrive exactly on time. Without the tolerance, a few milliseconds would cost a whole interval.
    let required = settings.mutates(.demotesOnSpike) ? .zero : settings.detectionTime - LoadReport.interval / 4
    let slow = evidence.filter { $0.isSlow && $0.slowFor >= required && !old.slowDirectories.contains($0.directory) }
    // A starved CPU raises all three latencies, so it is the better explanation.
    guard let worst = slow.first(where: { $0.cause.signal == .request }) ?? slow.first else { return nil }
    var new = old
    new.demotion = worst.cause
    new.slowDirectories += slow.map { $0.directory }
    if new.slowDirectories.contains(.zero) || broker.logDirectories.allSatisfy(new.slowDirectories.contains) { new.slowDirectories = [] }
    if old.demotion == nil { new.demotionCount = min(old.demotionCount, Self.doublingsMax) + 1 }
    return new
  }
}
