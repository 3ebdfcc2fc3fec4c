import Base
import CommandSupport
import KafkaClient
import Synchronization

/// Reports the partitions that a consumer cannot read, such as those without a leader, and decides when waiting is pointless.
final class StallWatch: Sendable {
  /// A failover takes less.
  static let warningDelay: Duration = .seconds(2)

  private let consumer: KafkaConsumer
  private let timeout: Duration?
  private let finished: Mutex<Set<TopicPartition>> = Mutex([])
  private let failure: Mutex<CommandFailure?> = Mutex(nil)

  /// - Parameter timeout: nil waits indefinitely.
  init(_ consumer: KafkaConsumer, timeout: Duration?) { (self.consumer, self.timeout) = (consumer, timeout) }

  /// The command needs nothing more from this partition.
  func finish(_ partition: TopicPartition) { self.finished.withLock { _ = $0.insert(partition) } }

  /// Throws if `run` has given up.
  func check() throws(CommandFailure) { if let failure = self.failure.withLock({ $0 }) { throw failure } }

  /// Returns true once no remaining partition has been readable for the timeout, and false when it is cancelled.
  func run() async -> Bool {
    var reported: Set<TopicPartition> = []
    while (try? await Task.sleep(for: .milliseconds(500))) != nil {
      let (now, finished, all) = (MonotonicClock.now(), self.finished.withLock { $0 }, self.consumer.stalls)
      let assignment = self.consumer.assignment
      let stalls = all.filter { !finished.contains($0.key) }
      // ConnectivityReport covers lost connections.
      let new = stalls.filter { now - $0.value.since >= Self.warningDelay && $0.value.reason.kind != .connection }
        .filter { !reported.contains($0.key) }
      if !new.isEmpty { StandardError.notice("Warning: \(Self.text(new)); retrying. `apus cluster status` shows the cause") }
      let restored = assignment.filter { reported.contains($0) && all[$0] == nil }
      if !restored.isEmpty { StandardError.notice("Note: reading \(Self.names(restored)) again") }
      reported = reported.union(new.keys).filter { all[$0] != nil }

      // The extra second lets the consumer report an outage of the whole cluster first.
      guard let timeout, !stalls.isEmpty, assignment.allSatisfy({ finished.contains($0) || stalls[$0] != nil }),
        stalls.values.allSatisfy({ now - $0.since >= timeout + .seconds(1) })
      else { continue }
      self.failure.withLock { $0 = CommandFailure("\(Self.text(stalls)); gave up after --timeout. `apus cluster status` shows the cause") }
      return true
    }
    return false
  }

  private static func text(_ stalls: [TopicPartition: PartitionStall]) -> String {
    guard let first = stalls.min(by: { $0.key < $1.key }) else { return "" }
    let others = stalls.keys.filter { $0 != first.key }.sorted()
    return "cannot read \(first.key) (\(first.value.reason))" + (others.isEmpty ? "" : ", nor \(Self.names(others))")
  }

  static func names(_ partitions: [TopicPartition]) -> String {
    partitions.prefix(5).map { "\($0)" }.joined(separator: ", ") + (partitions.count > 5 ? " and \(partitions.count - 5) more" : "")
  }
}
