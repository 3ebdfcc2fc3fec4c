import Model
import Testing

@testable import Groups

struct ShareGroupTests {
  private let story = GroupStory { $0.shareMembersMax = 2 }
  private let topics = SomeTopics(counts: [("t", 2)], edition: 1)

  init() { self.story.machine.topicsChanged(self.topics) }

  /// The epoch and the number of partitions, or the error.
  @discardableResult
  private func heartbeat(_ member: String, _ epoch: Int32) -> String {
    let token = self.story.send(
      .share(group: "g", .heartbeat(ShareHeartbeat(member: member, epoch: epoch, topics: epoch == 0 ? ["t"] : nil))))
    switch self.story.answers[token]?.shareResult {
    case .success(.heartbeat(let response)): return "\(response.epoch):\(response.assigned.map { "\($0.count)" } ?? "-")"
    case .failure(let error): return "\(error.code)"
    default: return ""
    }
  }

  @Test func partitionsAreAssignedOnceTheyHaveState() {
    #expect(self.heartbeat("a", 0) == "1:0")
    self.story.finishShareChanges(.coordinatorNotAvailable)
    #expect(self.heartbeat("a", 1) == "1:-")
    self.story.finishShareChanges()
    #expect(self.heartbeat("a", 1) == "2:2")
    #expect(self.heartbeat("b", 0) == "3:1")
    #expect(self.heartbeat("c", 0) == "GROUP_MAX_SIZE_REACHED")
    self.story.failOver(self.topics)
    #expect(self.heartbeat("a", 1) == "2:2")
    #expect(self.heartbeat("a", 2) == "3:1")
    #expect(self.heartbeat("a", 1) == "FENCED_MEMBER_EPOCH")
    #expect(self.story.shareChanges.isEmpty)
    self.story.pass(.seconds(46))
    #expect(self.heartbeat("a", 3) == "UNKNOWN_MEMBER_ID")
  }

  @Test func theIDIsTakenUntilAllStateIsDeleted() {
    self.heartbeat("a", 0)
    self.story.finishShareChanges()
    let early = self.story.send(.delete(group: "g"))
    self.heartbeat("a", -1)
    let interrupted = self.story.send(.delete(group: "g"))
    #expect(self.heartbeat("a", 0) == "COORDINATOR_LOAD_IN_PROGRESS")
    self.story.failOver(self.topics)
    self.story.finishShareChanges()
    #expect(self.story.commit(1) == .groupIdNotFound)
    let last = self.story.send(.delete(group: "g"))
    #expect(self.story.shareChanges.map { $0.partitions.count } == [2])
    self.story.finishShareChanges()
    #expect([early, interrupted, last].map { self.story.answers[$0]?.deleteResult } == [.nonEmptyGroup, .notCoordinator, ErrorCode.none])
    #expect(self.story.commit(1) == ErrorCode.none)
    #expect(self.heartbeat("a", 0) == "GROUP_ID_NOT_FOUND")
  }

  @Test func offsetsThatAnEarlierReleaseStoredUnderAShareGroupsIDStayUsable() {
    _ = self.story.commit(7)
    self.story.records.insert((.share(group: "g", .subscription(member: "a", ShareSubscription())), self.story.time), at: 0)
    self.story.failOver(self.topics)
    #expect(self.story.offsets() == ["t-0": 7])
    #expect(self.story.commit(8) == ErrorCode.none)
  }

  @Test(arguments: [1, 2, 3, 7, 12] as [Int32]) func assignmentsAreCompleteBalancedAndStable(partitionCount: Int32) {
    let partitions = GroupTopic(id: .zero, partitionCount: partitionCount).partitions
    var current: [Set<TopicIDPartition>] = []
    for count in Array(1...15) + (1...14).reversed() {
      let topics = [(partitions: partitions, subscribers: Array(0..<count))]
      current = ShareAssignor.assign(topics, current: count > current.count ? current + [[]] : Array(current.dropFirst()))
      let sizes = current.map { $0.count }
      #expect(Set(current.joined()) == Set(partitions) && sizes.min()! >= max(1, sizes.max()! - 1))
      #expect(ShareAssignor.assign(topics, current: current) == current)
    }
  }
}
