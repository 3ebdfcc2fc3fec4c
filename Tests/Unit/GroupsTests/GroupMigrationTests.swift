import Base
@testable import Groups
import Model
import Testing

/// Consumers of both protocols in one group, each as its clients do it: the classic ones give everything up before they join.
private final class MixedGroup {
  let story: GroupStory
  let topics = SomeTopics(counts: [("t", 6)], edition: 1)
  /// In the order in which they came.
  var classic: [Member] = []
  var consumers: [Member] = []

  struct Member {
    var id: String
    var epoch: Int32 = 0
    var owned: Set<TopicPartition> = []
    /// JoinGroup and SyncGroup that wait.
    var join: Int?
    var sync: Int?
    /// Whom it has to assign to.
    var followers: [String] = []
  }

  init(_ migration: GroupMigration = .bidirectional, membersMax: Int = .max) {
    self.story = GroupStory { ($0.migration, $0.membersMax) = (migration, membersMax) }
    self.story.machine.topicsChanged(self.topics)
  }

  func failOver() { self.story.failOver(self.topics) }

  // MARK: Classic consumers

  func addClassic() throws {
    let entered = try self.story.enter()
    self.classic.append(Member(id: entered.id, join: entered.join))
  }

  private func beatClassic(_ index: Int) {
    var member = self.classic[index]
    defer { self.classic[index] = member }
    if let join = member.join {
      guard let answer = self.story.join(join) else { return }
      member.join = nil
      guard answer.error == .none else { return self.joinAgain(&member) }
      member.epoch = answer.generation
      member.followers = answer.members.map(\.id)
      let assignments = member.followers.enumerated().map { place, id in
        let share = (0..<6).filter { $0 % member.followers.count == place }.map { TopicPartition("t", PartitionID(Int32($0))) }
        return (id, ConsumerAssignment.write(share))
      }
      member.sync = self.story.syncs(member.id, member.epoch, assignments)
    } else if let sync = member.sync {
      guard let answer = self.story.sync(sync) else { return }
      member.sync = nil
      guard answer.error == .none else { return self.joinAgain(&member) }
      member.owned = Set(ConsumerAssignment.read(answer.assignment))
    } else if self.story.heartbeat(member.id, member.epoch) != ErrorCode.none {
      self.joinAgain(&member)
    }
  }

  private func joinAgain(_ member: inout Member) {
    member.owned = []
    member.join = self.story.send(self.story.joining(member.id))
  }

  // MARK: Consumers whose coordinator assigns

  private func heartbeat(_ member: Member) -> Result<ConsumerHeartbeatAnswer, ApiError>? {
    let owned = Set(member.owned.map { TopicIDPartition(SomeTopics.id(0), $0.partition) })
    let token = self.story.send(
      .consumerHeartbeat(
        ConsumerHeartbeat(
          id: GroupMemberID(group: "g", member: member.id, generation: member.epoch), clientID: "c", clientHost: "/h",
          rebalanceTimeout: .seconds(60), topics: ["t"], owned: owned)))
    if case .consumerHeartbeat(let result)? = self.story.answers[token] { return result }
    return nil
  }

  private func follow(_ answer: ConsumerHeartbeatAnswer, _ member: inout Member) {
    member.epoch = answer.epoch
    if let assigned = answer.assigned { member.owned = Set(assigned.map { TopicPartition("t", $0.partition) }) }
  }

  func addConsumer(_ id: String) throws {
    var member = Member(id: id)
    self.follow(try #require(try self.heartbeat(member)?.get()), &member)
    self.consumers.append(member)
    self.expectOneOwnerEach()
  }

  func removeConsumer() throws {
    var member = self.consumers.removeLast()
    member.epoch = -1
    _ = try #require(self.heartbeat(member)).get()
  }

  // MARK: All

  func beat(_ rounds: Int = 20) throws {
    for _ in 0..<rounds {
      self.story.pass(.milliseconds(100))
      for index in self.classic.indices { self.beatClassic(index) }
      for index in self.consumers.indices {
        self.follow(try #require(try self.heartbeat(self.consumers[index])?.get()), &self.consumers[index])
      }
      self.expectOneOwnerEach()
    }
  }

  private func expectOneOwnerEach() {
    let all = (self.classic + self.consumers).flatMap(\.owned)
    #expect(all.count == Set(all).count, "a partition has two members")
  }

  var counts: [Int] { (self.classic + self.consumers).map(\.owned.count) }

  var type: String? {
    if case .list(_, let groups)? = self.story.answers[self.story.send(.list)] { return groups.first?.type }
    return nil
  }
}

@Suite("Groups that change their protocol while consumers are in them") struct GroupMigrationTests {
  enum FailOver: CaseIterable { case never, afterTheFirstHasCome, afterTheLastHasLeft }

  @Test("One consumer after the other goes over, and back; all partitions are read throughout", arguments: FailOver.allCases)
  func bothWays(_ failOver: FailOver) throws {
    let group = MixedGroup()
    for _ in 0..<2 { try group.addClassic() }
    try group.beat()
    #expect(group.counts == [3, 3] && group.type == "classic")

    try group.addConsumer("new")
    #expect(group.type == "consumer")
    if failOver == .afterTheFirstHasCome { group.failOver() }
    try group.beat()
    #expect(group.counts == [2, 2, 2])

    try group.removeConsumer()
    #expect(group.type == "classic")
    if failOver == .afterTheLastHasLeft { group.failOver() }
    try group.beat()
    #expect(group.counts == [3, 3])
    #expect(group.story.events.contains(.changedProtocol(group: "g", to: "consumer", members: 2)))
    #expect(group.story.events.contains(.changedProtocol(group: "g", to: "classic", members: 2)))
  }

  @Test("A classic consumer may come into a group that has gone over")
  func classicNewcomer() throws {
    let group = MixedGroup()
    try group.addConsumer("a")
    try group.addClassic()
    try group.beat()
    #expect(group.counts == [3, 3])
    // Its session is its own, and shorter.
    let silent = group.classic.removeLast()
    for _ in 0..<11 {
      group.story.pass(.seconds(1))
      try group.beat(1)
    }
    #expect(group.counts == [6])
    #expect(group.story.heartbeat(silent.id, silent.epoch) == .unknownMemberId)
  }

  @Test("A classic member that is told to join again and never does loses its place, whatever it sends")
  func neverJoins() throws {
    let group = MixedGroup()
    try group.addConsumer("a")
    try group.addClassic()
    try group.beat()
    let stubborn = group.classic.removeLast()
    try group.addConsumer("b")
    for _ in 0..<59 {
      group.story.pass(.milliseconds(900))
      try group.beat(1)
      #expect(group.story.heartbeat(stubborn.id, stubborn.epoch) == .rebalanceInProgress)
    }
    group.story.pass(.seconds(3))
    #expect(group.story.heartbeat(stubborn.id, stubborn.epoch) == .unknownMemberId)
    try group.beat()
    #expect(group.counts == [3, 3])
  }

  @Test("A consumer that starts again at once gets nothing that others still read", arguments: [false, true])
  func restart(failsOver: Bool) throws {
    let group = MixedGroup()
    for _ in 0..<2 { try group.addClassic() }
    try group.beat()
    try group.addConsumer("a")
    try group.beat()
    try group.removeConsumer()
    if failsOver { group.failOver() }
    try group.addConsumer("b")
    try group.beat()
    #expect(group.counts == [2, 2, 2])
  }

  @Test("A static member goes over with its instance's place; the process before it has none any more")
  func staticMember() throws {
    let group = MixedGroup()
    let story = group.story
    try group.addConsumer("a")
    let old = try #require(story.join(story.send(story.joining(instance: "i")))).member
    let new = try #require(story.join(story.send(story.joining(instance: "i")))).member
    #expect(old != new)
    #expect(story.join(story.send(story.joining(old, instance: "i")))?.error == .fencedInstanceId)
    let token = story.send(
      .consumerHeartbeat(
        ConsumerHeartbeat(
          id: GroupMemberID(group: "g", member: "b", instance: "i", generation: 0), clientID: "c", clientHost: "/h",
          rebalanceTimeout: .seconds(60), topics: ["t"], owned: [])))
    guard case .consumerHeartbeat(.success(let answer))? = story.answers[token] else { return #expect(Bool(false), "refused") }
    #expect(answer.member == "b")
  }

  @Test("Classic members have to have a way to assign in common, for the time after")
  func commonProtocol() throws {
    let group = MixedGroup()
    try group.addConsumer("a")
    try group.addClassic()
    let story = group.story
    let other = story.send(story.joining(protocols: ["sticky"], takesIDFirst: false))
    #expect(story.join(other)?.error == .inconsistentGroupProtocol)
    let large = story.send(story.joining(topics: Array(repeating: String(repeating: "t", count: 200), count: 6_000), takesIDFirst: false))
    #expect(story.join(large)?.error == .messageTooLarge)
  }

  @Test("Offsets are committed under a classic member's generation")
  func commits() throws {
    let group = MixedGroup()
    try group.addConsumer("a")
    try group.addClassic()
    try group.beat()
    let member = group.classic[0]
    #expect(group.story.commit(3, member: member.id, generation: member.epoch) == ErrorCode.none)
    #expect(group.story.commit(3, member: member.id, generation: member.epoch + 1) == .illegalGeneration)
    #expect(group.story.commit(4, member: member.id, generation: member.epoch, knowsMissingGroups: false) == ErrorCode.none)
  }

  @Test("A classic member that names another protocol, or joined before the group changed, gets no assignment")
  func refusedSyncs() throws {
    let group = MixedGroup()
    try group.addConsumer("a")
    try group.addClassic()
    try group.beat()
    let (story, member) = (group.story, group.classic[0])
    func sync(_ type: String? = "consumer", _ name: String? = "range") -> ErrorCode? {
      let token = story.send(
        .sync(
          SyncGroup(
            id: GroupMemberID(group: "g", member: member.id, generation: member.epoch), protocolType: type, protocolName: name,
            assignments: [], namesProtocol: false)))
      return story.sync(token)?.error
    }
    #expect(sync() == ErrorCode.none && sync(nil, nil) == ErrorCode.none)
    #expect(sync("connect") == .inconsistentGroupProtocol && sync("consumer", "sticky") == .inconsistentGroupProtocol)
    try group.addConsumer("b")
    #expect(sync() == .rebalanceInProgress)
    try group.beat()
    #expect(group.counts == [2, 2, 2])
  }

  @Test("With more classic members than a classic group takes, the coordinator goes on to assign until enough have left")
  func tooLargeForDowngrade() throws {
    let group = MixedGroup(membersMax: 2)
    try group.addConsumer("a")
    for _ in 0..<3 { try group.addClassic() }
    try group.beat()
    try group.removeConsumer()
    try group.beat()
    #expect(group.counts == [2, 2, 2] && group.type == "consumer")
    let leaving = group.classic.removeLast()
    group.story.send(.leave(group: "g", [LeavingMember(member: leaving.id)]))
    #expect(group.type == "classic")
    try group.beat()
    #expect(group.counts == [3, 3])
  }

  @Test("Where it is switched off, a group stays what it is", arguments: [GroupMigration.disabled, .downgrade])
  func noUpgrade(_ migration: GroupMigration) throws {
    let group = MixedGroup(migration)
    try group.addClassic()
    try group.beat()
    #expect(throws: ApiError.self) { try group.addConsumer("new") }
    try group.beat()
    #expect(group.counts == [6] && group.type == "classic")
  }

  @Test("Without the way back, the coordinator goes on to assign", arguments: [GroupMigration.upgrade])
  func noDowngrade(_ migration: GroupMigration) throws {
    let group = MixedGroup(migration)
    for _ in 0..<2 { try group.addClassic() }
    try group.beat()
    try group.addConsumer("new")
    try group.beat()
    try group.removeConsumer()
    try group.beat()
    #expect(group.counts == [3, 3] && group.type == "consumer")
  }

  @Test("Members keep what they read when the group becomes classic before a new coordinator has assigned")
  func downgradeAfterFailover() throws {
    let group = MixedGroup()
    for id in ["a", "b"] { try group.addConsumer(id) }
    try group.addClassic()
    try group.beat()
    try group.removeConsumer()
    group.failOver()
    try group.removeConsumer()
    try group.addConsumer("c")
    try group.beat()
    #expect(group.counts == [3, 3])
  }

  @Test("A member is asked to join again if the group became classic, with another protocol, before its SyncGroup")
  func syncAcrossDowngrade() throws {
    let group = MixedGroup()
    let story = group.story
    try group.addConsumer("a")
    _ = try story.enter(protocols: ["sticky"])
    let entered = try story.enter(protocols: ["range", "sticky"])
    let joined = try #require(story.join(entered.join))
    try group.removeConsumer()
    let sync = story.syncs(entered.id, joined.generation)
    #expect(story.sync(sync)?.error == .rebalanceInProgress)
  }
}
