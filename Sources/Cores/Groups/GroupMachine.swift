import AccessControl
import Base
import Model
import OrderedCollections

/// The groups of one partition of `__consumer_offsets`: who is in them, what they have committed, and who waits.
///
/// What must outlast this coordinator is written to the partition (`GroupEffect.write`) and counts at once; answers behind it may go when
/// it is committed. A driver that cannot append does not ask in the first place; where it fails to append all the same, it gives the
/// machine up and reads the log again.
///
/// A new coordinator replays the log and then begins. `Token` names a waiting request, and is handed back once.
public struct GroupMachine<Token: Sendable>: Sendable {
  var desk: GroupDesk<Token>
  var classicGroups: [ExactName: ClassicGroup<Token>] = [:]
  /// A name belongs to a group of one kind or the other.
  var consumerGroups: [ExactName: ConsumerGroup] = [:]
  private var shareGroups: ShareGroups<Token> = ShareGroups()
  var offsets = OffsetStore()

  public init(settings: GroupSettings, seed: UInt64, now: Instant) {
    self.desk = GroupDesk(settings: settings, seed: seed, now: now)
  }

  /// Offsets expire this much later than the wall clock says. With nil, none does.
  public var clockLead: Duration? = .zero

  /// When `timerFired` is due; nil: never.
  public var nextDeadline: Instant? { self.desk.timers.nextInstant }

  #if APUS_MUTANTS
    public var mutant: GroupMutant? {
      get { self.desk.mutant }
      set { self.desk.mutant = newValue }
    }
  #endif

  // MARK: The log

  /// Takes a record of the log, written at `time`. `producer` is the one of its transaction, if it is a part of one.
  public mutating func replay(_ record: GroupRecord, writtenAt time: Timestamp, producer: ProducerID? = nil) {
    self.desk.unusedRecords.remove(obsoletedBy: record)
    switch record {
    case .unused(let group, let key, let value): self.desk.unusedRecords.replay(key, of: group, isDeleted: value == nil)
    case .share(let group, let record): self.shareGroups.replay(record, of: group)
    case .offset(let group, let partition, let offset):
      if let producer, let offset, self.desk.mutant != .countsOpenOffsets {
        return self.offsets.add(group, partition, offset, of: producer)
      }
      self.offsets.set(group, partition, offset)
    case .classicGroup(let group, let stored):
      var stored = stored
      if self.desk.mutant == .forgetsGenerations { stored?.generation = 0 }
      self.classicGroups[group] = stored.map { ClassicGroup(id: group, $0, now: self.desk.now) }
    case .consumerGroup(let group, nil): self.consumerGroups[group] = nil
    case .consumerGroup(let group, let epoch?):
      self.consumerGroups[ExactName(group), default: ConsumerGroup(id: group)].replay(epoch: epoch, writtenAt: time)
    case .consumerTargetEpoch(let group, let epoch):
      if epoch != nil, self.consumerGroups[group] == nil { self.consumerGroups[group] = ConsumerGroup(id: group) }
      self.consumerGroups[group]?.replay(assignmentEpoch: epoch ?? 0)
    case .consumerMember(let group, let member, let subscription):
      // A group begins with its first member.
      if subscription != nil, self.consumerGroups[group] == nil { self.consumerGroups[group] = ConsumerGroup(id: group) }
      self.consumerGroups[group]?.replay(member, subscription, now: self.desk.now)
    case .consumerTarget(let group, let member, let target):
      if target != nil, self.consumerGroups[group] == nil { self.consumerGroups[group] = ConsumerGroup(id: group) }
      self.consumerGroups[group]?.replay(member, target: target, now: self.desk.now)
    case .consumerAssignment(let group, let member, let current):
      if current != nil, self.consumerGroups[group] == nil { self.consumerGroups[group] = ConsumerGroup(id: group) }
      self.consumerGroups[group]?.replay(member, current, now: self.desk.now)
    }
  }

  /// A marker in the log ends a producer's transaction.
  public mutating func transactionEnded(_ producer: ProducerID, isCommitted: Bool) {
    self.offsets.end(producer, isCommitted: isCommitted && self.desk.mutant != .losesOpenOffsets)
  }

  /// The log was read: from now on the groups are served.
  public mutating func begin(now: Instant, time: Timestamp, into effects: inout [GroupEffect<Token>]) {
    self.turn(now, time, &effects) { machine in
      for group in machine.classicGroups.sortedNames {
        machine.classicGroups[group]!.resume(&machine.desk)
        machine.classicGroups[group]!.awaitMembersAfterFailover(at: now)
      }
      for group in machine.consumerGroups.sortedNames {
        machine.consumerGroups[group]!.resume(&machine.desk)
        machine.consumerGroups[group]!.awaitMembersAfterFailover(at: now)
      }
      machine.dropOffsetsOfMissingTopics()
      // The log does not say whether a group that had only offsets was deleted with them.
      machine.offsets.forgetUnusedGroups()
      machine.scheduleRetention()
      // Releases without share groups let consumers use the ID of one that Kafka had created.
      for group in machine.shareGroups.listed where machine.exists(group.id) { machine.shareGroups.remove(group.id, &machine.desk) }
      machine.shareGroups.extendSessions(&machine.desk)
    }
  }

  /// Others lead the partition, or it cannot be written to: everyone who waits is told.
  public mutating func resign(_ error: ErrorCode, into effects: inout [GroupEffect<Token>]) {
    self.turn(self.desk.now, self.desk.time, &effects) { machine in
      let joined: [ExactName] = machine.classicGroups.compactMap { $0.value.members.isEmpty ? nil : $0.key }.sorted()
      for group in joined { machine.classicGroups[group]!.resign(error, &machine.desk) }
      machine.classicGroups = [:]
      machine.shareGroups.resign(error, &machine.desk)
    }
  }

  /// The cluster has other topics than before, or more partitions of them. Groups see to it with their next heartbeat.
  public mutating func topicsChanged(_ topics: any GroupTopics) { self.desk.topics = topics }

  /// Topics were deleted, and with them what groups have committed: one that is made anew under the name begins at its beginning. What was
  /// committed for that one already stays.
  public mutating func topicsDeleted(_ names: [String], now: Instant, time: Timestamp, into effects: inout [GroupEffect<Token>]) {
    self.turn(now, time, &effects) { machine in machine.dropStrays(of: Set(names)) }
  }

  private mutating func dropStrays(of deleted: Set<String>? = nil) {
    self.shareGroups.forgetDeletedTopics(&self.desk)
    let topics = self.desk.topics
    for (group, partition) in self.offsets.strays(from: { topics[$0]?.id }, deleted: deleted) {
      self.write(.offset(group: group, partition, nil))
    }
  }

  /// Of topics that were deleted while nobody coordinated, though others may have their names by now. Whoever took these offsets knew their
  /// topics, and what the metadata say by the time that this coordinator leads is newer.
  private mutating func dropOffsetsOfMissingTopics() {
    // Without the very topic that it leads a part of, they are not known yet.
    guard self.desk.topics[GroupRecord.topic] != nil else { return }
    self.dropStrays()
  }

  /// The log could not be written to for a while, so that members were refused.
  public mutating func writableAgain(now: Instant) {
    self.desk.now = now
    for group in self.classicGroups.sortedNames { self.classicGroups[group]!.extendDeadlines(&self.desk) }
    for group in self.consumerGroups.sortedNames { self.consumerGroups[group]!.extendDeadlines(&self.desk) }
    self.shareGroups.extendSessions(&self.desk)
  }

  // MARK: Requests

  public mutating func handle(
    _ request: GroupRequest, _ token: Token, now: Instant, time: Timestamp, into effects: inout [GroupEffect<Token>]
  ) {
    self.turn(now, time, &effects) { machine in machine.handle(request, token) }
  }

  /// The share coordinators have responded to `change`, with an error or nil for each of its partitions.
  public mutating func shareStateChanged(
    _ change: ShareStateChange, _ errors: [ApiError?], now: Instant, time: Timestamp, into effects: inout [GroupEffect<Token>]
  ) {
    self.turn(now, time, &effects) { machine in machine.shareGroups.complete(change, errors, &machine.desk) }
  }

  public mutating func timerFired(now: Instant, time: Timestamp, into effects: inout [GroupEffect<Token>]) {
    self.turn(now, time, &effects) { machine in
      var due: [GroupTimer] = []
      machine.desk.timers.advance(to: now, into: &due)
      for timer in due { machine.handle(timer) }
    }
  }

  private mutating func turn(
    _ now: Instant, _ time: Timestamp, _ effects: inout [GroupEffect<Token>], _ body: (inout GroupMachine) -> Void
  ) {
    (self.desk.now, self.desk.time) = (now, time)
    body(&self)
    effects += self.desk.effects
    self.desk.effects.removeAll(keepingCapacity: true)
  }

  private mutating func handle(_ timer: GroupTimer) {
    switch timer {
    case .session(let group, let member):
      self.classicGroups[group]?.sessionTimerFired(member, &self.desk)
      self.consumerGroups[group]?.sessionTimerFired(member, &self.desk)
      self.shareGroups.sessionTimerFired(group, member, &self.desk)
      self.downgradeIfClassic(group)
    case .revocation(let group, let member, let epoch):
      self.consumerGroups[group]?.revocationTimerFired(member, epoch, &self.desk)
      self.downgradeIfClassic(group)
    case .join(let group): self.classicGroups[group]?.joinTimerFired(&self.desk)
    case .sync(let group): self.classicGroups[group]?.syncTimerFired(&self.desk)
    case .retention:
      self.expireOffsets()
      return self.scheduleRetention()
    }
    if case .session(let group, _) = timer { self.forgetIfBlank(group) }
  }

  /// A group that nobody got into leaves no trace.
  private mutating func forgetIfBlank(_ group: String) {
    if self.classicGroups[group]?.isBlank == true { self.classicGroups[group] = nil }
  }

  private mutating func scheduleRetention() { _ = self.desk.set(.retention, after: self.desk.settings.offsetRetentionCheckInterval) }

  private mutating func handle(_ request: GroupRequest, _ token: Token) {
    if let error = request.objectionToNames { return self.desk.answer(token, request.refusal(error)) }
    if let conflict = self.typeConflict(request) { return self.desk.answer(token, conflict) }
    switch request {
    case .share(let group, let request): self.shareGroups.handle(request, of: group, token, &self.desk)
    case .delete(let group) where self.shareGroups.contains(group): self.shareGroups.delete(group, token, &self.desk)
    case .join(var request):
      var names: Set<String> = []
      request.protocols.removeAll { !names.insert($0.name).inserted }
      self.join(request, token)
    case .sync(let request): self.sync(request, token)
    case .heartbeat(let id):
      let error = self.consumerGroups[id.group]?.classicHeartbeat(id, &self.desk) ?? self.classicGroups[id.group]?.heartbeat(id, &self.desk)
      self.desk.answer(token, .heartbeat(error ?? .unknownMemberId))
    case .consumerHeartbeat(let request): self.desk.answer(token, .consumerHeartbeat(self.heartbeat(request)))
    case .leave(let group, let members):
      let answers = self.consumerGroups[group]?.leave(members, &self.desk) ?? self.classicGroups[group]?.leave(members, &self.desk)
      self.desk.answer(token, .leave(.none, answers ?? members.map { ($0, .unknownMemberId) }))
      self.downgradeIfClassic(group)
      self.forgetIfBlank(group)
    case .commit(let request): self.commit(request, token)
    case .fetch(let request): self.fetch(request, token)
    case .deleteOffsets(let group, let topics): self.deleteOffsets(of: group, topics, token)
    case .describe(let group): self.desk.answer(token, .describe(self.describe(group)))
    case .describeConsumers(let group): self.desk.answer(token, .describeConsumers(self.describeConsumers(group)))
    case .list: self.desk.answer(token, .list(.none, self.list() + self.shareGroups.listed))
    case .delete(let group): self.desk.answer(token, .delete(self.delete(group)))
    }
  }

  /// An ID belongs to a share group or to a consumer group until that group is deleted.
  private func typeConflict(_ request: GroupRequest) -> GroupAnswer? {
    switch request {
    case .share(let group, _) where self.exists(group):
      .share(.failure(ApiError(.groupIdNotFound, "Group \(group) is not a share group.")))
    case .consumerHeartbeat(let heartbeat) where self.shareGroups.contains(heartbeat.id.group):
      .consumerHeartbeat(.failure(ApiError(.groupIdNotFound, "Group \(heartbeat.id.group) is not a consumer group.")))
    case .join(let join) where self.shareGroups.contains(join.id.group): request.refusal(.inconsistentGroupProtocol)
    case .commit(let commit) where self.shareGroups.contains(commit.id.group): request.refusal(.groupIdNotFound)
    default: nil
    }
  }

  /// Ways to assign that a member may know: clients have a handful.
  private static var protocolsMax: Int { 100 }

  private mutating func join(_ request: JoinGroup, _ token: Token) {
    let group = request.id.group
    guard self.desk.settings.sessionTimeouts.contains(request.sessionTimeout) else {
      return self.desk.answer(token, .join(.refusal(.invalidSessionTimeout, member: request.id.member)))
    }
    // Each is held against those of the others. None and too many are nothing to agree on.
    guard (1...Self.protocolsMax).contains(request.protocols.count) else {
      return self.desk.answer(token, .join(.refusal(.inconsistentGroupProtocol, member: request.id.member)))
    }
    if let consumers = self.consumerGroups[group] {
      guard consumers.isEmpty else {
        return self.desk.answer(token, .join(self.consumerGroups[group]!.join(request, &self.desk)))
      }
      guard request.id.member.isEmpty else { return self.desk.answer(token, .join(.refusal(.unknownMemberId, member: request.id.member))) }
      self.deleteConsumers(group)
      // Generations go on where epochs were, so that nobody who was silent meanwhile speaks in a later one of the same number.
      var classic = ClassicGroup<Token>(id: group, time: self.desk.time)
      classic.generation = consumers.epoch
      // What they have committed is kept from when they left, though whoever asks may never come to join.
      classic.protocolType = ConsumerSubscription.protocolType
      self.write(.classicGroup(group, classic.stored))
    }
    if self.classicGroups[group] == nil {
      // Who has an id has it from a coordinator that knew the group.
      guard request.id.member.isEmpty else { return self.desk.answer(token, .join(.refusal(.unknownMemberId, member: request.id.member))) }
      self.classicGroups[group] = ClassicGroup(id: group, time: self.desk.time)
    }
    self.classicGroups[group]!.join(request, token, &self.desk)
    self.forgetIfBlank(group)
  }

  private mutating func sync(_ request: SyncGroup, _ token: Token) {
    let group = request.id.group
    if request.namesProtocol, request.protocolType == nil || request.protocolName == nil {
      return self.desk.answer(token, .sync(SyncAnswer(error: .inconsistentGroupProtocol)))
    }
    if self.consumerGroups[group] != nil {
      return self.desk.answer(token, .sync(self.consumerGroups[group]!.sync(request, &self.desk)))
    }
    guard self.classicGroups[group] != nil else { return self.desk.answer(token, .sync(SyncAnswer(error: .unknownMemberId))) }
    self.classicGroups[group]!.sync(request, token, &self.desk)
  }

  /// A group is of one kind while anybody is in it.
  private mutating func heartbeat(_ request: ConsumerHeartbeat) -> Result<ConsumerHeartbeatAnswer, ApiError> {
    if let objection = request.objection(under: self.desk.settings) { return .failure(objection) }
    let group = request.id.group
    if let classic = self.classicGroups[group] {
      let isMember = classic.members[request.id.member] != nil || request.id.instance.map { classic.staticMembers[$0] != nil } ?? false
      if request.id.generation == 0, !isMember, classic.members.count >= self.desk.settings.consumersMax {
        return .failure(ConsumerGroup.tooLarge(self.desk))
      }
      if request.id.generation != 0 || (classic.state != .empty && !self.upgrade(group)) {
        return .failure(ApiError(.groupIdNotFound, "Group \(group) is not a consumer group."))
      }
      if classic.state == .empty {
        self.write(.classicGroup(group, nil))
        self.write(.consumerGroup(group, epoch: classic.generation))
      }
    }
    if self.consumerGroups[group] == nil {
      guard request.id.generation == 0 else { return .failure(ApiError(.groupIdNotFound, "Consumer group \(group) not found.")) }
      self.consumerGroups[group] = ConsumerGroup(id: group)
    }
    let answer = self.consumerGroups[group]!.heartbeat(request, &self.desk)
    // Nobody got into it.
    if self.consumerGroups[group]!.isEmpty, self.consumerGroups[group]!.epoch == 0 { self.consumerGroups[group] = nil }
    if request.id.generation < 0 { self.downgradeIfClassic(group) }
    return answer
  }

  /// Of an empty group nothing else is left.
  mutating func deleteConsumers(_ group: String) {
    self.write(.consumerTargetEpoch(group, epoch: nil))
    self.write(.consumerGroup(group, epoch: nil))
  }

  // MARK: Administration

  /// Writes a record whose effect is that of its replay.
  mutating func write(_ record: GroupRecord) {
    self.desk.write(record)
    self.replay(record, writtenAt: self.desk.time)
  }

  /// All groups, in the order of their names.
  var ids: [String] { Set(self.classicGroups.keys).union(self.consumerGroups.keys).union(self.offsets.groups).sorted().map { $0.text } }

  func exists(_ group: String) -> Bool {
    self.classicGroups[group] != nil || self.consumerGroups[group] != nil || self.offsets[group] != nil
  }

  func hasMembers(_ group: String) -> Bool {
    self.classicGroups[group].map { $0.state != .empty } ?? self.consumerGroups[group].map { !$0.isEmpty } ?? false
  }

  private func describe(_ group: String) -> DescribedGroup {
    if let classic = self.classicGroups[group] { return classic.described }
    // Who asks in this way cannot be told of the other kind.
    if self.offsets[group] == nil || self.consumerGroups[group] != nil {
      return DescribedGroup(id: group, error: .groupIdNotFound, state: "Dead")
    }
    return DescribedGroup(id: group, state: ClassicGroupState.empty.rawValue)
  }

  private func describeConsumers(_ group: String) -> DescribedConsumerGroup {
    if let consumers = self.consumerGroups[group] { return consumers.described(under: self.desk.settings) }
    let exists = self.exists(group) || self.shareGroups.contains(group)
    let message = exists ? "Group \(group) is not a consumer group." : "Group \(group) not found."
    return DescribedConsumerGroup(id: group, error: .groupIdNotFound, message: message)
  }

  private func list() -> [ListedGroup] {
    self.ids.map { id in
      if let consumers = self.consumerGroups[id] {
        return ListedGroup(id: id, protocolType: ConsumerSubscription.protocolType, state: consumers.state, type: "consumer")
      }
      let classic = self.classicGroups[id]
      return ListedGroup(
        id: id, protocolType: classic?.protocolType ?? "", state: (classic?.state ?? .empty).rawValue, type: "classic")
    }
  }

  private mutating func delete(_ group: String) -> ErrorCode {
    guard self.exists(group) else { return .groupIdNotFound }
    if self.hasMembers(group) { return .nonEmptyGroup }
    for topic in self.offsets[group]?.all ?? [] {
      for (partition, _) in topic.partitions { self.write(.offset(group: group, TopicPartition(topic.topic, partition), nil)) }
    }
    // Those of open transactions would count later.
    for (_, partition) in self.offsets.pendingPartitions({ name, _ in ExactName(name) == ExactName(group) }) {
      self.write(.offset(group: group, partition, nil))
    }
    // Only a write shows that no other coordinator has taken over.
    if self.classicGroups[group] == nil, self.consumerGroups[group] == nil { self.write(.classicGroup(group, nil)) }
    self.deleteEmpty(group)
    return .none
  }

  /// Takes back what the log says of a group without members.
  mutating func deleteEmpty(_ group: String) {
    if self.classicGroups[group] != nil { self.write(.classicGroup(group, nil)) }
    if self.consumerGroups[group] != nil { self.deleteConsumers(group) }
    self.offsets.forget(group)
  }
}
