import Base
import Environment
import Storage
import Synchronization

/// Group commit: collects the partitions of one log directory that want to be on disk, and flushes them in passes on a lane of their own.
/// One sync of a partition covers everything appended to it before the sync began, whoever appended it. Where many want it, one sync of the
/// whole file system stands for all of theirs.
final class LogDirectorySyncer<Env: Environment>: Sendable {
  private struct State: Sendable {
    /// In the order in which they asked, each once: `places` says where. A partition asks again after its flush has begun, when its
    /// `flush.ms` is over, when a segment is full, and when a flush that was put off is due.
    var wanting: [(partition: Partition<Env>, sealedOnly: Bool)] = []
    var places: [ObjectIdentifier: Int] = [:]
    var isRunning = false
    var pace = SyncPace()
    var durations = DurationHistogram()
  }
  private let environment: Env
  private let lane: WorkLane
  private let state = Mutex(State())

  private let store: LogDirectory<Env.Disk>

  /// - Parameter index: of the directory in `log.dirs`.
  init(environment: Env, _ store: LogDirectory<Env.Disk>, directory index: Int) {
    (self.environment, self.store) = (environment, store)
    self.lane = .sync(logDirectory: index)
  }

  /// Somebody waits for the disk.
  var isBusy: Bool { self.state.withLock { $0.isRunning } }

  /// How long the passes took.
  var durations: DurationHistogram { self.state.withLock { $0.durations } }

  /// - Parameter sealedOnly: of closed segments, as nobody waits for the rest.
  func request(_ partition: Partition<Env>, sealedOnly: Bool = false) {
    let mustBegin = self.state.withLock { state in
      if let place = state.places[ObjectIdentifier(partition)] {
        if !sealedOnly { state.wanting[place].sealedOnly = false }
      } else {
        state.places[ObjectIdentifier(partition)] = state.wanting.count
        state.wanting.append((partition, sealedOnly))
      }
      defer { state.isRunning = true }
      return !state.isRunning
    }
    if mustBegin { self.environment.submit(to: self.lane) { self.pass() } }
  }

  private func pass() {
    let batch = self.state.withLock { state in
      defer {
        state.wanting = []
        state.places.removeAll(keepingCapacity: true)
      }
      return state.wanting
    }
    let before = self.environment.now()
    let goesTogether = self.store.trustsFileSystemSync && self.state.withLock { $0.pace.isQuickerTogether(batch.count) }
    if goesTogether { self.flushTogether(batch) } else { self.flushEach(batch) }
    let took = self.environment.now() - before
    self.state.withLock { state in
      state.pace.note(took, count: batch.count, wasTogether: goesTogether)
      state.durations.note(took)
    }
    let mustGoOn = self.state.withLock { state in
      state.isRunning = !state.wanting.isEmpty
      return state.isRunning
    }
    // A submission of its own, so that other work of the lane (a shutdown's last flush) gets its turn.
    if mustGoOn { self.environment.submit(to: self.lane) { self.pass() } }
  }

  /// Returns when all are flushed, so a partition never has two flushes under way.
  private func flushEach(_ batch: [(partition: Partition<Env>, sealedOnly: Bool)]) {
    self.environment.performConcurrently(batch.count, width: self.state.withLock { $0.pace.width }, on: self.lane) { index in
      let (partition, sealedOnly) = batch[index]
      guard let ticket = partition.beginFlush(sealedOnly: sealedOnly) else { return }
      let before = self.environment.now()
      partition.endFlush(ticket, sealedOnly: sealedOnly, synced: nil)
      let took = self.environment.now() - before
      self.state.withLock { $0.pace.noteSync(took) }
    }
  }

  private func flushTogether(_ batch: [(partition: Partition<Env>, sealedOnly: Bool)]) {
    let begun = batch.compactMap { partition, sealedOnly in
      partition.beginFlush(sealedOnly: sealedOnly).map { (partition: partition, ticket: $0, sealedOnly: sealedOnly) }
    }
    if begun.isEmpty { return }
    let synced = Result { () throws(StorageError) in try self.store.syncEverything() }
    for (partition, ticket, sealedOnly) in begun { partition.endFlush(ticket, sealedOnly: sealedOnly, synced: synced) }
  }
}

/// Which way to sync many logs has been the quicker one lately: each by itself, or the file system as a whole, with whatever else was
/// written to it.
struct SyncPace: Sendable {
  /// Fewer are always synced each by itself: their latency should not depend on what else the disk has to write.
  static let togetherMin = 8
  /// Of one round of concurrent syncs, and of the file system.
  private var each = Duration.zero
  private var together = Duration.zero

  /// The shortest recent sync of one log. It shows the disk's latency, where an average would also show its load.
  private var shortest: Duration?
  /// How many logs to sync at once. On a fast disk, concurrent syncs cost CPU time and gain nothing.
  private(set) var width = 1

  private func rounds(_ count: Int) -> Int { (count + self.width - 1) / self.width }

  func isQuickerTogether(_ count: Int) -> Bool {
    // Beyond one round, `syncfs` needs much less CPU time.
    count >= Self.togetherMin && self.each * (count <= self.width ? 1 : count) >= self.together
  }

  mutating func noteSync(_ took: Duration) { self.shortest = min(took, self.shortest.map { $0 + $0 / 32 + .microseconds(1) } ?? took) }

  mutating func note(_ took: Duration, count: Int, wasTogether: Bool) {
    defer { self.width = self.shortest ?? .zero >= .milliseconds(1) ? 32 : 1 }
    if wasTogether {
      self.together = self.together == .zero ? took : (self.together * 3 + took) / 4
    } else if count > 0 {
      self.each = self.each == .zero ? took / self.rounds(count) : (self.each * 15 + took / self.rounds(count)) / 16
      // It may have been slow for a reason that is over: in time it is tried again.
      if count >= Self.togetherMin { self.together = self.together * 31 / 32 }
    }
  }
}
