import Base
import Model

/// Decides when the active controller should hand over. It lasts as long as the process, so that repeated handovers back off.
public struct SlowControllerDetector: Sendable {
  /// The controller's own condition at one step of the policy.
  public struct Sample: Sendable {
    /// How late the step ran.
    var delay: Duration
    var highWatermark: Offset
    var flushedOffset: Offset

    public init(delay: Duration, highWatermark: Offset, flushedOffset: Offset) {
      (self.delay, self.highWatermark, self.flushedOffset) = (delay, highWatermark, flushedOffset)
    }
  }

  private var last: (sample: Sample, at: Instant)?
  private var diskSlowFor: Duration = .zero
  private var starvedFor: Duration = .zero
  private var allowedAt: Instant = .origin
  private var backoff: Duration = .seconds(60)

  public init() {}

  /// Returns the reason for a handover, or nil. Call `handedOver` if it takes place.
  public mutating func observe(_ sample: Sample, _ policy: LeaderPolicy, on state: ControllerMachine, now: Instant) -> String? {
    defer { self.last = (sample, now) }
    let settings = policy.settings
    guard settings.detectsSlowBrokers, let (previous, at) = self.last, now - at <= LoadReport.ageMax else {
      (self.diskSlowFor, self.starvedFor) = (.zero, .zero)
      return nil
    }
    let elapsed = min(now - at, LoadReport.interval)
    let isIdle = sample.highWatermark == previous.highWatermark
    if sample.flushedOffset < previous.highWatermark {
      // A majority had synced these records a whole step ago.
      self.diskSlowFor = min(self.diskSlowFor + elapsed, settings.detectionTime)
    } else {
      self.diskSlowFor = max(.zero, self.diskSlowFor - (isIdle || sample.flushedOffset < sample.highWatermark ? elapsed / 16 : elapsed))
    }
    // A delay during the controller's own work would recur on its successor.
    let peers = state.image.brokers.compactMap { policy.latestReport(of: $0.nodeID, now: now)?.report.requestMicros }
    let limit = max(settings.latencyMinMicros, SlowBrokerDetector.median(peers) &* SlowBrokerDetector.ratio)
    let isStarved = isIdle && !peers.isEmpty && sample.delay >= .microseconds(limit)
    self.starvedFor = isStarved ? min(self.starvedFor + elapsed, settings.detectionTime) : max(.zero, self.starvedFor - elapsed)

    // Leaders move first, because an election interrupts that.
    guard now >= self.allowedAt, policy.hasEnforced(now: now) else { return nil }
    let own = state.image.restrictions[state.settings.nodeID]
    if let cause = own.demotion, own.slowDirectories.isEmpty { return cause.description }
    // A successor would have to collect the evidence against a suspected broker again.
    if policy.isSuspect(state.settings.nodeID), own.demotion == nil { return nil }
    if self.diskSlowFor >= settings.detectionTime { return "it syncs the metadata log much later than the other voters" }
    return self.starvedFor >= settings.detectionTime ? "its timers fire \(sample.delay.wholeMilliseconds) ms late" : nil
  }

  public mutating func handedOver(now: Instant) {
    (self.last, self.allowedAt) = (nil, now + self.backoff)
    self.backoff = ExponentialBackoff.doubled(self.backoff, upTo: .seconds(3_600))
  }
}
