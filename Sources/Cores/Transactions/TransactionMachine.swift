import AccessControl
import Base
import Model

/// What a timer of the coordinator is for.
enum TransactionTimer: Hashable, Sendable {
  /// A transaction has been open for as long as its producer had asked for.
  case timeout(String)
  /// Requests that wait for the end of a transaction have waited long enough.
  case patience(String)
  /// Ids that nobody uses are looked for.
  case expiration
}

/// The transactions of one partition of `__transaction_state` (KIP-98, KIP-360, KIP-890): who may write under a transactional id, which
/// partitions take part, and how it ends.
///
/// What is decided is written to the partition and counts at once; answers and markers may go when it is committed. So a decision that
/// somebody has heard of is never taken back: a coordinator that finds one in its log tells the partitions (again), and a marker more than
/// needed changes nothing. Where the driver fails to append after all, it gives the machine up and reads the log again.
///
/// Where Kafka answers CONCURRENT_TRANSACTIONS because the transaction before is still being completed, a request waits here for a moment:
/// that takes as long as one write, and a client's pause is many times as long.
public struct TransactionMachine<Token: Sendable>: Sendable {
  struct Waiting: Sendable { var request: TransactionRequest, token: Token, until: Instant }

  /// A transactional id.
  struct Entry: Sendable {
    var stored: StoredTransaction
    /// Partitions of a decided transaction that have no marker yet.
    var unmarked: Set<TopicPartition> = []
    /// The decision that they belong to.
    var outcome: UInt64 = 0
    var timeout: TimerWheel<TransactionTimer>.Handle?
    var waiting: [Waiting] = []
    /// The transaction had batches of version 2, and ends without a new epoch. Only its markers keep the next one's batches out of it.
    var awaitsMarkers: Bool = false
  }

  let settings: TransactionSettings
  var entries: [ExactName: Entry] = [:]
  private var timers: TimerWheel<TransactionTimer>
  private var outcomeCount: UInt64
  var now: Instant
  var time = Timestamp.none
  /// IDs expire this much later than the wall clock says. With nil, none does.
  public var clockLead: Duration? = .zero
  private var effects: [TransactionEffect<Token>] = []
  #if APUS_MUTANTS
    public var mutant: TransactionMutant?
  #else
    var mutant: TransactionMutant? { nil }
  #endif

  /// - Parameter seed: differs from that of every other machine, so that none takes what was done for another as done for itself.
  public init(settings: TransactionSettings, seed: UInt64, now: Instant) {
    (self.settings, self.now, self.timers) = (settings, now, TimerWheel(now: now))
    self.outcomeCount = seed >> 1
  }

  /// When `timerFired` is due; nil: never.
  public var nextDeadline: Instant? { self.timers.nextInstant }
  public var count: Int { self.entries.count }

  /// Whether the partition is still to be told of this decision.
  public func awaits(_ partition: TopicPartition, _ outcome: TransactionOutcome) -> Bool {
    guard let entry = self.entries[outcome.transactionalID], entry.outcome == outcome.number else { return false }
    return entry.stored.state.isPrepared && entry.unmarked.contains(partition)
  }

  /// Whether the id's transaction is decided, and some partition may not know of it.
  public func isBeingCompleted(_ id: String) -> Bool { self.entries[id]?.stored.state.isPrepared ?? false }

  // MARK: The log

  /// Takes a record of the log.
  public mutating func replay(_ id: String, _ stored: StoredTransaction?) { self.entries[id] = stored.map { Entry(stored: $0) } }

  /// The log was read: from now on transactions are served, and what was decided is completed.
  public mutating func begin(now: Instant, time: Timestamp, into effects: inout [TransactionEffect<Token>]) {
    self.turn(now, time, &effects) { machine in
      for id in machine.ids(where: { !$0.stored.state.isAtRest }) {
        let state = machine.entries[id]!.stored.state
        if state == .ongoing { machine.setTimeout(id) }
        // The log does not say which version its batches had.
        machine.entries[id]?.awaitsMarkers = state.isPrepared
        if state.isPrepared, machine.mutant != .leavesDecisions { machine.mark(id) }
      }
      _ = machine.timers.insert(.expiration, at: machine.now + machine.settings.idExpirationCheckInterval)
    }
  }

  /// Others lead the partition, or it cannot be written to: everyone who waits is told.
  public mutating func resign(_ error: ErrorCode, into effects: inout [TransactionEffect<Token>]) {
    for id in self.ids(where: { !$0.waiting.isEmpty }) {
      for waiting in self.entries[id]!.waiting { effects.append(.answer(waiting.token, waiting.request.refusal(error))) }
    }
    self.entries = [:]
  }

  // MARK: Turns

  public mutating func handle(
    _ request: TransactionRequest, _ token: Token, now: Instant, time: Timestamp, into effects: inout [TransactionEffect<Token>]
  ) {
    self.turn(now, time, &effects) { machine in machine.handle(request, token, until: now + machine.settings.patience) }
  }

  /// These partitions of a decided transaction know how it ended.
  public mutating func marked(
    _ outcome: TransactionOutcome, _ partitions: [TopicPartition], now: Instant, time: Timestamp,
    into effects: inout [TransactionEffect<Token>]
  ) {
    self.turn(now, time, &effects) { machine in
      let id = outcome.transactionalID
      guard machine.entries[id]?.outcome == outcome.number, machine.entries[id]!.stored.state.isPrepared else { return }
      machine.entries[id]!.unmarked.subtract(partitions)
      if machine.entries[id]!.unmarked.isEmpty || machine.mutant == .completesEarly { machine.complete(id) }
    }
  }

  /// A decision was written, and it is not known whether it is committed. Once it is, the partitions are to be told all the same.
  public mutating func markAgain(
    _ outcome: TransactionOutcome, now: Instant, time: Timestamp, into effects: inout [TransactionEffect<Token>]
  ) {
    guard let entry = self.entries[outcome.transactionalID], entry.outcome == outcome.number, entry.stored.state.isPrepared else { return }
    effects.append(.mark(outcome))
  }

  public mutating func timerFired(now: Instant, time: Timestamp, into effects: inout [TransactionEffect<Token>]) {
    self.turn(now, time, &effects) { machine in
      var due: [TransactionTimer] = []
      machine.timers.advance(to: now, into: &due)
      for timer in due { machine.handle(timer) }
    }
  }

  private mutating func turn(
    _ now: Instant, _ time: Timestamp, _ effects: inout [TransactionEffect<Token>], _ body: (inout TransactionMachine) -> Void
  ) {
    (self.now, self.time) = (now, time)
    body(&self)
    effects += self.effects
    self.effects.removeAll(keepingCapacity: true)
  }

  private mutating func handle(_ timer: TransactionTimer) {
    switch timer {
    case .timeout(let id): self.timedOut(id)
    case .patience(let id):
      guard let waiting = self.entries[id]?.waiting else { return }
      self.entries[id]!.waiting = waiting.filter { $0.until > self.now }
      for each in waiting where each.until <= self.now { self.answer(each.token, each.request.refusal(.concurrentTransactions)) }
    case .expiration:
      self.expireIDs()
      _ = self.timers.insert(.expiration, at: self.now + self.settings.idExpirationCheckInterval)
    }
  }

  // MARK: What comes of a turn

  mutating func answer(_ token: Token, _ answer: TransactionAnswer) { self.effects.append(.answer(token, answer)) }
  mutating func tell(_ event: TransactionEvent) { self.effects.append(.tell(event)) }

  /// Writes what the id's entry says now.
  mutating func store(_ id: String) {
    self.entries[id]!.stored.updateTime = self.time
    self.effects.append(.write(transactionalID: id, self.entries[id]!.stored))
  }

  /// Keeps the request until the transaction that is being completed is complete.
  mutating func wait(_ id: String, _ request: TransactionRequest, _ token: Token, until: Instant) {
    if until <= self.now { return self.answer(token, request.refusal(.concurrentTransactions)) }
    self.entries[id]!.waiting.append(Waiting(request: request, token: token, until: until))
    _ = self.timers.insert(.patience(id), at: until)
  }

  /// The time counts from when the transaction began, also under another coordinator.
  mutating func setTimeout(_ id: String) {
    let stored = self.entries[id]!.stored
    // A clock that has not been compared may be ahead, so the timeout then begins again.
    let now: Int64 = self.clockLead.map { self.time.rawValue - $0.wholeMilliseconds } ?? stored.startTime.rawValue
    let passed = Duration.milliseconds(max(0, now - stored.startTime.rawValue))
    self.entries[id]!.timeout = self.timers.insert(.timeout(id), at: self.now + max(.zero, stored.timeout - passed))
  }

  mutating func stopTimeout(_ id: String) {
    if let timeout = self.entries[id]!.timeout { self.timers.cancel(timeout) }
    self.entries[id]!.timeout = nil
  }

  /// Has the partitions of a decided transaction told.
  mutating func mark(_ id: String) {
    self.outcomeCount += 1
    let stored = self.entries[id]!.stored
    self.entries[id]!.outcome = self.outcomeCount
    self.entries[id]!.unmarked = Set(stored.partitions)
    if stored.partitions.isEmpty { return self.complete(id) }
    self.effects.append(
      .mark(
        TransactionOutcome(
          transactionalID: id, number: self.outcomeCount, producerID: stored.producerID, epoch: stored.epoch,
          isCommit: stored.state == .prepareCommit, clientVersion: stored.clientVersion, partitions: stored.partitions)))
  }

  private mutating func expireIDs() {
    guard let lead: Int64 = self.clockLead?.wholeMilliseconds else { return }
    let limit = self.time.rawValue - lead - self.settings.idExpiration.wholeMilliseconds
    let expired: [String] = self.ids { $0.stored.state.isAtRest && $0.waiting.isEmpty && $0.stored.updateTime.rawValue <= limit }
    for id in expired {
      self.entries[id] = nil
      self.effects.append(.write(transactionalID: id, nil))
    }
    if !expired.isEmpty { self.tell(.expired(count: expired.count)) }
  }

  /// In the order of their bytes. Few match as a rule, and only those are sorted.
  private func ids(where matches: (Entry) -> Bool) -> [String] {
    self.entries.compactMap { matches($0.value) ? $0.key : nil }.sorted().map { $0.text }
  }
}

/// Deliberate bugs, for tests that have to find them.
public enum TransactionMutant: String, Hashable, Sendable, CaseIterable {
  /// A transaction counts as complete when one of its partitions knows of it.
  case completesEarly
  /// A new coordinator leaves what its predecessor had decided.
  case leavesDecisions
  /// An older producer of the same id may go on.
  case forgetsToFence
  /// Transactions stay open for as long as nobody ends them.
  case ignoresTimeouts
  /// A partition that joins a transaction is not remembered.
  case forgetsPartitions
}
