import Base
import Broker
import Environment
import Model
import NIOCore
import Records
import TestSupport
import Testing
import VirtualWorld
import Wire

/// A node does a bit of everything, and the power goes at every single change of its disk, one after the other.
@Suite("Power failures")
struct PowerFailureTests {
  private static let settings = [
    "transaction.state.log.num.partitions": "1", "offsets.topic.num.partitions": "1", "group.initial.rebalance.delay.ms": "0",
    "segment.zstd.lag.ms": "0",
  ]

  /// What the node was told to do, and what it said it had done.
  private struct Client {
    /// Of the topic `t`: the values that were acknowledged, by their offsets, and all that were sent.
    var acknowledged: [Int64: String] = [:]
    var sent: Set<String> = []
    /// Every attempt, the last that was confirmed first.
    var commits: [Int64] = [-1]
    var retentions: [String] = ["604800000"]
    /// Of the topic `gone`, which is made and deleted again.
    var mayExist: Set<Bool> = [false]
    /// Values of a transaction, and whether it is known to be committed.
    var transaction: [String] = []
    var isCommitted = false

    /// Asks for one thing after the other. Whatever is not answered, or refused, was not promised.
    mutating func run(_ node: TestNode) throws {
      _ = try self.create("t", ["segment.bytes": "700", "segment.index.bytes": "120"], node)
      try self.produce(0..<6, node)
      try self.commit(3, node)
      Self.wait(node)
      try self.setRetention("86400000", node)
      if try self.create("gone", [:], node) { self.mayExist = [true] } else { self.mayExist.insert(true) }
      try self.produce(6..<12, node)
      try self.transact(node)
      try self.delete("gone", node)
      try self.commit(9, node)
      Self.wait(node)
      try self.produce(12..<15, node)
    }

    /// For checkpoints, sealing and the like. In steps, for a dead node has nothing to do but to try again.
    private static func wait(_ node: TestNode) {
      for _ in 0..<70 where !node.disk.isOff { node.environment.advance(by: .seconds(1)) }
    }

    private func create(_ name: String, _ configs: [String: String], _ node: TestNode) throws -> Bool {
      var topic = CreateTopicsRequest.CreatableTopic(name: name, numPartitions: 1, replicationFactor: 1)
      topic.configs = configs.sorted { $0.key < $1.key }.map { .init(name: $0.key, value: $0.value) }
      return try node.send(CreateTopicsRequest(topics: [topic])).response()?.topics.first?.errorCode == ErrorCode.none
    }

    private mutating func delete(_ name: String, _ node: TestNode) throws {
      self.mayExist.insert(false)
      let response = try node.send(DeleteTopicsRequest(topics: [.init(name: name)], timeoutMs: 1_000)).response()
      if response?.responses.first?.errorCode == ErrorCode.none { self.mayExist = [false] }
    }

    private mutating func produce(_ numbers: Range<Int>, _ node: TestNode) throws {
      for number in numbers {
        let value = "value-\(number)"
        self.sent.insert(value)
        let response = try node.send(produceRequest("t", try batch([value])), version: 12).response()
        guard let partition = response?.responses.first?.partitionResponses.first, partition.errorCode == .none else { continue }
        self.acknowledged[partition.baseOffset] = value
      }
    }

    private mutating func commit(_ offset: Int64, _ node: TestNode) throws {
      _ = node.send(FindCoordinatorRequest(coordinatorKeys: ["g"]))
      self.commits.append(offset)
      let request = OffsetCommitRequest(
        groupId: "g", generationIdOrMemberEpoch: -1, memberId: "",
        topics: [.init(name: "t", partitions: [.init(partitionIndex: 0, committedOffset: offset)])])
      let response = try node.send(request, version: 9).response()
      if response?.topics.first?.partitions.first?.errorCode == ErrorCode.none { self.commits = [offset] }
    }

    private mutating func setRetention(_ value: String, _ node: TestNode) throws {
      self.retentions.append(value)
      let request = IncrementalAlterConfigsRequest(
        resources: [.init(resourceType: 2, resourceName: "t", configs: [.init(name: "retention.ms", configOperation: 0, value: value)])])
      if try node.send(request).response()?.responses.first?.errorCode == ErrorCode.none { self.retentions = [value] }
    }

    private mutating func transact(_ node: TestNode) throws {
      _ = node.send(FindCoordinatorRequest(keyType: 1, coordinatorKeys: ["tx"]))
      guard let begun = try node.send(InitProducerIdRequest(transactionalId: "tx", transactionTimeoutMs: 60_000)).response(),
        begun.errorCode == .none
      else { return }
      for sequence in Int32(0)..<3 {
        let value = "transaction-\(sequence)"
        self.transaction.append(value)
        self.sent.insert(value)
        let records = try batch(
          [value], producer: begun.producerId, epoch: begun.producerEpoch, sequence: sequence, isTransactional: true)
        var request = produceRequest("t", records)
        request.transactionalId = "tx"
        let response = try node.send(request, version: 12).response()
        guard let partition = response?.responses.first?.partitionResponses.first, partition.errorCode == .none else { return }
        self.acknowledged[partition.baseOffset] = value
      }
      let end = EndTxnRequest(
        transactionalId: "tx", producerId: begun.producerId, producerEpoch: begun.producerEpoch, committed: true)
      self.isCommitted = try node.send(end).response()?.errorCode == ErrorCode.none
    }

    // MARK: Afterwards

    /// Holds what the node knows against what it had promised.
    func check(_ node: TestNode) throws {
      let topics = try node.ask(MetadataRequest(topics: nil)).topics
      #expect(self.mayExist.contains(topics.contains { $0.name == "gone" }), "the topic that was deleted")
      guard topics.contains(where: { $0.name == "t" }) else {
        return #expect(self.acknowledged.isEmpty && self.commits[0] == -1, "the topic is missing")
      }
      let records = try Self.records(node)
      for (offset, value) in self.acknowledged { #expect(records[offset] == value, "offset \(offset)") }
      #expect(self.sent.isSuperset(of: records.values), "nobody sent what is there")
      if self.isCommitted {
        #expect(Set(try Self.records(node, committed: true).values).isSuperset(of: self.transaction), "a transaction that was committed")
      }
      let configs = try node.ask(
        DescribeConfigsRequest(resources: [.init(resourceType: 2, resourceName: "t", configurationKeys: ["retention.ms"])]))
      #expect(self.retentions.contains(configs.results[0].configs[0].value ?? ""), "retention.ms")
      _ = node.send(FindCoordinatorRequest(coordinatorKeys: ["g"]))
      let request = OffsetFetchRequest(groups: [.init(groupId: "g", topics: [.init(name: "t", partitionIndexes: [0])])])
      let offset = try node.ask(request, version: 9).groups.first?.topics.first?.partitions.first?.committedOffset
      #expect(self.commits.contains(offset ?? -2), "the committed offset")
      #expect(try node.produce("t", ["after"]).errorCode == .none)
    }

    private static func records(_ node: TestNode, committed: Bool = false) throws -> [Int64: String] {
      var (records, next): ([Int64: String], Int64) = ([:], 0)
      while true {
        var request = fetchRequest("t", from: next)
        request.isolationLevel = committed ? 1 : 0
        let data = try #require(try node.ask(request, version: 12).onlyPartition)
        guard data.errorCode == .none, case .bytes(let bytes)? = data.records, bytes.readableBytes > 0 else { return records }
        var batches = BatchSequence(bytes)
        while let batch = try batches.next() {
          next = batch.header.nextOffset.rawValue
          if batch.header.attributes.isControl { continue }
          for record in try recordValues(batch.bytes) { records[record.offset] = record.value }
        }
      }
    }
  }

  @Test("At any change of the disk it costs nothing that was acknowledged", arguments: Campaign.cases([LossMode.all, .scattered]))
  func everyChange(mode: LossMode) throws {
    var change = 0
    while true {
      var (client, isOver) = (Client(), false)
      let disk = FaultyDisk(seed: UInt64(change))
      disk.failPower(afterChanges: change)
      do {
        let node = try TestNode(disk: disk, settings: Self.settings)
        try client.run(node)
        isOver = !disk.isOff
        node.environment.dropEverything()
      } catch is BrokerStartError {} catch is PowerIsOff {}
      disk.losePower(modes: [mode])
      if isOver { break }
      let next = try TestNode(disk: disk, seed: 2, settings: Self.settings)
      try client.check(next)
      change += 1
    }
    #expect(change > 200, "too few changes to tell anything")
  }
}
