import Base
import ClusterAdmin
import CommandSupport
import KafkaClient

/// Reports what holds back `apus consume --share`, once for each cause. An empty queue and a quick failover are not reported.
struct ShareWatch: Sendable {
  private static let checkIntervalMax: Duration = .seconds(15)

  let consumer: KafkaShareConsumer
  let topics: [String]

  /// Prints one line when an outage has lasted, and one when it ends, however many brokers it involves. Runs until it is cancelled.
  func watchLeaders() async {
    var start: ContinuousClock.Instant?
    var isReported: Bool = false
    while (try? await Task.sleep(for: .milliseconds(500))) != nil {
      guard let wait = await self.consumer.currentWait() else { continue }
      if wait.disconnected.isEmpty {
        if isReported { StandardError.notice("Note: reconnected") }
        (start, isReported) = (nil, false)
      } else if let start, !isReported, start.duration(to: .now) >= StallWatch.warningDelay {
        let names: String = StallWatch.names(wait.disconnected.sorted())
        StandardError.notice("Warning: cannot reach the leader of \(names); retrying. `apus cluster status` shows the cause")
        isReported = true
      } else {
        start = start ?? .now
      }
    }
  }

  /// Asks the coordinator, because a blocked partition responds to a fetch like an empty one. Runs until it is cancelled.
  func watchGroup() async {
    let admin: KafkaAdmin = KafkaAdmin(self.consumer.configuration.client)
    var (previous, reported): (String?, String?) = (nil, nil)
    var interval: Duration = .seconds(1)
    while (try? await Task.sleep(for: interval)) != nil {
      guard let wait = await self.consumer.currentWait(), wait.disconnected.isEmpty else { continue }
      let cause: String? = await self.cause(isIdle: wait.duration >= StallWatch.warningDelay, admin)
      // A cause counts when two checks in a row find it.
      if cause == previous, cause != reported, !Task.isCancelled {
        if let cause { StandardError.notice(cause) }
        reported = cause
      }
      interval = cause != nil && previous == nil ? .seconds(1) : ExponentialBackoff.doubled(interval, upTo: Self.checkIntervalMax)
      previous = cause
    }
    await admin.close()
  }

  private func cause(isIdle: Bool, _ admin: KafkaAdmin) async -> String? {
    let group: String = self.consumer.configuration.group
    let offsets: [TopicPartition: SharePartitionOffsets]
    do { offsets = try await admin.shareGroups.offsets(group).filter { self.topics.contains($0.key.topic) } } catch {
      guard isIdle, error.isRetriable else { return nil }
      return "Warning: no response from the coordinator of group \(group); retrying. `apus cluster status` shows the cause"
    }
    if let problem = BlockedShareGroups.firstProblem(offsets) { return "Warning: share group \(group) on \(problem)" }
    guard isIdle else { return nil }
    for partition in offsets.keys.sorted() {
      guard let oldest = offsets[partition]?.oldest, let holder = oldest.holder, holder != self.consumer.memberID else { continue }
      return "Note: waiting while member \(holder) holds offset \(oldest.offset) of \(partition). "
        + "`apus group describe` shows its host, and when its lock expires"
    }
    return nil
  }
}
