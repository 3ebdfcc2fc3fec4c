import AccessControl
import Base
import Model

/// The members of one share group (KIP-932) and their assignments. Nothing has to be revoked: a member moves to its target with its next
/// heartbeat.
struct ShareGroup: Sendable {
  private struct Member: Sendable {
    var subscription: ShareSubscription = ShareSubscription()
    var target: Set<TopicIDPartition>?
    var current: ShareAssignment = ShareAssignment()
    var session: GroupSession = GroupSession(now: .origin)
  }

  let id: String
  private(set) var epoch: Int32 = 0
  private(set) var partitions: SharePartitionSet = SharePartitionSet()
  /// The subscribed partitions that have no state yet, by topic name, as of the last heartbeat.
  private(set) var uninitialized: [(name: String, partitions: [TopicIDPartition])] = []
  private var assignmentEpoch: Int32 = 0
  private var members: [ExactName: Member] = [:]
  /// The edition of the topics that the targets were computed for. Nil after any other change that affects them.
  private var assignedEdition: Int64?

  init(id: String) { self.id = id }

  var isEmpty: Bool { self.members.isEmpty }
  var state: String { self.isEmpty ? "Empty" : "Stable" }
  private var sortedMembers: [(key: ExactName, value: Member)] { self.members.sorted { $0.key < $1.key } }

  func reads(_ topic: String) -> Bool { self.members.values.contains { $0.subscription.topics.contains(topic) } }

  var described: DescribedShareGroup {
    DescribedShareGroup(
      state: self.state, epoch: self.epoch, assignmentEpoch: self.assignmentEpoch,
      members: self.sortedMembers.map { ($0.key.text, $0.value.subscription, $0.value.current) }, partitions: self.partitions.initialized)
  }

  /// After compaction, a member's records can come in any order.
  mutating func replay(_ record: ShareGroupRecord) {
    switch record {
    case .epoch(let epoch): (self.epoch, self.assignedEdition) = (epoch ?? 0, nil)
    case .assignmentEpoch(let epoch): self.assignmentEpoch = epoch ?? 0
    case .partitions(let partitions): (self.partitions, self.assignedEdition) = (partitions ?? SharePartitionSet(), nil)
    case .subscription(let member, let subscription?): self.members[ExactName(member), default: Member()].subscription = subscription
    case .target(let member, let target?): self.members[ExactName(member), default: Member()].target = target
    case .assignment(let member, let current?): self.members[ExactName(member), default: Member()].current = current
    case .subscription(let member, nil): self.members[member] = nil
    case .target(let member, nil): self.members[member]?.target = nil
    case .assignment(let member, nil): self.members[member]?.current = ShareAssignment()
    }
  }

  mutating func write<Token>(_ record: ShareGroupRecord, _ desk: inout GroupDesk<Token>) {
    desk.write(.share(group: self.id, record))
    self.replay(record)
  }

  /// Writes the group's tombstones, in the order that Kafka requires.
  mutating func delete<Token>(_ desk: inout GroupDesk<Token>) {
    for (member, _) in self.sortedMembers { self.remove(member.text, &desk) }
    for record in [ShareGroupRecord.assignmentEpoch(nil), .partitions(nil), .epoch(nil)] { self.write(record, &desk) }
  }

  // MARK: - Members

  mutating func heartbeat<Token>(_ request: ShareHeartbeat, _ desk: inout GroupDesk<Token>) throws(ApiError) -> ConsumerHeartbeatAnswer {
    let known: Member? = self.members[request.member]
    try self.admit(request, known, membersMax: desk.settings.shareMembersMax)
    if request.epoch == -1 {
      self.remove(request.member, &desk)
      self.write(.epoch(self.epoch + 1), &desk)
      return ConsumerHeartbeatAnswer(member: request.member, epoch: -1)
    }
    let subscription: ShareSubscription = ShareSubscription(
      rack: request.rack ?? known?.subscription.rack, clientID: request.clientID, clientHost: request.clientHost,
      topics: request.topics.map { Set($0).sorted() } ?? known?.subscription.topics ?? [])
    if subscription != known?.subscription { self.write(.subscription(member: request.member, subscription), &desk) }
    if subscription.topics != known?.subscription.topics { self.write(.epoch(self.epoch + 1), &desk) }
    if subscription.rack != known?.subscription.rack { self.assignedEdition = nil }
    if self.assignedEdition != desk.topics.edition { self.assign(&desk) }
    self.extendSession(of: request.member, &desk)

    let before: ShareAssignment = known?.current ?? ShareAssignment()
    // The member gets the lost response again, and so is never more than one epoch behind.
    let missedResponse: Bool = request.epoch != 0 && request.epoch != before.epoch
    var current: ShareAssignment = before
    if before.epoch != self.assignmentEpoch, !missedResponse {
      current = ShareAssignment(
        epoch: self.assignmentEpoch, previousEpoch: before.epoch, partitions: self.members[request.member]?.target ?? [])
      self.write(.assignment(member: request.member, current), &desk)
    }
    let sendsAssignment: Bool = request.topics != nil || missedResponse || current.partitions != before.partitions
    return ConsumerHeartbeatAnswer(member: request.member, epoch: current.epoch, assigned: sendsAssignment ? current.partitions : nil)
  }

  private func admit(_ request: ShareHeartbeat, _ known: Member?, membersMax: Int) throws(ApiError) {
    guard let known else {
      if request.epoch != 0 { throw ApiError(.unknownMemberId, "Member \(request.member) is not a member of group \(self.id).") }
      if self.members.count < membersMax { return }
      throw ApiError(.groupMaxSizeReached, "The share group already has \(self.members.count) members (group.share.max.size).")
    }
    if request.epoch <= 0 || request.epoch == known.current.epoch || request.epoch == known.current.previousEpoch { return }
    throw ApiError(.fencedMemberEpoch, "The member's epoch is \(known.current.epoch), not \(request.epoch). It must join again.")
  }

  private mutating func remove<Token>(_ member: String, _ desk: inout GroupDesk<Token>) {
    self.members[member]?.session.stop(&desk)
    self.write(.assignment(member: member, nil), &desk)
    self.write(.target(member: member, nil), &desk)
    self.write(.subscription(member: member, nil), &desk)
  }

  private mutating func extendSession<Token>(of member: String, _ desk: inout GroupDesk<Token>) {
    let timeout: Duration = desk.topics.sessionTimeout(ofShareGroup: self.id) ?? desk.settings.shareSession
    self.members[member]?.session.extend(.session(group: self.id, member: member), by: timeout, &desk)
  }

  /// Gives every member a whole session from now.
  mutating func extendSessions<Token>(_ desk: inout GroupDesk<Token>) {
    for (member, _) in self.sortedMembers { self.extendSession(of: member.text, &desk) }
  }

  mutating func sessionTimerFired<Token>(_ member: String, _ desk: inout GroupDesk<Token>) {
    guard self.members[member]?.session.isOver(.session(group: self.id, member: member), &desk) == true else { return }
    desk.tell(.memberExpired(group: self.id, member: member))
    self.remove(member, &desk)
    self.write(.epoch(self.epoch + 1), &desk)
  }

  // MARK: - Assignment

  private mutating func assign<Token>(_ desk: inout GroupDesk<Token>) {
    let ordered: [(key: ExactName, value: Member)] = self.sortedMembers
    var subscribers: [String: [Int]] = [:]
    for (index, member) in ordered.enumerated() {
      for topic in member.value.subscription.topics { subscribers[topic, default: []].append(index) }
    }
    var assignable: [(partitions: [TopicIDPartition], subscribers: [Int])] = []
    self.uninitialized = []
    for (name, indices) in subscribers.sorted(by: { $0.key < $1.key }) {
      let all: [TopicIDPartition] = desk.topics[name]?.partitions ?? []
      let missing: [TopicIDPartition] = all.filter { !self.partitions.initialized.contains($0) }
      if !missing.isEmpty { self.uninitialized.append((name, missing)) }
      assignable.append((all.filter { self.partitions.initialized.contains($0) }, indices))
    }
    // Only a leader serves a share group.
    let locality: RackLocality? = RackLocality(
      members: ordered.map { $0.value.subscription.rack }, topics: assignable.compactMap { $0.partitions.first?.topicID },
      racks: { desk.topics.racks(of: $0, leadersOnly: true) })
    let targets: [Set<TopicIDPartition>] = ShareAssignor.assign(assignable, current: ordered.map { $0.value.target ?? [] }, near: locality)
    for (member, target) in zip(ordered, targets) where member.value.target != target {
      if self.epoch == self.assignmentEpoch { self.write(.epoch(self.epoch + 1), &desk) }
      self.write(.target(member: member.key.text, target), &desk)
    }
    if self.epoch != self.assignmentEpoch { self.write(.assignmentEpoch(self.epoch), &desk) }
    self.assignedEdition = desk.topics.edition
  }
}

extension GroupTopic {
  var partitions: [TopicIDPartition] { (0..<self.partitionCount).map { TopicIDPartition(self.id, PartitionID($0)) } }
}
