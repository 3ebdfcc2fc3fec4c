import Base
import Model
import Testing

@testable import Groups

@Suite("Committed offsets") struct CommittedOffsetTests {
  @Test("Offsets are kept by partition, the last one counts, also for the next coordinator")
  func commits() {
    let story = GroupStory()
    for (partition, offset) in [(3, 30), (0, 5), (1, 10), (0, 6)] as [(Int32, Int64)] {
      #expect(story.commit(offset, to: partition) == ErrorCode.none)
    }
    #expect(story.commit(7, topic: "u") == ErrorCode.none)
    let all: [String: Int64] = ["t-0": 6, "t-1": 10, "t-3": 30, "u-0": 7]
    #expect(story.offsets() == all)
    story.failOver()
    #expect(story.offsets() == all)
    #expect(story.offsets("other").isEmpty)
  }

  @Test("The offsets for lag reports are those of OffsetFetch, and every group is listed once")
  func commitsForLag() throws {
    let story = GroupStory()
    story.machine.topicsChanged(SomeTopics(counts: [("t", 2), ("u", 1)], edition: 1))
    _ = try story.stable(1)
    #expect(story.commit(5, group: "a") == ErrorCode.none)
    #expect(story.commit(6, to: 1, group: "a") == ErrorCode.none)
    #expect(story.commit(7, topic: "u", group: "a") == ErrorCode.none)
    #expect(story.commit(-1, group: "negative") == ErrorCode.none)
    #expect(story.commit(8, group: "pending", producer: 1) == ErrorCode.none)
    func listed() -> [String] {
      story.machine.commits.map { group -> String in
        let offsets: [String] = group.commits.map { "\($0.partition)=\($0.offset.rawValue)" }
        return group.group + " " + offsets.sorted().joined(separator: ",")
      }.sorted()
    }
    #expect(listed() == ["a t-0=5,t-1=6,u-0=7", "g ", "negative ", "pending "])
    story.machine.topicsChanged(SomeTopics(counts: [("t", 2)], edition: 2))
    #expect(listed() == ["a t-0=5,t-1=6", "g ", "negative ", "pending "])
  }

  @Test("While a group has members only they commit, and only in their generation")
  func membersOnly() throws {
    let story = GroupStory()
    let members = try story.stable(1)
    #expect(story.commit(1) == .unknownMemberId)
    #expect(story.commit(1, member: members[0], generation: 2) == .illegalGeneration)
    #expect(story.commit(1, member: "nobody", generation: 1) == .unknownMemberId)
    #expect(story.commit(1, member: members[0], generation: 1) == ErrorCode.none)
    #expect(story.commit(1, group: "none", member: "nobody", generation: 1) == .groupIdNotFound)
    #expect(story.offsets() == ["t-0": 1])
  }

  @Test("Metadata has a limit, for each partition by itself")
  func metadata() {
    let story = GroupStory { $0.offsetMetadataByteCountMax = 4 }
    #expect(story.commit(1, metadata: "12345") == .offsetMetadataTooLarge)
    #expect(story.offsets().isEmpty)
    #expect(story.commit(1, metadata: "1234") == ErrorCode.none)
  }

  @Test("Offsets of a transaction count when it is committed, and not at all when it is aborted")
  func transactions() {
    let story = GroupStory()
    #expect(story.commit(1) == ErrorCode.none)
    #expect(story.commit(5, producer: 9) == ErrorCode.none)
    #expect(story.offsets() == ["t-0": 1])
    #expect(story.offsets(requiresStable: true) == ["t-0": -2])
    story.machine.transactionEnded(ProducerID(9), isCommitted: false)
    #expect(story.offsets(requiresStable: true) == ["t-0": 1])
    #expect(story.commit(6, producer: 9) == ErrorCode.none)
    story.machine.transactionEnded(ProducerID(9), isCommitted: true)
    #expect(story.offsets(requiresStable: true) == ["t-0": 6])
  }

  @Test("Of two commits the later one in the log counts, whenever its transaction ends")
  func order() {
    let story = GroupStory()
    func end(_ producer: Int64, _ isCommitted: Bool = true) {
      story.machine.transactionEnded(ProducerID(producer), isCommitted: isCommitted)
    }
    _ = story.commit(100, producer: 1)
    _ = story.commit(150)
    #expect(story.offsets(requiresStable: true) == ["t-0": 150], "nothing can change it any more")
    end(1)
    #expect(story.offsets() == ["t-0": 150])
    _ = (story.commit(200, producer: 1), story.commit(210, producer: 1), story.commit(220, producer: 2), story.commit(230, producer: 3))
    end(3, false)
    end(2)
    end(1)
    #expect(story.offsets(requiresStable: true) == ["t-0": 220])
    _ = story.commit(300, topic: "u", producer: 1)
    story.deleteTopics(["u"])
    end(1)
    #expect(story.offsets() == ["t-0": 220], "of a topic that is made anew nothing is known")
  }

  @Test("Offsets expire some time after the last member has left, and the group with them")
  func retention() throws {
    let story = GroupStory {
      $0.offsetRetention = .seconds(3_600)
      $0.offsetRetentionCheckInterval = .seconds(60)
    }
    let members = try story.stable(1)
    #expect(story.commit(1, member: members[0], generation: 1) == ErrorCode.none)
    #expect(story.commit(2, topic: "old", member: members[0], generation: 1) == ErrorCode.none)
    for _ in 0..<1_000 {
      story.pass(.seconds(5))
      #expect(story.heartbeat(members[0], 1) == ErrorCode.none)
    }
    #expect(story.offsets() == ["t-0": 1], "what nobody reads any longer goes, the rest stays")
    story.send(.leave(group: "g", [LeavingMember(member: members[0])]))
    story.pass(.seconds(3_500))
    #expect(story.offsets() == ["t-0": 1])
    story.pass(.seconds(200))
    #expect(story.offsets().isEmpty && story.describe()?.state == "Dead")
    story.failOver()
    #expect(story.describe()?.state == "Dead")
  }

  @Test("A static member that returns with another subscription keeps the offsets of the partitions that it still has")
  func staticMemberWithOtherTopics() throws {
    let story = GroupStory { $0.offsetRetention = .seconds(60) }
    let join = story.send(story.joining(instance: "i", session: .seconds(1_800)))
    story.pass(.milliseconds(1))
    let member = try #require(story.join(join)).member
    _ = story.syncs(member, 1, [(member, ConsumerAssignment.write([TopicPartition("t", PartitionID(0))]))])
    for topic in ["t", "unread"] { #expect(story.commit(1, topic: topic, member: member, generation: 1) == ErrorCode.none) }
    story.send(story.joining(instance: "i", topics: ["u"], session: .seconds(1_800)))
    story.pass(.seconds(1_500))
    #expect(story.offsets() == ["t-0": 1])
  }

  @Test("Offsets are deleted by topic unless a member reads it, and a group unless it has members")
  func deletion() throws {
    let story = GroupStory()
    let members = try story.stable(1)
    for topic in ["t", "u"] { #expect(story.commit(1, topic: topic, member: members[0], generation: 1) == ErrorCode.none) }
    let topics = ["t", "u"].map { TopicOffsets(topic: $0, partitions: [PartitionID(0)]) }
    story.machine.topicsChanged(SomeTopics(counts: [("t", 1), ("u", 1)], edition: 1))
    let deletion = story.send(.deleteOffsets(group: "g", topics))
    guard case .deleteOffsets(.none, let answers)? = story.answers[deletion] else { return #expect(Bool(false)) }
    #expect(answers.map { $0.partitions[0].error } == [.groupSubscribedToTopic, .none])
    #expect(story.offsets() == ["t-0": 1])
    func delete(_ group: String) -> ErrorCode? {
      let token = story.send(.delete(group: group))
      if case .delete(let error)? = story.answers[token] { return error }
      return nil
    }
    #expect(delete("g") == .nonEmptyGroup && delete("none") == .groupIdNotFound)
    story.send(.leave(group: "g", [LeavingMember(member: members[0])]))
    #expect(delete("g") == ErrorCode.none)
    #expect(story.offsets().isEmpty && story.describe()?.state == "Dead")
    story.failOver()
    #expect(story.describe()?.state == "Dead")
  }

  @Test("Who deletes offsets of a topic or partition that does not exist is told so, and the others go")
  func deletionOfMissing() {
    let story = GroupStory()
    story.machine.topicsChanged(SomeTopics(counts: [("t", 1)], edition: 1))
    #expect(story.commit(1) == ErrorCode.none)
    let deletion = story.send(
      .deleteOffsets(
        group: "g",
        [
          TopicOffsets(topic: "t", partitions: [PartitionID(-1), PartitionID(0), PartitionID(1)]),
          TopicOffsets(topic: "no", partitions: [PartitionID(0)]),
        ]))
    guard case .deleteOffsets(.none, let answers)? = story.answers[deletion] else { return #expect(Bool(false)) }
    let errors = answers.map { $0.partitions.map(\.error) }
    #expect(errors == [[.unknownTopicOrPartition, .none, .unknownTopicOrPartition], [.unknownTopicOrPartition]])
    #expect(story.offsets().isEmpty)
  }

  @Test("What was committed of a topic goes with it")
  func deletedTopic() {
    let story = GroupStory()
    for topic in ["t", "u"] { #expect(story.commit(1, topic: topic) == ErrorCode.none) }
    story.deleteTopics(["t"])
    #expect(story.offsets() == ["u-0": 1])
    story.failOver()
    #expect(story.offsets() == ["u-0": 1])
  }

  @Test("What was committed of a topic that was deleted while nobody coordinated goes when somebody does")
  func topicDeletedMeanwhile() {
    let story = GroupStory()
    for topic in ["t", "u"] { #expect(story.commit(1, topic: topic) == ErrorCode.none) }
    // Topics that are not known yet are none that are gone.
    story.failOver(SomeTopics(counts: [], edition: 1))
    #expect(story.offsets() == ["t-0": 1, "u-0": 1])
    story.failOver(SomeTopics(counts: [("__consumer_offsets", 1), ("u", 1)], edition: 2))
    #expect(story.offsets() == ["u-0": 1])
    story.failOver()
    #expect(story.offsets() == ["u-0": 1])
  }

  @Test("What was committed of a topic does not count for another one that was made under its name while nobody coordinated")
  func topicMadeAnewMeanwhile() {
    let story = GroupStory()
    let offsets = ("__consumer_offsets", Int32(1))
    story.failOver(SomeTopics(counts: [offsets, ("t", 1)], edition: 1))
    #expect(story.commit(1, topic: "t") == ErrorCode.none)
    story.failOver(SomeTopics(counts: [offsets, ("t", 1)], edition: 2))
    #expect(story.offsets() == ["t-0": 1])
    story.failOver(SomeTopics(counts: [offsets, ("other", 1), ("t", 1)], edition: 3))
    #expect(story.offsets() == [:])
    // The word of the deletion may come late.
    #expect(story.commit(2, topic: "t") == ErrorCode.none)
    story.deleteTopics(["t"])
    #expect(story.offsets() == ["t-0": 2])
  }

  @Test("Groups are listed with their state, in the order of their names")
  func list() throws {
    let story = GroupStory()
    _ = try story.stable(1)
    #expect(story.commit(1, group: "a") == ErrorCode.none)
    let token = story.send(.list)
    guard case .list(.none, let groups)? = story.answers[token] else { return #expect(Bool(false)) }
    #expect(groups.map(\.id) == ["a", "g"] && groups.map(\.state) == ["Empty", "Stable"])
    #expect(groups.map(\.protocolType) == ["", "consumer"])
  }

  @Test("A commit that the deletion of its topic overtakes does not count for the next topic of that name")
  func deletionOvertakes() {
    let story = GroupStory()
    story.deleteTopics(["t"])
    let offset = OffsetToCommit(partition: PartitionID(0), offset: Offset(5))
    let topic = TopicOffsets(topic: "t", topicID: SomeTopics.id(9), partitions: [offset])
    story.send(.commit(CommitOffsets(id: GroupMemberID(group: "g", member: "", generation: -1), topics: [topic])))
    #expect(story.offsets()["t-0"] == 5)
    story.machine.topicsChanged(SomeTopics(counts: [("t", 1)], edition: 1))
    #expect(story.offsets()["t-0"] == -1)
  }

  @Test("The limit of metadata counts characters, as Kafka's does")
  func metadataInCharacters() {
    let story = GroupStory { $0.offsetMetadataByteCountMax = 4 }
    #expect(story.commit(1, metadata: "123\u{E4}") == ErrorCode.none)
  }

  @Test("The late word of a topic's deletion leaves what an open transaction has committed for the next one", arguments: [true, false])
  func deletionMeetsTransaction(isCommitted: Bool) {
    let story = GroupStory()
    story.machine.topicsChanged(SomeTopics(counts: [("t", 1)], edition: 1))
    #expect(story.commit(100) == ErrorCode.none)
    story.machine.topicsChanged(SomeTopics(counts: [("other", 1), ("t", 1)], edition: 2))
    #expect(story.commit(5, producer: 9) == ErrorCode.none)
    story.deleteTopics(["t"])
    story.machine.transactionEnded(ProducerID(9), isCommitted: isCommitted)
    let offset = story.offsets()["t-0"] ?? -1
    #expect(offset == (isCommitted ? 5 : -1))
  }
}
