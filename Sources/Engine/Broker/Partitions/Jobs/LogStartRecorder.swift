import Base
import Environment
import Model
import Replication
import Storage
import Synchronization

/// Stores a log start offset that came from another replica. A follower reports only a stored one, so deleted records do not return after
/// a crash.
struct LogStartRecorder: Sendable {
  /// Stored in `Partition.State`, under the partition lock.
  struct State: Sendable {
    /// The checkpoint file has this start or a later one.
    fileprivate(set) var stored: Offset
    /// Where the log started when it was opened. Its first segment may be all that shows this, and an election takes that for a loss.
    fileprivate var opened: Offset
    fileprivate var isQueued: Bool = false
    /// How often the start has gone down. A write that began earlier may hold the lower one.
    fileprivate var loweringCount: Int = 0

    /// After a crash, the log starts here or later.
    var durable: Offset { max(self.stored, self.opened) }

    init(_ log: PartitionLog) { (self.stored, self.opened) = (log.checkpointedLogStart, log.logStartOffset) }
  }

  /// The partitions of one log directory that share its next checkpoint write. Each is listed at most once.
  final class Queue: Sendable {
    fileprivate let partitions: Mutex<[Partition]> = Mutex([])
  }

  private static let retryInterval: Duration = .milliseconds(500)
  private let partition: Partition

  init(_ partition: Partition) { self.partition = partition }

  /// Runs under the lock.
  func advance(to offset: Offset, _ state: inout Partition.State) throws(StorageError) {
    try state.log.advanceLogStart(to: offset)
    self.storeIfNeeded(&state)
  }

  /// Runs under the lock, after a truncation or a restart has lowered the log's start, and with it the checkpoint. It may have risen since.
  func noteLowered(to offset: Offset, _ state: inout Partition.State, _ effects: inout Partition.Effects) {
    state.logStart.loweringCount += 1
    state.logStart.opened = min(state.logStart.opened, offset)
    self.note(stored: min(state.logStart.stored, offset), &state, &effects)
    self.storeIfNeeded(&state)
  }

  private func note(stored: Offset, _ state: inout Partition.State, _ effects: inout Partition.Effects) {
    state.logStart.stored = stored
    switch state.role {
    case .leader: self.partition.handle(Partition.Machine.Input.logStartStored(stored), &state, &effects)
    case .follower: self.partition.handle(Partition.Follower.Input.logStartStored(stored), &state, &effects)
    }
  }

  /// Runs under the lock.
  func storeIfNeeded(_ state: inout Partition.State) {
    guard state.logStart.stored < state.log.checkpointedLogStart, !state.logStart.isQueued else { return }
    state.logStart.isQueued = true
    let (directory, environment): (ServedDirectory, any Environment) = (self.partition.surroundings.directory, self.partition.environment)
    let isFirst: Bool = directory.logStarts.partitions.withLock { partitions in
      partitions.append(self.partition)
      return partitions.count == 1
    }
    if isFirst { environment.submit(to: .follower(worker: 0)) { Self.write(directory) } }
  }

  /// Blocks. The periodic checkpoint reports a write that fails.
  private static func write(_ directory: ServedDirectory) {
    let partitions: [Partition] = directory.logStarts.partitions.withLock { exchange(&$0, with: []) }
    let starts: [(offset: Offset, loweringCount: Int)] = partitions.map { partition in
      partition.withAttachedLog { state in
        state.logStart.isQueued = false
        return (state.log.checkpointedLogStart, state.logStart.loweringCount)
      }
    }
    if directory.health.hasFailed { return }
    do throws(StorageError) { try directory.store.writeCheckpoints() } catch {
      for partition in partitions { Self(partition).retry() }
      return
    }
    for (partition, start) in zip(partitions, starts) {
      partition.stepWithAttachedLog { state, effects in
        guard start.loweringCount == state.logStart.loweringCount else { return Self(partition).storeIfNeeded(&state) }
        Self(partition).note(stored: start.offset, &state, &effects)
      }
    }
  }

  private func retry() {
    // On a full disk, the deleted segments have to go first.
    self.partition.surroundings.tiering.applyRetention(to: self.partition) { [weak partition = self.partition] in
      _ = partition?.environment.schedule(after: Self.retryInterval) { [weak partition] in
        guard let partition else { return }
        partition.state.withLock { if $0.isInService { Self(partition).storeIfNeeded(&$0) } }
      }
    }
  }
}
