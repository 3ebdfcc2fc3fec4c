import Base
import Model
import Testing

@testable import Groups

struct UnusedGroupRecordTests {
  private func story(_ types: [Int16], after others: [GroupRecord] = []) -> GroupStory {
    let story = GroupStory()
    let unused = types.map { GroupRecord.unused(group: "g", UnusedGroupKey(type: $0, bytes: [UInt8($0)])!, value: [0]) }
    story.records = (others + unused).map { ($0, story.time) }
    story.failOver(SomeTopics(counts: [("t", 2)], edition: 1))
    return story
  }

  private func tombstones(_ story: GroupStory) -> [Int16] {
    story.records.compactMap { if case .unused(_, let key, nil) = $0.record { key.type } else { nil } }
  }

  private func heartbeat(_ story: GroupStory, epoch: Int32) {
    let id = GroupMemberID(group: "g", member: "m", generation: epoch)
    story.send(
      .consumerHeartbeat(
        ConsumerHeartbeat(id: id, clientID: "c", clientHost: "/h", rebalanceTimeout: .seconds(60), topics: ["t"], owned: [])))
  }

  @Test func aStreamsGroupIsDeletedWhenClassicMembersTakeItsID() throws {
    let story = self.story([17, 19, 20, 21, 22, 23])
    #expect(story.commit(7) == ErrorCode.none)
    #expect(self.tombstones(story) == [])
    _ = try story.stable(2)
    #expect(self.tombstones(story) == [22, 21, 20, 19, 17, 23])
    #expect(story.offsets() == ["t-0": 7])
  }

  @Test func aStreamsGroupIsDeletedOnce() {
    let story = self.story([17, 19, 20, 21, 22, 23])
    self.heartbeat(story, epoch: 0)
    story.failOver()
    self.heartbeat(story, epoch: -1)
    #expect(self.tombstones(story) == [22, 21, 20, 19, 17, 23])
  }

  @Test func resolvedPatternsLiveAsLongAsTheirGroup() {
    let story = self.story([4, 16], after: [.consumerGroup("g", epoch: 1)])
    self.heartbeat(story, epoch: 0)
    self.heartbeat(story, epoch: -1)
    #expect(self.tombstones(story) == [])
    story.send(.delete(group: "g"))
    #expect(self.tombstones(story) == [16, 4])
  }

  #if APUS_MUTANTS
    @Test func theCheckerFindsKeptRecords() {
      let story = self.story([17])
      story.machine.desk.unusedRecords.mutantKeepsRecords = true
      story.expectsKafkaToLoad = false
      self.heartbeat(story, epoch: 0)
      #expect(story.kafka.violations.first == "g has two types")
    }
  #endif
}
