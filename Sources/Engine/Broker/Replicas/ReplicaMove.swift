import ConfigCore
import Environment
import Metadata
import Storage
import Synchronization

/// One move on its way: copies the closed segments at the lowest priority, has the active one closed and copies that, and then, with the
/// partition out of service for a moment, the few records that came meanwhile.
struct ReplicaMove: Sendable {
  struct Services: Sendable {
    let node: NodeContext
    let moves: ReplicaMoves
    let replicas: ReplicaManager
    let rewriter: LogRewriter
    let background: BackgroundWork
  }

  private let services: Services
  let partition: Partition
  let target: ServedDirectory
  let number: UInt64
  private let copy: PartitionCopy
  private let cutCount: UInt64
  private var hasRolled = false
  /// How often much had come while the segments before were copied.
  private var rounds = 0

  /// The lane of all moves: one at a time.
  private static var lane: WorkLane { .rewriting(worker: 1_000) }
  private static var retryInterval: Duration { .seconds(1) }
  /// What is copied while the partition is out of service: more only if it always comes to more.
  private static var lastByteCountMax: Int64 { 4 << 20 }
  private static var roundsMax: Int { 5 }

  init(_ services: Services, _ partition: Partition, to target: ServedDirectory, number: UInt64) {
    (self.services, self.partition, self.target, self.number) = (services, partition, target, number)
    self.copy = PartitionCopy(
      of: partition.topicPartition, from: partition.surroundings.directory.store, to: target.store, id: services.node.randomID())
    // During a truncation the count may already include it. `max` matches no count, so the first step restarts the copy.
    self.cutCount = partition.state.withLock { $0.attachment.isDetached ? .max : $0.log.cutCount }
  }

  private var isCurrent: Bool { self.services.moves.isCurrent(self.partition.key, self.number) && !self.services.node.isShuttingDown }

  /// Begins once nobody rewrites the log's segments.
  func start() {
    guard self.isCurrent else { return }
    guard self.services.rewriter.hold(self.partition.key) else {
      return self.services.background.after(Self.retryInterval) { self.start() }
    }
    self.goOn()
  }

  private func goOn() { self.services.node.environment.submit(to: Self.lane) { self.step() } }

  /// Waits for as long as `byteCount` takes at the configured rate. A new rate or a cancellation applies within a second.
  private func pause(for byteCount: Double) {
    let rate = self.services.node.dynamicConfig.settings.replicaMoveRate
    let seconds = byteCount < rate ? byteCount / rate : 1
    _ = self.services.node.environment.schedule(after: .microseconds(Int64(seconds * 1e6))) {
      if byteCount > rate, self.isCurrent { self.pause(for: byteCount - rate) } else { self.goOn() }
    }
  }

  /// Whether records were cut from the log since the copy was begun. Then it is begun anew, here where nobody waits for it.
  private var wasCut: Bool { self.partition.withAttachedLog { $0.log.cutCount } != self.cutCount }

  private func restart() {
    do throws(DiskError) { try self.copy.abandon() } catch { return self.abandon(.disk(error)) }
    self.services.moves.restarted(self.partition.key, self.number)
    ReplicaMove(self.services, self.partition, to: self.target, number: self.number).goOn()
  }

  private func step() {
    guard self.isCurrent else { return self.abandon(nil) }
    if self.wasCut { return self.restart() }
    do throws(StorageError) {
      let active = self.partition.state.withLock { $0.log.activeSegmentBaseOffset }
      let byteCount = try self.copy.copyClosed(below: active)
      if let byteCount {
        self.services.moves.copied(self.partition.key, self.number, byteCount, upTo: active)
        self.pause(for: Double(byteCount))
      } else if !self.hasRolled {
        try self.partition.withAttachedLog { state throws(StorageError) in
          if state.log.state == .online { try state.log.roll(now: self.partition.timestamp) }
        }
        var next = self
        next.hasRolled = true
        next.goOn()
      } else {
        self.services.background.soon { self.finish() }
      }
    } catch {
      self.abandon(error)
    }
  }

  private func finish() {
    guard self.isCurrent else { return self.abandon(nil) }
    if self.wasCut { return self.restart() }
    // Closed now, it could not be opened again for seconds: see `PartitionEnding`.
    if self.partition.hasProposed || self.services.replicas.isDirectoryUnreported(self.partition) {
      return self.services.background.after(Self.retryInterval) { self.finish() }
    }
    let hasMuch = self.partition.state.withLock { $0.log.state == .online && $0.log.activeSegmentByteCount > Self.lastByteCountMax }
    if hasMuch, self.rounds < Self.roundsMax {
      var next = self
      (next.hasRolled, next.rounds) = (false, self.rounds + 1)
      return next.goOn()
    }
    let outcome = self.services.replicas.relocate(self.partition, to: self.target, self.copy) { self.wasCut }
    if case .failure(let error) = outcome { return self.abandon(error) }
    self.services.moves.end(self.partition.key, self.number)
    self.services.rewriter.release(self.partition.key)
  }

  private func abandon(_ error: StorageError?) {
    // A deleted topic takes its files away from under the copy.
    if let error, !self.partition.isDeleted, !self.services.replicas.isUnassigned(self.partition) {
      let what = "moving \(self.partition.topicPartition) to \(self.target.path)"
      self.services.node.events.record(.backgroundWorkFailed(what: what, cause: error))
    }
    do throws(DiskError) { try self.copy.abandon() } catch {
      self.services.node.events.record(.backgroundWorkFailed(what: "removing the partial copy in \(self.target.path)", cause: .disk(error)))
    }
    self.services.moves.end(self.partition.key, self.number)
    self.services.rewriter.release(self.partition.key)
  }
}
