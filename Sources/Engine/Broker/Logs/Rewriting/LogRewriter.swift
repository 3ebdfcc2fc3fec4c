import Base
import ConfigCore
import Environment
import LogCore
import Model
import RemoteLog
import Replication
import Storage
import Synchronization

/// Writes closed segments anew: compacts the logs of compacted topics, those with the largest share of new records first (Kafka's
/// `LogCleaner`), and seals segments where nothing is to be compacted.
///
/// Each worker has one log at a time. What reads and writes runs on a lane of its own in steps of a few megabytes, at the configured rate;
/// what changes the log itself runs on the background lane, between retention and checkpoints.
final class LogRewriter: Sendable {
  private struct State: Sendable {
    var partitions: @Sendable () -> [Partition] = { [] }
    var isStopped = false
    var settings: RewritingSettings
    var schedule = RewriteSchedule()
    /// Those that are at work or will look for some.
    var workers: Set<Int> = []
    /// Logs that a worker has.
    var busy: Set<TopicIDPartition> = []
    /// Logs that could not be rewritten. The reason was told, and would be the same the next time, or for a while.
    var failed: Set<TopicIDPartition> = []
  }
  private struct Job: Sendable {
    var worker: Int
    var partition: Partition
    var rewrite: LogRewrite
    /// The configs that a compaction began with; nil for sealing.
    var compaction: CompactionConfig?
    var began: Instant
    var toldAt: Instant
    /// When the last step ended.
    var steppedAt: Instant

    var compacts: Bool { self.compaction != nil }
  }
  private static var stepByteCount: Int64 { 4 << 20 }
  /// How long a step waits for the disk at most while producers keep it busy: what is written beside theirs is taken from them. So it goes
  /// on at 16 MB/s, and catches up when they pause.
  private static var patience: Duration { .milliseconds(250) }
  private static var patienceInterval: Duration { .milliseconds(2) }
  /// How long a log is left alone whose rewriting the disk has refused.
  private static var refusalInterval: Duration { .seconds(60) }
  /// How often one that takes long tells how far it is.
  private static var reportInterval: Duration { .seconds(30) }
  /// How long a replica may be away, besides `delete.retention.ms`, and resume its log without copying it again.
  private static var deletionGrace: Duration { .seconds(7 * 24 * 3_600) }

  private let environment: any Environment
  private let background: BackgroundWork
  private let events: any BrokerEvents
  private let state: Mutex<State>
  /// This broker compacts topics by a default of its own, which their leaders may lack. Read under partition locks.
  private let hasOwnCompactDefault: Atomic<Bool> = Atomic(false)

  init(environment: any Environment, settings: RewritingSettings, background: BackgroundWork, events: any BrokerEvents) {
    self.environment = environment
    self.state = Mutex(State(settings: settings))
    self.background = background
    self.events = events
  }

  /// - Parameter partitions: asks for those that this broker has.
  func start(_ partitions: @escaping @Sendable () -> [Partition]) {
    self.state.withLock { $0.partitions = partitions }
    self.startWorkers()
    self.wake(within: RewriteSchedule.sealingDelayMin)
  }

  /// Takes over what was changed while the broker runs.
  func configure(_ layers: BrokerConfigLayers) {
    let policy: (value: String, source: ConfigSource)? = layers.settings(of: Keys.topic.cleanupPolicy.brokerName).first
    let isOwn: Bool = policy?.source != .dynamicDefaultBroker && policy?.value.lowercased().contains("compact") == true
    self.hasOwnCompactDefault.store(isOwn, ordering: .relaxed)
    let isNews = self.state.withLock { state in
      guard let settings = try? RewritingSettings(layers), settings != state.settings else { return false }
      state.settings = settings
      // Not before the start.
      return !state.workers.isEmpty
    }
    guard isNews else { return }
    self.wake(within: .zero)
    self.startWorkers()
  }

  /// A segment was closed. May be called under its partition's lock.
  func segmentClosed(_ config: LogConfig) {
    if let sealing = config.sealing { self.wake(within: max(sealing.lag, RewriteSchedule.sealingDelayMin)) }
  }

  /// Makes idle workers look for work now: a log that was held for long is free for a moment.
  func lookNow() {
    self.state.withLock { $0.schedule.endBackoff() }
    self.wake(within: .zero)
  }

  private func wake(within delay: Duration) {
    let deadline = self.environment.now() + delay
    for worker in self.state.withLock({ $0.schedule.shortenSleep(to: deadline) }) { self.setTimer(worker, deadline) }
  }

  private func startWorkers() {
    let new = self.state.withLock { state in
      let new = (0..<state.settings.workers).filter { !state.workers.contains($0) }
      state.workers.formUnion(new)
      return new
    }
    for worker in new { self.rest(worker) }
  }

  /// Nothing begins any more; what is under way ends with its present step, and the next start removes what it has written.
  func stop() { self.state.withLock { $0.isStopped = true } }

  private var isStopped: Bool { self.state.withLock { $0.isStopped } }
  private var settings: RewritingSettings { self.state.withLock { $0.settings } }

  // MARK: On the background lane

  /// Begins with the log that has the most to gain, or looks again later.
  private func look(_ worker: Int) {
    if self.isStopped { return }
    let isSuperfluous = self.state.withLock { state in worker >= state.settings.workers && state.workers.remove(worker) != nil }
    if isSuperfluous { return }
    let (now, wallClock) = (self.environment.now(), self.environment.wallClock())
    let compacts = self.state.withLock { $0.schedule.timeUntilCompaction(backoff: $0.settings.backoff, now: now) == .zero }
    let (partitions, taken) = self.state.withLock { ($0.partitions, $0.busy.union($0.failed)) }
    let free = partitions().filter { !taken.contains($0.key) }
    self.checkpoint(free, compacting: compacts && self.settings.compacts, now: wallClock)
    if compacts {
      if let job = self.compaction(of: free, worker) { return self.work(job) }
      self.state.withLock { $0.schedule.beginBackoff(now: now) }
    }
    if let job = self.sealing(of: free, worker) { return self.work(job) }
    self.sleep(worker, timeUntilSealing: free.compactMap { Self.timeUntilSealing($0, now: wallClock) }.min())
  }

  /// Only segments below the recovery point are rewritten, and the periodic checkpoint may be a long way off.
  private func checkpoint(_ partitions: [Partition], compacting: Bool, now: Timestamp) {
    for partition in partitions where !self.isStopped {
      do throws(StorageError) { try Self.checkpointIfNeeded(partition, compacting: compacting, now: now) } catch {
        self.fail(partition, error)
      }
    }
  }

  private func compaction(of partitions: [Partition], _ worker: Int) -> Job? {
    let settings = self.settings
    guard settings.compacts else { return nil }
    guard let time = partitions.first?.surroundings.lease.deletionTime(self.environment) else { return nil }
    let now: Timestamp = time.earliest
    var best: (partition: Partition, candidate: CompactionCandidate, config: CompactionConfig)?
    for partition in partitions {
      do throws(StorageError) {
        guard let (candidate, config) = try self.compactionCandidate(of: partition, now: now) else { continue }
        if best.map({ candidate.goesBefore($0.candidate) }) ?? true { best = (partition, candidate, config) }
      } catch {
        self.fail(partition, error)
      }
    }
    guard let (partition, candidate, config) = best else { return nil }
    return self.job(worker, partition, compaction: config) { () throws(StorageError) in
      try Self.beginCompaction(candidate, of: partition, config, settings, time)
    }
  }

  private func sealing(of partitions: [Partition], _ worker: Int) -> Job? {
    let now = self.environment.wallClock()
    for partition in partitions {
      let job = self.job(worker, partition, compaction: nil) { () throws(StorageError) in try Self.beginSealing(partition, now: now) }
      if let job { return job }
    }
    return nil
  }

  /// Nil if another worker has the partition, or there is nothing to do after all.
  private func job(
    _ worker: Int, _ partition: Partition, compaction: CompactionConfig?, _ begin: () throws(StorageError) -> LogRewrite?
  ) -> Job? {
    guard self.state.withLock({ $0.busy.insert(partition.key).inserted }) else { return nil }
    do throws(StorageError) {
      if let rewrite = try begin() {
        let now = self.environment.now()
        return Job(
          worker: worker, partition: partition, rewrite: rewrite, compaction: compaction, began: now, toldAt: now, steppedAt: now)
      }
    } catch {
      self.fail(partition, error)
    }
    self.state.withLock { _ = $0.busy.remove(partition.key) }
    return nil
  }

  /// Keeps the workers off a log that somebody else works on. False while one of them has it.
  func hold(_ partition: TopicIDPartition) -> Bool { self.state.withLock { $0.busy.insert(partition).inserted } }
  func release(_ partition: TopicIDPartition) { self.state.withLock { _ = $0.busy.remove(partition) } }

  /// Whether the cleaner is on. May be read under a partition's lock.
  var compacts: Bool { self.settings.compacts }

  /// Tries again to rewrite a log that has been repaired.
  func forgive(_ partition: TopicIDPartition) { self.state.withLock { _ = $0.failed.remove(partition) } }

  private func rest(_ worker: Int) {
    let now = self.environment.now()
    self.state.withLock { $0.schedule.beginBackoff(now: now) }
    self.sleep(worker, timeUntilSealing: nil)
  }

  private func sleep(_ worker: Int, timeUntilSealing: Duration?) {
    let now = self.environment.now()
    let deadline = self.state.withLock { state in
      state.schedule.sleep(worker, backoff: state.settings.backoff, timeUntilSealing: timeUntilSealing, now: now)
    }
    self.setTimer(worker, deadline)
  }

  private func setTimer(_ worker: Int, _ deadline: Instant) {
    self.background.after(max(deadline - self.environment.now(), .zero)) {
      if self.state.withLock({ $0.schedule.wake(worker, at: deadline) }) { self.look(worker) }
    }
  }

  /// Puts a segment that was written anew in its place, and sees to the removal of what that leaves over. False: the log was cut meanwhile,
  /// and nothing came of it.
  ///
  /// - Parameter isWanted: asked under the partition lock, up to the swap itself.
  func put(
    _ replacement: SegmentReplacement, in partition: Partition, while isWanted: (Partition.State) -> Bool = { _ in true }
  ) throws(StorageError) -> Bool {
    guard let removal = try SegmentSwap(replacement, in: partition).run(while: isWanted) else { return false }
    self.background.after(removal.delay) {
      do throws(DiskError) { try removal.remove() } catch {
        self.events.record(.backgroundWorkFailed(what: "removing replaced segments", cause: .disk(error)))
      }
    }
    return true
  }

  private func replace(_ replacement: SegmentReplacement, _ job: Job) {
    // A round can have taken hours, and a permit is usually back in a moment.
    if !self.mayDelete(job), job.partition.state.withLock({ self.hasReason(job, $0) }) {
      return self.background.after(.milliseconds(100)) { self.replace(replacement, job) }
    }
    do throws(StorageError) {
      let isInPlace: Bool = try self.put(replacement, in: job.partition) { self.mayDelete(job) && self.hasReason(job, $0) }
      if isInPlace { self.work(job) } else { self.end(job, looksAgain: false) }
    } catch {
      self.fail(job.partition, error)
      self.end(job, looksAgain: true)
    }
  }

  private func mayDelete(_ job: Job) -> Bool {
    guard job.compacts || job.rewrite.recompresses, !self.environment.makes(.finishesOutdatedCompaction) else { return true }
    let lease: ServingLease = job.partition.surroundings.lease
    // Its records may have been written after a config change that an earlier heartbeat did not show.
    return lease.deletionTime(self.environment) != nil && lease.knowsChanges(before: job.began)
  }

  /// A compaction round or a recompression ends with the configs that it began with.
  private func hasReason(_ job: Job, _ state: Partition.State) -> Bool {
    if job.rewrite.recompresses { return state.log.config.sealing?.recompresses == true }
    return !job.compacts || self.compactionConfig(of: job.partition, state) == job.compaction
      || self.environment.makes(.finishesOutdatedCompaction)
  }

  private func end(_ job: Job, looksAgain: Bool) {
    self.state.withLock { _ = $0.busy.remove(job.partition.key) }
    if looksAgain, job.compacts { self.state.withLock { $0.schedule.endBackoff() } }
    if looksAgain { self.background.soon { self.look(job.worker) } } else { self.rest(job.worker) }
  }

  private func fail(_ partition: Partition, _ error: StorageError) {
    // A log that is out of service has said why.
    if partition.hasFailed { return }
    self.state.withLock { _ = $0.failed.insert(partition.key) }
    var retryAfter: Duration?
    if case .disk = error, error.damagedFile == nil {
      retryAfter = Self.refusalInterval
      // What the disk refuses now, for want of room perhaps, it may grant later. Until then the other logs have their turn.
      _ = self.environment.schedule(after: Self.refusalInterval) { [weak self] in self?.forgive(partition.key) }
      if error.isTransient { return }
    }
    if error.damagedFile != nil { return partition.surroundings.scrubber.suspect(partition, error) }
    self.events.record(.rewritingFailed(partition.topicPartition, cause: error, retryAfter: retryAfter))
  }

  // MARK: What is due in one log

  /// Advances the recovery point if a rewrite waits only for that. Blocks.
  private static func checkpointIfNeeded(_ partition: Partition, compacting: Bool, now: Timestamp) throws(StorageError) {
    let isNeeded = try partition.withAttachedLog { state throws(StorageError) in
      guard state.isInService else { return false }
      return try state.log.rewriteNeedsCheckpoint(compacting: compacting, highWatermark: state.highWatermark, now: now)
    }
    guard isNeeded else { return }
    if partition.withAttachedLog({ $0.log.flushedOffset < $0.log.activeSegmentBaseOffset }) {
      partition.surroundings.directory.syncer.request(partition, sealedOnly: true)
    }
    try PartitionFlusher(partition).checkpoint()
  }

  private static func timeUntilSealing(_ partition: Partition, now: Timestamp) -> Duration? {
    partition.withAttachedLog { $0.isInService ? $0.log.timeUntilSealing(now: now) : nil }
  }

  /// Nil if the log must not be compacted now.
  private func compactionConfig(of partition: Partition, _ state: Partition.State) -> CompactionConfig? {
    let hasDiverged: Bool = state.settings.mirroring?.divergedPartitions.contains(partition.key.partition) == true
    // A tombstone must not go while the value that it deletes is in the object store.
    guard state.isInService, !hasDiverged, !state.log.hasRemoteRecords, var config = state.log.config.compaction else { return nil }
    guard let leader = state.replica.follower?.leaderCompaction else { return config }
    let own: CompactionDelays = CompactionDelays(minLag: config.minLag, deleteRetention: config.deleteRetention)
    guard let delays = leader.delays(own: own, isOwnPolicy: self.hasOwnCompactDefault.load(ordering: .relaxed)) else { return nil }
    (config.minLag, config.deleteRetention) = (delays.minLag, delays.deleteRetention)
    return config
  }

  /// What there is to compact; nil if nothing is due.
  private func compactionCandidate(
    of partition: Partition, now: Timestamp
  ) throws(StorageError) -> (CompactionCandidate, CompactionConfig)? {
    try partition.withAttachedLog { state throws(StorageError) -> (CompactionCandidate, CompactionConfig)? in
      guard let config = self.compactionConfig(of: partition, state), state.tiering.remote?.holdsCompaction != true else { return nil }
      let candidate = try state.log.compactionCandidate(highWatermark: state.highWatermark, config: config, now: now)
      return candidate.flatMap { $0.isDue(config) ? ($0, config) : nil }
    }
  }

  private static func beginCompaction(
    _ candidate: CompactionCandidate, of partition: Partition, _ config: CompactionConfig, _ settings: RewritingSettings,
    _ time: DeletionPermit.Time
  ) throws(StorageError) -> LogRewrite? {
    try partition.withAttachedLog { state throws(StorageError) in
      // Each removal of a tombstone would make a follower that is catching up start over.
      let isCopied: Bool = state.replica.isActiveLeader && state.replica.leader.isBeingCopied(now: partition.environment.now())
      let grace: Duration = isCopied ? .milliseconds(Int64.max) : state.replica.areAllInSync ? .zero : Self.deletionGrace
      return try state.log.beginCompaction(
        candidate, memory: settings.keyMapBytes, loadFactor: settings.keyMapLoadFactor, deletionGrace: grace, now: time.earliest,
        config: config, clockSpread: time.spread)
    }
  }

  /// Begins to seal the next segment that is to be; nil if there is none.
  private static func beginSealing(_ partition: Partition, now: Timestamp) throws(StorageError) -> LogRewrite? {
    try partition.withAttachedLog { state throws(StorageError) in
      guard state.isInService, let base = state.log.sealingCandidate(highWatermark: state.highWatermark, now: now) else { return nil }
      return try state.log.beginSealing(base, now: now)
    }
  }

  // MARK: On the worker's lane

  private func work(_ job: Job) {
    self.environment.submit(to: .rewriting(worker: job.worker)) { self.step(job) }
  }

  private func step(_ job: Job) {
    if self.isStopped { return }
    let before = self.environment.now()
    if job.compacts, !self.settings.compacts || !job.partition.state.withLock({ self.hasReason(job, $0) }) {
      // Switched off. What is written already is written again once that is taken back: others may need the log, and the worker.
      self.abandon(job)
      return self.end(job, looksAgain: true)
    }
    if self.mustWait(job, before) {
      _ = self.environment.schedule(after: Self.patienceInterval) { self.work(job) }
      return
    }
    do throws(StorageError) {
      switch try job.rewrite.step(byteCount: Self.stepByteCount) {
      case .working: self.goOn(job, since: before)
      case .replace(let replacement): self.background.soon { self.replace(replacement, job) }
      case .compacted(let report):
        self.background.soon {
          job.partition.withAttachedLog { if job.rewrite.isCurrent { $0.log.endCompaction(report) } }
          self.events.record(.compacted(job.partition.topicPartition, report, took: self.environment.now() - job.began))
          self.end(job, looksAgain: true)
        }
      case .sealed(let report):
        self.background.soon {
          job.partition.withAttachedLog { $0.log.endSealing(report) }
          self.events.record(.sealed(job.partition.topicPartition, report))
          self.end(job, looksAgain: true)
        }
      case .abandoned:
        self.abandon(job)
        self.end(job, looksAgain: false)
      }
    } catch {
      self.abandon(job)
      self.fail(job.partition, error)
      self.end(job, looksAgain: true)
    }
  }

  /// Where room is short, it is what rewriting gives that matters.
  private func mustWait(_ job: Job, _ now: Instant) -> Bool {
    let directory = job.partition.surroundings.directory
    return now - job.steppedAt < Self.patience && !directory.reserve.isTight && directory.syncer.isBusy
  }

  /// Goes on at once, or when the configured rate allows it.
  private func goOn(_ job: Job, since before: Instant) {
    var job = job
    let now = self.environment.now()
    job.steppedAt = now
    if now - job.toldAt >= Self.reportInterval {
      job.toldAt = now
      let (done, total) = job.rewrite.progress
      self.events.record(.rewriting(job.partition.topicPartition, byteCount: done, of: total))
    }
    self.pause(job, since: before)
  }

  /// Waits until the configured rate allows the next step. It may be changed meanwhile.
  private func pause(_ job: Job, since before: Instant) {
    let wait = self.settings.pause(after: Self.stepByteCount) - (self.environment.now() - before)
    guard wait > .zero else { return self.work(job) }
    _ = self.environment.schedule(after: min(wait, .seconds(1))) { self.pause(job, since: before) }
  }

  private func abandon(_ job: Job) {
    do throws(DiskError) { try job.rewrite.abandon() } catch {
      self.events.record(.backgroundWorkFailed(what: "removing temporary segment files", cause: .disk(error)))
    }
  }
}
