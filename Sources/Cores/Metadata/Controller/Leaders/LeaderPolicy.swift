import Base
import ConfigCore
import Model

/// Decides where leaders should be, and which replicas to repair, from the brokers' load reports and the metadata image.
///
/// Only the active controller has one. What must outlast it is in `LeaderRestriction`. Each `step` handles at most one broker and a bounded
/// number of partitions, so that heartbeats are served in between.
public struct LeaderPolicy: Sendable {
  public private(set) var settings: Settings
  /// When `step` is due. Nil until there is a report or a restriction, unless repairs are on.
  public private(set) var nextDeadline: Instant?
  /// What brokers are asked to measure.
  public private(set) var reportLevel: LoadReport.Level
  private var detector: SlowBrokerDetector = SlowBrokerDetector()
  private var enforcer: RestrictionEnforcer = RestrictionEnforcer()
  private var balancer: LoadBalancer = LoadBalancer()
  private var repairer: ReplicaRepairer = ReplicaRepairer()
  /// Why a repair that is due does not start.
  public var repairObstacle: String? { self.repairer.obstacle }

  private static var stepInterval: Duration { .milliseconds(250) }
  private static var slicePause: Duration { .milliseconds(10) }

  public init(_ settings: Settings = Settings()) {
    self.settings = settings
    self.reportLevel = settings.collectsReports ? .load : .off
  }

  /// Call it on activation and when a dynamic setting may have changed.
  public mutating func configure(_ settings: Settings, on state: ControllerMachine, now: Instant) {
    if settings.balancesLoad != self.settings.balancesLoad { self.balancer = LoadBalancer() }
    self.repairer.configure(settings.repair)
    self.settings = settings
    self.updateReportLevel(state.image, now: now)
    if !state.image.restrictions.all.isEmpty || settings.repair.delay != nil { self.nextDeadline = now }
  }

  /// Nil if the broker has no recent report.
  public func latestReport(of node: NodeID, now: Instant) -> (report: LoadReport, age: Duration)? {
    self.detector.latest(of: node, now: now)
  }

  func isSuspect(_ node: NodeID) -> Bool { self.detector.isGatheringEvidence(against: node, self.settings) }

  /// Whether all restrictions have been applied to the partitions.
  func hasEnforced(now: Instant) -> Bool { self.enforcer.isDone(now: now) }

  public mutating func receive(_ report: LoadReport, from node: NodeID, epoch: BrokerEpoch, on state: ControllerMachine, now: Instant) {
    guard self.settings.collectsReports, let broker = state.image.broker(node), broker.epoch == epoch,
      report.isPlausible(from: broker) || self.settings.mutates(.trustsAbsurdReports)
    else { return }
    self.detector.receive(report, from: broker, state.image, self.settings, now: now)
    if self.settings.balancesLoad { self.balancer.receive(report, from: node, now: now) }
    if self.nextDeadline == nil, state.image.brokers.count > 1 { self.nextDeadline = now }
  }

  /// Call it after replaying any records, including those of `step`.
  public mutating func changed(_ delta: MetadataDelta, on state: ControllerMachine, now: Instant) {
    for node in delta.changedBrokers where state.image.broker(node) == nil { self.detector.forget(node) }
    self.enforcer.changed(delta, state.image.restrictions)
    self.repairer.changed(delta, on: state, now: now)
    if self.settings.balancesLoad { self.balancer.changed(delta, now: now) }
    if !delta.changedBrokers.isEmpty, !state.image.restrictions.all.isEmpty { self.nextDeadline = now }
  }

  /// Skips a step, because earlier records are not committed yet.
  public mutating func postpone(now: Instant) { self.nextDeadline = now + Self.slicePause }

  /// The records to append. Every prefix of them is a valid state.
  public mutating func step(on state: ControllerMachine, now: Instant) -> [MetadataChange] {
    defer {
      let isBusy: Bool = self.enforcer.isScanning || self.balancer.isPlanning || self.repairer.isScanning
      self.nextDeadline = now + (isBusy ? Self.slicePause : Self.stepInterval)
    }
    self.updateReportLevel(state.image, now: now)
    if let restriction = self.detector.decide(on: state, self.settings, now: now) { return [.leaderRestriction(restriction)] }
    var records = self.enforcer.step(on: state, self.settings, now: now)
    if records.isEmpty, self.settings.repair.delay != nil {
      var disks: [NodeID: [DiskUsage]] = [:]
      for broker in state.image.brokers { disks[broker.nodeID] = self.latestReport(of: broker.nodeID, now: now)?.report.disks }
      records = self.repairer.step(on: state, disks: disks, now: now)
    }
    guard records.isEmpty, !self.enforcer.isScanning, self.settings.balancesLoad else { return records }
    return self.balancer.step(on: state, self.settings, now: now)
  }

  private mutating func updateReportLevel(_ image: MetadataImage, now: Instant) {
    if !self.settings.collectsReports {
      self.reportLevel = .off
    } else if !self.settings.detectsSlowBrokers || image.brokers.count < 3 {
      self.reportLevel = .load
    } else {
      self.reportLevel = self.detector.hasSuspect(now: now) || image.restrictions.all.contains { $0.demotion != nil } ? .probing : .latency
    }
  }
}

/// Appends the records of one `LeaderPolicy.step`, unless the metadata has changed since the step saw it.
public struct ApplyLeaderPolicy: ControllerRequest {
  private let records: [MetadataChange]
  private let offset: Offset
  public init(_ records: [MetadataChange], plannedAt offset: Offset) { (self.records, self.offset) = (records, offset) }

  public func schedule(on state: ControllerMachine) -> RequestSchedule { RequestSchedule(priority: .partitions) }

  public func decide(on state: ControllerMachine, nextOffset: Offset) throws(ApiError) -> Decision<Void> {
    Decision(state.image.offset == self.offset ? self.records : [], (), isDivisible: true)
  }
}
