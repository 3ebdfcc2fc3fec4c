import Base
import Model

/// What one Fetch request to a leader's broker carries, in the terms of an incremental session (KIP-227).
public struct FetchPlan<Key: Hashable & Sendable>: Sendable {
  public struct Item: Hashable, Sendable {
    public var key: Key
    public var position: FetchPosition
    public init(key: Key, position: FetchPosition) { (self.key, self.position) = (key, position) }
  }
  /// Names the request in `answered` and `failed`.
  public var number: UInt64
  /// 0: no session yet.
  public var sessionID: Int32
  /// 0: a full request, which opens a session (and closes `sessionID`).
  public var sessionEpoch: Int32
  /// New or changed partitions; in a full request all of them.
  public var positions: [Item]
  /// Partitions that leave the session.
  public var forgotten: [Key]
  /// Lowers the time that the leader may delay the request.
  public var waitMax: Duration?
  /// Only in a full request.
  public var asksForReadAhead: Bool = false
}

/// Fetches many partitions from one broker over one connection.
///
/// A request carries only what changed since the last, and the leader answers only what has news, so partitions at rest cost nothing on
/// either side. A partition whose answer is being appended or flushed is *busy*; the next request waits for it a little, so that one
/// request tells of all, then goes without it: it leaves the session, or the leader would send the same records again.
///
/// A leader that grants read-ahead does not send records twice, so a busy partition stays in the session. `FetchPipeline` then decides how
/// many requests are in flight, and `ReportGroups` how long a request waits for busy partitions.
///
/// Fairness: partitions enter a session in the order they became ready, a full request begins one further each time, and a leader moves
/// those it has answered to the end (KIP-74), so no partition starves behind others that fill every answer.
///
/// Inputs only take note; `turnEnded` sends, so that a driver's turn with a thousand partitions makes one request. A `Key` is hashed to
/// find its slot, never to order anything.
public struct ReplicaFetcherMachine<Key: Hashable & Sendable>: Sendable {
  public enum Input: Sendable {
    /// The partition may be asked for from here, not before `notBefore`. Adds it, and ends its being busy.
    case ready(Key, FetchPosition, notBefore: Instant?)
    /// The partition is not to be asked for until it is ready again.
    case paused(Key)
    /// The partition follows somebody else now.
    case removed(Key)
    /// The partition is subject to the replication quota: a replica that is being moved and not in sync yet (KIP-73). Until it is removed.
    case throttled(Key, Bool)
    /// More than the quota was fetched lately, or no longer.
    case quotaExceeded(Bool)
    /// The answer came, with these partitions in it. Their followers are to be told next, and each gives `ready`, `paused` or `removed`.
    case answered(number: UInt64, sessionID: Int32, error: ErrorCode, keys: [Key], readAhead: ReadAheadResponse<Key> = ReadAheadResponse())
    /// No answer will come: the connection is gone or the request timed out.
    case failed(number: UInt64)
    /// What kept requests from being answered seems to be over: the next goes out without a wait.
    case wayIsBack
    case timerFired
    /// The driver has nothing more to tell now.
    case turnEnded
  }

  public enum Effect: Sendable {
    case send(FetchPlan<Key>)
    /// The session was lost; the next request is a full one.
    case sessionLost(ErrorCode)
  }

  public struct Settings: Hashable, Sendable {
    /// How long the next request waits for partitions that are being flushed.
    public var patience: Duration
    /// While all partitions are being flushed the leader gets a request after this time all the same, so that it knows of us.
    public var signInterval: Duration
    /// After a failed request; doubled by each that follows, up to `backoffMax`.
    public var backoff: Duration
    public var backoffMax: Duration
    /// Whether a partition that becomes ready while a request waits at the leader is asked for at once, by another request behind it. The
    /// leader answers the first one then, and the two answers come in order. Otherwise it waits until that request was answered.
    public var overtakes: Bool
    /// See `FetchPipeline`. Nil turns read-ahead off.
    public var readAheadRequestCost: Int?
    public init(
      patience: Duration = .milliseconds(10), signInterval: Duration = .milliseconds(250), backoff: Duration = .milliseconds(50),
      backoffMax: Duration = .seconds(1), overtakes: Bool = false
    ) {
      self.patience = patience
      self.signInterval = signInterval
      self.backoff = backoff
      self.backoffMax = backoffMax
      self.overtakes = overtakes
    }
  }

  private struct Slot {
    let key: Key
    /// Nil while paused.
    var position: FetchPosition?
    /// What the leader has, if it is in the session.
    var sentPosition: FetchPosition?
    /// The position that responses refer to, from the request with this number on.
    var asked: (position: FetchPosition, number: UInt64)?
    /// The leader goes on after the records of its last response.
    var isReadAhead: Bool = false
    /// While it is busy: see `ReportGroups`.
    var group: UInt64 = 0
    /// The session it is in; it is in the present one if they are equal.
    var session: UInt64 = 0
    var isBusy = false
    var isRemoved = false
    var isThrottled = false
    /// It is in `changed`.
    var isNoted = false
    var delay: TimerWheel<Int>.Handle?
  }

  /// Kafka reads a connection's next request only after its response, so a request cannot overtake a delayed one.
  public var leaderIsKafka: Bool = false

  private let settings: Settings
  private var slots: [Slot?] = []
  private var freeSlots: [Int] = []
  private var places: [Key: Int] = [:]
  /// Slots that may have to be told to the leader, in the order they came.
  private var changed: [Int] = []
  private var throttled: [Int] = []
  private var quotaIsExceeded = false
  private var delays: TimerWheel<Int>
  private var due: [Int] = []

  private var sessionID: Int32 = 0
  /// Of the next request.
  private var sessionEpoch: Int32 = 0
  /// Counts sessions, so that losing one takes every slot out of it at once.
  private var session: UInt64 = 1
  private var sessionCount = 0
  /// Where the next full request begins.
  private var rotation = 0

  private var lastNumber: UInt64 = 0
  /// The requests without a response, oldest first.
  private var inFlight: [UInt64] = []
  /// The leader has granted read-ahead for this session.
  private var readsAhead: Bool = false
  private var pipeline: FetchPipeline
  private var groups: ReportGroups
  /// A partition in `changed` gets no records until the leader hears of it.
  private var hasNewPosition: Bool = false
  private var busyCount = 0
  /// At least the slots that are busy.
  private var busy: [Int] = []
  private var patienceEnd: Instant?
  private var failures = 0
  private var backoffEnd: Instant?

  public init(settings: Settings = Settings(), now: Instant) {
    self.settings = settings
    self.delays = TimerWheel(now: now)
    self.pipeline = FetchPipeline(requestCost: settings.readAheadRequestCost ?? 0)
    self.groups = ReportGroups(waitMax: settings.patience, now: now)
  }

  /// How many partitions it was given.
  public var count: Int { self.places.count }
  /// Whether an answer to this request is still awaited. If not, its partitions are not to be told of it.
  public func awaits(_ number: UInt64) -> Bool { self.inFlight.contains(number) }
  /// Whether a quota holds for any of them.
  public var hasThrottled: Bool { !self.throttled.isEmpty }
  public var isIdle: Bool { self.places.isEmpty && self.inFlight.isEmpty }

  /// The position that the response to request `number` refers to. Nil if the partition is not to be told of it.
  public func position(of key: Key, in number: UInt64) -> FetchPosition? {
    guard let place = self.places[key], let slot = self.slots[place], self.isInSession(slot), let asked = slot.asked, asked.number <= number
    else { return nil }
    // Responses that were under way must not end a backoff. The leader starts over after it.
    return self.readsAhead && slot.delay != nil ? nil : asked.position
  }

  /// When `timerFired` is due. Nil while only an answer, or a partition, can bring something to do.
  public var nextDeadline: Instant? {
    var deadline = self.delays.nextInstant
    if self.readsAhead, self.inFlight.isEmpty || !self.changed.isEmpty,
      let end = self.groups.deadline(hasWaitingReport: !self.changed.isEmpty)
    {
      return min(deadline ?? end, end)
    }
    guard self.inFlight.isEmpty else { return deadline }
    // Nothing is sent before both have come: one that has passed already must not wake anybody while the other lies ahead.
    var sending = self.backoffEnd
    if self.busyCount > 0, let patienceEnd {
      if !self.readsAhead, self.hasWorkBesidesBusy {
        sending = max(sending ?? patienceEnd, patienceEnd)
      } else if self.sessionEpoch > 0 {
        let sign = patienceEnd + self.settings.signInterval
        sending = max(sending ?? sign, sign)
      }
    }
    if let sending { deadline = min(deadline ?? sending, sending) }
    return deadline
  }

  public mutating func handle(_ input: Input, now: Instant, into effects: inout [Effect]) {
    self.groups.expire(now: now)
    switch input {
    case .ready(let key, let position, let notBefore): self.ready(key, position, notBefore: notBefore, now)
    case .paused(let key): self.withSlot(of: key) { $0.pause($1) }
    case .removed(let key): self.withSlot(of: key) { $0.remove($1) }
    case .throttled(let key, let isThrottled): self.withSlot(of: key) { $0.throttle($1, isThrottled) }
    case .quotaExceeded(let isExceeded):
      guard isExceeded != self.quotaIsExceeded else { return }
      self.quotaIsExceeded = isExceeded
      for place in self.throttled { self.note(place) }
    case .answered(let number, let sessionID, let error, let keys, let readAhead):
      guard self.awaits(number) else { return }
      guard error == .none else { return self.loseSession(error, now, into: &effects) }
      self.conclude(number, sessionID, keys, readAhead, now)
    case .failed(let number):
      guard self.awaits(number) else { return }
      self.loseSession(.networkException, now, into: &effects)
    case .wayIsBack: (self.failures, self.backoffEnd) = (0, nil)
    case .timerFired:
      self.endDelays(now)
      self.sendIfDue(now, into: &effects)
    case .turnEnded: self.sendIfDue(now, into: &effects)
    }
  }

  // MARK: - Partitions

  private mutating func withSlot(of key: Key, _ body: (inout Self, Int) -> Void) {
    if let place = self.places[key] { body(&self, place) }
  }

  private mutating func ready(_ key: Key, _ position: FetchPosition, notBefore: Instant?, _ now: Instant) {
    let place = self.places[key] ?? self.add(key)
    self.endBusy(place)
    self.cancelDelay(place)
    self.slots[place]!.isRemoved = false
    self.slots[place]!.position = position
    self.slots[place]!.position?.isContinuation = false
    // The leader has to start over, even at the position that it knows.
    if self.readsAhead, !position.isContinuation { self.slots[place]!.sentPosition = nil }
    if let notBefore, notBefore > now { self.slots[place]!.delay = self.delays.insert(place, at: notBefore) }
    self.note(place)
  }

  private mutating func add(_ key: Key) -> Int {
    let place: Int
    if let free = self.freeSlots.popLast() {
      place = free
      self.slots[place] = Slot(key: key)
    } else {
      place = self.slots.count
      self.slots.append(Slot(key: key))
    }
    self.places[key] = place
    return place
  }

  private mutating func pause(_ place: Int) {
    self.endBusy(place)
    self.cancelDelay(place)
    self.slots[place]!.position = nil
    self.note(place)
  }

  /// The slot stays until the leader was told, since a partition may not be both forgotten and fetched in one request.
  private mutating func remove(_ place: Int) {
    self.pause(place)
    self.throttle(place, false)
    self.slots[place]!.isRemoved = true
    // The driver drops responses for the partition until a request names it again, even if it returns at the same position.
    self.slots[place]!.sentPosition = nil
    self.slots[place]!.asked = nil
    self.note(place)
  }

  private mutating func throttle(_ place: Int, _ isThrottled: Bool) {
    guard self.slots[place]!.isThrottled != isThrottled, !self.slots[place]!.isRemoved || !isThrottled else { return }
    self.slots[place]!.isThrottled = isThrottled
    if isThrottled { self.throttled.append(place) } else { self.throttled.removeAll { $0 == place } }
    self.note(place)
  }

  private mutating func endBusy(_ place: Int) {
    guard self.slots[place]!.isBusy else { return }
    self.slots[place]!.isBusy = false
    self.busyCount -= 1
    self.groups.leave(self.slots[place]!.group)
  }

  private mutating func cancelDelay(_ place: Int) {
    if let delay = self.slots[place]!.delay { self.delays.cancel(delay) }
    self.slots[place]!.delay = nil
  }

  private mutating func endDelays(_ now: Instant) {
    self.due.removeAll(keepingCapacity: true)
    self.delays.advance(to: now, into: &self.due)
    for place in self.due {
      self.slots[place]!.delay = nil
      self.note(place)
    }
  }

  /// Remembers that the leader may have to hear of the slot. One whose position is what the leader has is of no interest.
  private mutating func note(_ place: Int) {
    if !self.differs(self.slots[place]!) { return }
    if self.isActive(self.slots[place]!), !self.continues(self.slots[place]!) { self.hasNewPosition = true }
    if self.slots[place]!.isNoted { return }
    self.slots[place]!.isNoted = true
    self.changed.append(place)
  }

  private func isActive(_ slot: Slot) -> Bool {
    if slot.isBusy, !slot.isReadAhead || !self.isInSession(slot) { return false }
    return slot.position != nil && slot.delay == nil && !(slot.isThrottled && self.quotaIsExceeded)
  }

  /// Whether the slot's position only reports progress, and leaves the leader's read offset alone.
  private func continues(_ slot: Slot) -> Bool { self.readsAhead && self.isInSession(slot) && slot.sentPosition != nil }

  private func isInSession(_ slot: Slot) -> Bool { slot.session == self.session }

  private func differs(_ slot: Slot) -> Bool {
    if slot.isRemoved { return true }
    return self.isActive(slot) ? !self.isInSession(slot) || slot.sentPosition != slot.position : self.isInSession(slot)
  }

  // MARK: - Answers

  private mutating func conclude(_ number: UInt64, _ sessionID: Int32, _ keys: [Key], _ readAhead: ReadAheadResponse<Key>, _ now: Instant) {
    let inFlightCount = self.inFlight.count
    // Answers come in order: one to a younger request says that none comes to the older.
    self.inFlight.removeAll { $0 <= number }
    self.failures = 0
    if sessionID != self.sessionID || self.sessionEpoch == 0 {
      self.sessionID = sessionID
      // Without a session at the leader every request is a full one.
      self.sessionEpoch = sessionID == 0 ? 0 : 1
      self.readsAhead = readAhead.isGranted && sessionID != 0 && self.settings.readAheadRequestCost != nil
    }
    self.busy.removeAll { self.slots[$0]?.isBusy != true }
    for key in keys {
      guard let place = self.places[key], self.slots[place]!.position != nil else { continue }
      self.slots[place]!.isReadAhead = self.readsAhead
      if self.slots[place]!.isBusy { continue }
      self.slots[place]!.isBusy = true
      self.slots[place]!.group = self.groups.join()
      self.busyCount += 1
      self.busy.append(place)
    }
    self.patienceEnd = now + self.settings.patience
    guard self.readsAhead else { return self.pipeline.stop() }
    for key in readAhead.stopped { self.withSlot(of: key) { $0.slots[$1]!.isReadAhead = false } }
    if !readAhead.stopped.isEmpty { self.groups.expectDelay(now: now) }
    // Reports that are due do not wait for these partitions.
    if self.changed.isEmpty { self.groups.advance(now: now) }
    self.pipeline.noteResponse(
      recordByteCount: readAhead.recordByteCount, isEmpty: keys.isEmpty, hasBacklog: readAhead.hasBacklog, inFlightCount: inFlightCount)
    // Responses that are under way when the quota is exceeded would be dropped without being counted.
    if self.hasThrottled { self.pipeline.stop() }
  }

  private mutating func loseSession(_ error: ErrorCode, _ now: Instant, into effects: inout [Effect]) {
    effects.append(.sessionLost(error))
    // No response would be of the next session.
    self.inFlight.removeAll()
    self.readsAhead = false
    self.pipeline.stop()
    self.session += 1
    self.sessionCount = 0
    self.sessionEpoch = 0
    // A lost connection may have left a session behind, which the next request closes; the other errors say there is none.
    if error != .networkException { self.sessionID = 0 }
    let isSessionError = [.fetchSessionIdNotFound, .invalidFetchSessionEpoch, .fetchSessionTopicIdError].contains(error)
    if !isSessionError || self.failures > 0 {
      let backoff: ExponentialBackoff = .init(from: self.settings.backoff, upTo: self.settings.backoffMax, doublingsMax: 16)
      self.backoffEnd = now + backoff.delay(step: self.failures)
    }
    self.failures += 1
  }

  // MARK: - Requests

  /// Whether a request without the busy partitions would say or ask anything.
  private var hasWorkBesidesBusy: Bool {
    if self.sessionEpoch == 0 { return self.hasActive }
    // Without counting where that can be: this is asked after each partition of an answer, which may have thousands.
    if !self.changed.isEmpty || self.sessionCount > self.busyCount { return true }
    // Those that were left out of an earlier request are not in the session any more.
    return self.sessionCount > self.busy.count { place in self.slots[place].map { $0.isBusy && self.isInSession($0) } ?? false }
  }

  /// Only asked while there is no session.
  private var hasActive: Bool { self.slots.contains { $0.map(self.isActive) ?? false } }

  private mutating func sendIfDue(_ now: Instant, into effects: inout [Effect]) {
    if let backoffEnd, now < backoffEnd { return }
    self.backoffEnd = nil
    while self.isRequestDue(now) {
      let plan = self.sessionEpoch == 0 ? self.fullPlan() : self.incrementalPlan(now)
      self.hasNewPosition = false
      guard var plan else { return }
      // The report of a flush would otherwise wait behind this request, and so would `acks=all`.
      if self.leaderIsKafka, self.busyCount > 0 { plan.waitMax = self.settings.patience }
      self.inFlight.append(plan.number)
      if self.readsAhead { self.groups.advance(now: now) }
      // Epochs run from 1 to the largest, and start over at 1. A full request's answer says whether there is a session at all.
      if self.sessionEpoch > 0 { self.sessionEpoch = self.sessionEpoch == .max ? 1 : self.sessionEpoch + 1 }
      effects.append(.send(plan))
    }
  }

  private func isRequestDue(_ now: Instant) -> Bool {
    if self.inFlight.count < self.pipeline.depth { return true }
    if !self.inFlight.isEmpty { return self.mayOvertake }
    if self.readsAhead { return !self.groups.isHolding }
    return self.busyCount == 0 || self.patienceEnd.map { now >= $0 } ?? true
  }

  /// Only for a partition that has something to report or could bring records: whoever leaves the session can do so later.
  private var mayOvertake: Bool {
    guard self.settings.overtakes, !self.leaderIsKafka, self.sessionEpoch > 0 else { return false }
    // The leader delays at most one request, so the response to another is on its way.
    if self.inFlight.count > max(1, self.pipeline.depth) { return false }
    if self.readsAhead, self.groups.isHolding, !self.hasNewPosition { return false }
    return self.changed.contains { place in self.slots[place].map { self.isActive($0) && self.differs($0) } ?? false }
  }

  private mutating func plan() -> FetchPlan<Key> {
    self.lastNumber += 1
    return FetchPlan(
      number: self.lastNumber, sessionID: self.sessionID, sessionEpoch: self.sessionEpoch, positions: [], forgotten: [])
  }

  private mutating func fullPlan() -> FetchPlan<Key>? {
    // A session that never came about has members too.
    self.session += 1
    self.sessionCount = 0
    for place in self.changed {
      self.slots[place]?.isNoted = false
      if self.slots[place]?.isRemoved == true { self.free(place) }
    }
    self.changed.removeAll(keepingCapacity: true)
    guard self.hasActive else { return nil }
    var plan = self.plan()
    plan.asksForReadAhead = self.settings.readAheadRequestCost != nil && !self.leaderIsKafka
    plan.positions.reserveCapacity(self.places.count)
    self.rotation = (self.rotation + 1) % self.slots.count
    for step in 0..<self.slots.count { self.join((self.rotation + step) % self.slots.count, &plan) }
    return plan
  }

  private mutating func join(_ place: Int, _ plan: inout FetchPlan<Key>) {
    guard let slot = self.slots[place], self.isActive(slot), var position = slot.position else { return }
    if !self.isInSession(slot) { self.sessionCount += 1 }
    self.slots[place]!.session = self.session
    self.slots[place]!.sentPosition = position
    position.isContinuation = self.continues(slot)
    self.slots[place]!.asked = (position, position.isContinuation ? slot.asked?.number ?? plan.number : plan.number)
    plan.positions.append(.init(key: slot.key, position: position))
  }

  private mutating func incrementalPlan(_ now: Instant) -> FetchPlan<Key>? {
    // The busy were not noted: they were to be given a position before this request.
    if self.busyCount > 0 {
      for place in self.busy where self.slots[place]?.isBusy == true { self.note(place) }
    }
    var plan = self.plan()
    for place in self.changed {
      guard let slot = self.slots[place] else { continue }
      self.slots[place]!.isNoted = false
      guard self.differs(slot) else { continue }
      if self.isActive(slot) {
        self.join(place, &plan)
        continue
      }
      if self.isInSession(slot) {
        plan.forgotten.append(slot.key)
        self.slots[place]!.session = 0
        self.sessionCount -= 1
      }
      if slot.isRemoved { self.free(place) }
    }
    self.changed.removeAll(keepingCapacity: true)
    // Nobody to ask for: the session waits at the leader for what comes.
    if self.sessionCount > 0 || !plan.forgotten.isEmpty { return plan }
    let owesSign = self.busyCount > 0 && self.patienceEnd.map { now >= $0 + self.settings.signInterval } ?? false
    return owesSign ? plan : nil
  }

  private mutating func free(_ place: Int) {
    guard let slot = self.slots[place] else { return }
    self.places[slot.key] = nil
    self.slots[place] = nil
    self.freeSlots.append(place)
  }
}
