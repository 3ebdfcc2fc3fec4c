import Base
import Model
import OrderedCollections

// Members that are there, and those that go.
extension ClassicGroup {
  mutating func heartbeat(_ id: GroupMemberID, _ desk: inout GroupDesk<Token>) -> ErrorCode {
    if let error = self.objection(to: id) { return error }
    if id.generation != self.generation { return .illegalGeneration }
    self.extendSession(of: id.member, &desk)
    return self.state == .preparingRebalance ? .rebalanceInProgress : .none
  }

  /// LeaveGroup, also by an administrator who knows the instance only.
  mutating func leave(_ leaving: [LeavingMember], _ desk: inout GroupDesk<Token>) -> [(member: LeavingMember, error: ErrorCode)] {
    var answers: [(member: LeavingMember, error: ErrorCode)] = []
    for each in leaving {
      let id = each.member.isEmpty ? each.instance.flatMap { self.staticMembers[$0] } ?? "" : each.member
      var error = ErrorCode.none
      if !self.dropPending(id, &desk) {
        error = self.objection(to: GroupMemberID(group: self.id, member: id, instance: each.instance)) ?? .none
        if error == .none { self.expel(id, &desk) }
      }
      answers.append((each, error))
    }
    let left = answers.filter { $0.error == .none }.map { $0.member.member.isEmpty ? $0.member.instance ?? "" : $0.member.member }
    if !left.isEmpty { self.noteDeparture("\(left.joined(separator: ", ")) left", &desk) }
    return answers
  }

  mutating func sessionTimerFired(_ id: String, _ desk: inout GroupDesk<Token>) {
    if let isOver = self.isPendingOver(id, &desk) {
      if isOver { self.dropPending(id, &desk) }
      return self.completeIfAllJoined(&desk)
    }
    let timer = GroupTimer.session(group: self.id, member: id)
    guard let member = self.members[id] else { return }
    var isOver = false
    self.update(id) { isOver = $0.session.isOver(timer, &desk) }
    // Who waits for an answer sends no heartbeats; the session goes on with the answer. Newcomers are not waited for without end.
    guard isOver, member.isNew || (member.join == nil && member.sync == nil) else { return }
    desk.tell(.memberExpired(group: self.id, member: id))
    self.expel(id, &desk)
    self.noteDeparture("the session of member \(id) timed out", &desk)
  }

  /// Takes a member out, which may still wait for something: if it is there, it comes again.
  private mutating func expel(_ id: String, _ desk: inout GroupDesk<Token>) {
    guard let member = self.remove(id, &desk) else { return }
    if let token = member.join { desk.answer(token, .join(.refusal(.unknownMemberId))) }
    if let token = member.sync { desk.answer(token, .sync(SyncAnswer(error: .unknownMemberId))) }
  }

  private mutating func noteDeparture(_ reason: String, _ desk: inout GroupDesk<Token>) {
    switch self.state {
    case .empty: return
    case .preparingRebalance: self.completeIfAllJoined(&desk)
    case .completingRebalance, .stable: self.rebalance(reason, &desk)
    }
  }

  /// Whether nothing would be lost if the group were not known: no generation, nobody in it.
  var isBlank: Bool { self.state == .empty && self.generation == 0 && self.pendingMembers.isEmpty }

  /// What may commit offsets for the group (Kafka's `validateOffsetCommit`).
  func objection(toCommitBy id: GroupMemberID, isTransactional: Bool) -> ErrorCode? {
    // An administrator, or a consumer that assigns itself: while nobody is in the group, or as a part of a transaction.
    if id.generation < 0, self.state == .empty { return nil }
    if id.generation < 0, id.member.isEmpty, id.instance == nil { return isTransactional ? nil : .unknownMemberId }
    if let error = self.objection(to: id) { return error }
    if id.generation != self.generation { return .illegalGeneration }
    return self.state == .completingRebalance && !isTransactional ? .rebalanceInProgress : nil
  }

  var described: DescribedGroup {
    let isStable = self.state == .stable
    return DescribedGroup(
      id: self.id, state: self.state.rawValue, protocolType: self.protocolType ?? "", protocolName: isStable ? self.protocolName ?? "" : "",
      members: self.members.values.map { member in
        DescribedGroup.Member(
          id: member.id, instance: member.instance, clientID: member.clientID, clientHost: member.clientHost,
          metadata: isStable ? member.metadata(for: self.protocolName) : [], assignment: member.assignment)
      })
  }

  /// Sets the timers of a group that was read from the log.
  mutating func resume(_ desk: inout GroupDesk<Token>) {
    for id in self.members.keys { self.extendSession(of: id, &desk) }
    if self.leader == nil, let first = self.members.keys.first {
      self.leader = first
      return self.rebalance("the group has no assignment yet", &desk)
    }
    if self.members.count > desk.settings.membersMax { self.rebalance("the group is larger than group.max.size", &desk) }
  }

  mutating func awaitMembersAfterFailover(at now: Instant) {
    for id in self.members.keys { self.update(id) { $0.session.addFailoverGrace(at: now) } }
  }

  /// Requests could not be heard for a while: nobody is silent, or late with joining or with asking for its assignment. Who waits to join
  /// sends no heartbeats, and has its time already.
  mutating func extendDeadlines(_ desk: inout GroupDesk<Token>) {
    for member in self.members.values where member.join == nil {
      self.extendSession(of: member.id, &desk)
      self.update(member.id) { $0.session.keep(until: member.session.end) }
    }
    // The first members of an empty group wait for nobody in particular.
    if self.joinTimer != nil, self.initialPatience == nil {
      desk.cancel(&self.joinTimer)
      self.joinTimer = desk.set(.join(group: self.id), after: self.rebalanceTimeout)
    }
    if self.syncTimer != nil {
      desk.cancel(&self.syncTimer)
      self.syncTimer = desk.set(.sync(group: self.id), after: self.rebalanceTimeout)
    }
  }

  /// The coordinator is another one now: whoever waits asks there.
  mutating func resign(_ error: ErrorCode, _ desk: inout GroupDesk<Token>) {
    for member in self.members.values {
      if let token = member.join { desk.answer(token, .join(.refusal(error, member: member.id))) }
      if let token = member.sync { desk.answer(token, .sync(SyncAnswer(error: error))) }
    }
  }
}
