import Base
import Model

/// The partitions one client follows by incremental fetches, and what it was last told about each (KIP-227).
///
/// A request reads only the *active* partitions. One becomes idle when a read finds nothing and it will report its next change. It becomes
/// active again when it changes, or when the client asks for something else of it.
///
/// They are read in turns: a partition that had records moves to the end, so that none starves when answers are full.
public struct FetchSession: Sendable {
  public let id: Int32
  /// The epoch the next request has to carry.
  public fileprivate(set) var epoch: Int32
  public let usesTopicIDs: Bool

  private struct Slot: Sendable {
    var interest: FetchInterest
    /// As the client knows them; unknown if it has to be told whatever they are.
    var highWatermark: Offset = .unknown
    var logStartOffset: Offset = .unknown
    /// Its place in the order of reading.
    var turn: UInt64
    /// It is in `active`. A free slot stays there until the next response.
    var isActive = false
    var isFree = false
  }

  private var slots: [Slot] = []
  private var slotByKey: [FetchPartitionKey: Int] = [:]
  private var freeSlots: [Int] = []
  private var active: [Int] = []
  private var lastTurn: UInt64 = 0

  public init(id: Int32, usesTopicIDs: Bool) {
    self.id = id
    self.usesTopicIDs = usesTopicIDs
    self.epoch = Self.epoch(after: 0)
  }

  public var count: Int { self.slotByKey.count }

  /// Epochs of requests: 0 asks for a new session, -1 for none; the rest count from 1 and wrap to 1.
  public static func epoch(after epoch: Int32) -> Int32 { epoch < 0 ? -1 : epoch == .max ? 1 : epoch + 1 }

  /// Adds the partition or replaces what was asked of it.
  public mutating func follow(_ interest: FetchInterest) {
    let slot = self.slotByKey[interest.key] ?? self.add(interest)
    self.slots[slot].interest = interest
    self.slots[slot].interest.slot = slot
    self.activate(slot)
  }

  private mutating func add(_ interest: FetchInterest) -> Int {
    var added = Slot(interest: interest, turn: self.nextTurn())
    let slot = self.freeSlots.popLast() ?? self.slots.count
    if slot == self.slots.count {
      self.slots.append(added)
    } else {
      added.isActive = self.slots[slot].isActive
      self.slots[slot] = added
    }
    self.slotByKey[interest.key] = slot
    return slot
  }

  public mutating func forget(_ key: FetchPartitionKey) {
    guard let slot = self.slotByKey.removeValue(forKey: key) else { return }
    self.slots[slot].isFree = true
    self.freeSlots.append(slot)
  }

  /// Has requests read the partition until it is idle again.
  public mutating func activate(_ slot: Int) {
    if self.slots[slot].isActive || self.slots[slot].isFree { return }
    self.slots[slot].isActive = true
    self.active.append(slot)
  }

  public mutating func activateAll() { for slot in self.slots.indices { self.activate(slot) } }

  public func interest(in slot: Int) -> FetchInterest? { self.slots[slot].isFree ? nil : self.slots[slot].interest }

  /// What to read for the next answer, in order.
  public func interests() -> [FetchInterest] {
    let slots = self.active.count < 2 ? self.active : self.active.ordered { self.slots[$0].turn < self.slots[$1].turn }
    return slots.compactMap { self.interest(in: $0) }
  }

  /// Which of the outcomes an incremental answer has to mention.
  fileprivate mutating func news(_ outcomes: [(slot: Int, FetchOutcome)]) -> [Bool] {
    let news = outcomes.map { self.mustTell($0.1, about: $0.slot) }
    for (slot, outcome) in outcomes where outcome.isIdle { self.slots[slot].isActive = false }
    for slot in self.active where self.slots[slot].isFree { self.slots[slot].isActive = false }
    self.active.removeAll { [slots] in !slots[$0].isActive }
    return news
  }

  /// Whether an incremental answer has to mention the partition; remembers what the client knows after it.
  private mutating func mustTell(_ outcome: FetchOutcome, about slot: Int) -> Bool {
    let isNews =
      outcome.hasRecords || outcome.isError || outcome.isDiverging || outcome.highWatermark != self.slots[slot].highWatermark
      || outcome.logStartOffset != self.slots[slot].logStartOffset
    // After an error the partition is told again, even if its watermark comes back unchanged.
    self.slots[slot].highWatermark = outcome.isError ? .unknown : outcome.highWatermark
    self.slots[slot].logStartOffset = outcome.logStartOffset
    if outcome.hasRecords { self.slots[slot].turn = self.nextTurn() }
    return isNews
  }

  /// Remembers what a full answer tells about the partition that was followed with `key`.
  public mutating func remember(_ outcome: FetchOutcome, about key: FetchPartitionKey) {
    guard let slot = self.slotByKey[key] else { return }
    self.slots[slot].highWatermark = outcome.isError ? .unknown : outcome.highWatermark
    self.slots[slot].logStartOffset = outcome.logStartOffset
  }

  fileprivate mutating func advanceEpoch() { self.epoch = Self.epoch(after: self.epoch) }

  private mutating func nextTurn() -> UInt64 {
    self.lastTurn += 1
    return self.lastTurn
  }
}

/// How a fetch request is answered with regard to sessions.
public enum FetchPlan: Sendable {
  /// The session is gone, or the request is out of step with it.
  case refuse(ErrorCode)
  /// All partitions are answered; no session.
  case sessionless([FetchInterest])
  /// All partitions are answered; a session is made for the client if there is room.
  case full([FetchInterest])
  /// Only the session's active partitions are read, and only those with news are answered.
  case incremental(sessionID: Int32, epoch: Int32, [FetchInterest])
  /// Only the active partitions are read, and all are answered.
  case implicit(ImplicitSession, [FetchInterest])

  public var interests: [FetchInterest] {
    switch self {
    case .refuse: []
    case .sessionless(let interests), .full(let interests), .incremental(_, _, let interests), .implicit(_, let interests): interests
    }
  }
}

/// A bounded set of fetch sessions. The least valuable one makes room: first any not used for two minutes, then, in favour of a bigger one,
/// the smallest that has lived for two minutes.
public struct FetchSessionCache: Sendable {
  /// How long a session is safe from eviction, as in Kafka.
  public static let protectedSpan = Duration.seconds(120)
  /// Partitions that the sessions of one cache may follow together. Beyond that, clients send full requests.
  public static let partitionsMax = 125_000

  private struct Entry: Sendable {
    var session: FetchSession
    let createdAt: Instant
    var lastUsedAt: Instant
  }

  private let sessionsMax: Int
  private let shard: Int32
  private let shardCount: Int32
  private var generator: SeededGenerator
  private var entries: [Int32: Entry] = [:]
  private var ended: [Int32] = []

  /// - Parameters:
  ///   - shard: the remainder that ids of this cache's sessions leave when divided by `shardCount`.
  public init(sessionsMax: Int, shard: Int32 = 0, shardCount: Int32 = 1, seed: UInt64) {
    self.sessionsMax = sessionsMax
    self.shard = shard
    self.shardCount = shardCount
    self.generator = SeededGenerator(seed: seed)
  }

  public var count: Int { self.entries.count }
  /// Partitions followed by all sessions.
  public var partitionCount: Int { self.entries.values.reduce(0) { $0 + $1.session.count } }

  /// The sessions that were closed or evicted since the last call.
  public mutating func takeEnded() -> [Int32] { exchange(&self.ended, with: []) }

  /// Decides how a request is answered. `interests` and `forgotten` are what it carries.
  ///
  /// - Parameter activate: called for a valid incremental request, to add the partitions that have changed.
  public mutating func plan(
    sessionID: Int32, epoch: Int32, interests: [FetchInterest], forgotten: [FetchPartitionKey], usesTopicIDs: Bool, now: Instant,
    activate: (inout FetchSession) -> Void = { _ in }
  ) -> FetchPlan {
    if epoch == 0 || epoch == -1 {
      // A full request ends the session it names.
      self.remove(sessionID)
      return epoch == 0 ? .full(interests) : .sessionless(interests)
    }
    // Only through the index: a copy of the entry would make the first change copy all its partitions.
    guard let index = self.entries.index(forKey: sessionID) else { return .refuse(.fetchSessionIdNotFound) }
    guard self.entries.values[index].session.epoch == epoch else { return .refuse(.invalidFetchSessionEpoch) }
    guard self.entries.values[index].session.usesTopicIDs == usesTopicIDs else { return .refuse(.fetchSessionTopicIdError) }
    guard interests.allSatisfy(Self.isCacheable) else { return .refuse(.fetchSessionIdNotFound) }
    let countBefore = self.entries.values[index].session.count
    for interest in interests { self.entries.values[index].session.follow(interest) }
    for key in forgotten { self.entries.values[index].session.forget(key) }
    let count = self.entries.values[index].session.count
    if count == 0 || count > countBefore && self.partitionCount > Self.partitionsMax {
      self.remove(sessionID)
      return count == 0 ? .sessionless([]) : .refuse(.fetchSessionIdNotFound)
    }
    self.entries.values[index].lastUsedAt = now
    self.entries.values[index].session.advanceEpoch()
    activate(&self.entries.values[index].session)
    return .incremental(sessionID: sessionID, epoch: FetchSession.epoch(after: epoch), self.entries.values[index].session.interests())
  }

  /// Nil if another request has moved the session on: a duplicate, or one that did not wait for its answer.
  public mutating func withSession<Value>(_ id: Int32, epoch: Int32, _ body: (inout FetchSession) -> Value) -> Value? {
    guard let index = self.entries.index(forKey: id), self.entries.values[index].session.epoch == epoch else { return nil }
    return .some(body(&self.entries.values[index].session))
  }

  /// Makes a session of a full answer; 0 if there is no room for it.
  public mutating func create(_ answered: [(FetchInterest, FetchOutcome)], usesTopicIDs: Bool, now: Instant) -> Int32 {
    if answered.isEmpty || answered.count > Self.partitionsMax || !answered.allSatisfy({ Self.isCacheable($0.0) }) { return 0 }
    while self.entries.count >= self.sessionsMax || self.partitionCount + answered.count > Self.partitionsMax {
      if !self.evict(for: answered.count, now: now) { return 0 }
    }
    var id: Int32
    repeat {
      id = Int32.random(in: 0..<(Int32.max / self.shardCount), using: &self.generator) * self.shardCount + self.shard
    } while id == 0 || self.entries[id] != nil
    var session = FetchSession(id: id, usesTopicIDs: usesTopicIDs)
    for (interest, outcome) in answered {
      session.follow(interest)
      session.remember(outcome, about: interest.key)
    }
    self.entries[id] = Entry(session: session, createdAt: now, lastUsedAt: now)
    return id
  }

  /// Which of the outcomes an incremental answer has to mention; nil as for `withSession`.
  public mutating func news(sessionID: Int32, epoch: Int32, _ outcomes: [(slot: Int, FetchOutcome)]) -> [Bool]? {
    self.withSession(sessionID, epoch: epoch) { $0.news(outcomes) }
  }

  private mutating func remove(_ id: Int32) { if self.entries.removeValue(forKey: id) != nil { self.ended.append(id) } }

  /// A name that is too long for any topic would let a session hold far more memory than its partition count suggests.
  private static func isCacheable(_ interest: FetchInterest) -> Bool {
    if case .name(let name) = interest.topic { name.utf8.count <= TopicName.byteCountMax } else { true }
  }

  private mutating func evict(for newCount: Int, now: Instant) -> Bool {
    // A cache of at most a few hundred, searched only when it is full; the order of the dictionary does not show, since ids break ties.
    if let stalest = self.entries.min(by: { ($0.value.lastUsedAt, $0.key) < ($1.value.lastUsedAt, $1.key) }),
      now - stalest.value.lastUsedAt > Self.protectedSpan
    {
      self.remove(stalest.key)
      return true
    }
    let evictable = self.entries.filter { now - $0.value.createdAt > Self.protectedSpan }
    guard let smallest = evictable.min(by: { ($0.value.session.count, $0.key) < ($1.value.session.count, $1.key) }) else { return false }
    guard newCount > smallest.value.session.count else { return false }
    self.remove(smallest.key)
    return true
  }
}
