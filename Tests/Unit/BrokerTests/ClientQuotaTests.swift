import AccessControl
import Base
import ConfigCore
import Metadata
import Model
import NIOCore
import Synchronization
import Testing
import VirtualWorld
import Wire

@testable import Broker

/// A client connection that records how long the broker mutes it.
private final class QuotaClient: ResponseSink {
  let client: TestClient
  let user: String
  let clientID: String
  private let muted: Mutex<Duration> = Mutex(.zero)

  init(_ node: TestNode, user: String = "alice", clientID: String = "app") {
    (self.client, self.user, self.clientID) = (node.connect(), user, clientID)
  }

  /// For the last request.
  var mutedMs: Int32 { Int32(self.muted.withLock { $0.wholeMilliseconds }) }

  func deliver(_ frame: OutgoingFrame?, slot: UInt64) { self.client.sink.deliver(frame, slot: slot) }
  func close(reason: String) { self.client.sink.close(reason: reason) }
  func mute(for duration: Duration) { self.muted.withLock { $0 = max($0, duration) } }

  func ask<Request: ApiRequest>(_ node: TestNode, _ request: Request, version: Int16) throws -> Request.Response? {
    var (writer, context) = (WireWriter(), self.client.context)
    context.principal = Principal(user: self.user)
    RequestHeader(Request.apiKey, version: version, correlationId: 77, clientId: self.clientID).encode(into: &writer)
    request.encode(into: &writer, version: version)
    self.muted.withLock { $0 = .zero }
    let slot = self.client.sink.open()
    node.broker.handle(writer.buffer, from: context, reply: Reply(sink: self, slot: slot))
    node.environment.settle()
    return try Pending(sink: self.client.sink, slot: slot, version: version, responseKey: Request.apiKey).response()
  }
}

@Suite("Client quotas")
struct ClientQuotaTests {
  private let value: String = String(repeating: "x", count: 3_000)

  /// A node with the topic `t` and a quota for alice.
  private func node(_ key: QuotaKey, _ value: Double, settings: [String: String] = [:]) throws -> TestNode {
    let node = try TestNode(settings: settings)
    try node.createTopic("t")
    try self.set(key, value, on: node)
    return node
  }

  private func set(_ key: QuotaKey, _ value: Double?, on node: TestNode) throws {
    let entry = AlterClientQuotasRequest.EntryData(
      entity: [.init(entityType: "user", entityName: "alice")], ops: [.init(key: key.rawValue, value: value ?? 0, remove: value == nil)])
    try #require(try node.ask(AlterClientQuotasRequest(entries: [entry])).entries.map(\.errorCode) == [.none])
  }

  private func creation(_ topics: [(String, Int32)], replicas: Int16 = 1) -> CreateTopicsRequest {
    CreateTopicsRequest(topics: topics.map { .init(name: $0, numPartitions: $1, replicationFactor: replicas) })
  }

  @Test(arguments: [Int16(3), 12])
  func aProducerIsServedThenMuted(version: Int16) throws {
    let node = try self.node(.producerByteRate, 1_000).restarted()
    let (alice, request) = (QuotaClient(node), produceRequest("t", try batch([self.value])))
    let response = try #require(try alice.ask(node, request, version: version))
    #expect((2_000...2_200).contains(response.throttleTimeMs) && alice.mutedMs == response.throttleTimeMs)
    #expect(try node.consume("t") == [self.value])
    #expect(node.broker.throttleTotals[.producerByteRate]?.time == .milliseconds(response.throttleTimeMs))
    #expect(try QuotaClient(node, user: "bob").ask(node, request, version: version)?.throttleTimeMs == 0)
    #expect(try alice.ask(node, produceRequest("t", try batch(["a"]), acks: 0), version: version) == nil)
    #expect(alice.mutedMs > response.throttleTimeMs)
    try self.set(.producerByteRate, nil, on: node)
    #expect(try alice.ask(node, request, version: version)?.throttleTimeMs == 0)
  }

  @Test(arguments: ["broker-1-handover", "broker-2-handover", "broker-1-repair", "broker-1-fetcher-0", "broker-1-dead-letters", ""])
  func aClientIDDoesNotEscape(clientID: String) throws {
    let node = try self.node(.producerByteRate, 1_000)
    try self.set(.consumerByteRate, 1_000, on: node)
    let alice = QuotaClient(node, clientID: clientID)
    _ = try alice.ask(node, produceRequest("t", try batch([self.value])), version: 12)
    #expect(alice.mutedMs > 2_000)
    _ = try alice.ask(node, fetchRequest("t", from: 0), version: 12)
    #expect(alice.mutedMs > 2_000)
  }

  @Test func aHandoverIsExemptOnlyJustAfterItsBrokerLeft() throws {
    let node = try self.node(.producerByteRate, 1_000)
    var image = MetadataImage(clusterID: "cluster")
    var delta = MetadataDelta()
    try image.apply(.security(.quota(QuotaEntity(user: .default), .producerByteRate, 1_000)), at: .zero, into: &delta)
    // The node's own broker is not active in this image.
    node.broker.shared.node.quotas.apply(image, now: node.environment.now())
    let relay = QuotaClient(node, clientID: "broker-\(node.broker.config.nodeID)-handover")
    let request = produceRequest("t", try batch([self.value]))
    #expect(try relay.ask(node, request, version: 12)?.throttleTimeMs == 0)
    node.environment.advance(by: .seconds(10))
    _ = try relay.ask(node, request, version: 12)
    #expect(relay.mutedMs > 2_000)
  }

  @Test(arguments: [false, true])
  func aFollowerIsExemptOnlyWithClusterAction(hasAuthorizer: Bool) throws {
    let secure = ["authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:ANONYMOUS"]
    let node = try self.node(.consumerByteRate, 1, settings: hasAuthorizer ? secure : [:])
    var request = fetchRequest("t", from: 0)
    request.replicaId = 7
    let response = try #require(try QuotaClient(node).ask(node, request, version: 12))
    #expect((response.throttleTimeMs > 0) == hasAuthorizer)
  }

  @Test func consumersShareTheirQuotaEvenly() throws {
    let node = try self.node(.consumerByteRate, 20_000)
    for _ in 0..<20 { _ = try node.produce("t", [self.value]) }
    let (consumers, start) = ([QuotaClient(node), QuotaClient(node, clientID: "other")], node.environment.now())
    var (ready, received) = ([start, start], [0, 0])
    while let now = ready.min(), now < start + .seconds(25), let index = ready.firstIndex(of: now) {
      node.environment.advance(by: now - node.environment.now())
      let response = try #require(try consumers[index].ask(node, fetchRequest("t", from: 0), version: index == 0 ? 12 : 4))
      #expect(response.throttleTimeMs == consumers[index].mutedMs)
      received[index] += (try response.onlyPartition?.values().count ?? 0) * 3_000
      ready[index] = now + .milliseconds(response.throttleTimeMs + 10)
    }
    for byteCount in received { #expect((225_000...275_000).contains(byteCount)) }
  }

  @Test func reconnectingGetsAnEmptyResponseAndKeepsTheSession() throws {
    let node = try self.node(.consumerByteRate, 1_000)
    _ = try node.produce("t", [self.value])
    let first = try #require(try QuotaClient(node).ask(node, fetchRequest("t", from: 0, sessionEpoch: 0), version: 12))
    let (again, id) = (QuotaClient(node), first.sessionId)
    let empty = try #require(try again.ask(node, fetchRequest("t", from: 0, sessionID: id, sessionEpoch: 1), version: 12))
    #expect(empty.responses.isEmpty && empty.sessionId == id && empty.throttleTimeMs >= first.throttleTimeMs)
    node.environment.advance(by: .milliseconds(empty.throttleTimeMs))
    let next = try again.ask(node, fetchRequest("t", from: 0, sessionID: id, sessionEpoch: 2), version: 12)
    #expect(try next?.onlyPartition?.values() == [self.value])
  }

  @Test func requestTimeThrottlesEveryApiForOneWindowAtMost() throws {
    let node = try self.node(.requestPercentage, 1)
    // Handlers take no virtual time, so the test charges half a second.
    let quota = try #require(node.broker.quotaTable.resolve(.requestPercentage, user: "alice", clientID: "app"))
    node.broker.shared.node.quotas.record(50, to: quota, now: node.environment.now())
    let alice = QuotaClient(node)
    for version in MetadataRequest.supportedVersions {
      let response = try #require(try alice.ask(node, MetadataRequest(topics: [.init(name: "t")]), version: version))
      #expect(response.topics.count == 1 && response.throttleTimeMs == (version >= 3 ? 1_000 : 0) && alice.mutedMs == 1_000)
    }
    #expect(try alice.ask(node, self.creation([("forwarded", 1)]), version: 7)?.throttleTimeMs == 1_000)
    _ = try alice.ask(node, produceRequest("t", try batch(["a"]), acks: 0), version: 12)
    #expect(alice.mutedMs == 0)
  }

  @Test func mutationsBeyondTheBurstAreRejected() throws {
    let node = try self.node(.controllerMutationRate, 0.5, settings: ["controller.quota.window.num": "4"])
    let alice = QuotaClient(node)
    #expect(
      try alice.ask(node, self.creation([("bad", 50)], replicas: 9), version: 7)?.topics.first?.errorCode == .invalidReplicationFactor)
    let created = try #require(try alice.ask(node, self.creation([("a", 3), ("t", 1), ("b", 1)]), version: 7))
    let codes = created.topics.sorted { $0.name < $1.name }.map(\.errorCode)
    #expect(codes == [.none, .throttlingQuotaExceeded, .topicAlreadyExists])
    #expect(created.throttleTimeMs == 2_000 && alice.mutedMs == 2_000)

    let deletion = DeleteTopicsRequest(topicNames: ["a"], timeoutMs: 1_000)
    let growth = CreatePartitionsRequest(topics: [.init(name: "t", count: 2, assignments: nil)], timeoutMs: 1_000)
    let automatic = MetadataRequest(topics: [.init(name: "auto")], allowAutoTopicCreation: true)
    #expect(try alice.ask(node, deletion, version: 5)?.responses.map(\.errorCode) == [.throttlingQuotaExceeded])
    #expect(try alice.ask(node, growth, version: 3)?.results.map(\.errorCode) == [.throttlingQuotaExceeded])
    #expect(try alice.ask(node, automatic, version: 12)?.topics.map(\.errorCode) == [.leaderNotAvailable])
    #expect(node.broker.securityImage?.topicsByName.map(\.name) == ["a", "t"])

    // An old version is served and then throttled.
    #expect(try alice.ask(node, deletion, version: 4)?.responses.map(\.errorCode) == [.none])
    #expect(alice.mutedMs == 8_000)
    node.environment.advance(by: .seconds(8))
    #expect(try alice.ask(node, growth, version: 3)?.results.map(\.errorCode) == [.none])
  }
}
