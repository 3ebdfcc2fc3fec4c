import Base
import ConfigCore
import Environment
import LogCore
import Metadata
import Model
import Peers
import Storage
import Synchronization

/// Reads all that the logs hold once in `log.scrub.interval.ms`, at a limited rate, and has what is damaged repaired from other replicas.
/// What a reader has found damaged comes first.
///
/// One segment at a time, on a lane of its own.
final class LogScrubber: Sendable {
  /// Where to go on.
  private struct Place: Sendable {
    var partition: Partition
    var offset: Offset
    /// Of one segment only, and as fast as can be.
    var isSuspect = false
    /// Until then it is this partition's turn.
    var turnEnds: Instant?
  }
  private struct SegmentKey: Hashable, Sendable {
    var partition: TopicIDPartition
    var baseOffset: Offset
  }
  /// A segment that is to be repaired.
  private struct Damaged: Sendable {
    var partition: Partition
    var report: ScrubReport
    /// How often that was tried in vain.
    var failureCount = 0

    var key: SegmentKey { SegmentKey(partition: self.partition.key, baseOffset: self.report.baseOffset) }
    /// Whether the damage is still part of the log. Blocks.
    var isInLog: Bool { self.partition.withAttachedLog { $0.log.isConcerned(by: self.report) } }
  }
  private enum Knowledge: Sendable {
    case suspected, damaged
    /// No replica had what is missing, so far.
    case lost
  }
  private enum Work: Sendable {
    case read(Place)
    case repair(Damaged)
  }
  private struct Round: Sendable {
    var began: Instant
    /// What is left to be read, the next last.
    var places: [Place]
    var byteCount: Int64 = 0
    var damageCount = 0
  }
  private struct State: Sendable {
    var partitions: @Sendable () -> [Partition] = { [] }
    var image: @Sendable () -> MetadataImage? = { nil }
    var isStopped = false
    /// A segment is being read or repaired.
    var isBusy = false
    var damaged: [Damaged] = []
    /// Those whose next turn comes later.
    var putOff: [SegmentKey: Damaged] = [:]
    var suspects: [Place] = []
    /// What was told of segments: it is told once.
    var known: [SegmentKey: Knowledge] = [:]
    var round: Round?
  }
  private static var stepByteCount: Int64 { 1 << 20 }
  /// A new process has more urgent things to do.
  private static var firstDelay: Duration { .seconds(3_600) }
  /// Until a log that somebody rewrites is looked at again.
  private static var patience: Duration { .seconds(2) }
  /// For how long nobody else gets at a log that has many segments.
  private static var turn: Duration { .seconds(60) }
  /// Until everybody who waits for a log has looked whether it is free.
  private static var pauseBetweenTurns: Duration { .seconds(2) }
  /// Until readers are believed again whose suspicion came to nothing.
  private static var doubtInterval: Duration { .seconds(60) }

  private let environment: any Environment
  private let node: NodeID
  private let settings: ScrubSettings
  private let background: BackgroundWork
  let rewriter: LogRewriter
  private let peers: BrokerClient
  private let events: any BrokerEvents
  private let state = Mutex(State())

  init(
    environment: any Environment, config: BrokerConfig, background: BackgroundWork, rewriter: LogRewriter, events: any BrokerEvents
  ) {
    self.environment = environment
    (self.node, self.settings) = (config.nodeID, config.scrubbing)
    (self.background, self.rewriter, self.events) = (background, rewriter, events)
    self.peers = BrokerClient("repair", config: config, environment: environment)
  }

  /// - Parameters:
  ///   - partitions: asks for those that this broker has.
  ///   - image: asks for the metadata as it is.
  func start(_ partitions: @escaping @Sendable () -> [Partition], image: @escaping @Sendable () -> MetadataImage?) {
    self.state.withLock { state in (state.partitions, state.image) = (partitions, image) }
    self.background.after(min(self.settings.interval, Self.firstDelay)) { self.beginRound() }
  }

  func stop() {
    self.state.withLock { state in
      state.isStopped = true
      (state.damaged, state.putOff, state.suspects, state.round) = ([], [:], [], nil)
    }
    self.peers.close()
  }

  var isStopped: Bool { self.state.withLock { $0.isStopped } }

  // MARK: - What readers find

  /// Somebody could not read something because it is damaged.
  func suspect(_ partition: Partition, _ error: StorageError) {
    guard let key = Self.segment(of: partition, error) else { return }
    let isNews = self.state.withLock { state in
      if state.known[key] != nil { return false }
      state.known[key] = .suspected
      state.suspects.append(Place(partition: partition, offset: key.baseOffset, isSuspect: true))
      return true
    }
    guard isNews else { return }
    self.events.record(.readFailed(partition.topicPartition, key.baseOffset, cause: error))
    self.submit { self.begin() }
  }

  /// Whether what is damaged there may be read in a moment.
  func mayMend(_ partition: Partition, _ error: StorageError) -> Bool {
    Self.segment(of: partition, error).map { key in self.state.withLock { $0.known[key] != .lost } } ?? false
  }

  private static func segment(of partition: Partition, _ error: StorageError) -> SegmentKey? {
    guard let name = error.damagedFile?.split(separator: "/").last else { return nil }
    return LogFileName.parse(String(name)).map { SegmentKey(partition: partition.key, baseOffset: $0.offset) }
  }

  // MARK: - Rounds

  private func beginRound() {
    let now = self.environment.now()
    self.state.withLock { state in
      // In another order each time: a process that never lives through a round must not always leave out the same.
      var places = state.partitions().map { Place(partition: $0, offset: .zero) }
      if !places.isEmpty {
        let first = Int(self.environment.entropy() % UInt64(places.count))
        places = Array(places[first...] + places[..<first])
      }
      state.round = Round(began: now, places: places)
    }
    self.submit { self.begin() }
  }

  // MARK: - On the lane

  func submit(_ body: @escaping @Sendable () -> Void) { self.environment.submit(to: .rewriting(worker: 1_001), body) }

  /// Begins with the next segment, unless one is being read.
  private func begin() {
    let work = self.state.withLock { state -> Work? in
      if state.isBusy || state.isStopped { return nil }
      var work: Work?
      if !state.damaged.isEmpty {
        work = .repair(state.damaged.removeFirst())
      } else {
        work = (state.suspects.isEmpty ? state.round?.places.popLast() : state.suspects.removeFirst()).map { .read($0) }
      }
      state.isBusy = work != nil
      return work
    }
    switch work {
    case .read(let place)?: self.read(place)
    case .repair(let damaged)?: self.tryAgain(damaged)
    case nil: self.endRound()
    }
  }

  private func read(_ place: Place) {
    guard self.rewriter.hold(place.partition.key) else { return self.putOff(place) }
    do throws(StorageError) {
      let now = self.environment.wallClock()
      let scrub = try place.partition.withAttachedLog { state throws(StorageError) in
        try state.log.beginScrub(from: place.offset, now: now)
      }
      if let scrub {
        var place = place
        if place.turnEnds == nil { place.turnEnds = self.environment.now() + Self.turn }
        return self.step(scrub, place)
      }
    } catch {
      // A log that is out of service has said why.
    }
    self.leave(place, next: nil)
  }

  /// Lets others have the log, and goes on with what comes next there, if there is something.
  private func leave(_ place: Place, next: Offset?) {
    self.rewriter.release(place.partition.key)
    if place.isSuspect {
      // What was taken for damage is something else, which reading it once more does not mend.
      self.forget(SegmentKey(partition: place.partition.key, baseOffset: place.offset), place.partition)
      return self.end(nil)
    }
    var following = place
    if let next { following.offset = next }
    self.end(next == nil ? nil : following)
  }

  private func end(_ place: Place?) {
    let now = self.environment.now()
    let mustRest = self.state.withLock { state in
      state.isBusy = false
      guard var place else { return false }
      if let end = place.turnEnds, now < end {
        state.round?.places.append(place)
        return false
      }
      // Others may have waited for the log.
      place.turnEnds = nil
      state.round?.places.insert(place, at: 0)
      return state.round?.places.count == 1
    }
    if mustRest { self.rewriter.lookNow() }
    if mustRest { self.background.after(Self.pauseBetweenTurns) { self.submit { self.begin() } } } else { self.submit { self.begin() } }
  }

  /// Goes on in a moment.
  private func putOff(_ place: Place) {
    self.state.withLock { state in
      state.isBusy = false
      if place.isSuspect { state.suspects.append(place) } else { state.round?.places.insert(place, at: 0) }
    }
    self.background.after(Self.patience) { self.submit { self.begin() } }
  }

  private func endRound() {
    let ended = self.state.withLock { state -> Round? in
      guard !state.isBusy, let round = state.round, round.places.isEmpty else { return nil }
      state.round = nil
      return round
    }
    guard let ended else { return }
    let took = self.environment.now() - ended.began
    self.events.record(.scrubbed(byteCount: ended.byteCount, damageCount: ended.damageCount, took: took))
    self.background.after(max(self.settings.interval - took, .zero)) { self.beginRound() }
  }

  private func step(_ scrub: SegmentScrub, _ place: Place) {
    if self.state.withLock({ $0.isStopped }) { return }
    let before = self.environment.now()
    do throws(StorageError) {
      switch try scrub.step(byteCount: Self.stepByteCount) {
      case .working: self.goOn(place, after: Self.stepByteCount, since: before) { self.step(scrub, place) }
      case .scrubbed(let report):
        if scrub.lacksTransactions { try scrub.readTransactions(of: place.partition.withAttachedLog { $0.log }) }
        try place.partition.withAttachedLog { state throws(StorageError) in try state.log.endScrub(scrub) }
        // Many small segments are as much as a large one.
        self.goOn(place, after: report.byteCount % Self.stepByteCount, since: before) { self.take(report, place, next: scrub.nextOffset) }
      case .abandoned: self.leave(place, next: scrub.nextOffset)
      }
    } catch {
      if !place.partition.hasFailed {
        self.events.record(.backgroundWorkFailed(what: "scrubbing \(place.partition.topicPartition)", cause: error))
      }
      self.leave(place, next: scrub.nextOffset)
    }
  }

  /// Waits until reading so many bytes has taken as long as it is to take.
  private func goOn(_ place: Place, after byteCount: Int64, since start: Instant, _ body: @escaping @Sendable () -> Void) {
    let wait = place.isSuspect ? .zero : self.settings.pause(after: byteCount) - (self.environment.now() - start)
    guard wait > .zero else { return self.submit(body) }
    _ = self.environment.schedule(after: wait) { self.submit(body) }
  }

  private func take(_ report: ScrubReport, _ place: Place, next: Offset?) {
    let damaged = Damaged(partition: place.partition, report: report)
    let isConcerned = damaged.isInLog
    let isNews = self.state.withLock { state in
      state.round?.byteCount += report.byteCount
      state.round?.damageCount += report.damages.count
      if !isConcerned || [.damaged, .lost].contains(state.known[damaged.key]) { return false }
      state.known[damaged.key] = .damaged
      return true
    }
    guard isNews else { return self.leave(place, next: next) }
    self.events.record(.damageFound(place.partition.topicPartition, report.damages))
    self.repair(damaged) {
      var following = place
      if let next { following.offset = next }
      self.end(place.isSuspect || next == nil ? nil : following)
    }
  }

  /// Of a suspicion that came to nothing.
  private func forget(_ segment: SegmentKey, _ partition: Partition) {
    self.background.after(Self.doubtInterval) {
      self.state.withLock { state in if state.known[segment] == .suspected { state.known[segment] = nil } }
      self.rewriter.forgive(partition.key)
    }
  }

  // MARK: - Repair

  private func tryAgain(_ damaged: Damaged) {
    let partitions = self.state.withLock { $0.partitions }
    guard partitions().contains(where: { $0 === damaged.partition }), damaged.isInLog else {
      self.state.withLock { _ = $0.known.removeValue(forKey: damaged.key) }
      return self.end(nil)
    }
    guard self.rewriter.hold(damaged.partition.key) else {
      self.put(off: damaged, for: Self.patience)
      return self.end(nil)
    }
    self.repair(damaged) { self.end(nil) }
  }

  private func put(off damaged: Damaged, for delay: Duration) {
    self.state.withLock { $0.putOff[damaged.key] = damaged }
    self.background.after(delay) { self.resume { $0.key == damaged.key && $0.failureCount == damaged.failureCount } }
  }

  /// A disk was full, and no longer is: what could not be repaired for want of room need not wait for its next turn.
  func thereIsRoom(in directory: ServedDirectory) { self.resume { $0.partition.surroundings.directory === directory } }

  /// It is the turn of those that were put off.
  private func resume(_ isMeant: (Damaged) -> Bool) {
    self.state.withLock { state in
      let due = state.putOff.values.filter(isMeant).ordered {
        ($0.partition.key, $0.report.baseOffset) < ($1.partition.key, $1.report.baseOffset)
      }
      for damaged in due { state.putOff[damaged.key] = nil }
      state.damaged += due
    }
    self.submit { self.begin() }
  }

  /// Repairs a segment of a log that is held, which is free again when `next` is called.
  private func repair(_ damaged: Damaged, _ next: @escaping @Sendable () -> Void) {
    self.repair(damaged.report, of: damaged.partition) { outcome in
      self.rewriter.release(damaged.partition.key)
      self.settle(outcome, damaged)
      next()
    }
  }

  private func repair(
    _ report: ScrubReport, of partition: Partition, _ done: @escaping @Sendable (DamageRepair.Outcome) -> Void
  ) {
    let sources = self.state.withLock { $0.image }()?.partition(partition.key).map { self.sources($0) } ?? []
    if sources.isEmpty, report.damages.contains(where: { !$0.offsets.isEmpty }) {
      return done(.failed(reason: "there is no other replica"))
    }
    do throws(StorageError) {
      let now = self.environment.wallClock()
      let repair = try partition.withAttachedLog { state throws(StorageError) in
        let active = state.log.activeSegmentBaseOffset
        partition.noteChange(&state)
        defer { if state.log.activeSegmentBaseOffset != active { PartitionFlusher(partition).segmentClosed(state) } }
        return try state.log.beginRepair(of: report.baseOffset, highWatermark: state.highWatermark, now: now)
      }
      guard let repair else {
        // The recovery point must pass the segment first. The optimizer takes the flusher for the partition's only owner, and would warn.
        withExtendedLifetime(PartitionFlusher(partition)) { $0.scheduleCheckpoint() }
        return done(.postponed)
      }
      DamageRepair(partition: partition, repair: repair, scrubber: self, sources: sources, done: done).step()
    } catch {
      done(.failed(reason: "\(error)"))
    }
  }

  /// Who may have what is missing here, the likeliest first: the leader has everything, and others show no more than what is committed.
  private func sources(_ partition: PartitionImage) -> [NodeID] {
    let (inSync, others) = (partition.inSyncReplicas, partition.assignedReplicas.filter { !partition.inSyncReplicas.contains($0) })
    let leader = [partition.leader].filter(inSync.contains)
    return (leader + inSync.filter { $0 != partition.leader } + others).filter { $0 != self.node }
  }

  private func settle(_ outcome: DamageRepair.Outcome, _ damaged: Damaged) {
    let (partition, damages) = (damaged.partition, damaged.report.damages)
    switch outcome {
    case .repaired(let source):
      self.events.record(.damageRepaired(partition.topicPartition, damages, from: source))
      self.rewriter.forgive(partition.key)
      self.state.withLock { _ = $0.known.removeValue(forKey: damaged.key) }
      return
    case .postponed: break
    case .failed(let reason):
      self.state.withLock { $0.known[damaged.key] = .lost }
      self.events.record(.damageRemains(partition.topicPartition, damages, reason: reason))
    }
    var next = damaged
    next.failureCount += 1
    // Ever less often: a second, two, four, up to ten minutes.
    self.put(off: next, for: ExponentialBackoff(from: .seconds(1), upTo: .seconds(600)).delay(step: damaged.failureCount))
  }

  /// Nil where it is not known how the broker is reached.
  func peer(to broker: NodeID) -> Peer? {
    self.state.withLock { $0.image }().flatMap { self.peers.peer(to: broker, $0) }
  }

  /// Puts a repaired segment in its place.
  func put(
    _ replacement: SegmentReplacement, in partition: Partition,
    _ done: @escaping @Sendable (Result<Bool, StorageError>) -> Void
  ) {
    self.background.soon {
      let result = Result { () throws(StorageError) in try self.rewriter.put(replacement, in: partition) }
      self.submit { done(result) }
    }
  }
}
