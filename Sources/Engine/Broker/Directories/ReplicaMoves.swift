import Environment
import LogCore
import Metadata
import Model
import Storage
import Synchronization

/// Replicas that are being moved from one log directory to another, while they serve (KIP-113).
final class ReplicaMoves<Env: Environment>: Sendable {
  struct Move: Sendable {
    var number: UInt64
    var target: ServedDirectory<Env>
    /// Of the last segment that was copied.
    var copiedOffset = Offset.zero
    var copiedByteCount: Int64 = 0
  }
  private struct State: Sendable {
    var moves: [TopicIDPartition: Move] = [:]
    var lastNumber: UInt64 = 0
  }
  private let state = Mutex(State())

  subscript(partition: TopicIDPartition) -> Move? { self.state.withLock { $0.moves[partition] } }

  /// Returns the move's number; nil if it is under way already. Another target takes the place of the one before.
  func begin(_ partition: TopicIDPartition, to target: ServedDirectory<Env>) -> UInt64? {
    self.state.withLock { state in
      if state.moves[partition]?.target === target { return nil }
      state.lastNumber += 1
      state.moves[partition] = Move(number: state.lastNumber, target: target)
      return state.lastNumber
    }
  }

  /// Whether the move is still wanted.
  func isCurrent(_ partition: TopicIDPartition, _ number: UInt64) -> Bool {
    self.state.withLock { $0.moves[partition]?.number == number }
  }

  func copied(_ partition: TopicIDPartition, _ number: UInt64, _ byteCount: Int64, upTo offset: Offset) {
    self.state.withLock { state in
      guard state.moves[partition]?.number == number else { return }
      state.moves[partition]?.copiedByteCount += byteCount
      state.moves[partition]?.copiedOffset = offset
    }
  }

  /// What was copied is of no use.
  func restarted(_ partition: TopicIDPartition, _ number: UInt64) {
    self.state.withLock { state in
      guard let move = state.moves[partition], move.number == number else { return }
      state.moves[partition] = Move(number: number, target: move.target)
    }
  }

  /// Ends the move, or whichever there is.
  func end(_ partition: TopicIDPartition, _ number: UInt64? = nil) {
    self.state.withLock { state in
      if number == nil || state.moves[partition]?.number == number { state.moves[partition] = nil }
    }
  }
}

/// One move on its way: copies the closed segments at the lowest priority, has the active one closed and copies that, and then, with the
/// partition out of service for a moment, the few records that came meanwhile.
struct ReplicaMove<Env: Environment>: Sendable {
  let broker: Broker<Env>
  let partition: Partition<Env>
  let target: ServedDirectory<Env>
  let number: UInt64
  private let copy: PartitionCopy<Env.Disk>
  private let cutCount: UInt64
  private var hasRolled = false
  /// How often much had come while the segments before were copied.
  private var rounds = 0

  /// The lane of all moves: one at a time.
  private static var lane: WorkLane { .rewriting(worker: 1_000) }
  private static var retryInterval: Duration { .seconds(1) }
  /// What is copied while the partition is out of service, and all changes of partitions wait: more only if it always comes to more.
  private static var lastByteCountMax: Int64 { 4 << 20 }
  private static var roundsMax: Int { 5 }

  init(_ broker: Broker<Env>, _ partition: Partition<Env>, to target: ServedDirectory<Env>, number: UInt64) {
    (self.broker, self.partition, self.target, self.number) = (broker, partition, target, number)
    self.copy = PartitionCopy(
      of: partition.topicPartition, from: partition.surroundings.directory.store, to: target.store, id: broker.randomID())
    // During a truncation the count may already include it. `max` matches no count, so the first step restarts the copy.
    self.cutCount = partition.state.withLock { $0.detachment == nil ? $0.log.cutCount : .max }
  }

  private var isCurrent: Bool { self.broker.moves.isCurrent(self.partition.key, self.number) && !self.broker.isShuttingDown }

  /// Begins once nobody rewrites the log's segments.
  func start() {
    guard self.isCurrent else { return }
    guard self.broker.rewriter.hold(self.partition.key) else {
      return self.broker.background.after(Self.retryInterval) { self.start() }
    }
    self.goOn()
  }

  private func goOn() { self.broker.environment.submit(to: Self.lane) { self.step() } }

  /// Whether records were cut from the log since the copy was begun. Then it is begun anew, here where nobody waits for it.
  private var wasCut: Bool { self.partition.withAttachedLog { $0.log.cutCount } != self.cutCount }

  private func restart() {
    do throws(DiskError) { try self.copy.abandon() } catch { return self.abandon(.disk(error)) }
    self.broker.moves.restarted(self.partition.key, self.number)
    ReplicaMove(self.broker, self.partition, to: self.target, number: self.number).goOn()
  }

  private func step() {
    guard self.isCurrent else { return self.abandon(nil) }
    if self.wasCut { return self.restart() }
    do throws(StorageError) {
      let active = self.partition.state.withLock { $0.log.activeSegmentBaseOffset }
      let byteCount = try self.copy.copyClosed(below: active)
      if let byteCount {
        self.broker.moves.copied(self.partition.key, self.number, byteCount, upTo: active)
        let pause = self.broker.config.replicaMoveRate.isFinite ? Double(byteCount) / self.broker.config.replicaMoveRate : 0
        _ = self.broker.environment.schedule(after: .microseconds(Int64(min(pause, 3_600) * 1e6))) { self.goOn() }
      } else if !self.hasRolled {
        try self.partition.withAttachedLog { state throws(StorageError) in
          if state.log.state == .online { try state.log.roll(now: self.broker.environment.wallClock()) }
        }
        var next = self
        next.hasRolled = true
        next.goOn()
      } else {
        self.broker.background.soon { self.finish() }
      }
    } catch {
      self.abandon(error)
    }
  }

  private func finish() {
    guard self.isCurrent else { return self.abandon(nil) }
    if self.wasCut { return self.restart() }
    // Closed now, it could not be opened again for seconds: see `PartitionEnding`.
    if self.partition.hasProposed {
      return self.broker.background.after(Self.retryInterval) { self.finish() }
    }
    let hasMuch = self.partition.state.withLock { $0.log.state == .online && $0.log.activeSegmentByteCount > Self.lastByteCountMax }
    if hasMuch, self.rounds < Self.roundsMax {
      var next = self
      (next.hasRolled, next.rounds) = (false, self.rounds + 1)
      return next.goOn()
    }
    let outcome = self.broker.relocate(self.partition, to: self.target, self.copy) { self.wasCut }
    if case .failure(let error) = outcome { return self.abandon(error) }
    self.broker.moves.end(self.partition.key, self.number)
    self.broker.rewriter.release(self.partition.key)
  }

  private func abandon(_ error: StorageError?) {
    if let error {
      let what = "moving \(self.partition.topicPartition) to \(self.target.path)"
      self.broker.events.record(.backgroundWorkFailed(what: what, cause: error))
    }
    do throws(DiskError) { try self.copy.abandon() } catch {
      self.broker.events.record(.backgroundWorkFailed(what: "removing the partial copy in \(self.target.path)", cause: .disk(error)))
    }
    self.broker.moves.end(self.partition.key, self.number)
    self.broker.rewriter.release(self.partition.key)
  }
}

extension Broker {
  /// Closes a partition, completes its copy, and opens it there; where it was, if that fails. Blocks: on the background lane.
  func relocate(
    _ partition: Partition<Env>, to target: ServedDirectory<Env>, _ copy: PartitionCopy<Env.Disk>, wasCut: () -> Bool
  ) -> Result<Void, StorageError> {
    let name = partition.topicPartition
    var diskFailure: StorageError?
    let result = self.changing.withLock { _ -> Result<Void, StorageError> in
      let catalog = self.catalog
      guard !self.isShuttingDown, let hosted = catalog.topic(.id(partition.topicID)),
        case .success(let current) = hosted.partition(name.partition), current === partition
      else { return .failure(.notFound(path: partition.surroundings.directory.store.directory(of: name))) }
      // Whosever it is: in the target it would be given this log's checkpoints.
      do throws(StorageError) { try self.setTwinsAside(of: name, in: partition.surroundings.directory) { _ in false } } catch {
        return .failure(error)
      }
      let away = hosted.replacing(name.partition, with: .offline(canPass: true))
      self.publish(catalog.updated(image: catalog.image, removing: [], adding: [away]))
      // Once it is closed, and before anybody else changes what this broker hosts.
      defer {
        if name.topic == Self.offsetsTopic { self.followGroups() }
        if name.topic == Self.transactionsTopic { self.followTransactions() }
      }
      let old = partition.surroundings.directory.store
      do throws(StorageError) {
        let highWatermark = partition.highWatermark
        defer { self.offlineRetries.ended(partition.key, partition.ending) }
        try partition.close(isToMove: true)
        old.noteHighWatermark(highWatermark, of: name)
        if wasCut() { throw .offline(path: name.description, reason: "it was truncated during the move") }
        try copy.finish()
        // Of two logs a start takes the one that the controller knows of. That is the old one until it is told, so that has to be gone for
        // good before anything is written to the new one.
        let removal = old.removal(of: name, id: self.randomID(), delay: hosted.config.fileDeleteDelay)
        do throws(StorageError) {
          if let error = try removal.mark() {
            self.events.record(.backgroundWorkFailed(what: "removing the checkpoints of \(name)", cause: error))
          }
        } catch {
          try copy.withdraw()
          throw error
        }
        self.directories.settle(name, in: target)
        do throws(StorageError) { try removal.sync() } catch { diskFailure = error }
        self.remove(removal)
        return .success(())
      } catch {
        // What was appended last may be in memory only, and the log is opened again as one that was closed in good order.
        do throws(StorageError) { try old.syncEverything() } catch { diskFailure = error }
        return .failure(error)
      }
    }
    // Without the lock: the controller, which is told, may be in this process and have news for this very broker.
    if let diskFailure { partition.surroundings.directory.health.report(diskFailure, of: partition.key) }
    if self.isShuttingDown { return result }
    self.reopen(after: partition)
    self.retryOfflinePartitions()
    if case .success = result { self.events.record(.replicaMoved(name, logDirectory: target.path)) }
    return result
  }

  /// Where another thread is still carrying out what the closed partition asked for, it would have that fetched in the new one's place.
  private func reopen(after partition: Partition<Env>) {
    if self.isShuttingDown { return }
    if partition.state.withLock({ $0.isDelivering }) {
      return self.background.after(.milliseconds(10)) { self.reopen(after: partition) }
    }
    self.reopen(partition.topicID, partition.topicPartition.partition)
  }
}
