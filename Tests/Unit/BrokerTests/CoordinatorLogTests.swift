import Base
import Environment
import Groups
import Model
import NIOCore
import Testing
import Transactions
import VirtualWorld
import Wire

@testable import Broker

/// The bytes are written by hand, after Kafka's definitions of these records.
@Suite("What lies in __consumer_offsets and __transaction_state")
struct CoordinatorLogTests {
  private func bytes(_ fields: [UInt8]...) -> ByteBuffer { ByteBuffer(bytes: fields.joined()) }

  @Test("The key of an offset")
  func offsetKey() throws {
    let key = self.bytes([0, 1], [0, 1, 0x67], [0, 1, 0x74], [0, 0, 1, 2])
    let record = try #require(try GroupRecord(key: key, value: nil))
    guard case .offset("g", let partition, nil) = record else { return #expect(Bool(false), "\(record)") }
    #expect(partition == TopicPartition("t", PartitionID(258)))
    #expect(record.stored.key == key && record.stored.value == nil)
  }

  @Test("A classic group with its member")
  func classicGroup() throws {
    let key = self.bytes([0, 2], [0, 1, 0x67])
    let value = self.bytes(
      [0, 3], [0, 1, 0x63], [0, 0, 0, 7], [0, 1, 0x72], [0, 1, 0x6D], [0, 0, 0, 0, 0, 0, 0, 9],
      // One member: id, instance, client and host; rebalance and session timeout; subscription and assignment.
      [0, 0, 0, 1], [0, 1, 0x6D], [0, 1, 0x69], [0, 1, 0x6B], [0, 1, 0x68], [0, 0, 0x07, 0xD0], [0, 0, 0x03, 0xE8],
      [0, 0, 0, 1, 5], [0, 0, 0, 1, 6])
    let member = StoredClassicGroup.Member(
      id: "m", instance: "i", clientID: "k", clientHost: "h", rebalanceTimeout: .seconds(2), sessionTimeout: .seconds(1), subscription: [5],
      assignment: [6])
    let group = StoredClassicGroup(
      protocolType: "c", generation: 7, protocolName: "r", leader: "m", stateTime: Timestamp(9), members: [member])
    let stored = GroupRecord.classicGroup("g", group).stored
    #expect(stored.key == key && stored.value == value)
    #expect(try GroupRecord(key: key, value: value)?.stored.value == value)
  }

  @Test("A transaction that is decided")
  func transaction() throws {
    let key = self.bytes([0, 0], [0, 1, 0x78])
    let value = self.bytes(
      [0, 1], [0, 0, 0, 0, 0, 0, 0, 5], [0, 3], [0, 0, 0x03, 0xE8], [2],
      // One topic with two partitions; when it was last changed, and when it began.
      [2], [2, 0x74], [3, 0, 0, 0, 1, 0, 0, 0, 4], [0], [0, 0, 0, 0, 0, 0, 0, 9], [0, 0, 0, 0, 0, 0, 0, 8],
      // Three tagged fields: the producer's former id, its next one, and the client's version of transactions.
      [3], [0, 8, 0, 0, 0, 0, 0, 0, 0, 4], [1, 8, 0, 0, 0, 0, 0, 0, 0, 6], [2, 2, 0, 2])
    var transaction = StoredTransaction(
      producerID: ProducerID(5), epoch: ProducerEpoch(3), timeout: .seconds(1), state: .prepareCommit, updateTime: Timestamp(9))
    (transaction.previousProducerID, transaction.nextProducerID) = (ProducerID(4), ProducerID(6))
    (transaction.startTime, transaction.clientVersion) = (Timestamp(8), 2)
    transaction.partitions = [TopicPartition("t", PartitionID(1)), TopicPartition("t", PartitionID(4))]
    #expect(StoredTransaction.key("x") == key && transaction.value == value)
    #expect(try StoredTransaction.id(ofKey: key) == "x" && StoredTransaction(value: value) == transaction)
  }

  @Test("What was said again is compacted away, and the next coordinator finds what was said last, however long ago")
  func compaction() throws {
    let settings = [
      "offsets.topic.num.partitions": "1", "offsets.topic.segment.bytes": "2000", "transaction.state.log.num.partitions": "1",
      "transaction.state.log.segment.bytes": "2000",
    ]
    var node = try TestNode(settings: settings)
    try node.createTopic("t")
    for type in [0, 1] as [Int8] { _ = try node.ask(FindCoordinatorRequest(keyType: type, coordinatorKeys: ["any"])) }
    for round in 0...200 {
      let name = round == 0 ? "once" : "often"
      let commit = OffsetCommitRequest(
        groupId: name, topics: [.init(name: "t", partitions: [.init(partitionIndex: 0, committedOffset: Int64(round))])])
      try #require(try node.ask(commit, version: 9).topics[0].partitions[0].errorCode == ErrorCode.none)
      try #require(try node.ask(InitProducerIdRequest(transactionalId: name, transactionTimeoutMs: 1_000)).errorCode == ErrorCode.none)
    }
    func counts() throws -> [Int] { try ["__consumer_offsets", "__transaction_state"].map { try node.consume($0).count } }
    #expect(try counts() == [201, 201])
    node.environment.advance(by: .seconds(60))
    #expect(try counts().allSatisfy { $0 < 30 })
    node = try node.killedAndRestarted(losingPower: true, settings: settings)
    let fetch = OffsetFetchRequest(groups: ["once", "often"].map { .init(groupId: $0, topics: nil) })
    #expect(try node.ask(fetch, version: 9).groups.map { $0.topics.first?.partitions.first?.committedOffset } == [0, 200])
    let described = try node.ask(DescribeTransactionsRequest(transactionalIds: ["once", "often"])).transactionStates
    #expect(described.map(\.errorCode) == [.none, .none] && described.map(\.producerEpoch) == [0, 199])
  }
}
