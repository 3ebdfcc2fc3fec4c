import Base
import Environment
import Groups
import Model
import NIOCore
import Replication
import Testing
import VirtualWorld
import Wire

@testable import Broker

@Suite("Group coordinators")
struct GroupCoordinatorTests {
  private static let settings = ["group.initial.rebalance.delay.ms": "0", "offsets.topic.num.partitions": "3"]

  private func node(_ settings: [String: String] = [:]) throws -> TestNode {
    let node = try TestNode(settings: Self.settings.merging(settings) { $1 })
    try node.createTopic("t")
    #expect(try self.find("g", node).errorCode == ErrorCode.none)
    return node
  }

  private func find(_ group: String, _ node: TestNode) throws -> FindCoordinatorResponse.Coordinator {
    try #require(try node.ask(FindCoordinatorRequest(coordinatorKeys: [group])).coordinators.first)
  }

  private func joining(_ member: String) -> JoinGroupRequest {
    JoinGroupRequest(
      groupId: "g", sessionTimeoutMs: 10_000, rebalanceTimeoutMs: 60_000, memberId: member, protocolType: "consumer",
      protocols: [.init(name: "range", metadata: ByteBuffer(bytes: [0, 0, 0, 0, 0, 0]))])
  }

  /// A group of one member.
  private func member(_ node: TestNode, assignment: [UInt8] = [1]) throws -> String {
    let id = try node.ask(self.joining("")).memberId
    let join = node.send(self.joining(id))
    node.environment.advance(by: .milliseconds(1))
    let joined = try #require(try join.response())
    #expect(joined.errorCode == .none && joined.generationId == 1 && joined.leader == id && joined.members.map(\.memberId) == [id])
    let sync = SyncGroupRequest(
      groupId: "g", generationId: 1, memberId: id, protocolType: "consumer", protocolName: "range",
      assignments: [.init(memberId: id, assignment: ByteBuffer(bytes: assignment))])
    #expect(try node.ask(sync).assignment == ByteBuffer(bytes: assignment))
    return id
  }

  private func commit(_ offset: Int64, _ member: String = "", _ generation: Int32 = -1, topic: String = "t") -> OffsetCommitRequest {
    OffsetCommitRequest(
      groupId: "g", generationIdOrMemberEpoch: generation, memberId: member,
      topics: [.init(name: topic, partitions: [.init(partitionIndex: 0, committedOffset: offset, committedMetadata: "m")])])
  }

  private func fetched(_ node: TestNode, version: Int16 = 9) throws -> Int64? {
    let topic = OffsetFetchRequest.OffsetFetchRequestTopics(name: "t", partitionIndexes: [0])
    let request = OffsetFetchRequest(
      groupId: "g", topics: [.init(name: "t", partitionIndexes: [0])], groups: [.init(groupId: "g", topics: [topic])])
    let response = try node.ask(request, version: version)
    return version >= 8 ? response.groups.first?.topics.first?.partitions.first?.committedOffset
      : response.topics.first?.partitions.first?.committedOffset
  }

  @Test("The first to ask for a coordinator has the topic made, and every version names the broker", arguments: Int16(0)...6)
  func find(version: Int16) throws {
    let node = try TestNode(settings: Self.settings)
    let response = try node.ask(FindCoordinatorRequest(key: "g", coordinatorKeys: ["g", "h"]), version: version)
    if version >= 4 {
      #expect(response.coordinators.map(\.key) == ["g", "h"] && response.coordinators.map(\.nodeId) == [1, 1])
    } else {
      #expect(response.errorCode == .none && response.nodeId == 1 && response.port == 9092)
    }
    let topic = try #require(try node.ask(MetadataRequest(topics: [.init(name: "__consumer_offsets")])).topics.first)
    #expect(topic.isInternal && topic.partitions.count == 3 && topic.partitions[0].replicaNodes == [1])
    if version > 0 {
      let other = try node.ask(FindCoordinatorRequest(key: "x", keyType: 9, coordinatorKeys: ["x"]), version: version)
      #expect((version >= 4 ? other.coordinators[0].errorCode : other.errorCode) == .invalidRequest)
    }
  }

  @Test("A member joins, syncs, beats and leaves in every version", arguments: JoinGroupRequest.supportedVersions)
  func memberVersions(version: Int16) throws {
    let node = try self.node()
    func ask<Request: ApiRequest>(_ request: Request) throws -> Request.Response {
      let pending = node.send(request, version: min(version, Request.supportedVersions.upperBound))
      node.environment.advance(by: .milliseconds(1))
      return try #require(try pending.response())
    }
    let stranger = try ask(self.joining("stranger"))
    #expect(stranger.errorCode == .unknownMemberId && stranger.protocolName == (version < 7 ? "" : nil))
    var joined = try ask(self.joining(""))
    #expect(joined.errorCode == (version < 4 ? ErrorCode.none : .memberIdRequired), "KIP-394")
    if version >= 4 { joined = try ask(self.joining(joined.memberId)) }
    let id = joined.memberId
    #expect(joined.generationId == 1 && joined.protocolName == "range" && joined.members.map(\.memberId) == [id])
    let sync = SyncGroupRequest(
      groupId: "g", generationId: 1, memberId: id, protocolType: "consumer", protocolName: "range",
      assignments: [.init(memberId: id, assignment: ByteBuffer(bytes: [4]))])
    #expect(try ask(sync).assignment == ByteBuffer(bytes: [4]))
    let heartbeat = HeartbeatRequest(groupId: "g", generationId: 1, memberId: id)
    #expect(try ask(heartbeat).errorCode == ErrorCode.none)
    let leave = version < 3 ? LeaveGroupRequest(groupId: "g", memberId: id) : .init(groupId: "g", members: [.init(memberId: id)])
    for expected in [ErrorCode.none, .unknownMemberId] {
      let left = try ask(leave)
      #expect([left.errorCode] + left.members.map(\.errorCode) == (version < 3 ? [expected] : [.none, expected]))
    }
    #expect(try ask(heartbeat).errorCode == .unknownMemberId)
  }

  @Test("In the first version a member that goes on beating has as long to join again as its session lasts")
  func firstVersion() throws {
    let node = try self.node()
    let first = node.send(self.joining(""), version: 0)
    node.environment.advance(by: .milliseconds(1))
    let id = try #require(try first.response()).memberId
    _ = try node.ask(SyncGroupRequest(groupId: "g", generationId: 1, memberId: id), version: 0)
    let second = node.send(self.joining(""), version: 0)
    node.environment.advance(by: .seconds(9))
    #expect(try node.ask(HeartbeatRequest(groupId: "g", generationId: 1, memberId: id)).errorCode == .rebalanceInProgress)
    #expect(!second.isAnswered)
    node.environment.advance(by: .seconds(2))
    #expect(try second.response()?.members.count == 1)
  }

  @Test("Groups of several partitions are answered in the order of the request")
  func severalGroups() throws {
    let node = try self.node()
    let names = ["payments", "my-group", "billing"]
    for (offset, name) in names.enumerated() {
      var commit = self.commit(Int64(offset))
      commit.groupId = name
      #expect(try node.ask(commit, version: 9).topics[0].partitions[0].errorCode == ErrorCode.none)
    }
    let topics = [OffsetFetchRequest.OffsetFetchRequestTopics(name: "t", partitionIndexes: [0])]
    let groups = try node.ask(OffsetFetchRequest(groups: (names + ["no"]).map { .init(groupId: $0, topics: topics) }), version: 9).groups
    #expect(groups.map(\.groupId) == names + ["no"] && groups.map { $0.topics[0].partitions[0].committedOffset } == [0, 1, 2, -1])
  }

  @Test("A transaction commits no offset for a member that is gone, or of another generation (KIP-447)",
    arguments: [true, false], Int16(3)...5)
  func fencedCommits(isClassic: Bool, version: Int16) throws {
    let node = try self.node(["transaction.state.log.num.partitions": "1"])
    let entered = isClassic ? nil : try node.ask(self.entering())
    let (member, generation) = (try entered?.memberId ?? self.member(node), entered?.memberEpoch ?? 1)
    _ = try node.ask(FindCoordinatorRequest(keyType: 1, coordinatorKeys: ["tx"]))
    let producer = try node.ask(InitProducerIdRequest(transactionalId: "tx", transactionTimeoutMs: 60_000))
    let (id, epoch) = (producer.producerId, producer.producerEpoch)
    let add = AddOffsetsToTxnRequest(transactionalId: "tx", producerId: id, producerEpoch: epoch, groupId: "g")
    #expect(try node.ask(add).errorCode == ErrorCode.none)
    func commit(_ offset: Int64, _ member: String, _ generation: Int32) throws -> ErrorCode {
      let request = TxnOffsetCommitRequest(
        transactionalId: "tx", groupId: "g", producerId: id, producerEpoch: epoch, generationId: generation, memberId: member,
        topics: [.init(name: "t", partitions: [.init(partitionIndex: 0, committedOffset: offset)])])
      return try node.ask(request, version: version).topics[0].partitions[0].errorCode
    }
    #expect(try commit(1, member, generation) == ErrorCode.none)
    #expect(try commit(2, member, generation - 1) == .illegalGeneration)
    #expect(try commit(3, "gone", generation) == .unknownMemberId)
    _ = try node.ask(EndTxnRequest(transactionalId: "tx", producerId: id, producerEpoch: epoch, committed: true), version: 4)
    #expect(try self.fetched(node) == 1)
  }

  @Test("A member, its offset and its assignment are there after a restart, a kill and a loss of power")
  func restarts() throws {
    var node = try self.node()
    let member = try self.member(node)
    let restarts: [(TestNode) throws -> TestNode] = [
      { try $0.restarted(settings: Self.settings) }, { try $0.killedAndRestarted(settings: Self.settings) },
      { try $0.killedAndRestarted(losingPower: true, settings: Self.settings) },
    ]
    for (round, restart) in restarts.enumerated() {
      #expect(try node.ask(self.commit(Int64(round), member, 1), version: 9).topics[0].partitions[0].errorCode == ErrorCode.none)
      node = try restart(node)
      #expect(try self.fetched(node) == Int64(round))
      #expect(try node.ask(HeartbeatRequest(groupId: "g", generationId: 1, memberId: member)).errorCode == ErrorCode.none)
    }
    let described = try #require(try node.ask(DescribeGroupsRequest(groups: ["g", "h"])).groups.first)
    #expect(described.groupState == "Stable" && described.members.map(\.memberAssignment) == [ByteBuffer(bytes: [1])])
    #expect(try node.ask(ListGroupsRequest()).groups.map(\.groupId) == ["g"])
  }

  @Test("Nobody hears of what is not committed, not even of an offset that others have written")
  func waitsForCommit() throws {
    let node = try self.node()
    node.environment.hold(.sync(logDirectory: 0))
    let commit = node.send(self.commit(5), version: 9)
    let fetch = node.send(
      OffsetFetchRequest(groups: [.init(groupId: "g", topics: [.init(name: "t", partitionIndexes: [0])])]), version: 9)
    #expect(!commit.isAnswered && !fetch.isAnswered)
    node.environment.release(.sync(logDirectory: 0))
    node.environment.settle()
    #expect(try commit.response()?.topics[0].partitions[0].errorCode == ErrorCode.none)
    #expect(try fetch.response()?.groups[0].topics[0].partitions[0].committedOffset == 5)
  }

  @Test("Without a lease nobody is told of offsets or members: another broker may know better")
  func lease() throws {
    let node = try self.node()
    let member = try self.member(node)
    #expect(try node.ask(self.commit(5, member, 1), version: 9).topics[0].partitions[0].errorCode == .none)
    let fetch = OffsetFetchRequest(groups: [.init(groupId: "g", topics: [.init(name: "t", partitionIndexes: [0])])])
    let heartbeat = HeartbeatRequest(groupId: "g", generationId: 1, memberId: member)
    node.broker.lease.update { $0.revoke() }
    #expect(try node.ask(fetch, version: 9).groups[0].errorCode == .notCoordinator)
    #expect(try node.ask(heartbeat).errorCode == .notCoordinator)
    #expect(try node.ask(ListGroupsRequest()).errorCode == .coordinatorNotAvailable)
    // Longer than the member may be silent.
    node.environment.advance(by: .seconds(11))
    node.broker.lease.update { $0 = .unlimited }
    node.broker.leaseRenewed()
    node.environment.advance(by: .seconds(1))
    #expect(try node.ask(heartbeat).errorCode == .none)
    #expect(try self.fetched(node) == 5)
  }

  @Test("A disk without room refuses what would be written; the groups are as they were, and go on when there is room")
  func fullDisk() throws {
    let node = try self.node()
    let member = try self.member(node)
    #expect(try node.ask(self.commit(1, member, 1), version: 9).topics[0].partitions[0].errorCode == ErrorCode.none)
    node.disk.setCapacity(node.disk.usedByteCount)
    let refused = try node.ask(self.commit(2, member, 1), version: 9)
    #expect(refused.topics[0].partitions[0].errorCode == .notCoordinator)
    let fetch = OffsetFetchRequest(groups: [.init(groupId: "g", topics: nil)])
    #expect(try node.ask(fetch, version: 9).groups[0].errorCode == .coordinatorLoadInProgress)
    #expect(try node.ask(HeartbeatRequest(groupId: "g", generationId: 1, memberId: member)).errorCode == ErrorCode.none)
    node.disk.setCapacity(.max)
    node.environment.advance(by: .seconds(1))
    #expect(try self.fetched(node) == 1)
    #expect(try node.ask(HeartbeatRequest(groupId: "g", generationId: 1, memberId: member)).errorCode == ErrorCode.none)
  }

  @Test("Offsets are fetched in every version, by name or by id", arguments: Int16(1)...10)
  func fetchVersions(version: Int16) throws {
    let node = try self.node()
    let id = try #require(try node.ask(MetadataRequest(topics: [.init(name: "t")])).topics.first).topicId
    var commit = self.commit(7)
    commit.topics[0].topicId = id
    #expect(try node.ask(commit, version: version >= 10 ? 10 : 9).topics[0].partitions[0].errorCode == ErrorCode.none)
    if version < 10 { return #expect(try self.fetched(node, version: version) == 7) }
    let unknown = KafkaUUID(high: 1, low: 2)
    let response = try node.ask(
      OffsetFetchRequest(groups: [
        .init(groupId: "g", topics: [.init(topicId: id, partitionIndexes: [0]), .init(topicId: unknown, partitionIndexes: [0])])
      ]), version: version)
    #expect(response.groups[0].topics.map(\.topicId) == [id, unknown])
    #expect(response.groups[0].topics.map { $0.partitions[0].committedOffset } == [7, -1])
    #expect(response.groups[0].topics.map { $0.partitions[0].errorCode } == [.none, .unknownTopicId])
  }

  @Test("An offset that is asked for again and again in one request is told once")
  func repeatedPartitions() throws {
    let node = try self.node()
    _ = try node.ask(self.commit(7), version: 9)
    let topic = OffsetFetchRequest.OffsetFetchRequestTopics(name: "t", partitionIndexes: [0, 0, 0])
    let group = OffsetFetchRequest.OffsetFetchRequestGroup(groupId: "g", topics: [topic, topic])
    let answer = try node.ask(OffsetFetchRequest(groups: [group, group]), version: 9)
    #expect(answer.groups.count == 1 && answer.groups[0].topics.flatMap(\.partitions).map(\.committedOffset) == [7])
  }

  @Test("A group is in the partition that Kafka has for its name",
    arguments: [("billing", 1), ("consumers", 2), ("my-group", 0), ("payments", 2)])
  func place(name: String, partition: Int32) throws {
    let node = try self.node()
    var commit = self.commit(1)
    commit.groupId = name
    #expect(try node.ask(commit, version: 9).topics[0].partitions[0].errorCode == ErrorCode.none)
    let ends = try node.ask(ListOffsetsRequest(
      replicaId: -1, topics: [.init(name: "__consumer_offsets", partitions: (0..<3).map { .init(partitionIndex: $0, timestamp: -1) })]))
    #expect(ends.topics[0].partitions.map(\.offset) == (0..<3).map { $0 == partition ? 1 : 0 })
  }

  @Test("A topic that is deleted takes what was committed of it along")
  func deletedTopic() throws {
    let node = try self.node()
    #expect(try node.ask(self.commit(3), version: 9).topics[0].partitions[0].errorCode == ErrorCode.none)
    _ = try node.ask(DeleteTopicsRequest(topics: [.init(name: "t")]))
    try node.createTopic("t")
    #expect(try self.fetched(node) == -1)
  }

  @Test("Topics that do not exist take no offsets; nobody but the broker writes to its own topic")
  func refusals() throws {
    let node = try self.node()
    #expect(try node.ask(self.commit(1, topic: "no"), version: 9).topics[0].partitions[0].errorCode == .unknownTopicOrPartition)
    var both = self.commit(1)
    both.topics[0].partitions.insert(.init(partitionIndex: -1, committedOffset: 5), at: 0)
    both.topics[0].partitions.append(.init(partitionIndex: 1, committedOffset: 5))
    let codes = try node.ask(both, version: 9).topics[0].partitions.map(\.errorCode)
    #expect(codes == [.unknownTopicOrPartition, .none, .unknownTopicOrPartition])
    #expect(try node.ask(DeleteGroupsRequest(groupsNames: ["g"])).results.map(\.errorCode) == [ErrorCode.none])
    let produced = try node.ask(produceRequest("__consumer_offsets", try batch(["x"])), version: 12)
    #expect(produced.responses[0].partitionResponses[0].errorCode == .invalidTopicException)
    #expect(try node.ask(DeleteGroupsRequest(groupsNames: ["g", "h"])).results.map(\.errorCode) == [.groupIdNotFound, .groupIdNotFound])
    #expect(try node.ask(DescribeGroupsRequest(groups: ["no"]), version: 5).groups[0].errorCode == ErrorCode.none)
    #expect(try node.ask(DescribeGroupsRequest(groups: ["no"]), version: 6).groups[0].errorCode == .groupIdNotFound)
    #expect(try node.ask(DescribeGroupsRequest(groups: ["no", "no"]), version: 6).groups.count == 1)
    let long = node.send(raw: TestNode.frame(DescribeGroupsRequest(groups: [String(repeating: "g", count: 40_000)])))
    #expect(long.sink.closeReason?.contains("DescribeGroupsRequest.groups") == true)
    let many = node.send(raw: TestNode.frame(DescribeGroupsRequest(groups: Array(repeating: "", count: 20_000))))
    #expect(many.sink.closeReason?.contains("20000 groups") == true)
  }

  @Test("A member that is no classic one is read and written as Kafka has it: with a tagged null")
  func memberRecord() throws {
    let key = ByteBuffer(bytes: [0, 5, 0, 1, 0x67, 0, 1, 0x6D])
    let fields: [UInt8] = [0, 0, 0, 0, 2, 0x63, 2, 0x68, 2, 2, 0x74, 0, 0, 0, 0x03, 0xE8, 0]
    let (kafkas, untagged) = (ByteBuffer(bytes: fields + [1, 0, 1, 0]), ByteBuffer(bytes: fields + [0]))
    for value in [untagged, kafkas] {
      let record = try GroupRecord(key: key, value: value)
      #expect(record?.stored.value == kafkas)
    }
  }

  @Test("What one turn writes may be more than a segment")
  func manyTombstones() throws {
    let node = try self.node(["offsets.topic.segment.bytes": "2000"])
    try node.createTopic("wide", partitions: 200)
    var commit = self.commit(1, topic: "wide")
    for number in 0..<200 as Range<Int32> {
      commit.topics[0].partitions[0].partitionIndex = number
      try #require(try node.ask(commit, version: 9).topics[0].partitions[0].errorCode == ErrorCode.none)
    }
    #expect(try node.ask(DeleteGroupsRequest(groupsNames: ["g"])).results.map(\.errorCode) == [ErrorCode.none])
  }

  private func entering(assignor: String? = nil) -> ConsumerGroupHeartbeatRequest {
    ConsumerGroupHeartbeatRequest(
      groupId: "g", memberId: "m", memberEpoch: 0, rebalanceTimeoutMs: 1_000, subscribedTopicNames: ["t"], serverAssignor: assignor,
      topicPartitions: [])
  }

  @Test("A member that waits for partitions is told to ask again sooner")
  func waitingMember() throws {
    let node = try self.node()
    try node.createTopic("two", partitions: 2)
    var request = self.entering()
    request.subscribedTopicNames = ["two"]
    #expect(try node.ask(request).heartbeatIntervalMs == 1_000)
    request.memberId = "n"
    #expect(try node.ask(request).heartbeatIntervalMs == 100)
  }

  @Test("The broker's configuration says which assignors there are")
  func assignors() throws {
    let node = try self.node(["group.consumer.assignors": "range"])
    #expect(try node.ask(self.entering(assignor: "uniform")).errorCode == .unsupportedAssignor)
    #expect(try node.ask(self.entering()).errorCode == ErrorCode.none)
    #expect(try node.ask(ConsumerGroupDescribeRequest(groupIds: ["g"])).groups[0].assignorName == "range")
  }

  @Test("A group whose assignments are more than partitions stays classic", arguments: [[1], [0, 0, 0, 0, 0, 0, 0, 0, 0, 1, 7]])
  func ownAssignor(assignment: [UInt8]) throws {
    let node = try self.node()
    _ = try self.member(node, assignment: assignment)
    #expect(try node.ask(self.entering()).errorCode == .groupIdNotFound)
  }

  @Test("Groups are listed by state and type; a stranger's join changes neither")
  func filters() throws {
    let node = try self.node()
    _ = try node.ask(self.entering())
    _ = try node.ask(ConsumerGroupHeartbeatRequest(groupId: "g", memberId: "m", memberEpoch: -1))
    #expect(try node.ask(self.joining("stranger")).errorCode == .unknownMemberId)
    for (state, type, count) in [("Empty", "consumer", 1), ("EMPTY", "Consumer", 1), ("Stable", "consumer", 0), ("Empty", "classic", 0)] {
      #expect(try node.ask(ListGroupsRequest(statesFilter: [state], typesFilter: [type])).groups.count == count)
    }
  }

  @Test("Metadata and assignments that could not be stored are refused; those of a member that joins again count once")
  func oversized() throws {
    let node = try self.node(["offsets.topic.segment.bytes": "20000"])
    let id = try self.member(node)
    func join(_ byteCount: Int) throws -> JoinGroupResponse {
      var request = self.joining(id)
      request.protocols[0].metadata = ByteBuffer(repeating: 0, count: byteCount)
      return try node.ask(request)
    }
    #expect(try join(10_001).errorCode == .messageTooLarge)
    #expect(try node.ask(HeartbeatRequest(groupId: "g", generationId: 1, memberId: id)).errorCode == ErrorCode.none)
    #expect(try join(6_000).errorCode == ErrorCode.none)
    let sync = SyncGroupRequest(
      groupId: "g", generationId: try join(6_001).generationId, memberId: id, protocolType: "consumer", protocolName: "range",
      assignments: [.init(memberId: id, assignment: ByteBuffer(repeating: 0, count: 6_000))])
    #expect(try node.ask(sync).errorCode == .messageTooLarge)
  }

  @Test("Offsets go when they are deleted, or after offsets.retention.minutes")
  func expiry() throws {
    let node = try self.node(["offsets.retention.minutes": "1", "offsets.retention.check.interval.ms": "1000"])
    _ = try node.ask(self.commit(3), version: 9)
    let deletion = OffsetDeleteRequest(groupId: "g", topics: [.init(name: "t", partitions: [.init(partitionIndex: 0)])])
    #expect(try node.ask(deletion).topics[0].partitions[0].errorCode == ErrorCode.none)
    #expect(try self.fetched(node) == -1)
    _ = try node.ask(self.commit(4), version: 9)
    node.environment.advance(by: .seconds(58))
    #expect(try self.fetched(node) == 4)
    node.environment.advance(by: .seconds(4))
    #expect(try self.fetched(node) == -1)
  }
}
