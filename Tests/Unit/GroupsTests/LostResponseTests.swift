import AccessControl
import Base
import Model
import Testing

@testable import Groups

/// A consumer group whose members receive only the responses that a test hands them.
private final class LossyGroup {
  let story: GroupStory = GroupStory()
  let topics: SomeTopics = SomeTopics(counts: [("t", 6), ("u", 2)], edition: 1)
  var epochs: [String: Int32] = [:]
  var owned: [String: Set<TopicIDPartition>] = [:]

  init() { self.story.machine.topicsChanged(self.topics) }

  func send(
    _ id: String, epoch: Int32, owned: Set<TopicIDPartition>?, topics: [String]? = nil, instance: String? = nil
  ) throws -> ConsumerHeartbeatAnswer {
    let heartbeat = ConsumerHeartbeat(
      id: GroupMemberID(group: "g", member: id, instance: instance, generation: epoch), clientID: "c", clientHost: "/h",
      rebalanceTimeout: epoch == 0 ? .seconds(60) : nil, topics: topics, owned: owned)
    guard case .consumerHeartbeat(let result)? = self.story.answers[self.story.send(.consumerHeartbeat(heartbeat))] else {
      throw ApiError(.unknownServerError)
    }
    return try result.get()
  }

  func receive(_ response: ConsumerHeartbeatAnswer) {
    self.epochs[response.member] = response.epoch
    if let assigned = response.assigned { self.owned[response.member] = assigned }
    let all: [TopicIDPartition] = self.owned.values.flatMap { $0 }
    #expect(all.count == Set(all).count, "a partition has two owners")
  }

  func join(_ id: String, topics: [String] = ["t"]) throws { self.receive(try self.send(id, epoch: 0, owned: [], topics: topics)) }

  /// A heartbeat whose response the member does not receive.
  @discardableResult
  func lose(_ id: String, lists: Bool = true) throws -> ConsumerHeartbeatAnswer {
    try self.send(id, epoch: self.epochs[id]!, owned: lists ? self.owned[id] : nil)
  }

  func beat(_ id: String, lists: Bool = true) throws { self.receive(try self.lose(id, lists: lists)) }

  func leave(_ id: String) throws {
    _ = try self.send(id, epoch: -1, owned: nil)
    (self.epochs[id], self.owned[id]) = (nil, nil)
  }

  /// Returns how many partitions each member owns in the end.
  @discardableResult
  func settle() throws -> [Int] {
    for _ in 0..<5 { for id in self.epochs.keys.sorted() { try self.beat(id) } }
    return self.owned.sorted { $0.key < $1.key }.map(\.value.count)
  }

  func commit(_ id: String, _ partition: TopicIDPartition, epoch: Int32) -> ErrorCode? {
    self.story.commit(1, to: partition.partition.rawValue, member: id, generation: epoch)
  }

  func fetch(_ id: String, epoch: Int32) -> ErrorCode? {
    let request = FetchOffsets(id: GroupMemberID(group: "g", member: id, generation: epoch), topics: nil, requiresStable: false)
    if case .fetch(let error, _)? = self.story.answers[self.story.send(.fetch(request))] { return error }
    return nil
  }

  func error(of heartbeat: () throws -> ConsumerHeartbeatAnswer) -> ErrorCode? {
    do { _ = try heartbeat() } catch { return (error as? ApiError)?.code }
    return nil
  }
}

@Suite("KIP-848 members whose heartbeat responses are lost") struct LostResponseTests {
  @Test("A late commit of a member that keeps its epoch cannot overwrite that of the partition's next owner")
  func lateCommit() throws {
    let group = LossyGroup()
    try group.join("a")
    let epoch = try #require(group.epochs["a"])
    try group.join("b")
    try group.beat("a")
    try group.join("c")
    let kept = try #require(group.owned["a"])
    try group.beat("a")
    try group.beat("b")
    let released = try #require(group.owned["b"]?.first)
    #expect(group.epochs["a"] == epoch && !kept.contains(released))
    #expect(group.commit("a", released, epoch: epoch) == .staleMemberEpoch)
    // It may still commit what it is revoking.
    for partition in kept { #expect(group.commit("a", partition, epoch: epoch) == ErrorCode.none) }
  }

  @Test("A member that revokes twice in a row keeps its epoch, and is not fenced for a lost response", arguments: [false, true])
  func twoRevocations(failsOver: Bool) throws {
    let group = LossyGroup()
    try group.join("a")
    try group.join("b")
    try group.beat("a")
    try group.join("c")
    let lost = try group.lose("a")
    #expect(lost.epoch == 1 && lost.assigned?.count == 2)
    if failsOver { group.story.failOver(group.topics) }
    #expect(try group.lose("a") == lost)
    #expect(try group.settle() == [2, 2, 2])
  }

  @Test("A member stays one epoch behind while responses are lost and the group changes", arguments: [false, true], [false, true])
  func severalEpochs(lists: Bool, failsOver: Bool) throws {
    let group = LossyGroup()
    for id in ["a", "b", "c"] { try group.join(id) }
    try group.settle()
    try group.leave("c")
    let lost = try group.lose("a", lists: lists)
    #expect(lost.epoch > group.epochs["a"]! && lost.assigned?.count == 3)
    if failsOver { group.story.failOver(group.topics) }
    try group.leave("b")
    #expect(try group.lose("a", lists: lists) == lost)
    for id in ["d", "e", "f", "g", "h"] { try group.join(id) }
    #expect(try group.lose("a", lists: lists) == lost)
    #expect(try group.settle() == [1, 1, 1, 1, 1, 1])
  }

  @Test("A revocation is sent until it is acknowledged, also to a member that lists no partitions", arguments: [false, true])
  func lostRevocation(failsOver: Bool) throws {
    let group = LossyGroup()
    try group.join("a")
    try group.settle()
    try group.join("b")
    try group.lose("a", lists: false)
    if failsOver { group.story.failOver(group.topics) }
    try group.beat("a", lists: false)
    #expect(group.owned["a"]?.count == 3)
    try group.beat("a")
    #expect(try group.lose("a", lists: false).assigned == nil)
  }

  @Test("An assignment that may be lost is repeated before it is revoked, but not for ever")
  func lostAssignmentThenRevoked() throws {
    let group = LossyGroup()
    try group.join("a", topics: ["u"])
    try group.join("b", topics: ["u"])
    for _ in 0..<2 { try group.beat("a") }
    let lost = try group.lose("b", lists: false)
    #expect(lost.epoch == group.epochs["b"] && lost.assigned?.count == 1)
    try group.leave("a")
    // The topic is deleted, so that the new assignment is the one that the member still has.
    group.story.machine.topicsChanged(SomeTopics(counts: [("t", 6)], edition: 2))
    for _ in 0..<3 { #expect(try group.lose("b", lists: false) == lost) }
    #expect(try group.lose("b", lists: false).assigned == [])
  }

  @Test("Older and newer epochs are fenced, and so is the previous one with a released partition")
  func fencing() throws {
    let group = LossyGroup()
    try group.join("a")
    let all: Set<TopicIDPartition> = group.owned["a"]!
    try group.join("b")
    try group.settle()
    #expect(group.error { try group.send("a", epoch: 1, owned: all) } == .fencedMemberEpoch)
    #expect(group.error { try group.send("a", epoch: 3, owned: []) } == .fencedMemberEpoch)
    try group.join("c")
    try group.settle()
    #expect(group.error { try group.send("a", epoch: 1, owned: []) } == .fencedMemberEpoch)
    let before: Set<TopicIDPartition> = group.owned["a"]!
    try group.join("a")
    #expect(group.owned["a"] == before && group.epochs["a"] == 3, "epoch 0 rejoins without a rebalance")
  }

  @Test("A late heartbeat with the previous epoch releases nothing")
  func lateHeartbeat() throws {
    let group = LossyGroup()
    for id in ["a", "b"] { try group.join(id) }
    try group.settle()
    let old: Int32 = group.epochs["b"]!
    try group.leave("a")
    try group.settle()
    try group.join("c")
    _ = try group.send("b", epoch: old, owned: [])
    try group.beat("c")
    #expect(group.owned["c"] == [])
    #expect(try group.settle() == [3, 3])
  }

  @Test("An earlier release raised the epoch between two revocations; its members are not fenced either")
  func storedByEarlierRelease() throws {
    let group = LossyGroup()
    try group.join("a")
    try group.join("b")
    try group.beat("a")
    try group.join("c")
    let assigned: Set<TopicIDPartition> = try #require(try group.lose("a").assigned)
    let stored = ConsumerAssignmentRecord(
      epoch: 2, previousEpoch: 1, state: .unrevokedPartitions, assigned: assigned, revoking: group.owned["a"]!.subtracting(assigned))
    group.story.records.append((.consumerAssignment(group: "g", "a", stored), group.story.time))
    group.story.failOver(group.topics)
    #expect(try group.settle() == [2, 2, 2])
  }

  @Test("A static member may repeat its join, and cannot go on after it has left")
  func staticMember() throws {
    let group = LossyGroup()
    let lost = try group.send("s", epoch: 0, owned: [], topics: ["t"], instance: "i")
    #expect(try group.send("s", epoch: 0, owned: [], topics: ["t"], instance: "i") == lost)
    _ = try group.send("s", epoch: -2, owned: nil, instance: "i")
    #expect(group.error { try group.send("s", epoch: lost.epoch, owned: nil, instance: "i") } == .fencedMemberEpoch)
    group.story.failOver(group.topics)
    #expect(try group.send("s", epoch: 0, owned: [], topics: ["t"], instance: "i") == lost)
  }

  @Test("A partition that returns to the member that is revoking it is assigned at once")
  func revokedAndReturned() throws {
    let group = LossyGroup()
    try group.join("a")
    try group.join("b")
    try group.beat("a")
    try group.leave("b")
    try group.beat("a")
    #expect(group.owned["a"]?.count == 6)
  }

  @Test("A member that unsubscribes from a topic while it revokes loses that topic at once")
  func unsubscribesWhileRevoking() throws {
    let group = LossyGroup()
    try group.join("a", topics: ["t", "u"])
    try group.join("b")
    #expect(try group.lose("a").assigned?.contains { $0.topicID == SomeTopics.id(1) } == true)
    let response = try group.send("a", epoch: 1, owned: group.owned["a"], topics: ["t"])
    #expect(response.epoch == 1 && response.assigned?.allSatisfy { $0.topicID == SomeTopics.id(0) } == true)
    try group.beat("b")
    #expect(group.owned["b"] == [], "nothing is released yet")
    #expect(try group.settle() == [3, 3])
  }

  @Test("The previous epoch commits only partitions that the member kept, until it commits with the new one")
  func offsets() throws {
    let group = LossyGroup()
    try group.join("a")
    let all: Set<TopicIDPartition> = group.owned["a"]!
    try group.join("b")
    try group.beat("a")
    #expect(try group.lose("a").epoch == 2)
    let kept: TopicIDPartition = try #require(group.owned["a"]?.min())
    let released: TopicIDPartition = try #require(all.subtracting(group.owned["a"]!).min())
    #expect(group.commit("a", kept, epoch: 1) == ErrorCode.none)
    #expect(group.commit("a", released, epoch: 1) == .staleMemberEpoch)
    #expect(group.fetch("a", epoch: 1) == ErrorCode.none && group.fetch("a", epoch: 3) == .staleMemberEpoch)
    #expect(group.commit("a", kept, epoch: 2) == ErrorCode.none)
    #expect(group.commit("a", kept, epoch: 1) == .staleMemberEpoch)
    // The other member may have committed to it in between.
    try group.settle()
    try group.leave("b")
    try group.lose("a")
    #expect(group.commit("a", released, epoch: 2) == .staleMemberEpoch)
    #expect(group.commit("a", kept, epoch: 2) == ErrorCode.none)
  }

  @Test("A new coordinator waits 10 s longer for a member's first heartbeat", arguments: [false, true])
  func silentFailover(hadRefusals: Bool) throws {
    let group = LossyGroup()
    for id in ["a", "b"] { try group.join(id) }
    try group.settle()
    group.story.failOver(group.topics)
    if hadRefusals { group.story.machine.writableAgain(now: group.story.now) }
    group.story.pass(.seconds(54))
    #expect(try group.lose("a").epoch == group.epochs["a"])
    group.story.pass(.seconds(2))
    #expect(group.story.events == [.memberExpired(group: "g", member: "b")])
  }

  @Test("No member is fenced, and all partitions get an owner, whatever is lost", arguments: UInt64(1)...20)
  func random(seed: UInt64) throws {
    var generator = SeededGenerator(seed: seed)
    let group = LossyGroup()
    var reported: [String: Set<TopicIDPartition>] = [:]
    /// As clients do, it lists its partitions when they have changed.
    func heartbeat(_ id: String, isLost: Bool, isFull: Bool) throws {
      let response = try group.lose(id, lists: isFull || reported[id] != group.owned[id])
      if isLost { return }
      reported[id] = group.owned[id]
      group.receive(response)
    }
    try group.join("first")
    for step in 0..<200 {
      let id: String = group.epochs.keys.sorted().randomElement(using: &generator)!
      switch Int.random(in: 0..<30, using: &generator) {
      case 0..<3 where group.epochs.count < 5: try group.join("m\(step)")
      case 3..<6 where group.epochs.count > 1: try group.leave(id)
      case 6: group.story.failOver(group.topics)
      default: try heartbeat(id, isLost: Bool.random(using: &generator), isFull: Int.random(in: 0..<4, using: &generator) == 0)
      }
    }
    #expect(try group.settle().reduce(0, +) == 6)
    #expect(Set(group.epochs.values).count == 1)
  }
}
