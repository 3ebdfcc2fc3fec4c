import Base
import CommandSupport
import KafkaClient
import Synchronization

/// Who reads what, as the members say.
package final class AssignmentBook: Sendable {
  private struct State: Sendable {
    var owners: [TopicPartition: Int] = [:]
    var counts: [Int: Int] = [:]
    var endedAt: [TopicPartition: Instant] = [:]
    var changedAt = Instant.origin
    var pauses: LatencyHistogram?
  }
  private let partitionCount: Int
  private let state = Mutex(State())

  package init(partitionCount: Int) { self.partitionCount = partitionCount }

  package var pauses: LatencyHistogram { self.state.withLock { $0.pauses ?? LatencyHistogram() } }
  package func beginPauses() { self.state.withLock { ($0.pauses, $0.endedAt) = (LatencyHistogram(), [:]) } }

  package func note(_ change: KafkaGroupConsumer.AssignmentChange, by member: Int) {
    let now = MonotonicClock.now()
    self.state.withLock { state in
      state.changedAt = now
      switch change {
      case .began(let partitions):
        for partition in partitions {
          state.owners[partition] = member
          if let ended = state.endedAt.removeValue(forKey: partition) { state.pauses?.record(nanoseconds: (now - ended).wholeNanoseconds) }
        }
        state.counts[member, default: 0] += partitions.count
      case .ended(let partitions):
        for partition in partitions where state.owners[partition] == member {
          state.owners[partition] = nil
          state.endedAt[partition] = now
        }
        state.counts[member, default: 0] -= partitions.count
        if state.counts[member] == 0 { state.counts[member] = nil }
      }
    }
  }

  /// Waits until every partition is read and each of the members has its share. Returns since when.
  package func settled(members consumers: [KafkaGroupConsumer], since start: Instant, within patience: Duration) async throws -> Instant {
    let members = consumers.count
    let share = self.partitionCount / members
    while true {
      for consumer in consumers { if let failure = consumer.failure { throw failure } }
      let (changedAt, isSettled) = self.state.withLock { state in
        let isShared = state.counts.count == min(members, self.partitionCount) && state.counts.values.allSatisfy { $0 >= share }
        return (state.changedAt, isShared && state.owners.count == self.partitionCount)
      }
      if isSettled { return max(changedAt, start) }
      if MonotonicClock.now() - start > patience { throw CommandFailure("the group did not stabilize within \(patience) (--timeout)") }
      try await Task.sleep(for: .milliseconds(2))
    }
  }
}
