import Base
import Broker
import Model
import NIOServer
import Synchronization
import Telemetry
import Wire

import enum KafkaClient.MonotonicClock
import enum KafkaClient.WallClock

/// Takes the samples of a broker's `ActivityHistory`. All brokers do so at the same times of day, so that their samples add up.
final class ActivitySampler: Sendable {
  private typealias Lags = [(group: String, lag: Int64?)]

  private let node: NodeMetrics
  private let backend: any ConsoleBackend
  private let interval: Duration
  private let latestLags: Mutex<(readAt: Instant, lags: Lags)> = Mutex((.origin, []))

  init(_ node: NodeMetrics, backend: any ConsoleBackend, interval: Duration) {
    (self.node, self.backend, self.interval) = (node, backend, interval)
  }

  /// The lag has its own task, because it can wait for a failed broker.
  func start() -> [Task<Void, Never>] { [Task { await self.readLags() }, Task { await self.takeSamples() }] }

  private func readLags() async {
    while await self.nextTick(early: self.interval / 10) != nil {
      let lags: Lags = await LocalLagSource(broker: self.node.broker).lags(through: self.backend)
      self.latestLags.withLock { $0 = (MonotonicClock.now(), lags) }
    }
  }

  private func takeSamples() async {
    var history: ActivityHistory = ActivityHistory(interval: self.interval, now: MonotonicClock.now())
    self.node.broker.publish(history)
    while let time = await self.nextTick(early: .zero) {
      guard let meter = try? await self.node.server.requestMeter() else { continue }
      let now: Instant = MonotonicClock.now()
      let lags: Lags = self.latestLags.withLock { now - $0.readAt < self.interval * 2 ? $0.lags : $0.lags.map { ($0.group, nil) } }
      let produces: DurationHistogram = meter.counted.first { $0.key == ApiKey.produce.rawValue }?.api.durations ?? DurationHistogram()
      history.add(self.node.broker.topicTraffic, produces: produces, lags: lags, time: time, now: now)
      self.node.broker.publish(history)
    }
  }

  /// Waits for a multiple of the interval that is not about to pass. Nil if the task is cancelled.
  private func nextTick(early: Duration) async -> Timestamp? {
    let (now, step): (Int64, Int64) = (WallClock.milliseconds() + early.wholeMilliseconds, self.interval.wholeMilliseconds)
    let next: Int64 = ((now + step / 20) / step + 1) * step
    return (try? await Task.sleep(for: .milliseconds(next - now))).map { Timestamp(next) }
  }
}
