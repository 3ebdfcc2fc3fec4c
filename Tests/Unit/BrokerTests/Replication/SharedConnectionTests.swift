import Base
import ConfigCore
import Controller
import Environment
import Metadata
import Model
import NIOCore
import Peers
import Synchronization
import Testing
import Transactions
import VirtualWorld
import Wire

@testable import Broker

@Suite("Connections to other nodes that many requests share")
struct SharedConnectionTests {
  /// Another node, which takes two seconds for an envelope.
  private final class SlowNode: Sendable {
    let connectionCount = Atomic(0)
    let envelopeCount = Atomic(0)
    private let node: WorldNode

    init(in world: World) {
      self.node = WorldNode(world.addMachine(), host: "far", disk: FaultyDisk(seed: 9), in: world)
      self.node.network.listen(9092) { [self] link in
        self.connectionCount.add(1, ordering: .relaxed)
        return { event in if case .received(let body) = event { self.answer(body, link) } }
      }
    }

    private func answer(_ body: ByteBuffer, _ link: WorldLink) {
      var reader = WireReader(body)
      guard let header = try? RequestHeader(from: &reader) else { return }
      if header.apiKey == ApiKey.apiVersions.rawValue {
        let response = ApiVersionsResponse(apiKeys: [.init(apiKey: ApiKey.envelope.rawValue, minVersion: 0, maxVersion: 0)])
        return link.send(Frame.response(response, version: header.apiVersion, correlationId: header.correlationId).buffer)
      }
      self.envelopeCount.add(1, ordering: .relaxed)
      let frame = Frame.response(EnvelopeResponse(errorCode: .none), version: 0, correlationId: header.correlationId).buffer
      _ = self.node.schedule(after: .seconds(2)) { link.send(frame) }
    }
  }

  @Test("A forwarded request that runs out of time has no other one sent twice")
  func impatientClient() {
    let world = World(seed: 1)
    let near = WorldNode(world.addMachine(), host: "near", disk: FaultyDisk(seed: 1), in: world)
    let far = SlowNode(in: world)
    let channel = QuorumChannel(
      node: NodeID(1), environment: near, address: { _ in NodeAddress(host: "far", port: 9092) }, serve: { _, _ in })
    _ = channel.leaderChanged(QuorumLeader(node: NodeID(2), epoch: LeaderEpoch(1)))
    let envelope = EnvelopeRequest(requestData: ByteBuffer(), requestPrincipal: ByteBuffer(), clientHostAddress: ByteBuffer())
    let outcomes = Mutex<[String]>([])
    for seconds in [30, 1] {
      RepeatedCall<EnvelopeRequest>(
        envelope, timeout: .seconds(seconds), channel: channel, environment: near, isUndecided: { _ in false }, noteLoss: { _ in },
        answer: { result in
          let outcome = (try? result.get()) == nil ? "failed" : "answered"
          outcomes.withLock { $0.append("\(seconds) \(outcome)") }
        }
      ).start()
    }
    world.run(for: .seconds(5))
    let (told, sentCount) = (outcomes.withLock { $0 }, far.envelopeCount.load(ordering: .relaxed))
    #expect(told == ["1 failed", "30 answered"])
    #expect(sentCount == 2)
    channel.close()
  }

  /// Seed 9064225.
  @Test("Nothing waits for a controller that was elected again; one that was only lost from sight answers", arguments: [1, 2] as [Int32])
  func sameController(epoch: Int32) {
    let world = World(seed: 1)
    let near = WorldNode(world.addMachine(), host: "near", disk: FaultyDisk(seed: 1), in: world)
    _ = SlowNode(in: world)
    let channel = QuorumChannel(
      node: NodeID(1), environment: near, address: { _ in NodeAddress(host: "far", port: 9092) }, serve: { _, _ in })
    _ = channel.leaderChanged(QuorumLeader(node: NodeID(2), epoch: LeaderEpoch(1)))
    let envelope = EnvelopeRequest(requestData: ByteBuffer(), requestPrincipal: ByteBuffer(), clientHostAddress: ByteBuffer())
    let isAnswered = Mutex<Bool?>(nil)
    channel.call(envelope, timeout: .seconds(10)) { result in isAnswered.withLock { $0 = (try? result.get()) != nil } }
    world.run(for: .milliseconds(100))
    _ = channel.leaderChanged(QuorumLeader(node: nil, epoch: LeaderEpoch(epoch)))
    let former = channel.leaderChanged(QuorumLeader(node: NodeID(2), epoch: LeaderEpoch(epoch)))
    world.run(for: .seconds(3))
    let outcome = isAnswered.withLock { $0 }
    #expect(former == nil && outcome == (epoch == 1))
    channel.close()
  }

  /// Seed 9078960.
  @Test("No marker or verification waits for a broker that was fenced, or is another process now", arguments: [true, false])
  func goneBroker(isFenced: Bool) throws {
    let cluster = try TestCluster()
    let broker = cluster[1].broker
    let outcomes = Mutex<[Bool]>([])
    func ask() throws {
      for peers in [broker.markerPeers, broker.verificationPeers] {
        let peer = try #require(peers.peer(to: NodeID(2), broker.catalog.image))
        peer.call(ApiVersionsRequest(), timeout: .seconds(10)) { result in outcomes.withLock { $0.append((try? result.get()) != nil) } }
      }
      cluster.run(.milliseconds(100))
    }
    try ask()
    cluster.kill(2, losingPower: true)
    try ask()
    try cluster.commit([.fenceBroker(NodeID(3), epoch: cluster[3].epoch)])
    #expect(outcomes.withLock { $0 } == [true, true])
    if isFenced { try cluster.commit([.fenceBroker(NodeID(2), epoch: cluster[2].epoch)]) } else { try cluster.restart(2) }
    #expect(outcomes.withLock { $0 } == [true, true, false, false])
    if isFenced { try cluster.restart(2) }
    try ask()
    #expect(outcomes.withLock { $0 } == [true, true, false, false, true, true])
  }

  @Test("Markers that stand in line for a leader that has fallen silent go to the next as soon as it is elected")
  func markersInLine() throws {
    let cluster = try TestCluster()
    try cluster.createTopic(replicas: [2, 3])
    try cluster.createTopic("__transaction_state", number: 2, replicas: [1])
    cluster.run(.milliseconds(100))
    let (node, count) = (cluster[1], 6)
    var ends: [EndTxnRequest] = []
    for id in 0..<Int64(count) {
      let name = "tx-\(id)"
      // This cluster's controller gives out no producer ids.
      let begin = BeginProducer(transactionalID: name, timeout: .seconds(60), expected: nil, freshID: ProducerID(id))
      node.broker.askTransactions(name, .begin(begin)) { _ in }
      cluster.run(.milliseconds(100))
      let request = AddPartitionsToTxnRequest(
        v3AndBelowTransactionalId: name, v3AndBelowProducerId: id, v3AndBelowProducerEpoch: 0,
        v3AndBelowTopics: [.init(name: "t", partitions: [0])])
      _ = try cluster.wait(node.send(request, version: 3))
      ends.append(EndTxnRequest(transactionalId: name, producerId: id, producerEpoch: 0, committed: true))
    }
    cluster.kill(2, losingPower: true)
    for end in ends { #expect(try cluster.wait(node.send(end, version: 4))?.errorCode == ErrorCode.none) }
    try cluster.elect(3, inSync: [3])
    try cluster.commit([.fenceBroker(NodeID(2), epoch: cluster[2].epoch)])
    cluster.run(.milliseconds(200))
    #expect(try cluster.consume(from: 3).data.highWatermark == Int64(count))
  }

  @Test("Partitions that ask one leader for the bounds of their logs do not take a connection each")
  func manyOutOfRange() throws {
    let cluster = try TestCluster([[:]])
    try cluster.createTopic(partitions: 50, replicas: [1])
    cluster.run(.milliseconds(50))
    let far = SlowNode(in: cluster.world)
    let broker = cluster[1].broker
    let leader = BrokerRegistration(
      nodeID: NodeID(7), incarnationID: KafkaUUID(high: 1, low: 7), epoch: BrokerEpoch(7),
      endpoints: [Listener(name: "PLAINTEXT", host: "far", port: 9092)], rack: nil, isFenced: false)
    broker.fetchers.update([leader], listener: "PLAINTEXT")
    let topic = try #require(broker.catalog.topic(.name("t")))
    for index in 0..<Int32(50) {
      broker.fetchers.askOffsets(for: try topic.partition(PartitionID(index)).get(), leader: NodeID(7), LeaderEpoch(0), notBefore: nil)
    }
    cluster.run(.milliseconds(50))
    let connectionCount = far.connectionCount.load(ordering: .relaxed)
    #expect(connectionCount == 1)
  }
}
