import AccessControl
import Base
import Model
import OrderedCollections

/// A group whose coordinator decides who reads what (KIP-848). Nobody waits for anybody: each member learns with its heartbeats what to
/// give up and what it may take, which is what nobody else has any longer.
///
/// The group's epoch counts what a new assignment has to be made for; `assignmentEpoch` is the one it was last made for; and each member
/// has an epoch of its own, the last assignment that it has reached.
struct ConsumerGroup: Sendable {
  let id: String
  private(set) var epoch: Int32 = 0
  private(set) var assignmentEpoch: Int32 = 0
  private(set) var members: OrderedDictionary<String, ConsumerMember> = [:]
  private(set) var staticMembers: [String: String] = [:]
  /// Who has a partition, or has not given it up yet.
  private(set) var owners: [TopicIDPartition: String] = [:]
  /// The topics that are read, as they were when that was last looked at.
  private(set) var readTopics: [String: GroupTopic] = [:]
  private var topicsEdition: Int64?
  /// The assignment that was found in the log is not one of `readTopics`.
  private var isAssignmentStale = false
  /// `RackLocality.topics` as last seen, to notice replicas that move to other racks.
  private var partitionRacks: [KafkaUUID: [UInt64]]?
  /// When the last member left. The group's epoch is written then, and nothing after that.
  private(set) var emptySince: Timestamp?

  init(id: String) { self.id = id }

  var isEmpty: Bool { self.members.isEmpty }

  /// By Kafka's names.
  var state: String {
    if self.members.isEmpty { return "Empty" }
    if self.epoch > self.assignmentEpoch { return "Assigning" }
    let isStable = self.members.values.allSatisfy { $0.current.state == .stable && $0.current.epoch == self.assignmentEpoch }
    return isStable ? "Stable" : "Reconciling"
  }

  /// Whether it is known what the members read: not between a change of the topics, or of the coordinator, and the next heartbeat.
  var knowsTopics: Bool { self.members.isEmpty || self.topicsEdition != nil }

  func reads(_ topic: String) -> Bool { !self.members.isEmpty && self.readTopics[topic] != nil }

  // MARK: Heartbeats

  /// - Parameter classic: of a member that speaks the classic protocol.
  mutating func heartbeat<Token>(
    _ request: ConsumerHeartbeat, as classic: ClassicMembership? = nil, _ desk: inout GroupDesk<Token>
  ) -> Result<ConsumerHeartbeatAnswer, ApiError> {
    if request.id.generation < 0 { return self.leave(request.id, &desk) }
    let id: String
    switch request.id.generation == 0 ? self.enter(request, classic, &desk) : self.known(request, desk.mutant) {
    case .success(let member): id = member
    case .failure(let error): return .failure(error)
    }
    let before = self.members[id]!.current.assigned
    let hasMissedEpoch: Bool = self.members[id]!.current.isPrevious(request.id.generation)
    if self.members[id]!.subject != request.subject {
      self.members[id]!.subject = request.subject
      if self.members[id]!.subscription.pattern != nil { self.topicsEdition = nil }
    }
    let hasNewSubscription: Bool = self.subscribe(id, request, classic, &desk)
    if hasNewSubscription || self.topicsEdition != desk.topics.edition { self.refresh(&desk) }
    if self.epoch > self.assignmentEpoch { self.assign(&desk) }
    // A member is never more than one epoch behind, however many responses are lost.
    if !hasMissedEpoch { self.reconcile(id, request.owned, hasNewSubscription: hasNewSubscription, &desk) }
    self.extendSession(of: id, &desk)
    let current = self.members[id]!.current
    // Who tells everything has lost what it was told, or is new.
    let isFull: Bool = request.rebalanceTimeout != nil && (request.topics != nil || request.pattern != nil) && request.owned != nil
    let tellsAll = request.id.generation == 0 || isFull
    // The answer that told this member its partitions may have been lost.
    let hasOthers = request.owned.map { $0 != current.assigned } ?? false
    if let owned = request.owned { self.members[id]!.delivery.noteReport(owned, current) }
    let isAcknowledged: Bool = self.members[id]!.delivery.isAcknowledged(current) || desk.mutant == .sendsAssignmentOnce
    let isToldAgain = tellsAll || hasOthers || current.assigned != before || !isAcknowledged
    return .success(
      ConsumerHeartbeatAnswer(
        member: id, epoch: current.epoch, assigned: isToldAgain ? current.assigned : nil,
        pause: current.state == .unreleasedPartitions ? self.pauseOfWaiting : nil))
  }

  /// What is given up is taken over that soon, and a group of any size sends some thousand heartbeats a second at most.
  private var pauseOfWaiting: Duration { max(.milliseconds(100), .microseconds(500) * self.members.count) }

  /// The member that goes on under its id, if its epoch is one that it can have.
  private func known(_ request: ConsumerHeartbeat, _ mutant: GroupMutant?) -> Result<String, ApiError> {
    if let error = self.objection(to: request.id) { return .failure(error) }
    let (id, epoch) = (request.id.member, request.id.generation)
    let current = self.members[id]!.current
    if epoch == current.epoch { return .success(id) }
    // The answer with the new epoch was lost. Without a list, the member owns what it did when the epoch changed.
    if current.isPrevious(epoch), request.owned?.allSatisfy(current.holds) ?? (mutant != .fencesRepeatedHeartbeat) { return .success(id) }
    return .failure(ApiError(
      .fencedMemberEpoch,
      "The member epoch is \(epoch), expected \(current.epoch). The member must abandon all its partitions and rejoin."))
  }

  func objection(to id: GroupMemberID) -> ApiError? {
    if let instance = id.instance {
      guard let member = self.staticMembers[instance] else {
        return ApiError(.unknownMemberId, "Instance id \(instance) is unknown.")
      }
      if member != id.member {
        return ApiError(.fencedInstanceId, "Static member \(id.member) with instance id \(instance) was fenced by member \(member).")
      }
    }
    return self.members[id.member] == nil ? ApiError(.unknownMemberId, "Member \(id.member) is not a member of group \(self.id).") : nil
  }

  /// A member joins, or begins anew.
  private mutating func enter<Token>(
    _ request: ConsumerHeartbeat, _ classic: ClassicMembership?, _ desk: inout GroupDesk<Token>
  ) -> Result<String, ApiError> {
    let id = request.id.member.isEmpty ? "\(KafkaUUID.random(using: &desk.generator))" : request.id.member
    if let instance = request.id.instance, let old = self.staticMembers[instance], old != id {
      // With the classic protocol the one that comes last has the place.
      let isClassic = classic != nil || self.members[old]?.subscription.classic != nil
      guard isClassic || self.members[old]?.current.epoch == -2 else {
        return .failure(ApiError(
          .unreleasedInstanceId, "Static member \(id) with instance id \(instance) cannot join: member \(old) owns that instance id."))
      }
      self.replace(old, by: id, &desk)
    }
    if self.members[id] != nil { return .success(id) }
    if self.members.count >= desk.settings.consumersMax {
      return .failure(Self.tooLarge(desk))
    }
    self.members[id] = ConsumerMember(
      subscription: ConsumerSubscriptionRecord(
        instance: request.id.instance, clientID: request.clientID, clientHost: request.clientHost,
        rebalanceTimeout: request.rebalanceTimeout ?? .zero),
      session: GroupSession(now: desk.now))
    if let instance = request.id.instance { self.staticMembers[instance] = id }
    return .success(id)
  }

  static func tooLarge<Token>(_ desk: GroupDesk<Token>) -> ApiError {
    ApiError(.groupMaxSizeReached, "The consumer group has reached its maximum capacity of \(desk.settings.consumersMax) members.")
  }

  /// A static member that comes back with another id has what it had.
  private mutating func replace<Token>(_ old: String, by id: String, _ desk: inout GroupDesk<Token>) {
    guard var member = self.remove(old, &desk) else { return }
    (member.current.epoch, member.current.previousEpoch) = (0, 0)
    member.session = GroupSession(now: desk.now)
    self.members[id] = member
    if let instance = member.subscription.instance { self.staticMembers[instance] = id }
    for partition in member.current.assigned.union(member.current.revoking) { self.owners[partition] = id }
    desk.write(.consumerMember(group: self.id, id, member.subscription))
    desk.write(.consumerTarget(group: self.id, id, member.target))
    desk.write(.consumerAssignment(group: self.id, id, member.current))
  }

  /// Notes what the member says of itself. Whether it reads other topics than before.
  private mutating func subscribe<Token>(
    _ id: String, _ request: ConsumerHeartbeat, _ classic: ClassicMembership?, _ desk: inout GroupDesk<Token>
  ) -> Bool {
    let old = self.members[id]!.subscription
    var new = old
    (new.clientID, new.clientHost) = (request.clientID, request.clientHost)
    if let rack = request.rack { new.rack = rack }
    if let timeout = request.rebalanceTimeout { new.rebalanceTimeout = timeout }
    // Who joins says all that it wants, and cannot take back what a static member has said before it.
    if request.id.generation == 0 { (new.topics, new.pattern, new.assignor) = ([], nil, nil) }
    if let topics = request.topics { new.topics = Set(topics).sorted() }
    if let pattern = request.pattern { new.pattern = pattern.isEmpty ? nil : pattern }
    if let assignor = request.assignor { new.assignor = assignor }
    // It may speak the one today and the other tomorrow.
    new.classic = classic
    let isNew = self.members[id]!.isNew
    if new == old, !isNew { return false }
    (self.members[id]!.subscription, self.members[id]!.isNew) = (new, false)
    desk.write(.consumerMember(group: self.id, id, new))
    // A further member without topics changes no assignment. Nor does a new rack, unless some partition is in a member's rack.
    if (isNew && self.members.count == 1) || new.topics != old.topics || new.pattern != old.pattern || new.assignor != old.assignor
      || (!isNew && new.rack != old.rack && self.locality(desk.topics)?.topics.values.joined().max() ?? 0 > 0)
    {
      self.bump(&desk)
      return true
    }
    return false
  }

  private mutating func bump<Token>(_ desk: inout GroupDesk<Token>) {
    self.epoch += 1
    desk.write(.consumerGroup(self.id, epoch: self.epoch))
  }

  // MARK: Assignments

  /// Looks at the topics that are read. Where they are others than before, or have more partitions, a new assignment is due.
  private mutating func refresh<Token>(_ desk: inout GroupDesk<Token>) {
    let before = self.readTopics
    self.look(at: desk.topics)
    if self.readTopics == before, !self.isAssignmentStale { return }
    self.isAssignmentStale = false
    // What made this necessary may have done so already.
    if self.epoch == self.assignmentEpoch { self.bump(&desk) }
  }

  /// Whether there are others than the last assignment knows, without taking note of them.
  mutating func hasNewTopics<Token>(_ desk: GroupDesk<Token>) -> Bool {
    if self.isAssignmentStale { return true }
    if self.topicsEdition == desk.topics.edition { return false }
    let before = self.readTopics
    self.look(at: desk.topics)
    if self.readTopics == before, !self.isAssignmentStale { return false }
    (self.readTopics, self.topicsEdition) = (before, nil)
    return true
  }

  private mutating func look(at topics: any GroupTopics) {
    let patterns: [String] = Set(self.members.values.compactMap(\.subscription.pattern)).sorted()
    let matches = patterns.flatMap { topics.hasAuthorizer ? self.authorizeMatches(of: $0, topics) : Self.names(of: $0, topics) }
    let subscribed = Set(self.members.values.flatMap(\.subscription.topics)).union(matches)
    self.readTopics = [:]
    for name in subscribed.sorted() { self.readTopics[name] = topics[name] }
    self.topicsEdition = topics.edition
    let racks = self.locality(topics)?.topics
    if let known = self.partitionRacks, known != racks { self.isAssignmentStale = true }
    self.partitionRacks = racks
  }

  private func locality(_ topics: any GroupTopics) -> RackLocality? {
    RackLocality(members: self.members.values.map(\.subscription.rack), topics: self.readTopics.values.map(\.id).sorted()) {
      topics.racks(of: $0, leadersOnly: false)
    }
  }

  /// Limits the pattern of each member to the topics that it may describe, and returns the topics that remain for any member.
  private mutating func authorizeMatches(of pattern: String, _ topics: any GroupTopics) -> [String] {
    let matches = Self.names(of: pattern, topics)
    let ids = self.members.keys.filter { self.members[$0]!.subscription.pattern == pattern }
    var visible: OrderedDictionary<AclSubject?, [String]> = [:]
    for id in ids {
      let member = self.members[id]!
      if visible[member.subject] == nil {
        if let subject = member.subject {
          visible[subject] = matches.filter { topics.isVisible($0, to: subject) }
        } else {
          // Assuming the assigned topics avoids a rebalance. The member receives nothing before its heartbeat names its subject.
          let assigned = Set(self.members.values.flatMap(\.target).map(\.topicID))
          visible[member.subject] = matches.filter { topics[$0].map { assigned.contains($0.id) } ?? false }
        }
      }
      if let before = member.visibleMatches, before != visible[member.subject] { self.isAssignmentStale = true }
      self.members[id]!.visibleMatches = visible[member.subject]
    }
    return Array(visible.values.joined())
  }

  private static func names(of pattern: String, _ topics: any GroupTopics) -> [String] {
    guard let pattern = try? TopicPattern(pattern) else { return [] }
    // Kafka's coordinator would give out the cluster's own topics, too. Who reads them by `.*` writes to them with each commit, and Java's
    // classic consumer leaves them out as well (`exclude.internal.topics`).
    return topics.names.filter { !TopicName.isInternal($0) && pattern.matches($0) }
  }

  private mutating func assign<Token>(_ desk: inout GroupDesk<Token>) {
    var readByPattern: [String: Set<KafkaUUID>] = [:]
    let members = self.members.map { id, member in
      var reads = Set(member.subscription.topics.compactMap { self.readTopics[$0]?.id })
      if member.subscription.pattern != nil, desk.topics.hasAuthorizer {
        reads.formUnion((member.visibleMatches ?? []).compactMap { self.readTopics[$0]?.id })
      } else if let pattern = member.subscription.pattern {
        if readByPattern[pattern] == nil {
          readByPattern[pattern] = Set(Self.names(of: pattern, desk.topics).compactMap { self.readTopics[$0]?.id })
        }
        reads.formUnion(readByPattern[pattern]!)
      }
      return Assignor.Member(id: id, instance: member.subscription.instance, reads: reads, partitions: member.target)
    }
    let (topics, locality) = (self.readTopics.values.sorted { $0.id < $1.id }, self.locality(desk.topics))
    self.partitionRacks = locality?.topics
    var shares = self.assignor(of: desk.settings.assignors).assign(topics, to: members, near: locality)
    if desk.mutant == .assignsToAll {
      let all = Set(shares.joined())
      shares = shares.map { _ in all }
    }
    for (member, target) in zip(members, shares) where self.members[member.id]!.target != target {
      self.members[member.id]!.target = target
      desk.write(.consumerTarget(group: self.id, member.id, target))
    }
    self.assignmentEpoch = self.epoch
    desk.write(.consumerTargetEpoch(self.id, epoch: self.epoch))
  }

  /// What most members want; of equals the first that is allowed.
  private func assignor(of allowed: [Assignor]) -> Assignor {
    let votes = self.members.values.compactMap { $0.subscription.assignor.flatMap { Assignor(rawValue: $0) } }
    return allowed.max { a, b in votes.count { $0 == a } < votes.count { $0 == b } } ?? .uniform
  }

  private mutating func reconcile<Token>(
    _ id: String, _ owned: Set<TopicIDPartition>?, hasNewSubscription: Bool, _ desk: inout GroupDesk<Token>
  ) {
    let member = self.members[id]!
    let next = member.current.next(towards: member.target, self.assignmentEpoch, owned: owned, hasNewSubscription: hasNewSubscription) {
      self.owners[$0] == nil || desk.mutant == .assignsToAll
    }
    if next == member.current { return }
    if owned == nil, !hasNewSubscription, self.members[id]!.delivery.repeats(member.current, before: next) { return }
    self.members[id]!.delivery.noteStep(from: member.current, to: next)
    self.setCurrent(of: id, next)
    desk.write(.consumerAssignment(group: self.id, id, next))
    self.timeRevocation(of: id, &desk)
  }

  private mutating func timeRevocation<Token>(of id: String, _ desk: inout GroupDesk<Token>) {
    desk.cancel(&self.members[id]!.revocationTimer)
    if self.members[id]!.current.state == .unrevokedPartitions { self.startRevocationTimer(of: id, &desk) }
  }

  private mutating func startRevocationTimer<Token>(of id: String, _ desk: inout GroupDesk<Token>) {
    let member = self.members[id]!
    self.members[id]!.revocationTimer = desk.set(
      .revocation(group: self.id, member: id, epoch: member.current.epoch), after: member.subscription.rebalanceTimeout)
  }

  /// A classic member that is told to join again has as long for it as it said that it takes.
  mutating func timeJoining<Token>(of id: String, _ desk: inout GroupDesk<Token>) {
    if let member = self.members[id], member.revocationTimer == nil { self.startRevocationTimer(of: id, &desk) }
  }

  mutating func stopJoinTimer<Token>(of id: String, _ desk: inout GroupDesk<Token>) {
    if self.members[id] != nil { desk.cancel(&self.members[id]!.revocationTimer) }
  }

  private mutating func setCurrent(of id: String, _ current: ConsumerAssignmentRecord) {
    self.release(id)
    self.members[id]!.current = current
    for partition in current.assigned.union(current.revoking) { self.owners[partition] = id }
  }

  private mutating func release(_ id: String) {
    guard let current = self.members[id]?.current else { return }
    for partition in current.assigned.union(current.revoking) where self.owners[partition] == id { self.owners[partition] = nil }
  }

  /// Whether a member may commit an offset for the partition with `epoch`, which is not newer than its own.
  func acceptsCommit(by member: ConsumerMember, withEpoch epoch: Int32, to partition: TopicIDPartition, _ mutant: GroupMutant?) -> Bool {
    if epoch == member.current.epoch { return !member.delivery.hasReleased(partition) || self.owners[partition] == nil }
    if mutant == .fencesOlderCommits, epoch != member.current.previousEpoch { return false }
    if mutant != .acceptsOvertakenCommits, member.delivery.isOvertaken(epoch) { return false }
    if mutant == .ignoresAssignmentEpochs { return member.current.holds(partition) }
    return member.current.holds(partition) && member.delivery.hasHeld(partition, since: epoch)
  }

  mutating func noteCommit(by id: GroupMemberID) {
    if self.members[id.member] != nil { self.members[id.member]!.delivery.noteCommit(withEpoch: id.generation) }
  }

  // MARK: Leaving

  private mutating func leave<Token>(_ id: GroupMemberID, _ desk: inout GroupDesk<Token>) -> Result<ConsumerHeartbeatAnswer, ApiError> {
    if let error = self.objection(to: id) { return .failure(error) }
    if id.generation == -2 {
      // Its place is kept for as long as its session lasts.
      var current = self.members[id.member]!.current
      (current.epoch, current.revoking, current.state) = (-2, [], .stable)
      self.setCurrent(of: id.member, current)
      desk.write(.consumerAssignment(group: self.id, id.member, current))
    } else {
      self.expel(id.member, &desk)
    }
    return .success(ConsumerHeartbeatAnswer(member: id.member, epoch: id.generation))
  }

  /// Takes a member out, so that the others get what it had.
  mutating func expel<Token>(_ id: String, _ desk: inout GroupDesk<Token>) {
    self.remove(id, &desk)
    self.bump(&desk)
    self.topicsEdition = nil
  }

  @discardableResult
  mutating func remove<Token>(_ id: String, _ desk: inout GroupDesk<Token>) -> ConsumerMember? {
    self.release(id)
    guard var member = self.members.removeValue(forKey: id) else { return nil }
    member.session.stop(&desk)
    desk.cancel(&member.revocationTimer)
    if let instance = member.subscription.instance, self.staticMembers[instance] == id { self.staticMembers[instance] = nil }
    self.emptySince = self.members.isEmpty ? desk.time : nil
    desk.write(.consumerAssignment(group: self.id, id, nil))
    desk.write(.consumerTarget(group: self.id, id, nil))
    desk.write(.consumerMember(group: self.id, id, nil))
    return member
  }

  mutating func extendSession<Token>(of id: String, _ desk: inout GroupDesk<Token>) {
    let own = self.members[id]?.subscription.classic?.sessionTimeout ?? desk.topics.sessionTimeout(ofGroup: self.id)
    let timeout = own ?? desk.settings.consumerSession
    self.members[id]?.session.extend(.session(group: self.id, member: id), by: timeout, &desk)
  }

  mutating func sessionTimerFired<Token>(_ id: String, _ desk: inout GroupDesk<Token>) {
    guard self.members[id]?.session.isOver(.session(group: self.id, member: id), &desk) == true else { return }
    desk.tell(.memberExpired(group: self.id, member: id))
    self.expel(id, &desk)
  }

  /// It has not given up in time what others are to have.
  mutating func revocationTimerFired<Token>(_ id: String, _ epoch: Int32, _ desk: inout GroupDesk<Token>) {
    guard let member = self.members[id], member.current.epoch == epoch else { return }
    self.members[id]!.revocationTimer = nil
    guard member.current.state == .unrevokedPartitions || member.subscription.classic != nil else { return }
    desk.tell(.memberExpired(group: self.id, member: id))
    self.expel(id, &desk)
  }

  // MARK: The log

  mutating func replay(epoch: Int32, writtenAt time: Timestamp) { (self.epoch, self.emptySince) = (epoch, time) }
  mutating func replay(assignmentEpoch: Int32) { self.assignmentEpoch = assignmentEpoch }

  mutating func replay(_ id: String, _ subscription: ConsumerSubscriptionRecord?, now: Instant) {
    if let instance = self.members[id]?.subscription.instance, self.staticMembers[instance] == id { self.staticMembers[instance] = nil }
    guard let subscription else {
      self.release(id)
      self.members[id] = nil
      return
    }
    self.appear(id, now: now)
    (self.members[id]!.subscription, self.members[id]!.isNew) = (subscription, false)
    if let instance = subscription.instance { self.staticMembers[instance] = id }
  }

  mutating func replay(_ id: String, target: Set<TopicIDPartition>?, now: Instant) {
    if target != nil { self.appear(id, now: now) }
    self.members[id]?.target = target ?? []
  }

  mutating func replay(_ id: String, _ current: ConsumerAssignmentRecord?, now: Instant) {
    if current != nil { self.appear(id, now: now) }
    if self.members[id] != nil { self.setCurrent(of: id, current ?? ConsumerAssignmentRecord()) }
  }

  /// What a member says of itself may stand behind what it has: compaction keeps the last of each.
  private mutating func appear(_ id: String, now: Instant) {
    if self.members[id] != nil { return }
    let nothing = ConsumerSubscriptionRecord(clientID: "", clientHost: "", rebalanceTimeout: .zero)
    self.members[id] = ConsumerMember(subscription: nothing, session: GroupSession(now: now))
  }

  mutating func resume<Token>(_ desk: inout GroupDesk<Token>) {
    self.emptySince = self.members.isEmpty ? self.emptySince ?? desk.time : nil
    for id in self.members.keys {
      self.extendSession(of: id, &desk)
      self.timeRevocation(of: id, &desk)
    }
    self.look(at: desk.topics)
    // Topics may have changed since the last assignment was made: the next heartbeat has them looked at anew.
    let targets = Set(self.members.values.flatMap(\.target))
    let all = self.readTopics.values.sorted { $0.id < $1.id }.flatMap { topic in
      (0..<topic.partitionCount).map { TopicIDPartition(topic.id, PartitionID($0)) }
    }
    if targets != Set(all) { (self.isAssignmentStale, self.topicsEdition) = (true, nil) }
  }

  mutating func awaitMembersAfterFailover(at now: Instant) {
    for id in self.members.keys { self.members[id]!.session.addFailoverGrace(at: now) }
  }

  /// Requests could not be heard for a while: nobody is silent, or late with giving up what others are to have.
  mutating func extendDeadlines<Token>(_ desk: inout GroupDesk<Token>) {
    for id in self.members.keys {
      let end: Instant = self.members[id]!.session.end
      self.extendSession(of: id, &desk)
      self.members[id]!.session.keep(until: end)
      if self.members[id]!.revocationTimer == nil { continue }
      desk.cancel(&self.members[id]!.revocationTimer)
      self.startRevocationTimer(of: id, &desk)
    }
  }

  func described(under settings: GroupSettings) -> DescribedConsumerGroup {
    var described = DescribedConsumerGroup(id: self.id, error: .none)
    (described.state, described.epoch, described.assignmentEpoch) = (self.state, self.epoch, self.assignmentEpoch)
    described.assignor = self.assignor(of: settings.assignors).rawValue
    described.members = self.members.map { id, member in
      .init(
        id: id, subscription: member.subscription, epoch: member.current.epoch, assigned: member.current.assigned, target: member.target)
    }
    return described
  }
}
