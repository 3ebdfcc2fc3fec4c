import Base
import Environment
import LogCore
import Model
import Synchronization

/// Opens many partitions' logs on as many threads as call `work`, as at the start of a broker.
///
/// Each thread takes the next partition when it is done with one, so that a few large ones do not hold up the rest.
public final class PartitionLoader: Sendable {
  public struct Outcome: Sendable {
    public let topicPartition: TopicPartition
    public let result: Result<(log: PartitionLog, report: RecoveryReport), StorageError>
  }
  private struct State {
    var next = 0
    var outcomes: [Outcome] = []
  }
  private let store: LogDirectory
  private let partitions: [TopicPartition]
  private let now: Timestamp
  private let config: @Sendable (TopicPartition) -> LogConfig
  private let state = Mutex(State())

  public init(
    store: LogDirectory, partitions: [TopicPartition], now: Timestamp, config: @escaping @Sendable (TopicPartition) -> LogConfig
  ) {
    (self.store, self.partitions, self.now, self.config) = (store, partitions, now, config)
  }

  /// Opens logs until none is left to begin with. True if all are open when it returns, which is so for one caller only: the last.
  public func work() -> Bool {
    while true {
      let partition: TopicPartition? = self.state.withLock { state in
        guard state.next < self.partitions.count else { return nil }
        defer { state.next += 1 }
        return self.partitions[state.next]
      }
      guard let partition else { return false }
      let result = Result { () throws(StorageError) in
        try PartitionLog.open(in: self.store, topicPartition: partition, config: self.config(partition), now: self.now)
      }
      let isLast = self.state.withLock { state in
        state.outcomes.append(Outcome(topicPartition: partition, result: result))
        return state.outcomes.count == self.partitions.count
      }
      if isLast { return true }
    }
  }

  /// What became of each partition, in the order of their names. Complete once a `work` returned true (or there is none to open).
  public func outcomes() -> [Outcome] {
    self.state.withLock { $0.outcomes }.ordered { $0.topicPartition < $1.topicPartition }
  }
}
