import Metadata
import Model
import Testing
import VirtualWorld
import Wire

@testable import Broker

/// A producer writes to broker 2 while broker 1 falls silent. Metadata lists broker 1 for 200 ms after its fencing.
@Suite struct TransactionalPromptTests {
  private struct Producer {
    let cluster: TestCluster
    let isTransactional: Bool

    /// Writes the first batch to "t-0", which broker 2 leads. Broker 1 leads the topic `lost`.
    init(_ library: String, isTransactional: Bool = true, lost: String = "lost", uses: Bool = true, rebootstrap: String = "safe") throws {
      let settings = ["transaction.partition.verification.enable": "false", "client.prompt.rebootstrap": rebootstrap]
      (self.cluster, self.isTransactional) = (try TestCluster([[:], settings]), isTransactional)
      try self.cluster.createTopic(partitions: 2, replicas: [2])
      try self.cluster.createTopic(lost, number: 2, replicas: [1, 2])
      _ = try self.cluster.wait(self.cluster[2].send(ApiVersionsRequest(clientSoftwareName: library, clientSoftwareVersion: "2.12.0")))
      if uses { _ = try self.metadata(of: lost) }
      try #require(try self.produce(sequence: 0) == ErrorCode.none)
    }

    func produce(sequence: Int32, partition: Int32 = 0) throws -> ErrorCode? {
      let records = try batch(["\(sequence)"], producer: 7, epoch: 0, sequence: sequence, isTransactional: self.isTransactional)
      var request = produceRequest("t", partition: partition, records)
      request.transactionalId = self.isTransactional ? "tx" : nil
      return try self.cluster.wait(self.cluster[2].send(request, version: 11))?.responses.first?.partitionResponses.first?.errorCode
    }

    func metadata(of topic: String = "t") throws -> MetadataResponse {
      let request = MetadataRequest(topics: [.init(name: topic)], allowAutoTopicCreation: false)
      return try #require(try self.cluster.wait(self.cluster[2].send(request)))
    }

    func loseBroker() throws {
      self.cluster.world.pause(self.cluster[1].environment.machine)
      var change = PartitionChange()
      (change.leader, change.inSyncReplicas, change.reason) = (NodeID(2), [NodeID(2)], .brokerFenced)
      try self.cluster.commit([
        .partitionChange(TopicIDPartition(TestCluster.topicID(2), PartitionID(0)), change),
        .fenceBroker(NodeID(1), epoch: self.cluster[1].epoch),
      ])
    }
  }

  @Test func aLibrdkafkaTransactionIsRejectedUntilTheLostBrokerIsUnlisted() throws {
    let producer = try Producer("librdkafka")
    try producer.loseBroker()
    for _ in 0..<2 {
      #expect(try producer.produce(sequence: 1) == .notLeaderOrFollower)
      #expect(try producer.metadata().brokers.map(\.nodeId) == [1, 2])
      producer.cluster.run(.milliseconds(120))
    }
    #expect(try producer.produce(sequence: 1) == .notLeaderOrFollower)
    #expect(try producer.metadata().brokers.map(\.nodeId) == [2])
    #expect(try producer.produce(sequence: 1) == ErrorCode.none)
    #expect(try producer.cluster.consume(from: 2).values == ["0", "1"])
  }

  @Test func aFirstBatchAndAnIdempotentProducerAreAcceptedMeanwhile() throws {
    let (transactional, idempotent) = (try Producer("librdkafka"), try Producer("librdkafka", isTransactional: false))
    for producer in [transactional, idempotent] { try producer.loseBroker() }
    #expect(try transactional.produce(sequence: 0, partition: 1) == ErrorCode.none)
    #expect(try idempotent.produce(sequence: 1) == ErrorCode.none)
  }

  @Test(arguments: [("__transaction_state", ErrorCode.notLeaderOrFollower), ("unrelated", ErrorCode.none)])
  func aLostTransactionCoordinatorPromptsAProducerOfOtherTopics(lost: String, error: ErrorCode) throws {
    let producer = try Producer("librdkafka", lost: lost, uses: false)
    try producer.loseBroker()
    #expect(try producer.produce(sequence: 1) == error)
  }

  /// Its producer ID does not tell whether it knows another bootstrap server.
  @Test(arguments: ["safe", "always"]) func aJavaTransactionRebootstrapsOnlyIfConfigured(policy: String) throws {
    let producer = try Producer("apache-kafka-java", rebootstrap: policy)
    try producer.loseBroker()
    #expect(try producer.produce(sequence: 1) == ErrorCode.none)
    producer.cluster.run(.milliseconds(240))
    #expect(try producer.produce(sequence: 2) == (policy == "always" ? .notLeaderOrFollower : ErrorCode.none))
    #expect(try producer.metadata().errorCode == (policy == "always" ? .rebootstrapRequired : ErrorCode.none))
  }
}
