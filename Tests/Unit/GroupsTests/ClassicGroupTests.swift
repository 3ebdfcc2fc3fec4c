import Base
import Groups
import Model
import Testing

@Suite("Classic groups") struct ClassicGroupTests {
  @Test("Members join, the first of them assigns, and each gets its part")
  func generation() throws {
    let story = GroupStory()
    let members = try story.stable(3)
    let described = try #require(story.describe())
    #expect(described.state == "Stable" && described.protocolName == "range" && described.protocolType == "consumer")
    #expect(described.members.map(\.id).sorted() == members.sorted())
    #expect(described.members.allSatisfy { $0.clientHost == "/127.0.0.1" && $0.clientID == "client" })
    #expect(members.allSatisfy { $0.hasPrefix("client-") })
  }

  @Test("The first members of an empty group wait for more, as long as more come")
  func initialDelay() throws {
    let story = GroupStory { $0.initialRebalanceDelay = .seconds(3) }
    let first = try story.enter()
    story.pass(.seconds(2))
    let second = try story.enter()
    story.pass(.milliseconds(1_500))
    #expect(story.join(first.join) == nil, "the second has prolonged the wait")
    story.pass(.seconds(3))
    #expect(story.join(first.join)?.generation == 1 && story.join(second.join)?.generation == 1)
    #expect(story.join(first.join)?.members.count == 2 && story.join(second.join)?.members.isEmpty == true)
  }

  @Test("The initial wait ends with the rebalance timeout, though somebody new comes all the time")
  func initialDelayEnds() throws {
    let story = GroupStory { $0.initialRebalanceDelay = .seconds(3) }
    let first = story.send(story.joining(rebalance: .seconds(7), takesIDFirst: false))
    for _ in 0..<8 {
      story.pass(.seconds(1))
      if story.join(first) == nil { story.send(story.joining(rebalance: .seconds(7), takesIDFirst: false)) }
    }
    #expect(story.join(first)?.generation == 1)
  }

  @Test("Who joins makes the others join again; heartbeats tell them")
  func newcomer() throws {
    let story = GroupStory()
    let members = try story.stable(2)
    let newcomer = try story.enter()
    #expect(story.heartbeat(members[0], 1) == .rebalanceInProgress)
    let joins = members.map { story.send(story.joining($0)) }
    #expect(story.join(newcomer.join)?.generation == 2)
    #expect(joins.allSatisfy { story.join($0)?.generation == 2 })
    #expect(story.heartbeat(members[0], 1) == .illegalGeneration && story.heartbeat(members[0], 2) == ErrorCode.none)
  }

  @Test("Who does not join again in time is out, and the others go on")
  func lateMember() throws {
    let story = GroupStory()
    let members = try story.stable(2)
    let newcomer = try story.enter()
    let again = story.send(story.joining(members[0]))
    for _ in 0..<13 {
      story.pass(.seconds(5))
      _ = story.heartbeat(members[1], 1)
    }
    #expect(story.join(again)?.generation == 2 && story.join(newcomer.join)?.generation == 2)
    #expect(story.heartbeat(members[1], 1) == .unknownMemberId)
    #expect(story.describe()?.members.count == 2)
  }

  @Test("A silent member is out after its session, one that speaks is not")
  func session() throws {
    let story = GroupStory()
    let members = try story.stable(2)
    for _ in 0..<5 {
      story.pass(.seconds(4))
      #expect([ErrorCode.none, .rebalanceInProgress].contains(try #require(story.heartbeat(members[0], 1))))
    }
    #expect(story.events.contains(.memberExpired(group: "g", member: members[1])))
    #expect(story.describe()?.members.map(\.id) == [members[0]])
    #expect(story.heartbeat(members[1], 1) == .unknownMemberId)
  }

  @Test("Leaving begins a new generation; the last to leave empties the group")
  func leave() throws {
    let story = GroupStory()
    let members = try story.stable(2)
    let left = story.send(.leave(group: "g", [LeavingMember(member: members[0]), LeavingMember(member: "nobody")]))
    guard case .leave(.none, let answers)? = story.answers[left] else { return #expect(Bool(false)) }
    #expect(answers.map(\.error) == [.none, .unknownMemberId])
    let join = story.send(story.joining(members[1]))
    #expect(story.join(join)?.generation == 2 && story.join(join)?.leader == members[1])
    story.send(.leave(group: "g", [LeavingMember(member: members[1])]))
    #expect(story.describe()?.state == "Empty")
    guard case .classicGroup("g", let stored?)? = story.records.last?.record else { return #expect(Bool(false)) }
    #expect(stored.members.isEmpty && stored.generation == 3)
  }

  @Test("A newcomer that waits is not thrown out for a moment in which the log could not be written to")
  func newcomerAfterRefusals() throws {
    let story = GroupStory()
    let members = try story.stable(1)
    let join = story.send(story.joining(takesIDFirst: false))
    story.machine.writableAgain(now: story.now)
    for _ in 0..<8 {
      story.pass(.seconds(5))
      _ = story.heartbeat(members[0], 1)
    }
    #expect(story.answers[join] == nil)
    _ = story.send(story.joining(members[0]))
    #expect(story.join(join)?.generation == 2)
  }

  @Test("Who could neither join nor ask for its assignment while the log could not be written to has time for it afterwards")
  func longOutage() throws {
    let story = GroupStory()
    let members = try story.stable(2)
    let newcomer = try story.enter()
    let again = story.send(story.joining(members[0]))
    // Longer than the rebalance timeout, in which nothing was decided.
    func outage() {
      story.now = story.now + .seconds(90)
      story.machine.writableAgain(now: story.now)
      story.pass(.seconds(5))
    }
    outage()
    let late = story.send(story.joining(members[1]))
    for join in [newcomer.join, again, late] { #expect(story.join(join)?.generation == 2) }
    outage()
    let sync = story.syncs(members[1], 2)
    _ = story.syncs(members[0], 2, [(members[1], [7])])
    #expect(story.sync(sync)?.assignment == [7])
  }

  @Test("From version 5 on, who asks for its assignment has to name the protocol and its type")
  func unnamedProtocol() throws {
    let story = GroupStory()
    let member = try story.stable(1)[0]
    func sync(_ type: String?, _ name: String?, namesProtocol: Bool = true) -> ErrorCode? {
      let token = story.send(
        .sync(
          SyncGroup(
            id: GroupMemberID(group: "g", member: member, generation: 1), protocolType: type, protocolName: name, assignments: [],
            namesProtocol: namesProtocol)))
      return story.sync(token)?.error
    }
    #expect(sync(nil, "range") == .inconsistentGroupProtocol && sync("consumer", nil) == .inconsistentGroupProtocol)
    #expect(sync("consumer", "range") == ErrorCode.none && sync(nil, nil, namesProtocol: false) == ErrorCode.none)
  }

  @Test("A static member that starts again takes its place without a rebalance, and the earlier process is fenced")
  func staticMember() throws {
    let story = GroupStory()
    let first = story.send(story.joining(instance: "i1", takesIDFirst: true))
    let second = story.send(story.joining(instance: "i2"))
    story.pass(.milliseconds(1))
    let (one, two) = (try #require(story.join(first)), try #require(story.join(second)))
    #expect(one.generation == 1 && two.generation == 1 && one.members.map(\.instance) == ["i1", "i2"])
    _ = story.syncs(one.member, 1, [(one.member, [1]), (two.member, [2])])
    let again = story.send(story.joining(instance: "i1"))
    let returned = try #require(story.join(again))
    #expect(returned.error == .none && returned.generation == 1 && returned.skipsAssignment && returned.member != one.member)
    let sync = story.syncs(returned.member, 1)
    #expect(story.sync(sync)?.assignment == [1])
    #expect(story.heartbeat(one.member, 1, instance: "i1") == .fencedInstanceId)
    #expect(story.heartbeat(two.member, 1, instance: "i2") == ErrorCode.none)
    #expect(story.heartbeat(two.member, 1, instance: "i3") == .unknownMemberId)
  }

  /// Found by reading: it was fenced there, which ends its client.
  @Test("A static member that started again during a rebalance has its place with the next coordinator, too")
  func staticMemberInARebalance() throws {
    let story = GroupStory()
    let first = story.send(story.joining(instance: "i1")), second = story.send(story.joining(instance: "i2"))
    story.pass(.milliseconds(1))
    let (one, two) = (try #require(story.join(first)), try #require(story.join(second)))
    _ = story.syncs(one.member, 1, [(one.member, [1]), (two.member, [2])])
    let third = try story.enter()
    let again = story.send(story.joining(instance: "i1"))
    _ = story.send(story.joining(two.member, instance: "i2"))
    let returned = try #require(story.join(again))
    #expect(returned.generation == 2 && story.join(third.join)?.generation == 2)
    story.failOver()
    #expect(story.heartbeat(returned.member, 2, instance: "i1") == .rebalanceInProgress)
    let next = story.send(story.joining(returned.member, instance: "i1"))
    #expect(story.join(next)?.error != .fencedInstanceId)
  }

  @Test("A protocol that all know is chosen, by most votes; who knows none of them stays out")
  func protocols() throws {
    let story = GroupStory()
    let first = try story.enter(protocols: ["sticky", "range"])
    let second = try story.enter(protocols: ["range", "sticky", "own"])
    let third = try story.enter(protocols: ["range", "sticky"])
    story.pass(.milliseconds(1))
    #expect([first, second, third].allSatisfy { story.join($0.join)?.protocolName == "range" })
    let stranger = story.send(story.joining(protocols: ["own"]))
    #expect(story.join(stranger)?.error == .inconsistentGroupProtocol)
    let worker = story.send(story.joining(type: "connect"))
    #expect(story.join(worker)?.error == .inconsistentGroupProtocol)
  }

  @Test("Who has joined and never asks for its assignment is out after the rebalance timeout")
  func missingSync() throws {
    let story = GroupStory()
    let first = try story.enter()
    let second = try story.enter()
    story.pass(.milliseconds(1))
    let sync = story.syncs(first.id, 1, [(first.id, [1])])
    #expect(story.sync(sync)?.assignment == [1])
    for _ in 0..<16 {
      story.pass(.seconds(4))
      _ = story.heartbeat(first.id, 1)
      _ = story.heartbeat(second.id, 1)
    }
    #expect(story.describe()?.members.map(\.id) == [first.id])
  }

  @Test("Another coordinator goes on with the generation, and whoever waited is told to look for it")
  func failover() throws {
    let story = GroupStory()
    let members = try story.stable(2)
    let newcomer = try story.enter()
    story.failOver()
    #expect(story.join(newcomer.join)?.error == .notCoordinator)
    #expect(story.heartbeat(members[0], 1) == ErrorCode.none)
    let sync = story.syncs(members[1], 1)
    #expect(story.sync(sync)?.assignment == [1])
    story.pass(.seconds(30))
    #expect(story.describe()?.state == "Empty", "sessions go on there")
  }

  @Test("A member that notices a frozen coordinator only after its session timeout keeps its place", arguments: [false, true])
  func silentFailover(hadRefusals: Bool) throws {
    let story = GroupStory()
    let members = try story.stable(2)
    story.failOver()
    if hadRefusals { story.machine.writableAgain(now: story.now) }
    story.pass(.seconds(19))
    #expect(story.heartbeat(members[0], 1) == ErrorCode.none)
    story.pass(.seconds(2))
    #expect(story.describe()?.members.map(\.id) == [members[0]], "the grace ends")
    story.pass(.seconds(9))
    #expect(story.describe()?.state == "Empty", "later sessions have the usual length")
  }

  @Test("Bad requests are refused with Kafka's errors, and leave no group behind")
  func refusals() throws {
    let story = GroupStory { $0.membersMax = 1 }
    func error(_ request: GroupRequest) -> ErrorCode? { let token = story.send(request); return story.join(token)?.error }
    #expect(error(story.joining(group: "")) == .invalidGroupId)
    #expect(error(story.joining(session: .seconds(5))) == .invalidSessionTimeout)
    #expect(error(story.joining(session: .seconds(3_600))) == .invalidSessionTimeout)
    #expect(error(story.joining("nobody")) == .unknownMemberId)
    #expect(error(story.joining(protocols: [])) == .inconsistentGroupProtocol)
    #expect(error(story.joining(group: "repeats", protocols: ["range", "range"])) == .memberIdRequired)
    #expect(error(story.joining(protocols: (0...100).map { "\($0)" })) == .inconsistentGroupProtocol)
    #expect(story.describe()?.error == .groupIdNotFound && story.describe()?.state == "Dead")
    let members = try story.stable(1)
    #expect(error(story.joining()) == .groupMaxSizeReached)
    #expect(story.heartbeat(members[0], 7) == .illegalGeneration && story.heartbeat("nobody", 1) == .unknownMemberId)
    let sync = story.syncs("nobody", 1)
    #expect(story.sync(sync)?.error == .unknownMemberId)
    let early = story.syncs(members[0], 2)
    #expect(story.sync(early)?.error == .illegalGeneration)
    #expect(story.records.count == 1)
  }

  @Test("An id that was given out and never used is forgotten, and its group with it")
  func unusedID() throws {
    let story = GroupStory()
    let token = story.send(story.joining())
    #expect(story.join(token)?.error == .memberIdRequired)
    #expect(story.describe()?.state == "Empty")
    story.pass(.seconds(11))
    #expect(story.describe()?.state == "Dead")
  }

  @Test("A lost response with a member ID delays a rebalance only briefly, and the ID stays valid")
  func lostMemberID() throws {
    let story = GroupStory()
    let old = try story.stable(1)[0]
    let asked = story.send(story.joining())
    let late = try #require(story.join(asked)).member
    let new = try story.enter()
    story.send(story.joining(old))
    story.pass(.milliseconds(400))
    #expect(story.join(new.join) == nil)
    story.pass(.milliseconds(200))
    #expect(story.join(new.join)?.generation == 2)
    story.pass(.seconds(8))
    let joined = story.send(story.joining(late))
    for member in [old, new.id] { story.send(story.joining(member)) }
    #expect(story.join(joined)?.generation == 3)
  }

  @Test("A static member that was out and is back is not fenced by the next coordinator")
  func staticMemberThatWasOut() throws {
    let story = GroupStory()
    let (first, second) = (story.send(story.joining(instance: "i1")), story.send(story.joining(instance: "i2")))
    story.pass(.milliseconds(1))
    let (one, two) = (try #require(story.join(first)), try #require(story.join(second)))
    _ = story.syncs(one.member, 1, [(one.member, [1]), (two.member, [2])])
    story.send(.leave(group: "g", [LeavingMember(member: "", instance: "i1")]))
    let again = story.send(story.joining(instance: "i1"))
    story.send(story.joining(two.member, instance: "i2"))
    let returned = try #require(story.join(again))
    story.failOver()
    #expect(story.heartbeat(returned.member, 2, instance: "i1") == .rebalanceInProgress)
  }
}
