import Base
import Model

/// What a timer of the coordinator is for.
enum GroupTimer: Hashable, Sendable {
  /// A member may have been silent for too long.
  case session(group: String, member: String)
  /// Who has not joined yet is not waited for any longer.
  case join(group: String)
  /// Who has not asked for its assignment yet is out.
  case sync(group: String)
  /// A member has not given up what others are to have.
  case revocation(group: String, member: String, epoch: Int32)
  /// Old offsets are looked for.
  case retention
}

/// What the groups of one coordinator share, and what comes of the present turn.
struct GroupDesk<Token: Sendable>: Sendable {
  var settings: GroupSettings
  /// For the ids of members.
  var generator: SeededGenerator
  var timers: TimerWheel<GroupTimer>
  var topics: any GroupTopics = NoTopics()
  var now: Instant
  var time = Timestamp.none
  var effects: [GroupEffect<Token>] = []
  var unusedRecords: UnusedGroupRecords = UnusedGroupRecords()
  #if APUS_MUTANTS
    var mutant: GroupMutant?
  #else
    var mutant: GroupMutant? { nil }
  #endif

  init(settings: GroupSettings, seed: UInt64, now: Instant) {
    (self.settings, self.generator, self.now) = (settings, SeededGenerator(seed: seed), now)
    self.timers = TimerWheel(now: now)
  }

  mutating func answer(_ token: Token, _ answer: GroupAnswer) { self.effects.append(.answer(token, answer)) }
  mutating func write(_ record: GroupRecord) {
    for tombstone in self.unusedRecords.remove(obsoletedBy: record) { self.effects.append(.write(tombstone)) }
    self.effects.append(.write(record))
  }
  mutating func tell(_ event: GroupEvent) { self.effects.append(.tell(event)) }

  mutating func set(_ timer: GroupTimer, after delay: Duration) -> TimerWheel<GroupTimer>.Handle {
    self.timers.insert(timer, at: self.now + delay)
  }

  mutating func cancel(_ handle: inout TimerWheel<GroupTimer>.Handle?) {
    if let set = handle { self.timers.cancel(set) }
    handle = nil
  }
}

/// Until when a member may be silent. It moves with every heartbeat, and the timer only when it has fired: nearly none of them matters.
struct GroupSession: Sendable {
  private(set) var end: Instant
  private var armed: (at: Instant, handle: TimerWheel<GroupTimer>.Handle)?

  init(now: Instant) { self.end = now }

  mutating func extend<Token>(_ timer: GroupTimer, by timeout: Duration, _ desk: inout GroupDesk<Token>) {
    self.end = desk.now + timeout
    if let armed = self.armed {
      if armed.at <= self.end { return }
      desk.timers.cancel(armed.handle)
    }
    self.armed = (self.end, desk.timers.insert(timer, at: self.end))
  }

  /// Lengthens a session that a new coordinator has just begun, by itself or by 10 s if that is less. A client of a coordinator that froze
  /// may look for another only after a whole session. Kafka allows for this by chance: it takes 9 s to move the coordinator.
  mutating func addFailoverGrace(at now: Instant) { self.end = self.end + min(self.end - now, .seconds(10)) }

  /// Undoes an `extend` that brought the end forward.
  mutating func keep(until end: Instant) { self.end = max(self.end, end) }

  /// The timer has fired. Whether the session is over; else the timer is set again.
  mutating func isOver<Token>(_ timer: GroupTimer, _ desk: inout GroupDesk<Token>) -> Bool {
    self.armed = nil
    if self.end <= desk.now { return true }
    self.armed = (self.end, desk.timers.insert(timer, at: self.end))
    return false
  }

  mutating func stop<Token>(_ desk: inout GroupDesk<Token>) {
    if let armed = self.armed { desk.timers.cancel(armed.handle) }
    self.armed = nil
  }
}
