import AccessControl
import Base
import Model
import OrderedCollections

/// Of a member that speaks the classic protocol in a group whose coordinator assigns: what it would need in a classic group.
public struct ClassicMembership: Hashable, Sendable {
  public var sessionTimeout: Duration
  public var protocols: [GroupProtocol]

  public init(sessionTimeout: Duration, protocols: [GroupProtocol]) {
    (self.sessionTimeout, self.protocols) = (sessionTimeout, protocols)
  }
}

// Members that speak the classic protocol, while a group moves from one to the other (KIP-848). Each of them is told that a rebalance goes
// on until it has joined again, and then gets what the coordinator has assigned to it. None of them leads.
extension ConsumerGroup {
  /// Whether nobody is left who needs a coordinator that assigns.
  var isClassic: Bool { !self.members.isEmpty && self.members.values.allSatisfy { $0.subscription.classic != nil } }

  /// JoinGroup.
  mutating func join<Token>(_ request: JoinGroup, _ desk: inout GroupDesk<Token>) -> JoinAnswer {
    guard request.protocolType == ConsumerSubscription.protocolType, let first = request.protocols.first,
      let subscription = ConsumerSubscription(reading: first.metadata)
    else { return .refusal(.inconsistentGroupProtocol, member: request.id.member) }
    guard request.protocols.reduce(0, { $0 + $1.metadata.count }) <= ConsumerHeartbeat.subscriptionByteCountMax else {
      return .refusal(.messageTooLarge, member: request.id.member)
    }
    // They may have to agree on one again.
    let others = self.members.lazy.filter { $0.key != request.id.member }.compactMap { $0.value.subscription.classic }
    guard request.protocols.contains(where: { own in others.allSatisfy { $0.protocols.contains { $0.name == own.name } } }) else {
      return .refusal(.inconsistentGroupProtocol, member: request.id.member)
    }
    var id = request.id
    if !id.member.isEmpty, let instance = id.instance, let present = self.staticMembers[instance], present != id.member {
      return .refusal(.fencedInstanceId, member: id.member)
    }
    if id.member.isEmpty {
      id.member = "\((id.instance ?? request.clientID).prefix(1_000))-\(KafkaUUID.random(using: &desk.generator))"
      if id.instance == nil, request.takesIDFirst { return .refusal(.memberIdRequired, member: id.member) }
    }
    id.generation = 0
    let owned = Set((subscription.owned ?? []).compactMap { partition in
      desk.topics[partition.topic].map { TopicIDPartition($0.id, partition.partition) }
    })
    let heartbeat = ConsumerHeartbeat(
      id: id, clientID: request.clientID, clientHost: request.clientHost, rebalanceTimeout: request.rebalanceTimeout,
      topics: subscription.topics, owned: owned)
    let classic = ClassicMembership(sessionTimeout: request.sessionTimeout, protocols: request.protocols)
    self.stopJoinTimer(of: id.member, &desk)
    switch self.heartbeat(heartbeat, as: classic, &desk) {
    case .failure(let error): return .refusal(error.code, member: id.member)
    case .success(let answer):
      return JoinAnswer(
        generation: answer.epoch, protocolType: ConsumerSubscription.protocolType, protocolName: first.name, member: answer.member)
    }
  }

  /// SyncGroup.
  mutating func sync<Token>(_ request: SyncGroup, _ desk: inout GroupDesk<Token>) -> SyncAnswer {
    if let error = self.classicObjection(to: request.id) { return SyncAnswer(error: error) }
    self.extendSession(of: request.id.member, &desk)
    let member = self.members[request.id.member]!
    // The group has changed since it joined. Who gives something up has joined for that, and is told what it keeps.
    if member.current.epoch < self.epoch, member.current.state != .unrevokedPartitions {
      self.timeJoining(of: request.id.member, &desk)
      return SyncAnswer(error: .rebalanceInProgress)
    }
    // Only now: who joined while the group was still classic names the protocol that was agreed on there.
    let (type, name) = (ConsumerSubscription.protocolType, member.subscription.classic?.protocols.first?.name)
    if request.protocolType ?? type != type || request.protocolName ?? name != name {
      return SyncAnswer(error: .inconsistentGroupProtocol)
    }
    return SyncAnswer(
      protocolType: type, protocolName: name, assignment: ConsumerAssignment.write(self.names(of: member.current.assigned)))
  }

  /// As the classic protocol has them. A topic that is gone has no name.
  func names(of partitions: Set<TopicIDPartition>) -> [TopicPartition] {
    let names = Dictionary(uniqueKeysWithValues: self.readTopics.map { ($0.value.id, $0.key) })
    return partitions.sorted().compactMap { partition in names[partition.topicID].map { TopicPartition($0, partition.partition) } }
  }

  /// Heartbeat.
  mutating func classicHeartbeat<Token>(_ id: GroupMemberID, _ desk: inout GroupDesk<Token>) -> ErrorCode {
    if let error = self.classicObjection(to: id) { return error }
    self.extendSession(of: id.member, &desk)
    // What has changed is written when it joins.
    if !self.hasNewTopics(desk), !self.mustJoin(self.members[id.member]!) { return .none }
    self.timeJoining(of: id.member, &desk)
    return .rebalanceInProgress
  }

  /// Whether a classic member has to join again, to give something up or to get what is free now.
  private func mustJoin(_ member: ConsumerMember) -> Bool {
    if member.current.epoch < self.epoch || member.current.state == .unrevokedPartitions { return true }
    if member.current.state == .stable { return false }
    return member.target.subtracting(member.current.assigned).contains { self.owners[$0] == nil }
  }

  /// Such a member speaks of generations, and is told of them.
  private func classicObjection(to id: GroupMemberID) -> ErrorCode? {
    if let error = self.objection(to: id) { return error.code }
    let member = self.members[id.member]!
    if member.subscription.classic == nil { return .unknownMemberId }
    return member.current.epoch == id.generation ? nil : .illegalGeneration
  }

  /// LeaveGroup.
  mutating func leave<Token>(
    _ leaving: [LeavingMember], _ desk: inout GroupDesk<Token>
  ) -> [(member: LeavingMember, error: ErrorCode)] {
    leaving.map { each in
      let id = each.member.isEmpty ? each.instance.flatMap { self.staticMembers[$0] } ?? "" : each.member
      if let error = self.objection(to: GroupMemberID(group: self.id, member: id, instance: each.instance)) { return (each, error.code) }
      self.expel(id, &desk)
      return (each, .none)
    }
  }
}

extension GroupMachine {
  /// A consumer that wants its coordinator to assign comes into a group whose members do that by themselves: from now on the coordinator
  /// does, for all of them. False: they are no consumers, their assignor tells them more than partitions, or it is switched off.
  mutating func upgrade(_ group: String) -> Bool {
    guard self.desk.settings.migration.allowsUpgrade, let classic = self.classicGroups[group],
      classic.protocolType == ConsumerSubscription.protocolType, classic.subscribedTopics != nil || classic.protocolName == nil,
      classic.members.values.allSatisfy({ ConsumerAssignment.isPlain($0.assignment) })
    else { return false }
    func ids(_ partitions: [TopicPartition]) -> Set<TopicIDPartition> {
      Set(partitions.compactMap { partition in self.desk.topics[partition.topic].map { TopicIDPartition($0.id, partition.partition) } })
    }
    let assigned = classic.members.mapValues { ids(ConsumerAssignment.read($0.assignment)) }
    let all = Set(assigned.values.joined())
    var members: [(id: String, ConsumerSubscriptionRecord, ConsumerAssignmentRecord)] = []
    for member in classic.members.values {
      guard let first = member.protocols.first, let subscription = ConsumerSubscription(reading: first.metadata) else { return false }
      // While they assign anew it has what it had before, if it is of those that keep it (KIP-429).
      let kept = ids(subscription.owned ?? []).subtracting(all)
      members.append((
        member.id,
        ConsumerSubscriptionRecord(
          instance: member.instance, clientID: member.clientID, clientHost: member.clientHost, topics: subscription.topics.sorted(),
          rebalanceTimeout: member.rebalanceTimeout,
          classic: ClassicMembership(sessionTimeout: member.sessionTimeout, protocols: member.protocols)),
        ConsumerAssignmentRecord(
          epoch: classic.generation, previousEpoch: classic.generation, assigned: assigned[member.id]!.union(kept))
      ))
    }
    // They come again, and find the other group.
    self.classicGroups[group]!.resign(.rebalanceInProgress, &self.desk)
    for id in classic.members.keys { self.classicGroups[group]!.remove(id, &self.desk) }
    self.desk.cancel(&self.classicGroups[group]!.joinTimer)
    self.desk.cancel(&self.classicGroups[group]!.syncTimer)
    self.write(.classicGroup(group, nil))
    // One ahead, so that an assignment is due whatever becomes of the newcomer.
    self.write(.consumerGroup(group, epoch: classic.generation + 1))
    self.write(.consumerTargetEpoch(group, epoch: classic.generation))
    for (id, subscription, current) in members {
      self.write(.consumerMember(group: group, id, subscription))
      self.write(.consumerTarget(group: group, id, current.assigned))
      self.write(.consumerAssignment(group: group, id, current))
    }
    self.consumerGroups[group]!.resume(&self.desk)
    self.desk.tell(.changedProtocol(group: group, to: "consumer", members: members.count))
    return true
  }

  /// The last member has gone that needed the coordinator to assign: the others do that by themselves again, unless they are more than a
  /// classic group takes. Then the coordinator goes on.
  mutating func downgradeIfClassic(_ group: String) {
    guard self.desk.settings.migration.allowsDowngrade, let consumers = self.consumerGroups[group], consumers.isClassic,
      consumers.members.count <= self.desk.settings.membersMax
    else { return }
    var classic = ClassicGroup<Token>(id: group, time: self.desk.time)
    for (id, member) in consumers.members {
      let membership = member.subscription.classic!
      classic.add(
        ClassicMember(
          id: id, instance: member.subscription.instance, clientID: member.subscription.clientID,
          clientHost: member.subscription.clientHost, sessionTimeout: membership.sessionTimeout,
          rebalanceTimeout: member.subscription.rebalanceTimeout, protocols: membership.protocols,
          isNew: false, session: GroupSession(now: self.desk.now)),
        protocolType: ConsumerSubscription.protocolType)
      // It reads on until it joins again.
      classic.assign(ConsumerAssignment.write(consumers.names(of: member.current.assigned.union(member.current.revoking))), to: id)
    }
    for id in consumers.members.keys { self.consumerGroups[group]!.remove(id, &self.desk) }
    self.deleteConsumers(group)
    (classic.generation, classic.state, classic.protocolName) = (consumers.assignmentEpoch, .stable, classic.chooseProtocol())
    // One that nobody leads has to begin a generation, here or at the next coordinator.
    classic.leader = nil
    self.desk.write(.classicGroup(group, classic.stored))
    classic.resume(&self.desk)
    self.classicGroups[group] = classic
    self.desk.tell(.changedProtocol(group: group, to: "classic", members: classic.members.count))
  }
}
