import AccessControl
import Base
import Model
import Storage
import Synchronization
import Testing
import VirtualWorld
import Wire

@testable import Broker

@Suite struct FetchWatchTests {
  private static let partitionCount: Int32 = 20

  private func makeNode(settings: [String: String] = [:]) throws -> TestNode {
    let node = try TestNode(settings: settings)
    try node.createTopic("t", partitions: Self.partitionCount)
    return node
  }

  private func all(sessionEpoch: Int32, maxWaitMs: Int32 = 0, firstOffset: Int64 = 0) -> FetchRequest {
    var request = fetchRequest("t", from: firstOffset, maxWaitMs: maxWaitMs, sessionEpoch: sessionEpoch)
    request.topics[0].partitions += (1..<Self.partitionCount).map { .init(partition: $0, fetchOffset: 0, partitionMaxBytes: 1_000) }
    return request
  }

  private func next(_ id: Int32, _ epoch: Int32, maxWaitMs: Int32 = 0) -> FetchRequest {
    FetchRequest(maxWaitMs: maxWaitMs, minBytes: 1, maxBytes: 1 << 20, sessionId: id, sessionEpoch: epoch)
  }

  /// A session whose partitions are idle. Its next epoch is 2.
  private func idleSession(_ node: TestNode) throws -> Int32 {
    let id = try node.ask(self.all(sessionEpoch: 0), version: 12).sessionId
    #expect(try node.ask(self.next(id, 1), version: 12).responses.isEmpty)
    return id
  }

  private func watchers(_ node: TestNode) -> (live: Int, stored: Int) {
    let entries = node.broker.catalog.hostedPartitions.flatMap { partition in partition.state.withLock { $0.watchers.entries } }
    return (entries.count { !$0.watch.isOver }, entries.count)
  }

  @Test func aSessionDoesNotReadItsIdlePartitions() throws {
    let node = try self.makeNode()
    let id = try self.idleSession(node)
    #expect(self.watchers(node).live == 20)
    // A read would register again.
    for partition in node.broker.catalog.hostedPartitions.dropFirst() { partition.state.withLock { $0.watchers.removeAll() } }
    for round in Int32(0)..<5 {
      let request = fetchRequest("t", from: Int64(round), maxWaitMs: 500, sessionID: id, sessionEpoch: 2 + round)
      let waiting = node.send(request, version: 12)
      #expect(!waiting.isAnswered)
      _ = try node.produce("t", ["\(round)"])
      #expect(try waiting.response()?.onlyPartition?.values() == ["\(round)"])
    }
    let last = node.send(fetchRequest("t", from: 5, maxWaitMs: 500, sessionID: id, sessionEpoch: 7), version: 12)
    try node.createTopic("other")
    node.environment.advance(by: .milliseconds(500))
    #expect(try last.response()?.responses.isEmpty == true)
    #expect(self.watchers(node).stored == 1)
  }

  @Test func watchersEndWithTheirPartitionOrSession() throws {
    let node = try self.makeNode()
    let id = try self.idleSession(node)
    for round in Int32(0)..<10 {
      _ = try node.ask(fetchRequest("t", partition: 3, from: 0, sessionID: id, sessionEpoch: 2 + round), version: 12)
    }
    #expect(self.watchers(node).stored == 20)
    var forgetting = self.next(id, 12, maxWaitMs: 60_000)
    forgetting.forgottenTopicsData = [.init(topic: "t", partitions: [1, 2])]
    let waiting = node.send(forgetting, version: 12)
    #expect(self.watchers(node).stored == 18 && !waiting.isAnswered)
    _ = try node.ask(self.next(id, -1), version: 12)
    #expect(try waiting.response()?.errorCode == .invalidFetchSessionEpoch)
    #expect(self.watchers(node).live == 0 && node.broker.waitingFetchCount == 0)
  }

  @Test func anEvictedSessionWatchesNothing() throws {
    let node = try self.makeNode(settings: ["max.incremental.fetch.session.cache.slots": "8"])
    let id = try self.idleSession(node)
    node.environment.advance(by: .seconds(121))
    for _ in 0..<8 { #expect(try node.ask(fetchRequest("t", from: 0, sessionEpoch: 0), version: 12).sessionId != 0) }
    #expect(self.watchers(node).live == 0)
    #expect(try node.ask(self.next(id, 2), version: 12).errorCode == .fetchSessionIdNotFound)
  }

  /// From 16 partitions on, an implicit session watches the idle ones until its connection ends.
  @Test(arguments: [15, 20]) func fetchesWithoutASessionDoNotAccumulateWatchers(count: Int) throws {
    let (node, kept) = (try self.makeNode(), count < 16 ? 0 : count - 1)
    func request(maxWaitMs: Int32, firstOffset: Int64) -> FetchRequest {
      var request = self.all(sessionEpoch: -1, maxWaitMs: maxWaitMs, firstOffset: firstOffset)
      request.topics[0].partitions.removeLast(20 - count)
      return request
    }
    let client = node.connect()
    for round in Int64(0)..<30 {
      let waiting = node.send(request(maxWaitMs: 500, firstOffset: round), version: 12, from: client)
      #expect(self.watchers(node).live == count)
      _ = try node.produce("t", ["x"])
      #expect(try waiting.response()?.responses[0].partitions.count == count)
    }
    #expect(self.watchers(node).live == kept && self.watchers(node).stored <= 2 * count)
    node.send(request(maxWaitMs: .max, firstOffset: 30), version: 12, from: client)
    node.broker.disconnected(client.context)
    #expect(self.watchers(node).live == 0)
  }

  @Test func aSessionKeepsItsChangesWhenARequestIsLost() throws {
    let node = try self.makeNode()
    let (id, client) = (try self.idleSession(node), node.connect())
    var request = self.next(id, 2, maxWaitMs: 60_000)
    request.minBytes = 10_000
    node.send(request, version: 12, from: client)
    _ = try node.produce("t", partition: 7, ["x"])
    node.broker.disconnected(client.context)
    request.sessionEpoch = 3
    let overtaken = node.send(request, version: 12)
    #expect(try node.ask(self.next(id, 3), version: 12).errorCode == .invalidFetchSessionEpoch)
    request.sessionEpoch = 4
    let waiting = node.send(request, version: 12)
    #expect(try overtaken.response()?.errorCode == .invalidFetchSessionEpoch)
    node.environment.advance(by: .seconds(60))
    #expect(try waiting.response()?.onlyPartition?.values() == ["x"])
  }

  @Test func aFailedDiskWakesAnIdleSession() throws {
    let node = try self.makeNode()
    let waiting = node.send(self.next(try self.idleSession(node), 2, maxWaitMs: 60_000), version: 12)
    node.broker.catalog.hostedPartitions[4].fail(.offline(path: "t-4", reason: "a test"))
    #expect(try waiting.response()?.onlyPartition?.errorCode == .kafkaStorageError)
  }

  @Test func anIdleSessionIsAuthorizedAgain() throws {
    let world = try AuthorizedNode()
    try world.node.createTopic("t", partitions: Self.partitionCount)
    let (user, stranger) = (try world.user([.topic(.read, "t")]), try world.user([]))
    let id = try world.node.ask(self.all(sessionEpoch: 0), version: 12, from: user).sessionId
    let denied = [ErrorCode](repeating: .topicAuthorizationFailed, count: 20)
    #expect(try world.errors(self.next(id, 1), 12, from: user).isEmpty)
    #expect(try world.errors(self.next(id, 2), 12, from: stranger) == denied)
    #expect(try world.errors(self.next(id, 3), 12, from: user).isEmpty)
    try world.add([.topic(.read, "t")], for: user, .deny)
    #expect(try world.errors(self.next(id, 4), 12, from: user) == denied)
  }
}
