import Base
import Environment
import Metadata
import Model
import NIOCore
import Testing
import VirtualWorld
import Wire

@testable import Broker

/// Compares a fetch session, and a waiting fetch without one, with a full read of all partitions, while the cluster changes at random.
@Suite struct IncrementalFetchTests {
  @Test func responsesEqualAFullRead() throws {
    var seen: Set<String> = []
    for seed in UInt64(1)...4 {
      let run = try SessionComparison(seed: seed)
      #expect(try run.firstDifference(rounds: 100) == nil, "seed \(seed)")
      seen.formUnion(run.seen)
    }
    let expected: Set<String> = [
      "records", "offsets only", "open transaction", "preferred replica", "woken", "timed out", "\(ErrorCode.fencedLeaderEpoch)",
      "\(ErrorCode.offsetOutOfRange)", "\(ErrorCode.unknownTopicOrPartition)",
    ]
    #expect(expected.subtracting(seen).isEmpty)
  }

  #if APUS_MUTANTS
    @Test(arguments: [EngineMutant.losesChangesBetweenFetches, .overlooksLogStartChanges])
    func theComparisonFindsTheMutant(_ mutant: EngineMutant) throws {
      let isFound = try (UInt64(1)...4).contains { seed in
        let run = try SessionComparison(seed: seed)
        run.cluster[1].environment.mutant = mutant.rawValue
        return try run.firstDifference(rounds: 100) != nil
      }
      #expect(isFound)
    }
  #endif
}

/// A consumer of broker 1, with a model of Kafka's session: the order of its partitions, and what it has been told about each.
private final class SessionComparison {
  private struct Followed {
    var topic: String
    var request: FetchRequest.FetchPartition
    var highWatermark: Int64 = -1
    var logStartOffset: Int64 = -1
    var mustSend = true
  }
  private struct Entry: Equatable {
    var topic: String
    var data: FetchResponse.PartitionData
    var byteCount: Int { if case .bytes(let bytes)? = self.data.records { bytes.readableBytes } else { 0 } }
  }
  private struct Difference: Error { var text: String }

  private static let partitions: [(topic: String, index: Int32)] = [("t", 0), ("t", 1), ("t", 2), ("t", 3), ("u", 0)]

  let cluster: TestCluster
  private(set) var seen: Set<String> = []
  private var random: SeededGenerator
  private var followed: [Followed] = []
  private var forgotten: [FetchRequest.ForgottenTopic] = []
  private var base = FetchRequest(minBytes: 1, maxBytes: 1 << 20, sessionEpoch: 0)
  /// Of topic `u`, which is deleted and created again.
  private var topicNumber: UInt64 = 2
  private var lastProducerID: Int64 = 0
  private var openTransactions: [(producerID: Int64, partition: Int32)] = []

  init(seed: UInt64) throws {
    self.random = SeededGenerator(seed: seed)
    let settings = ["a", "b", "c"].map {
      [
        "broker.rack": $0, "replica.selector.class": "org.apache.kafka.common.replica.RackAwareReplicaSelector",
        "transaction.partition.verification.enable": "false",
      ]
    }
    self.cluster = try TestCluster(settings, seed: seed)
    try self.cluster.createTopic(partitions: 4, replicas: [1, 2])
    try self.cluster.createTopic("u", number: self.topicNumber, replicas: [1])
    try self.cluster.createTopic("idle", number: 1_000, partitions: 16, replicas: [1])
    self.cluster.run(.milliseconds(100))
    self.base.isolationLevel = Int8(seed % 2)
    for (topic, index) in Self.partitions { self.seek(topic, index) }
  }

  func firstDifference(rounds: Int) throws -> String? {
    for round in 0..<rounds {
      do {
        for _ in 0..<self.pick(3) { try self.changeCluster() }
        self.changeRequest()
        try self.compareAtOnce()
        if self.pick(2) == 0 { try self.compareWaiting() }
      } catch let difference as Difference {
        return "round \(round): \(difference.text)"
      }
    }
    return nil
  }

  private func pick(_ count: Int) -> Int { Int.random(in: 0..<count, using: &self.random) }

  // MARK: Changes

  private func changeCluster() throws {
    let index = Int32(self.pick(4))
    let image = try #require(self.cluster.partition(index))
    let leader = self.cluster[image.leader.rawValue]
    var change = PartitionChange()
    switch self.pick(14) {
    case 0...3: leader.send(produceRequest("t", partition: index, try batch(["a"])), version: 11)
    case 4: self.cluster[1].send(produceRequest("u", try batch(["b"])), version: 11)
    case 5:
      self.lastProducerID += 1
      let records = try batch(["c"], producer: self.lastProducerID, epoch: 0, sequence: 0, isTransactional: true)
      var request = produceRequest("t", partition: index, records)
      request.transactionalId = "x"
      leader.send(request, version: 11)
      self.openTransactions.append((self.lastProducerID, index))
    case 6, 7:
      guard let (id, partition) = self.openTransactions.popLast() else { break }
      let request = WriteTxnMarkersRequest(markers: [
        .init(producerId: id, producerEpoch: 0, transactionResult: id % 2 == 0, topics: [.init(name: "t", partitionIndexes: [partition])])
      ])
      self.cluster[try #require(self.cluster.partition(partition)).leader.rawValue].send(request, version: 1)
    case 8, 9:
      leader.send(DeleteRecordsRequest(topics: [.init(name: "t", partitions: [.init(partitionIndex: index, offset: -1)])], timeoutMs: 100))
    case 10: change.leader = image.inSyncReplicas[self.pick(image.inSyncReplicas.count)]
    case 11: change.inSyncReplicas = [image.leader]
    case 12:
      // Adds or removes the replica in rack c.
      guard image.leader != NodeID(3) else { break }
      let replicas = (image.assignedReplicas.count == 2 ? [1, 2, 3] : [1, 2]).map { NodeID(Int32($0)) }
      (change.assignedReplicas, change.inSyncReplicas) = (replicas, image.inSyncReplicas.filter { replicas.contains($0) })
      change.directories = replicas.map { _ in .zero }
    default:
      let id = TestCluster.topicID(self.topicNumber)
      if self.cluster.controller.image.topic(id) != nil {
        try self.cluster.commit([.removeTopic(id: id)])
      } else {
        self.topicNumber += 1
        try self.cluster.createTopic("u", number: self.topicNumber, replicas: [1])
      }
    }
    if change != PartitionChange() {
      try self.cluster.commit([.partitionChange(TopicIDPartition(TestCluster.topicID(), PartitionID(index)), change)])
    }
    // Often too short for replication to finish.
    self.cluster.run(.milliseconds([0, 1, 30][self.pick(3)]))
  }

  private func changeRequest() {
    let (topic, index) = Self.partitions[self.pick(Self.partitions.count)]
    if self.pick(2) == 0, !self.followed.contains(where: { $0.topic == topic && $0.request.partition == index }) { self.seek(topic, index) }
    switch self.pick(30) {
    case 0: self.base.isolationLevel = 1 - self.base.isolationLevel
    case 1, 2: self.base.rackId = ["", "a", "b", "c", "z"][self.pick(5)]
    case 3, 4: self.base.maxBytes = [1, 200, 1 << 20][self.pick(3)]
    case 5, 6: self.seek(topic, index, back: 1)
    case 7: self.forget(topic, index)
    default: break
    }
  }

  private func seek(_ topic: String, _ index: Int32, back: Int64 = 0) {
    if self.forgotten.contains(where: { $0.topic == topic && $0.partitions == [index] }) { return }
    let catalog = self.cluster[1].broker.catalog
    let end = (try? catalog.partition(.name(topic), PartitionID(index)).get().highWatermark.rawValue) ?? 0
    let epoch = self.pick(2) == 0 ? -1 : catalog.leader(.name(topic), PartitionID(index))?.1.rawValue ?? -1
    let request = FetchRequest.FetchPartition(partition: index, currentLeaderEpoch: epoch, fetchOffset: end - back, partitionMaxBytes: 400)
    guard let place = self.place(topic, index) else { return self.followed.append(Followed(topic: topic, request: request)) }
    (self.followed[place].request, self.followed[place].mustSend) = (request, true)
  }

  private func forget(_ topic: String, _ index: Int32) {
    // A session ends with its last partition.
    guard self.base.sessionEpoch > 0, self.followed.count > 1, let place = self.place(topic, index) else { return }
    self.followed.remove(at: place)
    self.forgotten.append(.init(topic: topic, partitions: [index]))
  }

  private func place(_ topic: String, _ index: Int32) -> Int? {
    self.followed.firstIndex { $0.topic == topic && $0.request.partition == index }
  }

  // MARK: Requests

  /// - Parameter isWide: adds enough partitions for an implicit session, in a changing order.
  private func send(inSession: Bool, isWide: Bool = false, maxWaitMs: Int32 = 0, minBytes: Int32 = 1) -> Pending<FetchResponse> {
    var request = self.base
    (request.maxWaitMs, request.minBytes) = (maxWaitMs, minBytes)
    request.topics = self.followed.filter { $0.mustSend || !inSession }.map { .init(topic: $0.topic, partitions: [$0.request]) }
    if isWide {
      let turn = self.base.sessionEpoch
      let idle = (0..<Int32(16)).map { FetchRequest.FetchPartition(partition: ($0 + turn) % 16, partitionMaxBytes: 1) }
      request.topics.insert(.init(topic: "idle", partitions: idle), at: Int(turn) % (request.topics.count + 1))
    }
    if inSession {
      request.forgottenTopicsData = exchange(&self.forgotten, with: [])
      for place in self.followed.indices { self.followed[place].mustSend = false }
    } else {
      (request.sessionId, request.sessionEpoch) = (0, -1)
    }
    return self.cluster[1].send(request, version: 12)
  }

  private func entries(_ pending: Pending<FetchResponse>) throws -> [Entry] {
    let response = try #require(try pending.response())
    try #require(response.errorCode == .none)
    let idle = response.responses.filter { $0.topic == "idle" }.flatMap { $0.partitions }
    try #require(idle.isEmpty || idle.map { $0.partitionIndex } == (0..<Int32(16)).map { ($0 + self.base.sessionEpoch) % 16 })
    return response.responses.filter { $0.topic != "idle" }.flatMap { topic in topic.partitions.map { Entry(topic: topic.topic, data: $0) }
    }
  }

  /// What Kafka's session keeps of a full read.
  private func news(in all: [Entry]) -> [Entry] {
    zip(self.followed, all).filter { known, entry in
      self.base.sessionEpoch == 0 || entry.byteCount > 0 || entry.data.errorCode != .none || entry.data.preferredReadReplica != -1
        || entry.data.highWatermark != known.highWatermark || entry.data.logStartOffset != known.logStartOffset
    }.map { $0.1 }
  }

  private func check(_ actual: [Entry], _ expected: [Entry], _ what: String) throws {
    if actual != expected { throw Difference(text: "\(what) has \(actual), but a full read has \(expected)") }
  }

  private func compareAtOnce() throws {
    let all = try self.entries(self.send(inSession: false))
    try self.check(try self.entries(self.send(inSession: false, isWide: true)), all, "the implicit session")
    let expected = self.news(in: all)
    let pending = self.send(inSession: true)
    try self.check(try self.entries(pending), expected, "the session")
    try self.receive(pending)
  }

  private func compareWaiting() throws {
    let minBytes: Int32 = min(self.base.maxBytes, [1, 1, 150][self.pick(3)])
    let deadline = self.cluster.world.now + .seconds(1)
    let plain = self.send(inSession: false, maxWaitMs: 1_000, minBytes: minBytes)
    let wide = self.send(inSession: false, isWide: true, maxWaitMs: 1_000, minBytes: minBytes)
    let session = self.send(inSession: true, maxWaitMs: 1_000, minBytes: minBytes)
    let didWait = !session.isAnswered
    for _ in 0..<self.pick(4) where !session.isAnswered { try self.changeCluster() }
    self.cluster.run(.milliseconds(didWait ? 300 : 0))
    let all = try self.entries(self.send(inSession: false))
    let isDue = all.contains { $0.data.errorCode != .none } || all.reduce(0) { $0 + $1.byteCount } >= minBytes
    let (plainWaits, sessionWaits) = (!plain.isAnswered, !session.isAnswered)
    let wideWaits = !wide.isAnswered
    if isDue, plainWaits || sessionWaits || wideWaits { throw Difference(text: "a fetch still waits, but a full read has \(all)") }
    if didWait { self.seen.insert(sessionWaits ? "timed out" : "woken") }
    if plainWaits || sessionWaits || wideWaits {
      self.cluster.run(deadline - self.cluster.world.now + .milliseconds(5))
      // A follower that joins the ISR later would change the preferred replica.
      if try self.entries(self.send(inSession: false)) == all {
        if plainWaits { try self.check(try self.entries(plain), all, "the fetch without a session") }
        if wideWaits { try self.check(try self.entries(wide), all, "the waiting implicit session") }
        if sessionWaits { try self.check(try self.entries(session), self.news(in: all), "the waiting session") }
      }
    }
    try self.receive(session)
  }

  private func receive(_ pending: Pending<FetchResponse>) throws {
    let isFull = self.base.sessionEpoch == 0
    self.base.sessionId = try #require(try pending.response()).sessionId
    self.base.sessionEpoch += 1
    for entry in try self.entries(pending) {
      let (data, index) = (entry.data, entry.data.partitionIndex)
      let place = try #require(self.place(entry.topic, index))
      let isRejected = data.errorCode != .none || data.preferredReadReplica != -1
      self.followed[place].highWatermark = isRejected ? -1 : data.highWatermark
      self.followed[place].logStartOffset = data.logStartOffset
      if data.lastStableOffset < data.highWatermark { self.seen.insert("open transaction") }
      if isRejected {
        self.seen.insert(data.errorCode == .none ? "preferred replica" : "\(data.errorCode)")
        if self.pick(2) == 0 { self.forget(entry.topic, index) } else { self.seek(entry.topic, index) }
      } else if let last = try data.offsets().last {
        self.seen.insert("records")
        // Otherwise the session has to return the same records again.
        if self.pick(8) > 0 { (self.followed[place].request.fetchOffset, self.followed[place].mustSend) = (last + 1, true) }
        if !isFull { self.followed.append(self.followed.remove(at: place)) }
      } else if !isFull {
        self.seen.insert("offsets only")
      }
    }
  }
}
