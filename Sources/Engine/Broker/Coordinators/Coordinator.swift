import Base
import Environment
import Model
import NIOCore
import Records
import Replication
import Storage
import Synchronization

/// A machine whose state is what the log of its partition says.
protocol CoordinatorMachine: Sendable {
  associatedtype Effect: Sendable

  /// When `timerFired` is due; nil: never.
  var nextDeadline: Instant? { get }
  /// Takes a record of the log, written at `time`. `producer` is the one of its transaction, if it is a part of one.
  mutating func replay(key: ByteBuffer, value: ByteBuffer?, writtenAt time: Timestamp, producer: ProducerID?) throws
  /// A marker in the log ends a producer's transaction.
  mutating func transactionEnded(_ producer: ProducerID, isCommitted: Bool)
  /// The log was read.
  mutating func begin(now: Instant, time: Timestamp, into effects: inout [Effect])
  /// Everyone who waits is to be told so; the machine is done with.
  mutating func resign(_ error: ErrorCode, into effects: inout [Effect])
  mutating func timerFired(now: Instant, time: Timestamp, into effects: inout [Effect])
  /// Requests were refused since the log could last be written to.
  mutating func writableAgain(now: Instant)
  /// By how much the wall clock is ahead of the other nodes'. Nil if nothing may expire now; see `DeletionPermit`.
  var clockLead: Duration? { get set }
}

/// What an effect of a machine comes to.
enum CoordinatorStep: Sendable {
  case write(key: ByteBuffer, value: ByteBuffer?)
  /// Called once all that was written so far is committed, with `none`; or with the reason why that is not known.
  case conclude(@Sendable (ErrorCode) -> Void)
  case tell(BrokerEvent)
  /// Once the writes of this step are committed, the records before them are deleted.
  case prune
}

/// The coordinator that one partition of an internal topic stands for, while this broker leads it.
///
/// The machine decides, behind a lock; what it writes goes to the partition, and its answers wait until that is committed. When the
/// partition comes to this broker its log is read first. If it cannot be written to after all, the machine is given up and the log is read
/// again, so that nobody is ever told what was not stored.
final class Coordinator<Machine: CoordinatorMachine>: Sendable {
  /// Something to do with the machine.
  typealias Turn = @Sendable (inout Machine, Instant, Timestamp, inout [Machine.Effect]) -> Void

  /// What makes it the coordinator of something.
  struct Trade: Sendable {
    var make: @Sendable (_ seed: UInt64, _ now: Instant) -> Machine
    /// Called when the log was read, just before the machine begins, and again before it serves.
    var prepare: @Sendable (inout Machine) -> Void = { _ in }
    var interpret: @Sendable (Machine.Effect) -> CoordinatorStep
    /// Bytes of the log that are read at once.
    var loadByteCount: Int
  }

  private struct State: Sendable {
    var isLeading = false
    /// Counts the times that this broker began to lead, so that a reading that has been overtaken by events is dropped.
    var term = 0
    /// Nil: this broker does not lead the partition, or is still reading it.
    var machine: Machine?
    /// Everything that was decided is below. Nil: nothing was written since the log was read.
    var written: Partition.WrittenEnd?
    var armedFor: Instant?
    /// To be done as soon as the log has been read and can be written to.
    var postponed: [Turn] = []
    /// Requests were refused since the log could last be written to.
    var hasRefused = false
    var commits = Commits()
  }

  /// Up to where what was written since this broker leads is known to be committed. Apart from the state: it moves while that is locked,
  /// when a write commits what came before it. Another one each time that this broker begins to lead, as others may have cut the log since.
  private final class Commits: Sendable {
    let offset = Atomic<Int64>(0)
  }

  /// What has to happen once the lock is released.
  private struct Aftermath {
    var conclusions: [@Sendable (ErrorCode) -> Void] = []
    /// What those are told now; nil: they wait until `awaited` is committed.
    var code: ErrorCode?
    var awaited: Partition.WrittenEnd?
    var commits: Commits?
    /// They also wait until it is synced, whatever the flush policy.
    var awaitsSync: Bool = false
    var events: [BrokerEvent] = []
    /// The log could not be written to, and is to be read again.
    var mustReload = false
    /// What came of writing to the partition.
    var effects: Partition.Effects?
  }

  let partition: Partition
  private let environment: any Environment
  private let deadlines: DeadlineQueue
  private let events: any BrokerEvents
  private let trade: Trade
  private let loadingLane: WorkLane
  private let state = Mutex(State())

  init(partition: Partition, trade: Trade, loadingLane: WorkLane) {
    self.partition = partition
    self.environment = partition.environment
    self.deadlines = partition.surroundings.deadlines
    self.events = partition.events
    (self.trade, self.loadingLane) = (trade, loadingLane)
  }

  private var log: LeaderLogWriter { LeaderLogWriter(self.partition) }

  // MARK: Whether this broker leads

  /// The partition's leader may be another now. In a new epoch of this broker's own, the machine stays what it is.
  func leaderChanged() {
    let (term, aftermath) = self.state.withLock { state -> (Int?, Aftermath) in
      let isLeading = self.partition.ledEpoch != nil
      if isLeading == state.isLeading { return (nil, Aftermath()) }
      state.isLeading = isLeading
      state.term += 1
      state.postponed = []
      state.commits = Commits()
      var aftermath = Aftermath()
      if !isLeading { self.giveUp(.notCoordinator, &state, &aftermath) }
      return (isLeading ? state.term : nil, aftermath)
    }
    self.finish(aftermath)
    if let term { self.load(term) }
  }

  var isLeading: Bool { self.state.withLock { $0.isLeading } }

  private func giveUp(_ error: ErrorCode, _ state: inout State, _ aftermath: inout Aftermath) {
    var effects: [Machine.Effect] = []
    state.machine?.resign(error, into: &effects)
    state.machine = nil
    aftermath.code = error
    for effect in effects { if case .conclude(let conclude) = self.trade.interpret(effect) { aftermath.conclusions.append(conclude) } }
  }

  // MARK: Loading

  private func load(_ term: Int) { self.environment.submit(to: self.loadingLane) { self.read(term) } }

  private func isLoading(_ term: Int) -> Bool { self.state.withLock { $0.isLeading && $0.term == term && $0.machine == nil } }

  private var removalCount: Int64 { self.partition.withAttachedLog { $0.log.compactionMarks?.removalCount ?? 0 } }

  private var clockLead: Duration? {
    let earliest: Timestamp? = self.partition.surroundings.lease.deletionTime(self.environment)?.earliest
    return earliest.map { .milliseconds(max(0, self.time.rawValue - $0.rawValue)) }
  }

  private func read(_ term: Int) {
    let began = self.environment.now()
    var machine = self.trade.make(self.environment.entropy(), began)
    // Nobody but this coordinator writes here, and it does not yet.
    let (start, end) = self.log.logRange
    let removalCount: Int64 = self.removalCount
    // The log may have rotted since it was written. No checksum covers a batch's length and offset, and only the log repairs damage.
    self.partition.withAttachedLog { $0.log.distrust() }
    let workspace = RecordWorkspace()
    var offset = self.environment.makes(.startsCoordinatorsEmpty) ? end.offset : start
    var recordCount = 0
    do {
      while offset < end.offset {
        guard self.isLoading(term) else { return }
        let read = try PartitionReader(self.partition).batches(from: offset, upTo: end.offset, byteCount: self.trade.loadByteCount)
        var batches = BatchSequence(read.bytes)
        while let batch = try batches.next() {
          recordCount += try self.replay(batch, in: &machine, workspace)
        }
        guard batches.remainingByteCount == 0 else { return self.loadAgain(term) }
        guard read.nextOffset > offset else { break }
        offset = read.nextOffset
      }
    } catch {
      self.events.record(.coordinatorNotLoaded(self.partition.topicPartition, reason: "\(error)"))
      return self.loadAgain(term)
    }
    // Compaction may have removed the tombstone of a value that was read.
    guard removalCount == self.removalCount else { return self.loadAgain(term) }
    // Without the lock, which leader changes need: this visits every group or transaction.
    var effects: [Machine.Effect] = []
    self.trade.prepare(&machine)
    machine.clockLead = self.clockLead
    machine.begin(now: self.environment.now(), time: self.time, into: &effects)
    let aftermath = self.state.withLock { state -> Aftermath in
      guard state.isLeading, state.term == term, state.machine == nil else { return Aftermath() }
      self.trade.prepare(&machine)
      state.machine = machine
      state.written = end
      if !state.postponed.isEmpty { self.wake(after: .zero, &state) }
      return self.carryOut(effects, &state)
    }
    self.events.record(.coordinatorLoaded(self.partition.topicPartition, recordCount: recordCount, took: self.environment.now() - began))
    self.finish(aftermath)
  }

  /// Returns how many records there were.
  private func replay(_ batch: RecordBatchView, in machine: inout Machine, _ workspace: RecordWorkspace) throws -> Int {
    let producer = batch.header.attributes.isTransactional ? batch.header.producerID : nil
    var records = try batch.records(using: workspace.decompressor)
    var count = 0
    while let record = try records.next() {
      count += 1
      if batch.header.attributes.isControl {
        if let marker = try EndTransactionMarker(record), let producer {
          machine.transactionEnded(producer, isCommitted: marker.isCommit)
        }
        continue
      }
      guard let key = record.key else { continue }
      do {
        try machine.replay(key: key, value: record.value, writtenAt: record.timestamp, producer: producer)
      } catch {
        // One record that cannot be read must not take the others with it.
        self.events.record(.coordinatorRecordIgnored(self.partition.topicPartition, record.offset, reason: "\(error)"))
      }
    }
    return count
  }

  private func loadAgain(_ term: Int) {
    _ = self.environment.schedule(after: .seconds(1)) {
      if self.isLoading(term) { self.load(term) }
    }
  }

  // MARK: Turns

  /// Runs `turn` on the machine. Returns why that cannot be done now.
  ///
  /// - Parameters:
  ///   - mayWrite: something may come of it that has to be written.
  ///   - writer: the producer of whose transaction that is a part.
  func step(
    mayWrite: Bool, as writer: TransactionalWriter? = nil,
    _ turn: (inout Machine, Instant, Timestamp, inout [Machine.Effect]) -> Void
  ) -> ErrorCode? {
    let result = self.state.withLock { state -> Result<Aftermath, ErrorCode.Refusal> in
      if let error = self.refusal(mayWrite, &state) ?? writer.flatMap(self.refusal(of:)) {
        return .failure(.init(code: error))
      }
      var effects: [Machine.Effect] = []
      self.noteWritable(mayWrite, &state)
      turn(&state.machine!, self.environment.now(), self.time, &effects)
      return .success(self.carryOut(effects, &state, as: writer))
    }
    switch result {
    case .success(let aftermath):
      self.finish(aftermath)
      return nil
    case .failure(let refusal): return refusal.code
    }
  }

  /// Why nothing may be written in the producer's transaction. That others lead the partition is told in a coordinator's words.
  private func refusal(of writer: TransactionalWriter) -> ErrorCode? {
    let error = PartitionTransactions(self.partition).refusal(of: writer)
    return error == .notLeaderOrFollower || error == .kafkaStorageError ? .notCoordinator : error
  }

  /// Runs `turn` as soon as the log has been read and can be written to; never, if others lead it by then.
  func postpone(_ turn: @escaping Turn) {
    let aftermath = self.state.withLock { state -> Aftermath in
      guard state.isLeading else { return Aftermath() }
      guard state.machine != nil, state.postponed.isEmpty, self.log.refusalOfWrite() == nil else {
        state.postponed.append(turn)
        if state.machine != nil { self.wake(after: Self.writePause, &state) }
        return Aftermath()
      }
      return self.run([turn], &state)
    }
    self.finish(aftermath)
  }

  /// Like `postpone`, for a turn that takes too long for the caller's thread.
  func postponeOnLane(_ turn: @escaping Turn) {
    if self.isLeading { self.environment.submit(to: self.loadingLane) { self.postpone(turn) } }
  }

  private var time: Timestamp { self.partition.surroundings.lease.timestamp(self.environment) }

  private func run(_ turns: [Turn], _ state: inout State) -> Aftermath {
    let (now, time) = (self.environment.now(), self.time)
    var effects: [Machine.Effect] = []
    for turn in turns { turn(&state.machine!, now, time, &effects) }
    let aftermath = self.carryOut(effects, &state)
    // What was not written is done again when the log has been read again.
    if aftermath.mustReload { state.postponed = turns + state.postponed }
    return aftermath
  }

  /// Tells the machine of something, if there is one, of which nothing comes at once.
  func tell(_ turn: (inout Machine) -> Void) { self.state.withLock { if $0.machine != nil { turn(&$0.machine!) } } }

  /// Asks the machine; nil if there is none.
  func ask<Answer: Sendable>(_ question: (Machine) -> Answer) -> Answer? { self.state.withLock { $0.machine.map(question) } }

  /// Ends a producer's transaction in the log, and tells the machine. `conclude` hears when that is synced, or why it is not known to be.
  func end(_ marker: TransactionMarker, _ conclude: @escaping @Sendable (ErrorCode) -> Void) {
    let result = self.state.withLock { state -> Result<Aftermath, ErrorCode.Refusal> in
      if let error = self.refusal(true, &state) { return .failure(.init(code: error)) }
      let (result, effects) = self.log.end(marker)
      switch result {
      case .success(let end):
        state.written = end
        state.machine!.transactionEnded(marker.producerID, isCommitted: marker.isCommit)
        return .success(Aftermath(conclusions: [conclude], awaited: end, commits: state.commits, awaitsSync: true, effects: effects))
      case .failure(let refusal): return .success(Aftermath(conclusions: [conclude], code: refusal.code, effects: effects))
      }
    }
    switch result {
    case .success(let aftermath): self.finish(aftermath)
    case .failure(let refusal): conclude(refusal.code)
    }
  }

  private func refusal(_ mayWrite: Bool, _ state: inout State) -> ErrorCode? {
    guard state.machine != nil else { return state.isLeading ? .coordinatorLoadInProgress : .notCoordinator }
    // Another broker may coordinate by now, with offsets and members that this one has not heard of.
    guard let refusal = mayWrite ? self.log.refusalOfWrite() : self.partition.refusalToSpeak() else { return nil }
    state.hasRefused = true
    return Self.code(for: refusal)
  }

  /// Who was refused has not been silent.
  private func noteWritable(_ isWritable: Bool, _ state: inout State) {
    guard isWritable, state.hasRefused else { return }
    state.hasRefused = false
    state.machine?.writableAgain(now: self.environment.now())
  }

  /// What a client is told of the partition's trouble (Kafka's translation).
  private static func code(for error: ErrorCode) -> ErrorCode {
    switch error {
    case .notLeaderOrFollower, .kafkaStorageError, .unknownTopicOrPartition: .notCoordinator
    case .messageTooLarge, .recordListTooLarge: .unknownServerError
    default: .coordinatorNotAvailable
    }
  }

  private func carryOut(_ effects: [Machine.Effect], _ state: inout State, as writer: TransactionalWriter? = nil) -> Aftermath {
    var aftermath = Aftermath()
    var records: [(key: ByteBuffer, value: ByteBuffer?)] = []
    for effect in effects {
      switch self.trade.interpret(effect) {
      case .write(let key, let value): records.append((key, value))
      case .conclude(let conclude): aftermath.conclusions.append(conclude)
      case .tell(let event): aftermath.events.append(event)
      case .prune:
        aftermath.conclusions.append { [partition = self.partition, start = state.written?.offset ?? .zero] error in
          // If this fails, the next pruning deletes these records too.
          if error == .none { _ = LogRetention(partition).deleteRecords(before: start.rawValue, clientID: nil, isLogged: false) }
        }
      }
    }
    if !records.isEmpty {
      let (result, effects) = self.write(records, as: writer)
      aftermath.effects = effects
      switch result {
      case .success(let end): state.written = end
      case .failure(let refusal):
        self.giveUp(Self.code(for: refusal.code), &state, &aftermath)
        aftermath.mustReload = true
        return aftermath
      }
    }
    let committed = state.commits.offset.load(ordering: .acquiring)
    if state.written.map({ $0.offset.rawValue <= committed }) ?? true { aftermath.code = ErrorCode.none }
    if self.environment.makes(.answersCoordinatedEarly) { aftermath.code = ErrorCode.none }
    (aftermath.awaited, aftermath.commits) = (state.written, state.commits)
    self.arm(&state)
    return aftermath
  }

  /// Bytes of records that go into one batch.
  private static var batchByteCountMax: Int { 1 << 20 }

  private func write(
    _ records: [(key: ByteBuffer, value: ByteBuffer?)], as writer: TransactionalWriter?
  ) -> (Result<Partition.WrittenEnd, ErrorCode.Refusal>, Partition.Effects) {
    let time = self.time
    let compressor = RecordWorkspace().compressor
    var attributes = RecordBatchBuilder.Attributes()
    if let writer {
      (attributes.producerID, attributes.producerEpoch, attributes.isTransactional) = (writer.producerID, writer.epoch, true)
    }
    var builder = RecordBatchBuilder(attributes, capacity: 1_024)
    var batches: [ByteBuffer] = []
    let limit = min(Self.batchByteCountMax, self.log.segmentBytes)
    do {
      for (key, value) in records {
        let byteCount = RecordBatchBuilder.maximumByteCount(keyByteCount: key.readableBytes, valueByteCount: value?.readableBytes ?? 0)
        if !builder.isEmpty, builder.uncompressedByteCount + byteCount > limit { batches.append(try builder.finish(using: compressor)) }
        try builder.append(timestamp: time, key: key, value: value)
      }
      if !builder.isEmpty { batches.append(try builder.finish(using: compressor)) }
    } catch {
      return (.failure(.init(code: .recordListTooLarge)), Partition.Effects())
    }
    return self.log.write(batches)
  }

  private func finish(_ aftermath: Aftermath) {
    if let effects = aftermath.effects { self.partition.carryOut(effects) }
    for event in aftermath.events { self.events.record(event) }
    if aftermath.mustReload { self.loadAgain(self.state.withLock { $0.term }) }
    guard !aftermath.conclusions.isEmpty else { return }
    if let code = aftermath.code {
      for conclude in aftermath.conclusions { conclude(code) }
      return
    }
    guard let end = aftermath.awaited else { return }
    let wait = CommitWait { error in
      if error == .none { aftermath.commits?.offset.max(end.offset.rawValue, ordering: .acquiringAndReleasing) }
      for conclude in aftermath.conclusions { conclude(error == .none ? error : Self.code(for: error)) }
    }
    if aftermath.awaitsSync { self.partition.awaitSync(end, wait.settle) } else { self.partition.awaitCommit(.commit(wait), end) }
  }
}

// The coordinator's one timer, as a partition's: it may fire early, and is set again then.
extension Coordinator: Expirable {
  private func arm(_ state: inout State) {
    guard let earliest = state.machine?.nextDeadline else { return }
    // What the machine says is no later than its next timer, and may be long ago.
    let deadline = max(earliest, self.environment.now())
    if let armed = state.armedFor, armed <= deadline { return }
    state.armedFor = deadline
    _ = self.deadlines.add(self, deadline: deadline)
  }

  /// While the log cannot be written to nothing can be decided: sessions end a little later.
  private static var writePause: Duration { .milliseconds(500) }

  private static var sleepMin: Duration { .seconds(3) }

  private func wake(after delay: Duration, _ state: inout State) {
    let deadline = self.environment.now() + delay
    if let armed = state.armedFor, armed <= deadline { return }
    state.armedFor = deadline
    _ = self.deadlines.add(self, deadline: deadline)
  }

  func expire() {
    let now = self.environment.now()
    let aftermath = self.state.withLock { state -> Aftermath in
      guard let armed = state.armedFor, armed <= now else { return Aftermath() }
      state.armedFor = nil
      guard state.machine != nil else { return Aftermath() }
      if self.log.refusalOfWrite() != nil {
        self.wake(after: Self.writePause, &state)
        return Aftermath()
      }
      self.noteWritable(true, &state)
      // The process or the machine stood still, and heartbeats may wait to be read.
      if now - armed > Self.sleepMin { state.machine?.writableAgain(now: now) }
      state.machine?.clockLead = self.clockLead
      let postponed = state.postponed
      state.postponed = []
      return self.run(postponed + [{ machine, now, time, effects in machine.timerFired(now: now, time: time, into: &effects) }], &state)
    }
    self.finish(aftermath)
  }
}
