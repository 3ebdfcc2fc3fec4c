import Base
import Model
import OrderedCollections

/// The states of a classic group, by Kafka's names.
enum ClassicGroupState: String, Sendable {
  case empty = "Empty"
  case preparingRebalance = "PreparingRebalance"
  case completingRebalance = "CompletingRebalance"
  case stable = "Stable"
}

/// One member of a classic group.
struct ClassicMember<Token: Sendable>: Sendable {
  var id: String
  var instance: String?
  var clientID: String
  var clientHost: String
  var sessionTimeout: Duration
  var rebalanceTimeout: Duration
  var protocols: [GroupProtocol]
  var assignment: [UInt8] = []
  /// Has joined, and been part of no generation yet.
  var isNew = true
  var session: GroupSession
  /// Its requests that wait: for the others to join, and for the leader's assignment.
  fileprivate(set) var join: Token?
  var sync: Token?

  func metadata(for name: String?) -> [UInt8] { self.protocols.first { $0.name == name }?.metadata ?? [] }

  /// About what it takes in the group's record.
  var byteCount: Int {
    let names = self.id.utf8.count + (self.instance?.utf8.count ?? 0) + self.clientID.utf8.count + self.clientHost.utf8.count
    return self.protocols.reduce(self.assignment.count + names + 64) { $0 + $1.metadata.count + $1.name.utf8.count }
  }
}

/// A group whose members agree by themselves who reads what: the coordinator gathers them (JoinGroup), one of them assigns, and the others
/// get it from here (SyncGroup). Kafka's classic protocol, for consumers and for whoever else brings assignors of its own.
///
/// ```
/// Empty --join--> PreparingRebalance --all have joined, or time is over--> CompletingRebalance --assigned--> Stable
///                        ^------------- somebody joins, leaves, is silent, or changes its mind -------------'
/// ```
///
/// Source: KIP-62 (sessions), KIP-134 (initial delay), KIP-345 (static members), KIP-394 (ids first), KIP-814.
struct ClassicGroup<Token: Sendable>: Sendable {
  let id: String
  var state = ClassicGroupState.empty
  var stateTime: Timestamp
  var generation: Int32 = 0
  var protocolType: String?
  var protocolName: String?
  var leader: String?
  private(set) var members: OrderedDictionary<String, ClassicMember<Token>> = [:]
  /// Static members' ids by their instances'.
  private(set) var staticMembers: [String: String] = [:]
  /// Ids that were given out and have not joined yet.
  private(set) var pendingMembers: [String: GroupSession] = [:]
  /// The pending members that a rebalance still waits for, and how long each ID stays valid after that.
  private var awaitedMembers: [String: Duration] = [:]
  private(set) var joiningCount = 0
  /// Who has not asked for its assignment yet.
  var pendingSyncs: Set<String> = []
  /// A static member has another id than the one in the log, or is out and may come back with another.
  var hasUnwrittenReplacement = false
  /// How many members know each protocol.
  private var protocolCounts: [String: Int] = [:]
  private(set) var byteCount = 0

  var joinTimer: TimerWheel<GroupTimer>.Handle?
  var syncTimer: TimerWheel<GroupTimer>.Handle?
  /// The first members of an empty group wait for more: nil if this is no such rebalance, else what is left of their patience.
  var initialPatience: Duration?
  /// Somebody new has come since the wait was last prolonged.
  var hasNewcomers = false

  init(id: String, time: Timestamp) { (self.id, self.stateTime) = (id, time) }

  // MARK: Members

  var haveAllJoined: Bool { self.joiningCount == self.members.count && self.awaitedMembers.isEmpty }
  /// The longest that a member takes to join again.
  var rebalanceTimeout: Duration { self.members.values.lazy.map(\.rebalanceTimeout).max() ?? .zero }

  func isLeader(_ member: String) -> Bool { self.leader == member }

  mutating func add(_ member: ClassicMember<Token>, protocolType: String) {
    if self.members.isEmpty { self.protocolType = protocolType }
    if self.leader == nil { self.leader = member.id }
    if let instance = member.instance { self.staticMembers[instance] = member.id }
    self.count(member, 1)
    self.members[member.id] = member
  }

  /// Changes a member in place. What it waits for is changed by `setJoin`, its protocols by `setProtocols`.
  mutating func update(_ id: String, _ change: (inout ClassicMember<Token>) -> Void) {
    guard self.members[id] != nil else { return }
    change(&self.members[id]!)
  }

  /// Notes who the member says it is now, and which protocols it knows.
  mutating func setProtocols(of id: String, _ request: JoinGroup) {
    guard let member = self.members[id] else { return }
    self.count(member, -1)
    self.members[id]!.protocols = request.protocols
    (self.members[id]!.clientID, self.members[id]!.clientHost) = (request.clientID, request.clientHost)
    self.count(self.members[id]!, 1)
  }

  /// Notes that a member's JoinGroup waits, or waits no longer. Returns the one that waited.
  @discardableResult
  mutating func setJoin(of id: String, _ token: Token?) -> Token? {
    guard let member = self.members[id] else { return nil }
    self.joiningCount += (token == nil ? 0 : 1) - (member.join == nil ? 0 : 1)
    self.members[id]!.join = token
    return member.join
  }

  /// Takes a member out. Returns it with its requests that wait.
  @discardableResult
  mutating func remove(_ id: String, _ desk: inout GroupDesk<Token>) -> ClassicMember<Token>? {
    self.dropPending(id, &desk)
    guard var member = self.members.removeValue(forKey: id) else { return nil }
    member.session.stop(&desk)
    self.count(member, -1)
    if member.join != nil { self.joiningCount -= 1 }
    if let instance = member.instance, self.staticMembers[instance] == id {
      self.staticMembers[instance] = nil
      self.hasUnwrittenReplacement = true
    }
    self.pendingSyncs.remove(id)
    if self.leader == id { self.leader = self.members.keys.first }
    return member
  }

  /// A static member that has started again gets a new id, and keeps everything else.
  mutating func replace(_ id: String, by newID: String, _ desk: inout GroupDesk<Token>) {
    guard let index = self.members.index(forKey: id) else { return }
    var member = self.members.values[index]
    // What its earlier process still waits for.
    if let token = member.join { desk.answer(token, .join(.refusal(.fencedInstanceId, member: id))) }
    if let token = member.sync { desk.answer(token, .sync(SyncAnswer(error: .fencedInstanceId))) }
    self.members.remove(at: index)
    self.count(member, -1)
    member.session.stop(&desk)
    if member.join != nil { self.joiningCount -= 1 }
    (member.id, member.join, member.sync) = (newID, nil, nil)
    self.count(member, 1)
    self.members.updateValue(member, forKey: newID, insertingAt: index)
    if let instance = member.instance { self.staticMembers[instance] = newID }
    self.hasUnwrittenReplacement = true
    if self.leader == id { self.leader = newID }
    self.pendingSyncs.remove(id)
  }

  private mutating func count(_ member: ClassicMember<Token>, _ sign: Int) {
    self.byteCount += sign * member.byteCount
    for each in member.protocols {
      let count = (self.protocolCounts[each.name] ?? 0) + sign
      self.protocolCounts[each.name] = count == 0 ? nil : count
    }
  }

  mutating func assign(_ assignment: [UInt8], to id: String) {
    guard let member = self.members[id] else { return }
    self.byteCount += assignment.count - member.assignment.count
    self.members[id]!.assignment = assignment
  }

  // MARK: Ids that were given out

  /// A client joins with its ID within a round trip. If the response was lost, it asks for another ID, and nobody comes for this one.
  mutating func addPending(_ id: String, _ timeout: Duration, _ desk: inout GroupDesk<Token>) {
    var session = GroupSession(now: desk.now)
    let wait: Duration = min(timeout, .milliseconds(500))
    session.extend(.session(group: self.id, member: id), by: wait, &desk)
    self.awaitedMembers[id] = timeout - wait
    self.pendingMembers[id] = session
  }

  @discardableResult
  mutating func dropPending(_ id: String, _ desk: inout GroupDesk<Token>) -> Bool {
    guard var session = self.pendingMembers.removeValue(forKey: id) else { return false }
    self.awaitedMembers[id] = nil
    session.stop(&desk)
    return true
  }

  /// Whether an id that was given out has expired; nil if there is none such.
  mutating func isPendingOver(_ id: String, _ desk: inout GroupDesk<Token>) -> Bool? {
    let timer: GroupTimer = .session(group: self.id, member: id)
    let isOver: Bool? = self.pendingMembers[id]?.isOver(timer, &desk)
    guard isOver == true, let rest = self.awaitedMembers.removeValue(forKey: id), rest > .zero else { return isOver }
    self.pendingMembers[id]?.extend(timer, by: rest, &desk)
    return false
  }

  // MARK: What they agree on

  /// Whether a member that knows these protocols has one in common with all others.
  func supports(_ protocolType: String, _ protocols: [GroupProtocol], besides id: String = "") -> Bool {
    if self.members.isEmpty { return !protocolType.isEmpty && !protocols.isEmpty }
    guard self.protocolType == protocolType else { return false }
    // What the member itself said before does not count.
    let own = self.members[id]
    let count = self.members.count - (own == nil ? 0 : 1)
    return protocols.contains { each in
      let known = (self.protocolCounts[each.name] ?? 0) - (own?.protocols.contains { $0.name == each.name } == true ? 1 : 0)
      return known == count
    }
  }

  /// Of the protocols that all know, the one that most members want first; of equals the first by name.
  func chooseProtocol() -> String? {
    var votes: [String: Int] = [:]
    for member in self.members.values {
      guard let choice = member.protocols.first(where: { self.protocolCounts[$0.name] == self.members.count }) else { continue }
      votes[choice.name, default: 0] += 1
    }
    return votes.sorted { ($1.value, $0.key) < ($0.value, $1.key) }.first?.key
  }

  /// The topics that the members read; nil where that cannot be told, as of groups that are no consumers.
  var subscribedTopics: Set<String>? {
    guard self.protocolType == ConsumerSubscription.protocolType, let name = self.protocolName else { return nil }
    var topics: Set<String> = []
    for member in self.members.values {
      guard let subscription = ConsumerSubscription(reading: member.metadata(for: name)) else { return nil }
      topics.formUnion(subscription.topics)
      // A static member can return with another subscription, and keeps its partitions until the next rebalance.
      if member.instance != nil { topics.formUnion(ConsumerAssignment.read(member.assignment).map(\.topic)) }
    }
    return topics
  }

  // MARK: What is stored

  /// The generation as the log keeps it.
  var stored: StoredClassicGroup {
    StoredClassicGroup(
      protocolType: self.protocolType ?? "", generation: self.generation, protocolName: self.protocolName, leader: self.leader,
      stateTime: self.stateTime,
      members: self.members.values.map { member in
        StoredClassicGroup.Member(
          id: member.id, instance: member.instance, clientID: member.clientID, clientHost: member.clientHost,
          rebalanceTimeout: member.rebalanceTimeout, sessionTimeout: member.sessionTimeout,
          subscription: member.metadata(for: self.protocolName), assignment: member.assignment)
      })
  }

  /// A group as an earlier coordinator has left it.
  init(id: String, _ stored: StoredClassicGroup, now: Instant) {
    self.init(id: id, time: stored.stateTime)
    self.state = stored.members.isEmpty ? .empty : .stable
    self.generation = stored.generation
    self.protocolName = stored.protocolName
    for member in stored.members {
      var restored = ClassicMember<Token>(
        id: member.id, instance: member.instance, clientID: member.clientID, clientHost: member.clientHost,
        sessionTimeout: member.sessionTimeout, rebalanceTimeout: member.rebalanceTimeout,
        protocols: [GroupProtocol(name: stored.protocolName ?? "", metadata: member.subscription)], session: GroupSession(now: now))
      restored.assignment = member.assignment
      restored.isNew = false
      self.add(restored, protocolType: stored.protocolType)
    }
    self.protocolType = stored.protocolType.isEmpty ? nil : stored.protocolType
    self.leader = stored.leader
  }
}
