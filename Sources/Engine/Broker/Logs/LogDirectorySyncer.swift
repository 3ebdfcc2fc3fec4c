import Base
import Environment
import LogCore
import Model
import Storage
import Synchronization

/// Group commit: collects the partitions of one log directory that want to be on disk, and flushes them in passes on a lane of their own.
/// One sync of a partition covers everything appended to it before the sync began, whoever appended it. Where many want it, one sync of the
/// whole file system stands for all of theirs. Small flushes share one sync of the write-ahead log.
final class LogDirectorySyncer<Env: Environment>: Sendable {
  private typealias Request = (partition: Partition<Env>, sealedOnly: Bool)

  private struct State: Sendable {
    /// In the order in which they asked, each once: `places` says where. A partition asks again after its flush has begun, when its
    /// `flush.ms` is over, when a segment is full, and when a flush that was put off is due.
    var wanting: [Request] = []
    var places: [ObjectIdentifier: Int] = [:]
    var machine = GroupCommitMachine()
    var pace = SyncPace()
    var durations = DurationHistogram()
    var writeAheadByteCount = 0
    /// Of the passes that a produce or a follower waits for, and of the probes.
    var latency: LatencyWindow = LatencyWindow()
    var probeLatency: LatencyWindow = LatencyWindow()
  }
  private let environment: Env
  private let lane: WorkLane
  private let state = Mutex(State())

  private let store: LogDirectory<Env.Disk>
  private let checkpointer: WriteAheadCheckpointer<Env>

  /// - Parameter index: of the directory in `log.dirs`.
  init(environment: Env, _ store: LogDirectory<Env.Disk>, directory index: Int, health: LogDirectoryHealth) {
    self.checkpointer = WriteAheadCheckpointer(environment: environment, store, directory: index, health: health)
    (self.environment, self.store) = (environment, store)
    self.lane = .sync(logDirectory: index)
  }

  /// Somebody waits for the disk.
  var isBusy: Bool { self.state.withLock { $0.machine.isBusy } }

  /// How long the passes took.
  var durations: DurationHistogram { self.state.withLock { $0.durations } }
  /// The record bytes that were committed through the write-ahead log.
  var writeAheadByteCount: Int { self.state.withLock { $0.writeAheadByteCount } }

  /// The sync latency since the last call in microseconds, for the load report. A probe's result goes into the next call.
  func takeLatency(probesIfIdle: Bool) -> Int64? {
    let now = self.environment.now()
    let (micros, probes) = self.state.withLock { state in
      let (passes, probe) = (state.latency.take(now: now), state.probeLatency.take(now: now))
      let probes = probesIfIdle && !state.machine.isBusy && state.probeLatency.pendingSince == nil
      if probes { state.probeLatency.begin(at: now) }
      return (passes ?? probe, probes)
    }
    if probes { self.environment.submit(to: self.lane) { self.probe() } }
    return micros
  }

  /// Syncs a scratch file. An error only means that there is no measurement.
  private func probe() {
    do throws(DiskError) {
      let path = "\(self.store.path)/.sync-probe"
      let file = try self.store.disk.open(path, .create)
      defer { try? self.store.disk.removeFile(path) }
      try SmallFile.write([0], to: file, at: 0)
      try file.sync()
      self.state.withLock { $0.probeLatency.end(at: self.environment.now()) }
    } catch { self.state.withLock { $0.probeLatency.cancel() } }
  }

  /// - Parameter sealedOnly: of closed segments, as nobody waits for the rest.
  func request(_ partition: Partition<Env>, sealedOnly: Bool = false) {
    let effect = self.state.withLock { state in
      if let place = state.places[ObjectIdentifier(partition)] {
        if !sealedOnly { state.wanting[place].sealedOnly = false }
      } else {
        state.places[ObjectIdentifier(partition)] = state.wanting.count
        state.wanting.append((partition, sealedOnly))
      }
      return state.machine.handle(.flushRequested)
    }
    self.perform(effect)
  }

  /// Flushes that are requested until `endResponse` share a pass.
  func beginResponse() { self.handle(.responseBegan) }
  func endResponse(from leader: NodeID) { self.handle(.responseEnded(leader: leader)) }

  private func handle(_ input: GroupCommitMachine.Input) { self.perform(self.state.withLock { $0.machine.handle(input) }) }

  private func perform(_ effect: GroupCommitMachine.Effect?) {
    switch effect {
    case nil: break
    // A submission of its own, so that other work of the lane (a shutdown's last flush) gets its turn.
    case .startPass:
      let now = self.environment.now()
      self.state.withLock { if $0.wanting.contains(where: { !$0.sealedOnly }) { $0.latency.begin(at: now) } }
      self.environment.submit(to: self.lane) { self.pass() }
    case .setTimer(let delay, let pass): _ = self.environment.schedule(after: delay) { self.handle(.timerFired(pass: pass)) }
    }
  }

  private func pass() {
    let batch = self.state.withLock { state in
      defer {
        state.wanting = []
        state.places.removeAll(keepingCapacity: true)
      }
      _ = state.machine.handle(.passBegan)
      return state.wanting
    }
    let before = self.environment.now()
    let (rest, leaders) = self.flushToWriteAhead(batch)
    if !rest.isEmpty { self.flushSegments(rest) }
    let took = self.environment.now() - before
    self.state.withLock { state in
      state.durations.note(took)
      state.latency.end(at: before + took)
    }
    self.handle(.passEnded(leaders: rest.isEmpty ? leaders : [], took: took))
  }

  /// Commits the small flushes with one sync. Returns the others, and the leaders of the committed followers.
  private func flushToWriteAhead(_ batch: [Request]) -> (rest: [Request], leaders: [NodeID]) {
    let log = self.store.writeAhead
    guard log.config.isEnabled, self.store.format.allowsWriteAhead else { return (batch, []) }
    let byteCounts = batch.map { $0.sealedOnly ? nil : PartitionFlusher($0.partition).writeAheadByteCount }
    var isDone = [Bool](repeating: false, count: batch.count)
    var begun: [(index: Int, ticket: FlushTicket<Env.Disk>)] = []
    for index in log.config.select(byteCounts, canSyncFileSystem: self.store.trustsFileSystemSync) {
      let ticket = PartitionFlusher(batch[index].partition).beginFlush(sealedOnly: false)
      isDone[index] = ticket == nil
      if let ticket, ticket.writeAheadCandidate != nil { begun.append((index, ticket)) }
    }
    var leaders: [NodeID] = []
    do throws(DiskError) {
      for ((index, ticket), isDurable) in zip(begun, try self.commit(begun.compactMap { $0.ticket.writeAheadCandidate })) where isDurable {
        PartitionFlusher(batch[index].partition).endFlush(ticket, sealedOnly: false, synced: .success(()))
        if let leader = batch[index].partition.followedLeader, !leaders.contains(leader) { leaders.append(leader) }
        isDone[index] = true
      }
    } catch {
      for (index, _) in begun { batch[index].partition.fail(.disk(error)) }
    }
    return (batch.indices.compactMap { isDone[$0] ? nil : batch[$0] }, leaders)
  }

  private func commit(_ candidates: [WriteAheadCandidate<Env.Disk>]) throws(DiskError) -> [Bool] {
    if candidates.isEmpty { return [] }
    let before = self.environment.now()
    let commit = try self.store.writeAhead.commit(candidates)
    let took = self.environment.now() - before
    self.state.withLock { state in
      if commit.byteCount > 0 { state.pace.noteSync(took) }
      state.writeAheadByteCount += commit.byteCount
    }
    self.checkpointer.schedule(immediately: commit.needsCheckpoint)
    return commit.isDurable
  }

  private func flushSegments(_ batch: [Request]) {
    let before = self.environment.now()
    let goesTogether = self.store.trustsFileSystemSync && self.state.withLock { $0.pace.isQuickerTogether(batch.count) }
    if goesTogether { self.flushTogether(batch) } else { self.flushEach(batch) }
    let took = self.environment.now() - before
    self.state.withLock { $0.pace.note(took, count: batch.count, wasTogether: goesTogether) }
  }

  /// Returns when all are flushed, so a partition never has two flushes under way.
  private func flushEach(_ batch: [Request]) {
    self.environment.performConcurrently(batch.count, width: self.state.withLock { $0.pace.width }, on: self.lane) { index in
      let (partition, sealedOnly) = batch[index]
      guard let ticket = PartitionFlusher(partition).beginFlush(sealedOnly: sealedOnly) else { return }
      let before = self.environment.now()
      PartitionFlusher(partition).endFlush(ticket, sealedOnly: sealedOnly, synced: nil)
      let took = self.environment.now() - before
      self.state.withLock { $0.pace.noteSync(took) }
    }
  }

  private func flushTogether(_ batch: [Request]) {
    let begun = batch.compactMap { partition, sealedOnly in
      PartitionFlusher(partition).beginFlush(sealedOnly: sealedOnly).map { (partition: partition, ticket: $0, sealedOnly: sealedOnly) }
    }
    if begun.isEmpty { return }
    // After a failure, each log syncs its own files: only their errors count.
    let synced: Result<Void, StorageError>? = self.store.syncFileSystem() ? .success(()) : nil
    for (partition, ticket, sealedOnly) in begun { PartitionFlusher(partition).endFlush(ticket, sealedOnly: sealedOnly, synced: synced) }
  }
}
