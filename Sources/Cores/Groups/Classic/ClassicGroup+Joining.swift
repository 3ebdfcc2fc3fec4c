import Base
import Model
import OrderedCollections

// JoinGroup: who may come in, and what becomes of the generation.
extension ClassicGroup {
  mutating func join(_ request: JoinGroup, _ token: Token, _ desk: inout GroupDesk<Token>) {
    let id = request.id.member
    guard self.accepts(id, desk.settings) else {
      self.remove(id, &desk)
      desk.answer(token, .join(.refusal(.groupMaxSizeReached)))
      return self.completeIfAllJoined(&desk)
    }
    guard self.supports(request.protocolType, request.protocols, besides: id) else {
      return desk.answer(token, .join(.refusal(.inconsistentGroupProtocol, member: id)))
    }
    let byteCount = request.protocols.reduce(0) { $0 + $1.metadata.count }
    let known = self.members[request.id.instance.flatMap { self.staticMembers[$0] } ?? id]
    let replacedByteCount = known?.protocols.reduce(0) { $0 + $1.metadata.count } ?? 0
    guard self.byteCount - replacedByteCount + byteCount <= desk.settings.groupByteCountMax else {
      return desk.answer(token, .join(.refusal(.messageTooLarge, member: id)))
    }
    if id.isEmpty { self.joinAnew(request, token, &desk) } else { self.joinAgain(request, id, token, &desk) }
  }

  /// While the group gathers, those who wait count, so that the last to come are left out of one that has grown too large.
  private func accepts(_ id: String, _ settings: GroupSettings) -> Bool {
    switch self.state {
    case .empty: true
    case .preparingRebalance: self.members[id]?.join != nil || self.joiningCount < settings.membersMax
    case .completingRebalance, .stable: self.members[id] != nil || self.members.count < settings.membersMax
    }
  }

  private mutating func joinAnew(_ request: JoinGroup, _ token: Token, _ desk: inout GroupDesk<Token>) {
    let id = "\((request.id.instance ?? request.clientID).prefix(1_000))-\(KafkaUUID.random(using: &desk.generator))"
    if let instance = request.id.instance, let old = self.staticMembers[instance] {
      return self.returnStatic(request, from: old, as: id, token, &desk)
    }
    if request.id.instance == nil, request.takesIDFirst {
      self.addPending(id, request.sessionTimeout, &desk)
      return desk.answer(token, .join(.refusal(.memberIdRequired, member: id)))
    }
    self.enter(request, as: id, token, &desk)
  }

  private mutating func joinAgain(_ request: JoinGroup, _ id: String, _ token: Token, _ desk: inout GroupDesk<Token>) {
    if self.pendingMembers[id] != nil, request.id.instance == nil { return self.enter(request, as: id, token, &desk) }
    if let error = self.objection(to: request.id) { return desk.answer(token, .join(.refusal(error, member: id))) }
    let isUnchanged = self.members[id]?.protocols == request.protocols
    switch self.state {
    case .empty: desk.answer(token, .join(.refusal(.unknownMemberId, member: id)))
    // It has missed the answer, or follows and has nothing new to say: it gets the present generation again.
    case .completingRebalance where isUnchanged, .stable where isUnchanged && !self.isLeader(id):
      desk.answer(token, .join(self.joinAnswer(for: id)))
    // A leader that joins again asks for a new assignment, as when topics have changed.
    case .preparingRebalance, .completingRebalance, .stable:
      self.refresh(request, id, token, &desk)
      self.rebalance("member \(id) rejoined\(Self.because(request.reason))", &desk)
    }
  }

  private static func because(_ reason: String?) -> String {
    reason.flatMap { $0.isEmpty ? nil : ": \($0)" } ?? ""
  }

  /// What a member says now takes the place of what it said before.
  private mutating func refresh(_ request: JoinGroup, _ id: String, _ token: Token, _ desk: inout GroupDesk<Token>) {
    self.setProtocols(of: id, request)
    self.update(id) { ($0.sessionTimeout, $0.rebalanceTimeout) = (request.sessionTimeout, request.rebalanceTimeout) }
    // The client has given up on the one before.
    if let earlier = self.setJoin(of: id, token) { desk.answer(earlier, .join(.refusal(.rebalanceInProgress, member: id))) }
  }

  /// Somebody new.
  private mutating func enter(_ request: JoinGroup, as id: String, _ token: Token, _ desk: inout GroupDesk<Token>) {
    self.dropPending(id, &desk)
    if self.initialPatience != nil { self.hasNewcomers = true }
    self.add(
      ClassicMember(
        id: id, instance: request.id.instance, clientID: request.clientID, clientHost: request.clientHost,
        sessionTimeout: request.sessionTimeout, rebalanceTimeout: request.rebalanceTimeout, protocols: request.protocols,
        session: GroupSession(now: desk.now)),
      protocolType: request.protocolType)
    self.setJoin(of: id, token)
    // It sends no heartbeats while it waits, and may have given up meanwhile: then it comes again, as yet another one.
    self.extendSession(of: id, by: .seconds(300), &desk)
    self.rebalance("member \(id) joined\(Self.because(request.reason))", &desk)
  }

  /// A static member that has started again takes its own place, and nobody else notices unless what they agree on changes.
  private mutating func returnStatic(
    _ request: JoinGroup, from old: String, as id: String, _ token: Token, _ desk: inout GroupDesk<Token>
  ) {
    let leader = self.leader
    self.replace(old, by: id, &desk)
    self.refresh(request, id, token, &desk)
    self.extendSession(of: id, &desk)
    switch self.state {
    case .stable where self.chooseProtocol() == self.protocolName:
      desk.write(.classicGroup(self.id, self.stored))
      self.hasUnwrittenReplacement = false
      var answer = self.joinAnswer(for: id)
      if request.canSkipAssignment {
        answer.skipsAssignment = self.isLeader(id)
      } else {
        // It would assign, and nobody waits for that.
        (answer.leader, answer.members) = (leader ?? "", [])
      }
      self.setJoin(of: id, nil)
      desk.answer(token, .join(answer))
    case .stable, .completingRebalance: self.rebalance("static member \(id) restarted", &desk)
    case .preparingRebalance, .empty: self.completeIfAllJoined(&desk)
    }
  }

  /// Why a member may not speak for itself.
  func objection(to id: GroupMemberID) -> ErrorCode? {
    if let instance = id.instance {
      guard let member = self.staticMembers[instance] else { return .unknownMemberId }
      if member != id.member { return .fencedInstanceId }
    }
    return self.members[id.member] == nil ? .unknownMemberId : nil
  }

  func joinAnswer(for id: String) -> JoinAnswer {
    var answer = JoinAnswer(member: id)
    (answer.generation, answer.protocolType, answer.protocolName) = (self.generation, self.protocolType, self.protocolName)
    answer.leader = self.leader ?? ""
    if self.isLeader(id) {
      answer.members = self.members.values.map { .init(id: $0.id, instance: $0.instance, metadata: $0.metadata(for: self.protocolName)) }
    }
    return answer
  }

  mutating func extendSession(of id: String, by timeout: Duration? = nil, _ desk: inout GroupDesk<Token>) {
    let timer = GroupTimer.session(group: self.id, member: id)
    self.update(id) { $0.session.extend(timer, by: timeout ?? $0.sessionTimeout, &desk) }
  }

  // MARK: - Generations

  private mutating func enter(_ state: ClassicGroupState, _ time: Timestamp) {
    self.state = state
    self.stateTime = time
  }

  /// Something has changed that a new generation has to settle.
  mutating func rebalance(_ reason: String, _ desk: inout GroupDesk<Token>) {
    if self.state == .preparingRebalance { return self.completeIfAllJoined(&desk) }
    if self.state == .completingRebalance { self.endSyncs(.rebalanceInProgress, &desk) }
    desk.cancel(&self.syncTimer)
    let isInitial = self.state == .empty
    self.enter(.preparingRebalance, desk.time)
    desk.tell(.rebalanceBegan(group: self.id, generation: self.generation, reason: reason))
    if isInitial {
      let delay = desk.settings.initialRebalanceDelay
      self.initialPatience = max(.zero, self.rebalanceTimeout - delay)
      self.hasNewcomers = false
      self.joinTimer = desk.set(.join(group: self.id), after: delay)
    } else if self.haveAllJoined {
      self.completeJoining(&desk)
    } else {
      self.joinTimer = desk.set(.join(group: self.id), after: self.rebalanceTimeout)
    }
  }

  mutating func completeIfAllJoined(_ desk: inout GroupDesk<Token>) {
    if self.state == .preparingRebalance, self.initialPatience == nil, self.haveAllJoined { self.completeJoining(&desk) }
  }

  mutating func joinTimerFired(_ desk: inout GroupDesk<Token>) {
    self.joinTimer = nil
    guard self.state == .preparingRebalance else { return }
    if let patience = self.initialPatience, self.hasNewcomers, patience > .zero {
      let delay = min(desk.settings.initialRebalanceDelay, patience)
      self.initialPatience = patience - delay
      self.hasNewcomers = false
      self.joinTimer = desk.set(.join(group: self.id), after: delay)
    } else {
      self.completeJoining(&desk)
    }
  }

  private mutating func completeJoining(_ desk: inout GroupDesk<Token>) {
    desk.cancel(&self.joinTimer)
    // Static members keep their place until their session is over.
    for id in self.members.values.filter({ $0.join == nil && $0.instance == nil }).map(\.id) { self.remove(id, &desk) }
    if let leader = self.leader, self.members[leader]?.join == nil {
      guard let next = self.members.values.first(where: { $0.join != nil }) else {
        // Static members only, and none has come: their sessions will tell.
        self.joinTimer = desk.set(.join(group: self.id), after: self.rebalanceTimeout)
        return
      }
      self.leader = next.id
    }
    self.initialPatience = nil
    self.generation = self.generation == .max ? 0 : self.generation + 1
    self.pendingSyncs = []
    guard !self.members.isEmpty else {
      self.protocolName = nil
      self.enter(.empty, desk.time)
      return desk.write(.classicGroup(self.id, self.stored))
    }
    self.protocolName = self.chooseProtocol()
    self.enter(.completingRebalance, desk.time)
    desk.tell(.generationBegan(group: self.id, generation: self.generation, members: self.members.count))
    if self.hasUnwrittenReplacement {
      // Or the next coordinator would take the member for one whose place another has taken, and that is the end of it. Nobody leads in
      // the record, as nobody has assigned.
      var stored = self.stored
      stored.leader = nil
      desk.write(.classicGroup(self.id, stored))
      self.hasUnwrittenReplacement = false
    }
    for id in self.members.keys {
      self.update(id) { $0.isNew = false }
      self.pendingSyncs.insert(id)
      let answer = self.joinAnswer(for: id)
      if let token = self.setJoin(of: id, nil) { desk.answer(token, .join(answer)) }
      self.extendSession(of: id, &desk)
    }
    self.syncTimer = desk.set(.sync(group: self.id), after: self.rebalanceTimeout)
  }

  // MARK: - SyncGroup

  mutating func sync(_ request: SyncGroup, _ token: Token, _ desk: inout GroupDesk<Token>) {
    let id = request.id.member
    if let error = self.objection(to: request) { return desk.answer(token, .sync(SyncAnswer(error: error))) }
    switch self.state {
    case .empty: desk.answer(token, .sync(SyncAnswer(error: .unknownMemberId)))
    case .preparingRebalance: desk.answer(token, .sync(SyncAnswer(error: .rebalanceInProgress)))
    case .stable:
      self.noteSync(id, &desk)
      desk.answer(token, .sync(self.syncAnswer(for: id)))
    case .completingRebalance:
      self.noteSync(id, &desk)
      let earlier = self.members[id]?.sync
      self.update(id) { $0.sync = token }
      if let earlier { desk.answer(earlier, .sync(SyncAnswer(error: .rebalanceInProgress))) }
      if self.isLeader(id) { self.assign(request.assignments, &desk) }
    }
  }

  private func objection(to request: SyncGroup) -> ErrorCode? {
    if let error = self.objection(to: request.id) { return error }
    if request.id.generation != self.generation { return .illegalGeneration }
    // It may have been told another protocol before the group became a classic one.
    if self.state == .preparingRebalance { return nil }
    func isOther(_ said: String?, _ own: String?) -> Bool { said != nil && own != nil && said != own }
    return isOther(request.protocolType, self.protocolType) || isOther(request.protocolName, self.protocolName)
      ? .inconsistentGroupProtocol : nil
  }

  private mutating func noteSync(_ id: String, _ desk: inout GroupDesk<Token>) {
    self.pendingSyncs.remove(id)
    if self.pendingSyncs.isEmpty { desk.cancel(&self.syncTimer) }
  }

  private func syncAnswer(for id: String) -> SyncAnswer {
    SyncAnswer(protocolType: self.protocolType, protocolName: self.protocolName, assignment: self.members[id]?.assignment ?? [])
  }

  /// The leader has decided. Who is not mentioned gets nothing.
  private mutating func assign(_ assignments: [(member: String, assignment: [UInt8])], _ desk: inout GroupDesk<Token>) {
    for id in self.members.keys { self.assign([], to: id) }
    for each in assignments { self.assign(each.assignment, to: each.member) }
    if desk.mutant == .mixesAssignments, let first = assignments.first {
      for id in self.members.keys { self.assign(first.assignment, to: id) }
    }
    guard self.byteCount <= desk.settings.groupByteCountMax else {
      self.endSyncs(.messageTooLarge, &desk)
      return self.rebalance("the assignment is too large to be stored", &desk)
    }
    self.enter(.stable, desk.time)
    desk.write(.classicGroup(self.id, self.stored))
    desk.tell(.stabilized(group: self.id, generation: self.generation, members: self.members.count))
    for id in self.members.keys {
      guard let token = self.members[id]?.sync else { continue }
      self.update(id) { $0.sync = nil }
      desk.answer(token, .sync(self.syncAnswer(for: id)))
      self.extendSession(of: id, &desk)
    }
  }

  /// The generation will have no assignment.
  private mutating func endSyncs(_ error: ErrorCode, _ desk: inout GroupDesk<Token>) {
    for id in self.members.keys {
      self.assign([], to: id)
      guard let token = self.members[id]?.sync else { continue }
      self.update(id) { $0.sync = nil }
      desk.answer(token, .sync(SyncAnswer(error: error)))
      self.extendSession(of: id, &desk)
    }
  }

  /// Who has joined and never asked for its assignment is gone.
  mutating func syncTimerFired(_ desk: inout GroupDesk<Token>) {
    self.syncTimer = nil
    guard self.state == .completingRebalance || self.state == .stable, !self.pendingSyncs.isEmpty else { return }
    // In the order in which they joined.
    for id in self.members.keys.filter({ self.pendingSyncs.contains($0) }) { self.remove(id, &desk) }
    self.rebalance("members did not send SyncGroup in time", &desk)
  }
}
