import Base
import Model
import NIOCore
import Synchronization
import Testing
import Wire

@testable import KafkaClient

/// Broker 1 freezes, and broker 2 replaces it. Every timeout is longer than the tests' time limit, so none of them can be what helps.
@Suite(.timeLimit(.minutes(1))) struct FailoverTests {
  private static let versions: [ApiKey: ClosedRange<Int16>] = [
    .describeCluster: 0...2, .findCoordinator: 4...4, .endTxn: 5...5, .joinGroup: 9...9, .leaveGroup: 5...5, .listGroups: 4...4,
    .consumerGroupHeartbeat: 0...0, .metadata: 0...13, .fetch: 4...12,
  ]

  /// The leader also coordinates every group and transaction.
  private func withCluster(_ body: (FakeCluster, ClientConfiguration) async throws -> Void) async throws {
    let cluster = try await FakeCluster(brokers: 3, versions: FakeCluster.newest.merging(Self.versions) { $1 })
    cluster.answer(FindCoordinatorRequest.self) { [weak cluster] _, _, _ in
      FindCoordinatorResponse(coordinators: [.init(key: "id", nodeId: cluster?.state.withLock { $0.leader } ?? -1)])
    }
    var configuration = cluster.configuration
    (configuration.requestTimeout, configuration.connectTimeout) = (.seconds(300), .seconds(300))
    configuration.operationTimeout = .seconds(300)
    try await body(cluster, configuration)
    await cluster.stop()
  }

  private func freeze(_ cluster: FakeCluster) { cluster.state.withLock { $0.frozen = [1] } }

  /// Metadata responses go on listing the fenced broker, as Apus's do for a moment.
  private func failOver(_ cluster: FakeCluster) {
    cluster.state.withLock { ($0.fenced, $0.listsFenced) = ([1], true) }
    cluster.moveLeader(to: 2)
  }

  private func count(_ api: ApiKey, at node: Int32, _ cluster: FakeCluster) -> Int {
    cluster.state.withLock { $0.seen.count { $0.api == api && $0.node == node } }
  }

  private func wait(until condition: () -> Bool) async throws {
    while !condition() { try await Task.sleep(for: .milliseconds(5)) }
  }

  private func awaitPolls(_ count: Int, _ cluster: FakeCluster) async throws {
    let before = cluster.count(.describeCluster)
    try await self.wait { cluster.count(.describeCluster) >= before + count }
  }

  private func record(_ number: Int) -> ProducerRecord { ProducerRecord(topic: "t", text: "\(number)") }

  private func producer(_ client: ClientConfiguration, _ change: (inout ProducerConfiguration) -> Void = { _ in }) throws -> KafkaProducer {
    var configuration = ProducerConfiguration(client)
    (configuration.linger, configuration.batchByteCount) = (.zero, 1)
    change(&configuration)
    return try KafkaProducer(configuration)
  }

  // MARK: Producers

  @Test(arguments: [true, false]) func batchesGoToTheNewLeaderOnceAndInOrder(idempotence: Bool) async throws {
    try await self.withCluster { cluster, client in
      let producer = try self.producer(client) { $0.idempotence = idempotence }
      _ = try await producer.send(self.record(0))
      self.freeze(cluster)
      for number in 1..<10 { try await producer.enqueue(self.record(number)) }
      try await self.awaitPolls(2, cluster)
      #expect(self.count(.produce, at: 2, cluster) == 0 && self.count(.apiVersions, at: 1, cluster) == 1, "it may only be slow")
      self.failOver(cluster)
      await producer.close()
      #expect(try cluster.values() == (0..<10).map { "\($0)" })
    }
  }

  @Test func withoutIdempotenceABatchIsNotRepeatedForTheSameBroker() async throws {
    try await self.withCluster { cluster, client in
      let losses = Mutex(0)
      var configuration = ProducerConfiguration(client)
      configuration.idempotence = false
      let producer = try KafkaProducer(configuration, onConnectivity: { _ in losses.withLock { $0 += 1 } })
      _ = try await producer.send(self.record(0))
      self.freeze(cluster)
      try await producer.enqueue(self.record(1))
      cluster.state.withLock { ($0.fenced, $0.leaderless) = ([1], [0]) }
      try await self.awaitPolls(3, cluster)
      #expect(losses.withLock { $0 } == 0, "the connection stays open while there is no successor")
      cluster.state.withLock { $0.leaderless = [] }
      self.failOver(cluster)
      await producer.close()
      #expect(try cluster.values() == ["0", "1"] && losses.withLock { $0 } == 1)
    }
  }

  @Test func aProducerWithoutAcknowledgementsNoticesToo() async throws {
    try await self.withCluster { cluster, client in
      let producer = try self.producer(client) { ($0.acknowledgement, $0.idempotence) = (.none, false) }
      _ = try await producer.send(self.record(0))
      self.freeze(cluster)
      self.failOver(cluster)
      while self.count(.produce, at: 2, cluster) == 0 {
        _ = try await producer.send(self.record(1))
        try await Task.sleep(for: .milliseconds(10))
      }
      await producer.close()
    }
  }

  /// The frozen broker is also the first bootstrap address.
  @Test func aConnectionThatNeverOpensIsAbandoned() async throws {
    try await self.withCluster { cluster, client in
      var client = client
      client.bootstrap.append(cluster.address(of: 3))
      self.freeze(cluster)
      let producer = try self.producer(client)
      try await producer.enqueue(self.record(0))
      try await self.awaitPolls(1, cluster)
      self.failOver(cluster)
      await producer.close()
      #expect(try cluster.values() == ["0"])
    }
  }

  @Test func aCommitGoesToTheNewCoordinator() async throws {
    try await self.withCluster { cluster, client in
      cluster.answer(EndTxnRequest.self) { request, _, _ in EndTxnResponse(producerId: request.producerId, producerEpoch: 1) }
      let producer = try self.producer(client) { $0.transactionalID = "id" }
      try await producer.beginTransaction()
      _ = try await producer.send(self.record(0))
      self.freeze(cluster)
      let commit = Task { try await producer.commitTransaction() }
      try await self.awaitPolls(1, cluster)
      self.failOver(cluster)
      try await commit.value
      #expect(self.count(.endTxn, at: 2, cluster) == 1)
      await producer.close()
    }
  }

  @Test func aRequestToBootstrapAgainRepeatsNoBatch() async throws {
    try await self.withCluster { cluster, client in
      let producer = try self.producer(client) { $0.idempotence = false }
      cluster.misbehave(.metadata, .refuse(.rebootstrapRequired, namesLeader: false))
      _ = try await producer.send(self.record(0))
      cluster.misbehave(.metadata, .refuse(.rebootstrapRequired, namesLeader: false))
      cluster.moveLeader(to: 2)
      _ = try await producer.send(self.record(1))
      #expect(try cluster.values() == ["0", "1"] && cluster.count(.metadata) >= 4)
      await producer.close()
    }
  }

  // MARK: Consumers

  @Test func aConsumerReadsOnFromTheNewLeader() async throws {
    try await self.withCluster { cluster, client in
      let consumer = KafkaConsumer(ConsumerConfiguration(client))
      try await consumer.assign(topic: "t", from: .earliest)
      guard case .endOfPartition? = try await consumer.next() else { return #expect(Bool(false), "the partition is empty") }
      self.freeze(cluster)
      self.failOver(cluster)
      let batch = try ConsumerTests.batch(["a"])
      cluster.state.withLock { $0.append(batch) }
      guard case .batch(let read)? = try await consumer.next() else { return #expect(Bool(false), "no batch") }
      #expect(try read.records().map { $0.value?.text } == ["a"] && self.count(.fetch, at: 2, cluster) > 0)
      await consumer.close()
    }
  }

  @Test func aMemberThatWaitsForARebalanceJoinsAtTheNewCoordinator() async throws {
    try await self.withCluster { cluster, client in
      cluster.misbehave(.joinGroup, .silence, .silence)
      var group = GroupConfiguration("id")
      (group.assignment, group.rebalanceTimeout) = (.classic, .seconds(1000))
      let consumer = KafkaGroupConsumer(ConsumerConfiguration(client), group: group, topics: ["t"])
      try await self.awaitPolls(1, cluster)
      #expect(cluster.count(.joinGroup) == 1, "a rebalance may take long")
      self.freeze(cluster)
      self.failOver(cluster)
      try await self.wait { self.count(.joinGroup, at: 2, cluster) == 1 }
      await consumer.close()
    }
  }

  @Test func aMemberKeepsItsEpochAtTheNewCoordinator() async throws {
    try await self.withCluster { cluster, client in
      let epochs = Mutex<[Int32]>([])
      cluster.answer(ConsumerGroupHeartbeatRequest.self) { request, _, node in
        if node == 2 { epochs.withLock { $0.append(request.memberEpoch) } }
        return ConsumerGroupHeartbeatResponse(memberId: request.memberId, memberEpoch: 7, heartbeatIntervalMs: 10)
      }
      let consumer = KafkaGroupConsumer(ConsumerConfiguration(client), group: GroupConfiguration("id"), topics: ["t"])
      try await self.wait { consumer.membership.epoch == 7 }
      self.freeze(cluster)
      self.failOver(cluster)
      try await self.wait { !epochs.withLock { $0.isEmpty } }
      #expect(epochs.withLock { $0.first } == 7)
      await consumer.close()
    }
  }

  // MARK: Admin

  /// With an alias, the client knows the frozen broker under a name that the cluster does not use.
  @Test(arguments: ["127.0.0.1", "localhost"]) func aListingSkipsTheFencedBroker(host: String) async throws {
    try await self.withCluster { cluster, client in
      cluster.answer(ListGroupsRequest.self) { _, _, node in ListGroupsResponse(groups: [.init(groupId: "\(node)")]) }
      var client = client
      client.bootstrap[0].host = host
      // Long past when the broker is fenced, and no reason to give up: the other brokers respond.
      client.unreachableTimeout = .milliseconds(250)
      let admin = KafkaAdmin(client)
      #expect(try await admin.liveBrokers() == [1, 2, 3])
      self.freeze(cluster)
      let groups = Task { try await admin.listGroups() }
      try await self.awaitPolls(3, cluster)
      self.failOver(cluster)
      #expect(try await groups.value.map { $0.name } == ["2", "3"])
      await admin.close()
    }
  }

  // MARK: Decisions

  @Test func theRosterTellsWhichSilentBrokersAreGone() {
    let (a, b, alias) = (BrokerAddress(host: "a", port: 1), BrokerAddress(host: "b", port: 1), BrokerAddress(host: "alias", port: 1))
    func at(_ milliseconds: Int64) -> NIODeadline { .uptimeNanoseconds(0) + .milliseconds(milliseconds) }
    var roster = BrokerRoster()
    roster.observe(listed: [a: 1, b: 2], now: at(1))
    #expect([a, b, alias].allSatisfy { !roster.isGone($0, lastHeard: at(1), now: at(2)) })
    #expect(roster.observe(DescribeClusterResponse(), now: at(2)) == false, "a broker that is starting lists nobody")
    #expect(roster.observe(DescribeClusterResponse(brokers: [.init(brokerId: 2, host: "b", port: 1)]), now: at(10)) == true)
    roster.observe(listed: [a: 1, b: 2], now: at(11))
    #expect([a, b, alias].map { roster.isGone($0, lastHeard: at(1), now: at(12)) } == [true, false, true])
    #expect(!roster.isGone(alias, lastHeard: at(11), now: at(12)), "it has responded since")
    #expect(!roster.isGone(a, lastHeard: at(1), now: at(1010)), "listed for this long, it is back")
  }

  @Test func pollsKeepUpWithBothDefaultSessions() {
    let intervals = [700, 9000, 60000].map { FailoverWatch.pollInterval(silence: .milliseconds($0), isLongWait: false) }
    #expect(intervals == [.milliseconds(100), .milliseconds(225), .seconds(1)])
  }

  @Test func failoverWaitsAreAQuarterOfTheOutageAndLeaveOtherWaitsAlone() {
    var generator = SeededGenerator(seed: 1)
    var backoff = Backoff(base: .milliseconds(100), maximum: .seconds(1))
    for (elapsed, nominal) in [(0, 10), (30, 10), (400, 100), (9000, 1000)] {
      let wait = backoff.next(after: KafkaError(.notCoordinator), now: .origin + .milliseconds(elapsed), using: &generator)
      #expect(wait >= .milliseconds(nominal) * 0.8 && wait <= .milliseconds(nominal) * 1.2)
    }
    let other = backoff.next(after: KafkaError(.notEnoughReplicas), now: .origin + .seconds(10), using: &generator)
    #expect(other >= .milliseconds(80) && other <= .milliseconds(120))
  }
}
