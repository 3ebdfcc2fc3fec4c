import Base
import Metadata
import Model
import Synchronization
import Testing
import VirtualWorld
import Wire

@testable import Broker

/// What clients are told while a leader is dying or leaving.
@Suite("Answers around a change of leader")
struct FailoverAnswerTests {
  private func metadata() -> MetadataRequest { MetadataRequest(topics: [.init(name: "t")], allowAutoTopicCreation: false) }

  private func leader(_ response: MetadataResponse?) throws -> Int32 {
    try #require(response?.topics.first?.partitions.first?.leaderId)
  }

  private func cluster() throws -> TestCluster {
    let cluster = try TestCluster()
    try cluster.createTopic(configs: ["min.insync.replicas": "2"])
    cluster.run(.milliseconds(100))
    return cluster
  }

  @Test("Metadata waits for the decision about a leader whose connection ended, and then names the new one")
  func waitsForDecision() throws {
    let cluster = try self.cluster()
    #expect(try self.leader(cluster.wait(cluster[2].send(self.metadata()))) == 1)
    cluster.kill(1)
    cluster.run(.milliseconds(5))
    let pending = cluster[2].send(self.metadata())
    cluster.run(.milliseconds(50))
    #expect(!pending.isAnswered)
    try cluster.elect(2, inSync: [2, 3])
    cluster.run(.milliseconds(10))
    // Only the leader changed; what settles the doubt is news of the broker.
    #expect(!pending.isAnswered)
    try cluster.commit([.fenceBroker(NodeID(1), epoch: cluster[1].epoch)])
    #expect(try self.leader(pending.response()) == 2)
  }

  @Test("While every broker is fenced, librdkafka is still told of the one that it asks")
  func listsItselfWhenAllAreFenced() throws {
    let cluster = try self.cluster()
    let hello = ApiVersionsRequest(clientSoftwareName: "librdkafka", clientSoftwareVersion: "2.10.0")
    try cluster.commit([1, 2, 3].map { .fenceBroker(NodeID(Int32($0)), epoch: cluster[$0].epoch) })
    cluster.run(.seconds(120))
    _ = try cluster.wait(cluster[2].send(hello))
    let response = try cluster.wait(cluster[2].send(self.metadata()))
    #expect(response?.brokers.map(\.nodeId) == [2])
  }

  @Test("During a fencing of several slices, Metadata waits only for the topics that it describes")
  func waitsForItsOwnSlice() throws {
    let cluster = try self.cluster()
    try cluster.createTopic("u", number: 2)
    cluster.run(.milliseconds(100))
    cluster.kill(1)
    cluster.run(.milliseconds(5))
    let first = cluster[2].send(self.metadata())
    let second = cluster[3].send(MetadataRequest(topics: [.init(name: "t"), .init(name: "u")], allowAutoTopicCreation: false))
    cluster.run(.milliseconds(5))
    var change = PartitionChange()
    (change.leader, change.inSyncReplicas, change.reason) = (NodeID(2), [NodeID(2), NodeID(3)], .brokerFenced)
    try cluster.commit([.partitionChange(TopicIDPartition(TestCluster.topicID(1), PartitionID(0)), change)])
    cluster.run(.milliseconds(10))
    #expect(try self.leader(first.response()) == 2 && !second.isAnswered)
  }

  @Test("A client that asks in the very moment of the death is not sent back to the dead leader")
  func sameMoment() throws {
    let cluster = try self.cluster()
    cluster.kill(1)
    let pending = cluster[2].send(self.metadata())
    cluster.run(.milliseconds(5))
    #expect(!pending.isAnswered)
  }

  @Test("Without a decision the partition has no leader after a while, and the old one again when the doubt has run out")
  func noDecision() throws {
    let cluster = try self.cluster()
    cluster.kill(1)
    cluster.run(.milliseconds(5))
    let began = cluster.world.now
    let response = try #require(try cluster.wait(cluster[2].send(self.metadata())))
    #expect(cluster.world.now - began > .milliseconds(350) && cluster.world.now - began < .milliseconds(450))
    #expect(response.topics[0].partitions[0].errorCode == .leaderNotAvailable && response.topics[0].partitions[0].leaderId == -1)
    cluster.run(.seconds(2))
    #expect(try self.leader(cluster.wait(cluster[2].send(self.metadata()))) == 1)
  }

  @Test("A leader that is heard of again is named at once")
  func heardAgain() throws {
    let cluster = try self.cluster()
    cluster.kill(1)
    cluster.run(.milliseconds(5))
    let pending = cluster[2].send(self.metadata())
    try cluster.restart(1)
    let began = cluster.world.now
    #expect(try self.leader(cluster.wait(pending)) == 1)
    #expect(cluster.world.now - began < .milliseconds(100))
  }

  @Test("Producers do not wait for followers that were refused by a leader which had not heard of it yet")
  func followersTryAgainSoon() throws {
    let cluster = try self.cluster()
    cluster.setDeaf(2, true)
    try cluster.elect(2)
    cluster.run(.milliseconds(5))
    cluster.setDeaf(2, false)
    let began = cluster.world.now
    #expect(try cluster.produce(["a"], to: 2)?.errorCode == ErrorCode.none)
    #expect(cluster.world.now - began < .milliseconds(10))
  }

  @Test("A fenced broker is listed for a fifth of a second more, and leads nothing")
  func fencedBrokerLingers() throws {
    let cluster = try self.cluster()
    cluster.kill(1)
    try cluster.elect(2, inSync: [2, 3])
    try cluster.commit([.fenceBroker(NodeID(1), epoch: cluster[1].epoch)])
    func listed() throws -> [Int32] { try #require(try cluster.wait(cluster[2].send(self.metadata()))).brokers.map(\.nodeId) }
    #expect(try listed() == [1, 2, 3])
    let response = try #require(try cluster.wait(cluster[2].send(self.metadata())))
    #expect(response.topics[0].partitions[0].offlineReplicas == [1] && response.topics[0].partitions[0].leaderId == 2)
    cluster.run(.milliseconds(150))
    #expect(try listed() == [1, 2, 3])
    cluster.run(.milliseconds(50))
    #expect(try listed() == [2, 3])
    // Another incarnation is listed as soon as it serves.
    try cluster.restart(1)
    #expect(try listed() == [1, 2, 3])
  }

  @Test("What an idempotent producer had sent behind a refused batch is put off, though the broker leads by then")
  func behindRefusedBatch() throws {
    let cluster = try self.cluster()
    func produce(_ sequence: Int32, to id: Int32, producer: Int64 = 5) throws -> ProduceResponse.PartitionProduceResponse {
      let request = produceRequest("t", try batch(["\(sequence)"], producer: producer, epoch: 0, sequence: sequence))
      return try #require(try cluster.wait(cluster[id].send(request, version: 12))).responses[0].partitionResponses[0]
    }
    #expect(try produce(0, to: 1).errorCode == ErrorCode.none)
    #expect(try produce(1, to: 2).errorCode == .notLeaderOrFollower)
    try cluster.elect(2)
    let behind = try produce(2, to: 2)
    #expect(behind.errorCode == .notLeaderOrFollower && behind.currentLeader.leaderId == 2)
    #expect(try produce(1, to: 2).errorCode == ErrorCode.none)
    #expect(try produce(2, to: 2).errorCode == ErrorCode.none)
    // What does not come is missing.
    #expect(try produce(4, to: 2).errorCode == .notLeaderOrFollower)
    cluster.run(.seconds(2))
    #expect(try produce(4, to: 2).errorCode == .outOfOrderSequenceNumber)
    #expect(try produce(2, to: 2).errorCode == ErrorCode.none, "one from before is known")
    #expect(try cluster.consume(from: 2).values == ["0", "1", "2"])
    // A leader that has never heard of the producer does not begin with its second batch.
    #expect(try produce(0, to: 3, producer: 6).errorCode == .notLeaderOrFollower)
    try cluster.elect(3)
    #expect(try produce(1, to: 3, producer: 6).errorCode == .notLeaderOrFollower)
    #expect(try produce(0, to: 3, producer: 6).errorCode == ErrorCode.none)
    // One whose past is gone, as after retention, goes on where it was.
    #expect(try produce(7, to: 3, producer: 8).errorCode == .notLeaderOrFollower)
    cluster.run(.seconds(2))
    #expect(try produce(7, to: 3, producer: 8).errorCode == ErrorCode.none)
  }

  // MARK: - Handing over

  private func begin(_ cluster: TestCluster) {
    cluster[1].broker.beginHandover {}
    cluster.run(.milliseconds(5))
  }

  @Test("What is produced during a handover waits for the new leader, arrives there in order, and the answer names it")
  func relayed() throws {
    let cluster = try self.cluster()
    #expect(try cluster.produce(["before"])?.errorCode == ErrorCode.none)
    self.begin(cluster)
    let pending = try ["a", "b", "c"].map { cluster[1].send(produceRequest("t", try batch([$0])), version: 12) }
    cluster.run(.milliseconds(20))
    #expect(pending.allSatisfy { !$0.isAnswered })
    try cluster.elect(2, inSync: [2, 3])
    for (index, pending) in pending.enumerated() {
      let response = try #require(try cluster.wait(pending))
      let answer = response.responses[0].partitionResponses[0]
      #expect(answer.errorCode == .none && answer.baseOffset == Int64(index + 1))
      #expect(answer.currentLeader.leaderId == 2 && answer.currentLeader.leaderEpoch == 1)
      #expect(response.nodeEndpoints.map(\.nodeId) == [2])
    }
    // acks=0 arrives as well, and is not answered.
    cluster[1].send(produceRequest("t", try batch(["d"]), acks: 0), version: 12)
    cluster.run(.milliseconds(50))
    #expect(try cluster.consume(from: 2).values == ["before", "a", "b", "c", "d"])
  }

  @Test("A new leader that does not know of it yet is asked again; what stays unknown is refused as by a broker that does not lead")
  func newLeaderIsLate() throws {
    let cluster = try self.cluster()
    self.begin(cluster)
    cluster.setDeaf(2, true)
    try cluster.elect(2, inSync: [2, 3])
    let early = cluster[1].send(produceRequest("t", try batch(["a"])), version: 12)
    cluster.run(.milliseconds(50))
    #expect(!early.isAnswered)
    cluster.setDeaf(2, false)
    #expect(try cluster.wait(early)?.responses[0].partitionResponses[0].errorCode == ErrorCode.none)
    cluster.setDeaf(3, true)
    try cluster.elect(3, inSync: [2, 3])
    let late = cluster[1].send(produceRequest("t", try batch(["b"])), version: 12)
    #expect(try cluster.wait(late)?.responses[0].partitionResponses[0].errorCode == .notLeaderOrFollower)
  }

  @Test("A partition whose new leader is late holds up what follows for it, and no other partition", arguments: 0..<8)
  func linesOfPartitions(_ step: Int) throws {
    let cluster = try TestCluster()
    try cluster.createTopic(partitions: 2, configs: ["min.insync.replicas": "2"])
    cluster.run(.milliseconds(100))
    self.begin(cluster)
    cluster.setDeaf(2, true)
    try cluster.elect(2, inSync: [2, 3])
    try cluster.elect(3, inSync: [1, 3], partition: 1)
    func send(_ value: String, to partition: Int32) throws -> Pending<ProduceResponse> {
      cluster[1].send(produceRequest("t", partition: partition, try batch([value])), version: 12)
    }
    let (late, other) = (try send("a", to: 0), try send("x", to: 1))
    // Somewhere between two attempts.
    cluster.run(.microseconds(20_000 + 400 * step))
    #expect(!late.isAnswered && other.isAnswered)
    cluster.setDeaf(2, false)
    let next = try send("b", to: 0)
    #expect(try cluster.wait(late)?.responses[0].partitionResponses[0].baseOffset == 0)
    #expect(try cluster.wait(next)?.responses[0].partitionResponses[0].baseOffset == 1)
    #expect(try cluster.wait(other)?.responses[0].partitionResponses[0].errorCode == ErrorCode.none)
  }

  @Test("A new leader that dies leaves an error that producers try again after")
  func newLeaderDies() throws {
    let cluster = try self.cluster()
    self.begin(cluster)
    cluster.kill(2)
    try cluster.elect(2, inSync: [2, 3])
    let pending = cluster[1].send(produceRequest("t", try batch(["a"])), version: 12)
    #expect(try cluster.wait(pending)?.responses[0].partitionResponses[0].errorCode == .notLeaderOrFollower)
  }

  /// A batch without sequence numbers that broker 1 has sent on to broker 2, which has written it and waits for broker 3.
  private func relayAndWait(_ cluster: TestCluster) throws -> Pending<ProduceResponse> {
    self.begin(cluster)
    cluster.setDeaf(3, true)
    try cluster.elect(2, inSync: [2, 3])
    let pending = cluster[1].send(produceRequest("t", try batch(["a"])), version: 12)
    cluster.run(.milliseconds(20))
    #expect(!pending.isAnswered)
    return pending
  }

  @Test("What the new leader has written is not sent once more when the partition is moved away from it (seed 9125715)")
  func newLeaderLosesItsReplica() throws {
    let cluster = try self.cluster()
    let pending = try self.relayAndWait(cluster)
    var change = PartitionChange()
    (change.leader, change.assignedReplicas, change.inSyncReplicas) = (NodeID(3), [NodeID(3), NodeID(1)], [NodeID(3), NodeID(1)])
    change.directories = [.zero, .zero]
    try cluster.commit([.partitionChange(TopicIDPartition(TestCluster.topicID(), PartitionID(0)), change)])
    cluster.setDeaf(3, false)
    // As Kafka says it: the topic is still there.
    #expect(try cluster.wait(pending)?.responses[0].partitionResponses[0].errorCode == .notLeaderOrFollower)
    #expect(try cluster.produce(["b"], to: 3)?.errorCode == ErrorCode.none)
    #expect(try cluster.consume(from: 3).values == ["b"])
  }

  @Test("Nor is it, whatever the error: it does not get into another topic of the same name")
  func newLeaderLosesTheTopic() throws {
    let cluster = try self.cluster()
    let pending = try self.relayAndWait(cluster)
    try cluster.commit([.removeTopic(id: TestCluster.topicID())])
    try cluster.createTopic(number: 2, replicas: [2])
    #expect(try cluster.wait(pending)?.responses[0].partitionResponses[0].errorCode == .unknownTopicOrPartition)
    #expect(try cluster.consume(from: 2).values == [])
  }

  @Test("Where no answer comes, the client is told that it may be written: it may be a broker that would send it on once more")
  func outcomeIsUnknown() throws {
    let cluster = try self.cluster()
    let pending = try self.relayAndWait(cluster)
    cluster.kill(2)
    let answer = try #require(try cluster.wait(pending)).responses[0].partitionResponses[0]
    #expect(answer.errorCode == .notLeaderOrFollower && answer.logStartOffset >= 0)
  }

  @Test("A topic that is deleted between two attempts does not cost the other one of the request its answer", arguments: 0..<4)
  func topicGoesBetweenAttempts(_ step: Int) throws {
    let cluster = try self.cluster()
    try cluster.createTopic("u", number: 2)
    self.begin(cluster)
    cluster.setDeaf(2, true)
    for number in [1, 2] as [UInt64] { try cluster.elect(2, inSync: [2, 3], number: number) }
    var request = produceRequest("t", try batch(["a"]))
    request.topicData += produceRequest("u", try batch(["x"])).topicData
    let pending = cluster[1].send(request, version: 12)
    cluster.run(.microseconds(20_000 + 700 * step))
    try cluster.commit([.removeTopic(id: TestCluster.topicID(2))])
    cluster.setDeaf(2, false)
    let answer = try #require(try cluster.wait(pending)).responses[0].partitionResponses[0]
    cluster.run(.milliseconds(200))
    #expect(answer.errorCode == .none)
    #expect(try cluster.consume(from: 2).values == ["a"])
  }

  @Test("What nobody takes over is served here in the end, and everything is once the handover is over")
  func nobodyTakesOver() throws {
    let cluster = try self.cluster()
    self.begin(cluster)
    let short = cluster[1].send(produceRequest("t", try batch(["a"]), timeoutMs: 300), version: 12)
    cluster.run(.milliseconds(200))
    #expect(!short.isAnswered)
    #expect(try cluster.wait(short)?.responses[0].partitionResponses[0].errorCode == ErrorCode.none)
    #expect(try cluster.produce(["b"], topic: "missing")?.errorCode == .unknownTopicOrPartition)
    let waiting = cluster[1].send(produceRequest("t", try batch(["c"])), version: 12)
    cluster.run(.milliseconds(20))
    #expect(!waiting.isAnswered)
    cluster[1].broker.finishHandover {}
    #expect(try cluster.wait(waiting)?.responses[0].partitionResponses[0].errorCode == ErrorCode.none)
    // One that was told of the new leader and stayed is refused with its name.
    try cluster.elect(2, inSync: [1, 2, 3])
    let refused = try #require(try cluster.produce(["d"]))
    #expect(refused.errorCode == .notLeaderOrFollower && refused.currentLeader.leaderId == 2)
  }

  @Test("A handover begins once what was written before is committed")
  func drains() throws {
    let cluster = try self.cluster()
    cluster.kill(3)
    let pending = cluster[1].send(produceRequest("t", try batch(["a"])), version: 12)
    cluster.run(.milliseconds(1))
    let isReady = Flag()
    cluster[1].broker.beginHandover { isReady.set() }
    cluster.run(.milliseconds(20))
    #expect(!isReady.isSet && !pending.isAnswered)
    // Nobody waits for ever.
    cluster.run(.milliseconds(40))
    #expect(isReady.isSet && !pending.isAnswered)
  }
}

private final class Flag: Sendable {
  private let value = Mutex(false)
  var isSet: Bool { self.value.withLock { $0 } }
  func set() { self.value.withLock { $0 = true } }
}
