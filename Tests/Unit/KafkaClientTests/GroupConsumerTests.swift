import Base
import Model
import NIOCore
import Synchronization
import Testing
import Wire

@testable import KafkaClient

@Suite(.timeLimit(.minutes(1))) struct GroupConsumerTests {
  @Test func rangesAreOfThoseThatReadATopicAndDifferByOneAtMost() throws {
    let members = ["b": ["t", "u"], "a": ["t"], "c": ["t"], "d": []]
    let assignment = RangeAssignor.assign(members, partitionCounts: ["t": 8, "u": 1, "nobody": 3])
    #expect(assignment.mapValues { $0.map(\.description) } == [
      "a": ["t-0", "t-1", "t-2"], "b": ["t-3", "t-4", "t-5", "u-0"], "c": ["t-6", "t-7"], "d": [],
    ])
  }

  @Test func membersTellEachOtherInKafkasBytes() throws {
    #expect(try RangeAssignor.topics(in: RangeAssignor.subscription(["t", "u"])) == ["t", "u"])
    let partitions = [0, 2].map { KafkaClient.TopicPartition(topic: "t", partition: $0) }
    let bytes = RangeAssignor.encode(partitions)
    #expect(Array(bytes.readableBytesView) == [0, 0, 0, 0, 0, 1, 0, 1, 0x74, 0, 0, 0, 2, 0, 0, 0, 0, 0, 0, 0, 2, 0xFF, 0xFF, 0xFF, 0xFF])
    #expect(KafkaAdmin.partitions(inAssignment: bytes) == partitions)
    #expect(throws: WireError.self) { try RangeAssignor.topics(in: ByteBuffer(bytes: [0, 0, 0, 0, 0, 9])) }
  }

  /// Node 1 coordinates the group `g`, and topics go by their names. `versions` are of what else its members ask.
  private func cluster(_ versions: [ApiKey: ClosedRange<Int16>]) async throws -> FakeCluster {
    let named: [ApiKey: ClosedRange<Int16>] = [.fetch: 4...12, .findCoordinator: 4...4, .offsetFetch: 9...9]
    let cluster = try await FakeCluster(versions: FakeCluster.newest.merging(named) { $1 }.merging(versions) { $1 })
    cluster.state.withLock { state in
      let port = state.ports[1]!
      state.answers[.findCoordinator] = { _, _, _ in
        FindCoordinatorResponse(coordinators: [.init(key: "g", nodeId: 1, host: "127.0.0.1", port: Int32(port))])
      }
    }
    return cluster
  }

  /// The epoch of the member goes up with each heartbeat, and only the present one may commit.
  @Test func aCommitThatMeetsANewEpochIsRepeatedInIt() async throws {
    let cluster = try await self.cluster([.consumerGroupHeartbeat: 0...0, .offsetCommit: 9...9])
    let epoch = Mutex<Int32>(0)
    let commits = Mutex<[(epoch: Int32, offset: Int64)]>([])
    let batch = try ConsumerTests.batch(["a", "b"])
    let topicID = KafkaUUID(high: 1, low: 7)
    cluster.state.withLock { state in
      state.append(batch)
      state.topicID = topicID
      let answers: [ApiKey: FakeCluster.Answer] = [
        .consumerGroupHeartbeat: { reader, version, _ in
          let request = try ConsumerGroupHeartbeatRequest(from: &reader, version: version)
          let next = epoch.withLock { epoch in
            epoch += 1
            return epoch
          }
          return ConsumerGroupHeartbeatResponse(
            memberId: request.memberId, memberEpoch: next, heartbeatIntervalMs: 300,
            assignment: request.memberEpoch == 0 ? .init(topicPartitions: [.init(topicId: topicID, partitions: [0])]) : nil)
        },
        .offsetFetch: { _, _, _ in
          OffsetFetchResponse(groups: [
            .init(groupId: "g", topics: [.init(name: "t", partitions: [.init(partitionIndex: 0, committedOffset: 0)])])
          ])
        },
        .offsetCommit: { reader, version, _ in
          let request = try OffsetCommitRequest(from: &reader, version: version)
          let partition = request.topics[0].partitions[0]
          commits.withLock { $0.append((request.generationIdOrMemberEpoch, partition.committedOffset)) }
          // As if the coordinator had moved on since the member heard of it.
          let isStale = commits.withLock { $0[0].epoch } == request.generationIdOrMemberEpoch
          return OffsetCommitResponse(topics: [
            .init(name: "t", partitions: [.init(partitionIndex: 0, errorCode: isStale ? .staleMemberEpoch : .none)])
          ])
        },
      ]
      state.answers.merge(answers) { $1 }
    }
    let began = Mutex<[KafkaGroupConsumer.AssignmentChange]>([])
    var group = GroupConfiguration("g")
    group.commitInterval = nil
    let consumer = KafkaGroupConsumer(
      ConsumerConfiguration(cluster.configuration), group: group, topics: ["t"],
      onAssignment: { change in began.withLock { $0.append(change) } })
    guard case .batch(let read)? = try await consumer.next() else { return #expect(Bool(false), "no batch") }
    try await consumer.commit([read.partition: 1])
    let seen = commits.withLock { $0 }
    #expect(seen.map(\.offset) == [1, 1])
    #expect(seen.count == 2 && seen[0].epoch < seen[1].epoch)
    // What is not the member's is not committed.
    try await consumer.commit([KafkaClient.TopicPartition(topic: "t", partition: 5): 1])
    #expect(commits.withLock { $0.count } == 2)
    await consumer.close()
    #expect(began.withLock { $0 } == [.began([read.partition]), .ended([read.partition])])
  }

  @Test func whoIsBackInItsGroupCannotCommitWhatItReadBefore() async throws {
    let cluster = try await self.cluster([.consumerGroupHeartbeat: 0...0])
    let (batch, topicID) = (try ConsumerTests.batch(["a"]), KafkaUUID(high: 1, low: 7))
    let epoch = Mutex<Int32>(1)
    cluster.state.withLock { state in
      state.append(batch)
      state.topicID = topicID
      state.answers[.consumerGroupHeartbeat] = { reader, version, _ in
        let (request, present) = (try ConsumerGroupHeartbeatRequest(from: &reader, version: version), epoch.withLock { $0 })
        if ![0, present].contains(request.memberEpoch) { return ConsumerGroupHeartbeatResponse(errorCode: .groupIdNotFound) }
        return ConsumerGroupHeartbeatResponse(
          memberId: request.memberId, memberEpoch: present, heartbeatIntervalMs: 10,
          assignment: .init(topicPartitions: [.init(topicId: topicID, partitions: [0])]))
      }
      state.answers[.offsetFetch] = { _, _, _ in
        OffsetFetchResponse(groups: [.init(groupId: "g", topics: [.init(name: "t", partitions: [.init(committedOffset: 0)])])])
      }
    }
    var group = GroupConfiguration("g")
    group.commitInterval = nil
    let changeCount = Mutex(0)
    let consumer = KafkaGroupConsumer(
      ConsumerConfiguration(cluster.configuration), group: group, topics: ["t"], onAssignment: { _ in changeCount.withLock { $0 += 1 } })
    _ = try await consumer.next()
    #expect(consumer.membership.epoch == 1)
    epoch.withLock { $0 = 5 }
    while changeCount.withLock({ $0 }) < 3 { try await Task.sleep(for: .milliseconds(5)) }
    #expect(consumer.membership.epoch == 0)
    _ = try await consumer.next()
    #expect(consumer.membership.epoch == 5)
    await consumer.close()
    await cluster.stop()
  }

  /// Whoever cannot commit what it loses may give up there and then.
  @Test func aConsumerCanBeClosedWhenItLosesPartitions() async throws {
    let cluster = try await self.cluster([.consumerGroupHeartbeat: 0...0, .offsetCommit: 9...9])
    let topicID = KafkaUUID(high: 1, low: 7)
    let epochs = Mutex<[Int32]>([])
    let hasBegun = Mutex(false)
    cluster.state.withLock { state in
      state.topicID = topicID
      let answers: [ApiKey: FakeCluster.Answer] = [
        .consumerGroupHeartbeat: { reader, version, _ in
          let request = try ConsumerGroupHeartbeatRequest(from: &reader, version: version)
          epochs.withLock { $0.append(request.memberEpoch) }
          // It is given a partition, and then none.
          return ConsumerGroupHeartbeatResponse(
            memberId: request.memberId, memberEpoch: 1, heartbeatIntervalMs: 10,
            assignment: .init(topicPartitions: hasBegun.withLock { $0 } ? [] : [.init(topicId: topicID, partitions: [0])]))
        },
        .offsetFetch: { _, _, _ in
          OffsetFetchResponse(groups: [
            .init(groupId: "g", topics: [.init(name: "t", partitions: [.init(partitionIndex: 0, committedOffset: 0)])])
          ])
        },
      ]
      state.answers.merge(answers) { $1 }
    }
    var group = GroupConfiguration("g")
    group.commitInterval = nil
    let revoked = Mutex(0)
    let consumer = KafkaGroupConsumer(
      ConsumerConfiguration(cluster.configuration), group: group, topics: ["t"],
      onAssignment: { _ in hasBegun.withLock { $0 = true } },
      onRevocation: { consumer, _ in
        revoked.withLock { $0 += 1 }
        await consumer.close()
      })
    while try await consumer.next() != nil {}
    #expect(revoked.withLock { $0 } == 1)
    // It leaves all the same.
    while epochs.withLock({ $0.last }) != -1 { try await Task.sleep(for: .milliseconds(5)) }
    await consumer.close()
    await cluster.stop()
  }

  /// Of the members of a classic group only the leader looks at the topics.
  @Test func theLeaderOfAClassicGroupSharesOutWhatIsNew() async throws {
    let cluster = try await self.cluster([.joinGroup: 9...9, .syncGroup: 5...5, .heartbeat: 4...4, .leaveGroup: 5...5])
    let shared = Mutex<[[Int32]]>([])
    cluster.state.withLock { state in
      let answers: [ApiKey: FakeCluster.Answer] = [
        .joinGroup: { reader, version, _ in
          let request = try JoinGroupRequest(from: &reader, version: version)
          return JoinGroupResponse(
            generationId: 1, protocolType: "consumer", protocolName: "range", leader: "me", memberId: "me",
            members: [.init(memberId: "me", metadata: request.protocols[0].metadata)])
        },
        .syncGroup: { reader, version, _ in
          let assignment = try SyncGroupRequest(from: &reader, version: version).assignments[0].assignment
          shared.withLock { $0.append(KafkaAdmin.partitions(inAssignment: assignment).map(\.partition)) }
          return SyncGroupResponse(protocolType: "consumer", protocolName: "range", assignment: assignment)
        },
        .heartbeat: { _, _, _ in HeartbeatResponse() },
        .leaveGroup: { _, _, _ in LeaveGroupResponse() },
        .offsetFetch: { reader, version, _ in
          let topics = try OffsetFetchRequest(from: &reader, version: version).groups[0].topics ?? []
          return OffsetFetchResponse(groups: [
            .init(
              groupId: "g",
              topics: topics.map { topic in
                .init(name: topic.name, partitions: topic.partitionIndexes.map { .init(partitionIndex: $0, committedOffset: -1) })
              })
          ])
        },
      ]
      state.answers.merge(answers) { $1 }
    }
    var client = cluster.configuration
    client.metadataMaxAge = .milliseconds(10)
    var group = GroupConfiguration("g")
    (group.assignment, group.sessionTimeout, group.commitInterval) = (.classic, .milliseconds(60), nil)
    let revoked = Mutex<[[Int32]]>([])
    let consumer = KafkaGroupConsumer(
      ConsumerConfiguration(client), group: group, topics: ["t"],
      onRevocation: { consumer, partitions in
        // They are still its own.
        #expect(consumer.assignment.sorted() == partitions)
        revoked.withLock { $0.append(partitions.map(\.partition)) }
      })
    func wait(for count: Int) async throws { while shared.withLock({ $0.count }) < count { try await Task.sleep(for: .milliseconds(5)) } }
    try await wait(for: 1)
    while consumer.assignment.isEmpty { try await Task.sleep(for: .milliseconds(5)) }
    cluster.state.withLock { $0.partitionCount = 3 }
    try await wait(for: 2)
    #expect(shared.withLock { $0 } == [[0], [0, 1, 2]])
    while consumer.assignment.count < 3 { try await Task.sleep(for: .milliseconds(5)) }
    await consumer.close()
    #expect(revoked.withLock { $0 } == [[0], [0, 1, 2]])
  }

  // MARK: What takes long

  /// The group's members have what `target` says at each heartbeat, every 10 ms. Nil: they are expelled.
  private func assigningCluster(
    offsetCommit versions: ClosedRange<Int16> = 9...9, _ target: @escaping @Sendable () -> [Int32]?
  ) async throws -> FakeCluster {
    let cluster = try await self.cluster([.consumerGroupHeartbeat: 0...0, .offsetCommit: versions])
    let topicID = KafkaUUID(high: 1, low: 7)
    cluster.state.withLock { $0.topicID = topicID }
    cluster.answer(ConsumerGroupHeartbeatRequest.self) { request, _, _ in
      guard let partitions = target() else { return ConsumerGroupHeartbeatResponse(errorCode: .unknownMemberId) }
      return ConsumerGroupHeartbeatResponse(
        memberId: request.memberId, memberEpoch: 1, heartbeatIntervalMs: 10,
        assignment: .init(topicPartitions: [.init(topicId: topicID, partitions: partitions)]))
    }
    return cluster
  }

  /// Lets the group have committed this offset in each partition, or nothing (-1); `codes` refuse it for some.
  private func committed(_ offset: Int64, in cluster: FakeCluster, refusing codes: @escaping @Sendable () -> [Int32: ErrorCode] = { [:] }) {
    cluster.answer(OffsetFetchRequest.self) { request, _, _ in
      var group = OffsetFetchResponse.OffsetFetchResponseGroup(groupId: "g")
      for topic in request.groups[0].topics ?? [] {
        var answer = OffsetFetchResponse.OffsetFetchResponseTopics(name: topic.name)
        for index in topic.partitionIndexes {
          answer.partitions.append(.init(partitionIndex: index, committedOffset: offset, errorCode: codes()[index] ?? .none))
        }
        group.topics.append(answer)
      }
      return OffsetFetchResponse(groups: [group])
    }
  }

  /// Answers each commit with what `code` says to it.
  private func answerCommits(in cluster: FakeCluster, _ code: @escaping @Sendable (OffsetCommitRequest) -> ErrorCode) {
    cluster.answer(OffsetCommitRequest.self) { request, _, _ in
      let (topic, refusal) = (request.topics[0], code(request))
      return OffsetCommitResponse(topics: [
        .init(
          name: topic.name, topicId: topic.topicId,
          partitions: topic.partitions.map { .init(partitionIndex: $0.partitionIndex, errorCode: refusal) })
      ])
    }
  }

  private func partitions(_ numbers: Int32...) -> [KafkaClient.TopicPartition] { numbers.map { .init(topic: "t", partition: $0) } }

  /// One has no leader, or a transaction is open that commits how far the group has read it.
  @Test(arguments: [true, false])
  func aPartitionThatCannotBeginHoldsUpNeitherOthersNorHeartbeats(hasLeader: Bool) async throws {
    let cluster = try await self.assigningCluster { [0, 1] }
    let isStuck = Mutex(true)
    self.committed(-1, in: cluster) { hasLeader && isStuck.withLock { $0 } ? [1: .unstableOffsetCommit] : [:] }
    cluster.state.withLock { ($0.partitionCount, $0.leaderless) = (2, hasLeader ? [] : [1]) }
    var configuration = ConsumerConfiguration(cluster.configuration)
    configuration.offsetReset = .latest
    var group = GroupConfiguration("g")
    group.commitInterval = nil
    let changes = Mutex<[KafkaGroupConsumer.AssignmentChange]>([])
    let consumer = KafkaGroupConsumer(
      configuration, group: group, topics: ["t"], onAssignment: { change in changes.withLock { $0.append(change) } })
    while consumer.assignment.isEmpty { try await Task.sleep(for: .milliseconds(5)) }
    #expect(consumer.assignment == self.partitions(0))
    let heartbeats = cluster.count(.consumerGroupHeartbeat)
    while cluster.count(.consumerGroupHeartbeat) < heartbeats + 3 { try await Task.sleep(for: .milliseconds(5)) }
    #expect(consumer.assignment == self.partitions(0))
    isStuck.withLock { $0 = false }
    cluster.state.withLock { $0.leaderless = [] }
    while consumer.assignment.count < 2 { try await Task.sleep(for: .milliseconds(5)) }
    await consumer.close()
    #expect(changes.withLock { $0 } == [.began(self.partitions(0)), .began(self.partitions(1)), .ended(self.partitions(0, 1))])
    await cluster.stop()
  }

  /// The others are given up as at any other time.
  @Test func whatKeepsAPartitionFromEverBeginningIsTold() async throws {
    let cluster = try await self.assigningCluster { [0, 1] }
    self.committed(0, in: cluster) { [1: .topicAuthorizationFailed] }
    self.answerCommits(in: cluster) { _ in .none }
    cluster.state.withLock { $0.partitionCount = 2 }
    var group = GroupConfiguration("g")
    group.commitInterval = nil
    let revoked = Mutex<[KafkaClient.TopicPartition]>([])
    let consumer = KafkaGroupConsumer(
      ConsumerConfiguration(cluster.configuration), group: group, topics: ["t"],
      onRevocation: { consumer, partitions in
        revoked.withLock { $0 += partitions }
        try? await consumer.commit([partitions[0]: 1])
      })
    let error = try await #require(throws: KafkaError.self) { while try await consumer.next() != nil {} }
    #expect(error.code == .topicAuthorizationFailed)
    #expect(revoked.withLock { $0 } == self.partitions(0))
    #expect(cluster.count(.offsetCommit) == 1)
    await consumer.close()
    await cluster.stop()
  }

  /// As Kafka does it: what is newly assigned is told once, and again only to a member that tells everything.
  @Test func whatWasAssignedInALostAnswerIsAskedForAgain() async throws {
    let cluster = try await self.assigningCluster { [] }
    self.committed(0, in: cluster)
    let topicID = cluster.state.withLock { state in
      state.partitionCount = 2
      return state.topicID
    }
    let shortReports = Mutex(0)
    cluster.answer(ConsumerGroupHeartbeatRequest.self) { request, _, _ in
      var response = ConsumerGroupHeartbeatResponse(memberId: request.memberId, memberEpoch: 1, heartbeatIntervalMs: 10)
      if request.subscribedTopicNames == nil {
        let count = shortReports.withLock { count in
          count += 1
          return count
        }
        // Partition 1 is assigned, and the connection breaks.
        if count == 1 { throw WireError.unknownApiKey(0) }
      } else {
        let isAssigned = shortReports.withLock { $0 > 0 }
        response.assignment = .init(topicPartitions: [.init(topicId: topicID, partitions: isAssigned ? [0, 1] : [0])])
      }
      return response
    }
    var group = GroupConfiguration("g")
    group.commitInterval = nil
    let consumer = KafkaGroupConsumer(ConsumerConfiguration(cluster.configuration), group: group, topics: ["t"])
    while consumer.assignment.count < 2 { try await Task.sleep(for: .milliseconds(5)) }
    await consumer.close()
    await cluster.stop()
  }

  /// The coordinator answers once the others have given up their partitions, for which they have minutes.
  @Test func aMemberThatWaitsForTheOthersCanBeClosed() async throws {
    let cluster = try await self.cluster([.joinGroup: 9...9, .leaveGroup: 5...5])
    cluster.answer(JoinGroupRequest.self) { [weak cluster] _, _, _ in
      cluster?.misbehave(.joinGroup, .silence)
      return JoinGroupResponse(errorCode: .memberIdRequired, memberId: "me")
    }
    cluster.answer(LeaveGroupRequest.self) { _, _, _ in LeaveGroupResponse() }
    var group = GroupConfiguration("g")
    group.assignment = .classic
    let consumer = KafkaGroupConsumer(ConsumerConfiguration(cluster.configuration), group: group, topics: ["t"])
    while cluster.count(.joinGroup) < 2 { try await Task.sleep(for: .milliseconds(5)) }
    await consumer.close()
    #expect(cluster.count(.leaveGroup) == 1)
    await cluster.stop()
  }

  /// While the application gives up a partition, the coordinator hears of the member, and the member of its expulsion.
  @Test(arguments: [false, true])
  func heartbeatsGoOnWhilePartitionsAreGivenUp(isExpelled: Bool) async throws {
    let target = Mutex<[Int32]?>([0, 1])
    let cluster = try await self.assigningCluster { target.withLock { $0 } }
    self.committed(0, in: cluster)
    cluster.state.withLock { $0.partitionCount = 2 }
    var group = GroupConfiguration("g")
    group.commitInterval = nil
    let revocations = Mutex(0)
    let consumer = KafkaGroupConsumer(
      ConsumerConfiguration(cluster.configuration), group: group, topics: ["t"],
      onRevocation: { consumer, partitions in
        let before = cluster.count(.consumerGroupHeartbeat)
        if isExpelled { target.withLock { $0 = nil } }
        // Five seconds at most.
        for _ in 0..<1000 where isExpelled ? !consumer.assignment.isEmpty : cluster.count(.consumerGroupHeartbeat) < before + 3 {
          try? await Task.sleep(for: .milliseconds(5))
        }
        #expect(cluster.count(.consumerGroupHeartbeat) >= before + (isExpelled ? 1 : 3))
        #expect(Set(consumer.assignment).isSuperset(of: partitions) == !isExpelled)
        revocations.withLock { $0 += 1 }
      })
    while consumer.assignment.count < 2 { try await Task.sleep(for: .milliseconds(5)) }
    target.withLock { $0 = [0] }
    while revocations.withLock({ $0 == 0 }) { try await Task.sleep(for: .milliseconds(5)) }
    // It joins anew.
    if isExpelled { target.withLock { $0 = [] } }
    await consumer.close()
    await cluster.stop()
  }

  /// What the member keeps is read on meanwhile.
  @Test func commitsGoOnWhilePartitionsAreGivenUp() async throws {
    let target = Mutex<[Int32]?>([0, 1])
    let cluster = try await self.assigningCluster { target.withLock { $0 } }
    self.committed(0, in: cluster)
    cluster.state.withLock { $0.partitionCount = 2 }
    let commits = Mutex(0)
    self.answerCommits(in: cluster) { _ in
      let count = commits.withLock { commits in
        commits += 1
        return commits
      }
      return count == 1 ? .groupAuthorizationFailed : .none
    }
    var group = GroupConfiguration("g")
    group.commitInterval = .milliseconds(10)
    let kept = self.partitions(0)[0]
    let consumer = KafkaGroupConsumer(
      ConsumerConfiguration(cluster.configuration), group: group, topics: ["t"],
      onRevocation: { consumer, _ in
        // It is refused, so that this is left for the member to commit.
        try? await consumer.commit([kept: 1])
        // Five seconds at most.
        for _ in 0..<1000 where commits.withLock({ $0 }) < 2 { try? await Task.sleep(for: .milliseconds(5)) }
        #expect(commits.withLock { $0 } == 2)
      })
    while consumer.assignment.count < 2 { try await Task.sleep(for: .milliseconds(5)) }
    target.withLock { $0 = [0] }
    while consumer.assignment.count > 1 { try await Task.sleep(for: .milliseconds(5)) }
    await consumer.close()
    await cluster.stop()
  }

  @Test func whatIsReadOfATopicThatWasMadeAnewIsCommitted() async throws {
    let cluster = try await self.assigningCluster(offsetCommit: 10...10) { [0] }
    self.committed(0, in: cluster)
    let newID = KafkaUUID(high: 1, low: 8)
    let isCommitted = Mutex(false)
    self.answerCommits(in: cluster) { request in
      if request.topics[0].topicId != newID { return .unknownTopicId }
      isCommitted.withLock { $0 = true }
      return .none
    }
    var group = GroupConfiguration("g")
    group.commitInterval = .milliseconds(10)
    let consumer = KafkaGroupConsumer(ConsumerConfiguration(cluster.configuration), group: group, topics: ["t"])
    while consumer.assignment.isEmpty { try await Task.sleep(for: .milliseconds(5)) }
    let batch = try ConsumerTests.batch(["a", "b"])
    cluster.state.withLock { state in
      state.topicID = newID
      state.append(batch)
    }
    let reading = Task { while try await consumer.next() != nil {} }
    while !isCommitted.withLock({ $0 }) { try await Task.sleep(for: .milliseconds(5)) }
    await consumer.close()
    try await reading.value
    await cluster.stop()
  }

  /// Two at once: the first is refused, and tried again when the second has long been carried out.
  @Test func aCommitThatIsRepeatedDoesNotUndoALaterOne() async throws {
    let cluster = try await self.assigningCluster { [0] }
    self.committed(0, in: cluster)
    let commits = Mutex<[Int64]>([])
    cluster.answer(OffsetCommitRequest.self) { request, _, _ in
      let count = commits.withLock { commits in
        commits.append(request.topics[0].partitions[0].committedOffset)
        return commits.count
      }
      return OffsetCommitResponse(topics: [
        .init(name: "t", partitions: [.init(partitionIndex: 0, errorCode: count == 1 ? .coordinatorLoadInProgress : .none)])
      ])
    }
    var configuration = ConsumerConfiguration(cluster.configuration)
    configuration.client.retryBackoff = .milliseconds(500)
    var group = GroupConfiguration("g")
    group.commitInterval = nil
    let consumer = KafkaGroupConsumer(configuration, group: group, topics: ["t"])
    while consumer.assignment.isEmpty { try await Task.sleep(for: .milliseconds(5)) }
    let partition = self.partitions(0)[0]
    let early = Task { try await consumer.commit([partition: 1]) }
    while commits.withLock({ $0.isEmpty }) { try await Task.sleep(for: .milliseconds(5)) }
    try await consumer.commit([partition: 2])
    try await early.value
    #expect(commits.withLock { $0.first } == 1)
    #expect(commits.withLock { $0.last } == 2)
    await consumer.close()
    await cluster.stop()
  }

  // MARK: The values alone

  @Test func whatIsFoundOfAPartitionThatWasTakenAwayCountsNoMore() {
    var searches = StartSearches()
    let (a, b, c) = (self.partitions(0)[0], self.partitions(1)[0], self.partitions(2)[0])
    let first = searches.begin([c, b, a])
    #expect(searches.left(of: first) == [a, b, c])
    #expect(searches.remove([a, b]) == [a, b])
    // It comes back.
    let second = searches.begin([b])
    #expect(searches.found([a, b, c], by: first) == [c])
    #expect(searches.left(of: first) == [])
    #expect(searches.left(of: second) == [b])
    // Another way of searching has what is left of the first.
    let third = searches.passOn([a, b], from: second)
    #expect(searches.found([b], by: second) == [])
    #expect(searches.found([b], by: third) == [b])
    #expect(searches.remove([b]).isEmpty)
  }

  @Test func aCommitTakesTheNewestAndNothingOfAnEarlierStay() {
    var offsets = ReadOffsets()
    let partition = self.partitions(0)[0]
    offsets.begin(partition, readTo: nil)
    offsets.handOut(partition, upTo: 100)
    #expect(!offsets.hasNews(of: nil), "the application still has it")
    offsets.countAsRead()
    let early = offsets.takeCommit(of: nil)
    #expect(early.offsets == [partition: 100])
    #expect(offsets.setRead([partition: 200, self.partitions(5)[0]: 1]) == [partition])
    let late = offsets.takeCommit(of: [partition])
    #expect(late.offsets == [partition: 200])
    offsets.succeeded(late)
    offsets.succeeded(early)
    #expect(!offsets.hasNews(of: nil), "the later one counts, whichever is answered first")
    // It may have been carried out or not: the same offset is new again.
    _ = offsets.setRead([partition: 300])
    _ = offsets.takeCommit(of: nil)
    _ = offsets.setRead([partition: 200])
    let unanswered = offsets.takeCommit(of: nil)
    #expect(unanswered.offsets == [partition: 200])
    // It goes and comes back. Another member has read on meanwhile.
    #expect(offsets.end([partition]) == [partition])
    offsets.begin(partition, readTo: nil)
    #expect(offsets.takeCommit(of: nil).offsets.isEmpty)
    _ = offsets.setRead([partition: 200])
    offsets.succeeded(unanswered)
    #expect(offsets.takeCommit(of: nil).offsets == [partition: 200], "committed in an earlier stay only")
  }

  @Test func nothingIsHandedOutOfWhatIsRevoked() async throws {
    let target = Mutex<[Int32]?>([0])
    let cluster = try await self.assigningCluster { target.withLock { $0 } }
    self.committed(0, in: cluster)
    var group = GroupConfiguration("g")
    group.commitInterval = nil
    let batch = try ConsumerTests.batch(["a"])
    let consumer = KafkaGroupConsumer(
      ConsumerConfiguration(cluster.configuration), group: group, topics: ["t"],
      onRevocation: { consumer, _ in
        cluster.state.withLock { $0.append(batch) }
        try? await Task.sleep(for: .milliseconds(300))
        await consumer.close()
      })
    while let event = try await consumer.next() {
      target.withLock { $0 = [] }
      if case .batch = event { Issue.record("handed out after its revocation") }
    }
    await cluster.stop()
  }
}
