import Base
import Environment
import LogCore
import Model
import Storage
import Synchronization

/// Group commit: collects the partitions of one log directory that want to be on disk, and flushes them in passes on a lane of their own.
/// One sync of a partition covers everything appended to it before the sync began, whoever appended it. Where many want it, one sync of the
/// whole file system stands for all of theirs. Small flushes share one sync of the write-ahead log, and the smallest do not wait for
/// the others' syncs. A partition never has two flushes under way.
final class LogDirectorySyncer: Sendable {
  private typealias Request = FlushQueue.Request

  private struct State: Sendable {
    /// A partition asks again after its flush has begun, when its `flush.ms` is over, when a segment is full, and when a flush that was
    /// put off is due.
    var small: FlushQueue = FlushQueue()
    var others: FlushQueue = FlushQueue()
    /// The partitions whose segments the current pass syncs.
    var syncing: Set<ObjectIdentifier> = []
    var machine = GroupCommitMachine()
    var pace: SyncPace
    var hasSyncedSegments: Bool = false
    var durations = DurationHistogram()
    var writeAheadByteCount = 0
    /// Of the passes that a produce or a follower waits for, and of the probes.
    var latency: LatencyWindow = LatencyWindow()
    var probeLatency: LatencyWindow = LatencyWindow()
  }
  private let environment: any Environment
  private let lane: WorkLane
  private let overtakingLane: WorkLane
  private let state: Mutex<State>

  private let store: LogDirectory
  private let checkpointer: WriteAheadCheckpointer

  /// - Parameter index: of the directory in `log.dirs`.
  init(environment: any Environment, _ store: LogDirectory, directory index: Int, health: LogDirectoryHealth) {
    self.checkpointer = WriteAheadCheckpointer(environment: environment, store, directory: index, health: health)
    (self.environment, self.store) = (environment, store)
    self.lane = .sync(logDirectory: index)
    self.overtakingLane = .overtakingSync(logDirectory: index)
    self.state = Mutex(State(pace: SyncPace(processorCount: environment.processorCount)))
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

  /// - Parameter sealedOnly: of closed segments, as nobody waits for the rest. Only then may the caller hold the partition's lock.
  @inline(never)  // So that profiles and the lock trace attribute the lock to the group commit.
  func request(_ partition: Partition, sealedOnly: Bool = false) {
    let isSmall = !sealedOnly && self.isSmall(partition)
    let effect = self.state.withLock { state -> GroupCommitMachine.Effect? in
      if isSmall, !state.syncing.contains(ObjectIdentifier(partition)) {
        state.small.add((partition, false))
        return state.machine.handle(.smallFlushRequested)
      }
      state.others.add((partition, sealedOnly))
      return state.machine.handle(.flushRequested)
    }
    self.perform(effect)
  }

  private var usesWriteAhead: Bool { self.store.writeAhead.config.isEnabled && self.store.format.allowsWriteAhead }

  private func isSmall(_ partition: Partition) -> Bool {
    guard self.usesWriteAhead, let byteCount = PartitionFlusher(partition).writeAheadByteCount else { return false }
    return byteCount <= self.store.writeAhead.config.overtakingByteCountMax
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
      self.state.withLock { if !$0.small.isEmpty || $0.others.isAwaited { $0.latency.begin(at: now) } }
      self.environment.submit(to: self.lane) { self.pass() }
    case .startOvertaking: self.environment.submit(to: self.overtakingLane) { self.overtake() }
    case .setTimer(let delay, let pass): _ = self.environment.schedule(after: delay) { self.handle(.timerFired(pass: pass)) }
    }
  }

  private func pass() {
    let batch = self.state.withLock { state -> [Request] in
      _ = state.machine.handle(.passBegan)
      if state.others.isEmpty { return state.small.take() }
      for request in state.small.take() { state.others.add(request) }
      return state.others.take()
    }
    let before = self.environment.now()
    let (rest, leaders) = self.flushToWriteAhead(batch)
    if !rest.isEmpty {
      let syncing = Set(rest.map { ObjectIdentifier($0.partition) })
      self.state.withLock { $0.syncing = syncing }
      self.handle(.segmentSyncsBegan)
      self.flushSegments(rest)
    }
    let took = self.environment.now() - before
    let effect = self.state.withLock { state -> GroupCommitMachine.Effect? in
      state.durations.note(took)
      state.latency.end(at: before + took)
      state.syncing = []
      return state.machine.handle(.passEnded(leaders: rest.isEmpty ? leaders : [], took: took))
    }
    self.perform(effect)
  }

  /// Commits small flushes while a pass syncs segments. What the write-ahead log does not take is left to the next pass.
  private func overtake() {
    let batch = self.state.withLock { state -> [Request] in
      _ = state.machine.handle(.overtakingBegan)
      var batch: [Request] = []
      for request in state.small.take() {
        if state.syncing.contains(ObjectIdentifier(request.partition)) { state.others.add(request) } else { batch.append(request) }
      }
      return batch
    }
    let before = self.environment.now()
    let rest = self.flushToWriteAhead(batch).rest
    let took = self.environment.now() - before
    let effect = self.state.withLock { state -> GroupCommitMachine.Effect? in
      if rest.count < batch.count { state.durations.note(took) }
      for request in rest { state.others.add(request) }
      let hasRequests = !state.small.isEmpty || !state.others.isEmpty
      return state.machine.handle(.overtakingEnded(hasRequests: hasRequests))
    }
    self.perform(effect)
  }

  /// Commits the small flushes with one sync. Returns the others, and the leaders of the committed followers.
  private func flushToWriteAhead(_ batch: [Request]) -> (rest: [Request], leaders: [NodeID]) {
    guard self.usesWriteAhead else { return (batch, []) }
    let byteCounts = batch.map { $0.sealedOnly ? nil : PartitionFlusher($0.partition).writeAheadByteCount }
    var isDone = [Bool](repeating: false, count: batch.count)
    var begun: [(index: Int, ticket: FlushTicket)] = []
    for index in self.store.writeAhead.config.select(byteCounts, canSyncFileSystem: self.store.trustsFileSystemSync) {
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

  private func commit(_ candidates: [WriteAheadCandidate]) throws(DiskError) -> [Bool] {
    if candidates.isEmpty { return [] }
    let before = self.environment.now()
    let commit = try self.store.writeAhead.commit(candidates)
    let took = self.environment.now() - before
    self.state.withLock { state in
      if commit.byteCount > 0 { state.pace.noteSync(took) }
      state.writeAheadByteCount += commit.byteCount
    }
    self.checkpointer.schedule(immediately: commit.needsCheckpoint)
    if let writeback = commit.writeback { self.checkpointer.start(writeback) }
    return commit.isDurable
  }

  private func flushSegments(_ batch: [Request]) {
    let before = self.environment.now()
    let goesTogether = self.store.trustsFileSystemSync && self.state.withLock { $0.pace.isQuickerTogether(batch.count) }
    // After a crash, the first pass has the most to sync. One log goes ahead, to show whether the disk needs concurrent syncs.
    if !goesTogether, !self.state.withLock({ exchange(&$0.hasSyncedSegments, with: true) }), batch.count > 1 {
      self.flushSegments([batch[0]])
      return self.flushSegments(Array(batch.dropFirst()))
    }
    if goesTogether { self.flushTogether(batch) } else { self.flushEach(batch) }
    let took = self.environment.now() - before
    self.state.withLock { $0.pace.note(took, count: batch.count, wasTogether: goesTogether) }
  }

  /// Returns when all are flushed, so a partition never has two flushes under way.
  private func flushEach(_ batch: [Request]) {
    let pace = self.state.withLock { $0.pace }
    self.environment.performConcurrently(batch.count, width: pace.width, on: self.lane) { index in
      for ahead in pace.writebacks(before: index, count: batch.count) where !batch[ahead].sealedOnly {
        PartitionFlusher(batch[ahead].partition).startWriteback()
      }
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
