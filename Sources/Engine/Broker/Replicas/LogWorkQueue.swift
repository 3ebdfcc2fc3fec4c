import ConfigCore
import Environment
import Metadata
import Model
import Synchronization

/// A replica that the metadata places on this broker, and whose log is not created yet.
final class PendingReplica: Sendable {
  let name: TopicPartition
  let topicID: KafkaUUID
  /// The partition when the replica was assigned. Only this shows whether the replica may have had records before.
  let assignment: PartitionImage
  let config: TopicConfig
  fileprivate let cancelled: Atomic<Bool> = Atomic(false)

  init(name: TopicPartition, topicID: KafkaUUID, assignment: PartitionImage, config: TopicConfig) {
    (self.name, self.topicID, self.assignment, self.config) = (name, topicID, assignment, config)
  }

  /// Its topic was deleted, or it was reassigned.
  var isCancelled: Bool { self.cancelled.load(ordering: .acquiring) }
}

/// The logs that metadata changes left to be created or deleted. One worker takes them in order, so a directory is renamed before a new
/// topic of the same name needs it.
///
/// Cancelled creations leave the queue. It therefore holds at most one creation for each assigned replica and one deletion for each log.
final class LogWorkQueue: Sendable {
  /// The disk work for one replica.
  enum Job: Sendable {
    case create(PendingReplica)
    /// The partition has resigned with this error.
    case delete(Partition, ErrorCode)
    case deleteUnopened(TopicPartition, topicID: KafkaUUID, TopicConfig)

    var replica: PendingReplica? { if case .create(let replica) = self { replica } else { nil } }
  }

  private struct Entry: Sendable {
    var number: UInt64
    var job: Job
  }
  private struct Waiter: Sendable {
    var lastNumber: UInt64
    var body: @Sendable () -> Void
  }
  private struct State: Sendable {
    var waiting: ArraySlice<Entry> = []
    var running: [Entry] = []
    var lastNumber: UInt64 = 0
    var hasWorker: Bool = false
    var hasCancelled: Bool = false
    /// In the order of their numbers.
    var waiters: [Waiter] = []
  }

  /// A batch of new partitions is published at once, under the lock that leader changes need.
  private static var batchSize: Int { 32 }

  private let state: Mutex<State> = Mutex(State())

  var count: Int { self.state.withLock { $0.waiting.count + $0.running.count } }
  var hasDeletions: Bool { self.state.withLock { ($0.running + $0.waiting).contains { $0.job.replica == nil } } }
  var isDeletionNext: Bool { self.state.withLock { $0.waiting.first.map { $0.job.replica == nil } ?? false } }
  /// The number of jobs that were ever added.
  var position: UInt64 { self.state.withLock { $0.lastNumber } }

  func add(_ job: Job) {
    self.state.withLock { state in
      state.lastNumber += 1
      state.waiting.append(Entry(number: state.lastNumber, job: job))
    }
  }

  func cancel(_ replica: PendingReplica) {
    replica.cancelled.store(true, ordering: .releasing)
    self.state.withLock { $0.hasCancelled = true }
  }

  /// Ends a series of `add` and `cancel` calls. Returns whether the caller must start the worker.
  func commit() -> Bool {
    self.state.withLock { state in
      if state.waiting.isEmpty { return false }
      if exchange(&state.hasCancelled, with: false) { state.waiting = state.waiting.filter { $0.job.replica?.isCancelled != true }[...] }
      return !exchange(&state.hasWorker, with: true)
    }
  }

  /// The next jobs: only creations, or only deletions. `endBatch` has to follow.
  func beginBatch() -> [Job] {
    self.state.withLock { state in
      let creates = state.waiting.first?.job.replica != nil
      state.running = Array(state.waiting.prefix(Self.batchSize).prefix { ($0.job.replica != nil) == creates })
      state.waiting.removeFirst(state.running.count)
      // A slice keeps the jobs before it alive.
      if state.waiting.startIndex >= state.waiting.count { state.waiting = Array(state.waiting)[...] }
      return state.running.map { $0.job }
    }
  }

  /// Returns whether the worker must continue.
  func endBatch() -> Bool {
    let (ready, continues) = self.state.withLock { state -> ([Waiter], Bool) in
      state.running = []
      state.hasWorker = !state.waiting.isEmpty
      let next = state.waiting.first?.number ?? .max
      let ready = Array(state.waiters.prefix { $0.lastNumber < next })
      state.waiters.removeFirst(ready.count)
      return (ready, state.hasWorker)
    }
    for waiter in ready { waiter.body() }
    return continues
  }

  /// Runs `body` once all jobs added so far are done, or at once if none was added after `position`.
  func afterJobs(since position: UInt64 = 0, _ body: @escaping @Sendable () -> Void) {
    let waits = self.state.withLock { state in
      guard state.lastNumber > position, state.hasWorker || !state.waiting.isEmpty else { return false }
      state.waiters.append(Waiter(lastNumber: state.lastNumber, body: body))
      return true
    }
    if !waits { body() }
  }
}
