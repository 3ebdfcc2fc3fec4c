import Base
import Model
import Synchronization
import Testing

@testable import Metadata

/// Five brokers with 120 partitions behind a `DecisionQueue`, which the test drives turn by turn.
private struct QueueHarness {
  final class Responses: Sendable {
    let names: Mutex<[String]> = Mutex([])
  }

  static let sliceSize: Int = 10
  static let spareDirectory: KafkaUUID = KafkaUUID(high: 8, low: 1)

  var harness: MachineHarness = MachineHarness()
  var queue: DecisionQueue = DecisionQueue()
  var offloaded: [OffloadedRequest] = []
  var uncommitted: Int = 0
  private let responses: Responses = Responses()

  init(sliceSize: Int = Self.sliceSize, minInSync: Int = 2) throws {
    self.harness.activate()
    for id in 1...5 as ClosedRange<Int32> { try self.harness.addBroker(id) }
    let configs = [CreateTopics.Topic.Config(name: "min.insync.replicas", value: "\(minInSync)")]
    #expect(try self.harness.create(.init("t", numPartitions: 120, replicationFactor: 3, configs: configs)) == .none)
    var registration = MachineHarness.registration(1)
    registration.logDirectories.append(Self.spareDirectory)
    try self.harness.run(registration)
    self.harness.machine.settings.sliceSize = sliceSize
  }

  var image: MetadataImage { self.harness.image }
  var index: ReplicaIndex { self.harness.machine.index }
  var answered: [String] { self.responses.names.withLock { $0 } }

  func fencing(_ id: Int32) -> FenceBroker { FenceBroker(nodeID: NodeID(id), epoch: self.image.broker(NodeID(id))!.epoch) }

  func heartbeat(_ id: Int32) -> BrokerHeartbeat {
    BrokerHeartbeat(nodeID: NodeID(id), epoch: self.image.broker(NodeID(id))!.epoch, metadataOffset: self.image.offset)
  }

  mutating func add(_ request: some ControllerRequest, _ name: String = "") throws {
    let queued = QueuedRequest(request, on: self.harness.machine) { [responses = self.responses] result in
      let text = if case .failure(let error) = result { "\(name) \(error.code)" } else { name }
      responses.names.withLock { $0.append(text) }
    }
    try self.queue.add(queued, on: self.harness.machine)
  }

  /// Returns the records that the turn wrote.
  @discardableResult
  mutating func turn() -> [MetadataChange] {
    let start = self.harness.log.count
    self.queue.beginTurn()
    while let step = self.queue.next(on: self.harness.machine, nextOffset: self.harness.nextOffset, uncommitted: self.uncommitted) {
      self.carryOut(step)
    }
    return Array(self.harness.log[start...])
  }

  mutating func runWorker() {
    let outcome = self.offloaded.removeFirst().run()
    if let step = self.queue.finish(outcome, on: self.harness.machine, nextOffset: self.harness.nextOffset) { self.carryOut(step) }
  }

  /// Returns the records of each turn.
  @discardableResult
  mutating func drain() -> [[MetadataChange]] {
    var turns: [[MetadataChange]] = []
    while self.queue.hasRequests {
      if self.offloaded.isEmpty { turns.append(self.turn()) } else { self.runWorker() }
    }
    return turns
  }

  /// More than a session passes in which only these brokers send heartbeats. In one leap, the controller would take itself to be stalled.
  mutating func endSessions(except survivors: Int32...) {
    for _ in 0..<20 {
      _ = self.harness.session(.timeAdvanced, after: .seconds(1))
      for id in survivors { self.harness.machine.heard(self.heartbeat(id), now: self.harness.now, into: &self.harness.effects) }
    }
  }

  /// The next controller has only the log.
  mutating func failOver() {
    var machine = ControllerMachine(image: MetadataImage(clusterID: self.image.clusterID), settings: self.harness.machine.settings, seed: 2)
    _ = machine.replay(decided: self.harness.log, at: .zero)
    (self.harness.machine, self.queue) = (machine, DecisionQueue())
    self.harness.activate()
  }

  private mutating func carryOut(_ step: DecisionQueue.Step) {
    switch step {
    case .write(let slice):
      self.harness.commit(slice.part.records)
      if let replayed = slice.replayed { #expect(replayed.machine.image == self.image && replayed.machine.index == self.index) }
      slice.completion?(nil)
    case .reject(let request, let error): request.reject(error)
    case .offload(let request): self.offloaded.append(request)
    }
  }
}

@Suite struct DecisionQueueTests {
  enum Operation: CaseIterable {
    case fence, fenceTogether, ownWish, shutdown, crash, failedDirectory, fullDisk, unregister, unfence, lowerMinimum, disableEligible
    case balance, electAll, reassign
  }

  /// Brings the cluster into the state that the operation needs, and returns a closure that submits it.
  private func prepare(_ operation: Operation, _ world: inout QueueHarness) throws -> (inout QueueHarness) throws -> Void {
    var heartbeat = world.heartbeat(1)
    switch operation {
    case .fence, .fenceTogether, .crash, .unregister:
      return { world in
        if operation == .fenceTogether { world.endSessions(except: 4, 5) } else { world.endSessions(except: 2, 3, 4, 5) }
        if operation == .crash { return try world.add(MachineHarness.registration(1, incarnation: 2)) }
        if operation == .unregister { return try world.add(UnregisterBroker(nodeID: NodeID(1))) }
        try world.add(world.fencing(1))
      }
    case .ownWish: heartbeat.wantsFence = true
    case .shutdown: heartbeat.wantsShutdown = true
    case .failedDirectory: heartbeat.offlineDirectories = [MachineHarness.directory(1)]
    case .fullDisk: heartbeat.fullDirectories = [MachineHarness.directory(1)]
    case .unfence, .lowerMinimum, .disableEligible:
      if operation == .unfence { world.endSessions() } else { world.endSessions(except: 4, 5) }
      try world.harness.fence(1)
      heartbeat = world.heartbeat(1)
      if operation == .lowerMinimum {
        return { try $0.add(IncrementalAlterConfigs([.init(.topic("t"), [.init("min.insync.replicas", .set, "1")])])) }
      }
      if operation == .disableEligible {
        let update = UpdateFeatures.Update(EligibleLeaderReplicasVersion.feature, 0, 3)
        return { try $0.add(UpdateFeatures([update], kraftVersion: 0)) }
      }
    case .balance, .electAll:
      let topic = try #require(world.image.topic("t"))
      let moves = topic.partitions.indices.map {
        AlterPartitionReassignments.Partition("t", PartitionID(Int32($0)), topic.partitions[$0].assignedReplicas.reversed())
      }
      try world.harness.run(AlterPartitionReassignments(moves))
      if operation == .electAll { return { try $0.add(ElectLeaders(electionType: 0, nil)) } }
      return { try $0.add(BalanceLeaders(warmUp: .zero, warmUpMax: .zero)) }
    case .reassign:
      let moves = (0..<120).map { AlterPartitionReassignments.Partition("t", PartitionID($0), nodes(1, 2, 3)) }
      try world.harness.run(AlterPartitionReassignments(moves))
      try world.harness.heartbeat(1, heartbeat.epoch, fence: true)
      return { try $0.add(GiveUpReassignmentTargets(nodes(1))) }
    }
    return { [heartbeat] world in
      world.harness.machine.heard(heartbeat, now: world.harness.now, into: &world.harness.effects)
      try world.add(heartbeat)
    }
  }

  /// The partitions after the operation, if it is one slice.
  private func expected(_ operation: Operation) throws -> TopicImage? {
    var world = try QueueHarness(sliceSize: 1_000)
    try self.prepare(operation, &world)(&world)
    world.drain()
    return world.image.topic("t")
  }

  @Test(arguments: Operation.allCases) func noTurnChangesMoreThanASlice(_ operation: Operation) throws {
    var world = try QueueHarness()
    try self.prepare(operation, &world)(&world)
    let counts = world.drain().map { $0.count { if case .partitionChange = $0 { true } else { false } } }
    #expect(counts.max()! <= QueueHarness.sliceSize && counts.reduce(0, +) > QueueHarness.sliceSize, "\(counts)")
    #expect(world.answered == [""])
    #expect(try world.image.topic("t") == self.expected(operation))
    #expect(world.index == ReplicaIndex(world.image))
  }

  @Test(arguments: Operation.allCases, [1, 3]) func theNextControllerReachesTheSameResult(_ operation: Operation, turns: Int) throws {
    var world = try QueueHarness()
    let submit = try self.prepare(operation, &world)
    try submit(&world)
    for _ in 0..<turns where world.queue.hasRequests {
      if world.offloaded.isEmpty { world.turn() } else { world.runWorker() }
      for broker in world.image.brokers where broker.isFenced { #expect(world.index.ledCount(broker.nodeID) == 0) }
    }
    if world.queue.hasRequests {
      world.offloaded = []
      world.failOver()
      try world.add(ElectOfflineLeaders())
      world.drain()
      try submit(&world)
      world.drain()
    }
    let (partitions, expected) = (try #require(world.image.topic("t")).partitions, try #require(try self.expected(operation)).partitions)
    for (partition, var other) in zip(partitions, expected) {
      // The next controller's elections have a reason of their own.
      if operation == .unfence { other.reason = partition.reason }
      #expect(partition == other)
    }
  }

  @Test func leadersMoveFirstAndBrokersHearOfIt() throws {
    var world = try QueueHarness()
    let led = world.index.ledCount(NodeID(1))
    world.endSessions(except: 2, 3, 4, 5)
    try world.add(world.fencing(1))
    world.turn()
    #expect(world.index.ledCount(NodeID(1)) == led - QueueHarness.sliceSize && world.harness.delta.changedBrokers.isEmpty)
    while world.index.ledCount(NodeID(1)) > 0 { world.turn() }
    #expect(world.harness.delta.changedBrokers == [NodeID(1)] && world.image.isActive(NodeID(1)))
    #expect(world.index.inSyncCount(NodeID(1)) > QueueHarness.sliceSize && world.answered == [])
  }

  @Test(arguments: ["a", "b", "c"]) func busyTopicsAndCoordinatorsGetASmallFirstSlice(_ busy: String) throws {
    var world = try QueueHarness()
    let ids = try ["a", "b", "c", "__consumer_offsets"].map { try world.harness.createTopic($0, [1, 2, 3]) }
    let id = try #require(ids.first { $0.topicID == world.image.topicID(busy) })
    var heartbeat = world.heartbeat(1)
    heartbeat.report = LoadReport()
    heartbeat.report?.partitions = [.init(id: id, rates: .init(bytesIn: 1))]
    world.harness.machine.heard(heartbeat, now: world.harness.now, into: &world.harness.effects)
    world.endSessions(except: 2, 3, 4, 5)
    try world.add(world.fencing(1))
    world.turn()
    #expect(world.harness.delta.changedPartitions.sorted() == [id, ids[3]].sorted())
    world.drain()
    #expect(world.index.inSyncCount(NodeID(1)) == 0)
  }

  @Test func theFirstSliceAlsoShrinksBusyISRsAndIsCommittedAlone() throws {
    var world = try QueueHarness()
    let followed = try world.harness.createTopic("followed", [2, 1, 3])
    let apart = try world.harness.createTopic("apart", [2, 3, 4])
    _ = try world.harness.createTopic("idle", [2, 1, 3])
    var heartbeat = world.heartbeat(2)
    heartbeat.report = LoadReport()
    heartbeat.report?.partitions = [apart, followed].map { .init(id: $0, rates: .init(bytesIn: 1)) }
    world.harness.machine.heard(heartbeat, now: world.harness.now, into: &world.harness.effects)
    world.endSessions(except: 2, 3, 4, 5)
    try world.add(world.fencing(1))
    #expect(world.turn().count == 1 && world.image.partition(followed)?.inSyncReplicas == nodes(2, 3))
    world.uncommitted = 1
    #expect(world.turn().isEmpty && !world.queue.wantsTurn(uncommitted: 1))
    world.uncommitted = 0
    #expect(world.turn().count == QueueHarness.sliceSize)
    world.uncommitted = QueueHarness.sliceSize
    #expect(world.turn().count == QueueHarness.sliceSize)
  }

  @Test func aChangeOfOneSliceIsOneBatch() throws {
    var world = try QueueHarness(sliceSize: 1_000)
    let count = world.index.inSyncCount(NodeID(1))
    world.endSessions(except: 2, 3, 4, 5)
    try world.add(world.fencing(1))
    #expect(world.drain().map(\.count) == [count + 1])
  }

  /// Fenced alone, the dead broker would leave partitions to one that is only silent, and they would wait for that one.
  @Test func theNextControllerStillFencesThemTogether() throws {
    var world = try QueueHarness(minInSync: 1)
    world.endSessions(except: 4, 5)
    try world.add(world.fencing(1))
    world.turn()
    world.failOver()
    let epoch = try #require(world.image.broker(NodeID(1))?.epoch)
    #expect(world.harness.session(.probeFailed(NodeID(1), epoch, .refused)) == [])
    world.endSessions(except: 4, 5)
    try world.add(world.fencing(1))
    world.drain()
    #expect(world.image.brokers.map(\.isFenced) == [true, true, true, false, false])
    #expect(!world.index.leaderless.isEmpty && world.harness.machine.sessions.partlyFenced.isEmpty)
    for id in world.index.leaderless { #expect(world.image.partition(id)?.eligibleLeaderReplicas.sorted() == nodes(1, 2, 3)) }
  }

  @Test func aBrokerOfAnUnfinishedJointFencingIsElectedOnlyOnceItIsHeard() throws {
    var world = try QueueHarness()
    world.endSessions(except: 4, 5)
    try world.add(world.fencing(1))
    world.turn()
    world.failOver()
    let leaderless = world.index.leaderless
    try world.harness.run(ElectOfflineLeaders())
    #expect(!leaderless.isEmpty && world.index.leaderless == leaderless)
    world.endSessions(except: 2, 4, 5)
    try world.harness.run(ElectOfflineLeaders())
    #expect(leaderless.allSatisfy { world.image.partition($0)?.leader == NodeID(2) })
  }

  @Test func aSecondFailureJoinsTheFencingInProgress() throws {
    var world = try QueueHarness()
    world.endSessions(except: 2, 3, 4, 5)
    try world.add(world.fencing(1), "1")
    world.turn()
    world.endSessions(except: 3, 4, 5)
    try world.add(world.fencing(2), "2")
    let start = world.harness.log.count
    world.drain()
    for case .partitionChange(_, let change) in world.harness.log[start...] { #expect(change.leader != NodeID(2)) }
    #expect(world.answered == ["1", "2"] && world.index.inSyncCount(NodeID(1)) + world.index.inSyncCount(NodeID(2)) == 0)
  }

  @Test func aFencingOvertakesAdminRequests() throws {
    var world = try QueueHarness()
    try world.add(CreateTopics([.init("new", numPartitions: 50, replicationFactor: 3)]), "create")
    try world.add(AlterPartitionReassignments([.init("t", PartitionID(0), nodes(3, 4, 5))]), "reassign")
    try world.add(DeleteTopics([.init(name: "t")]), "delete")
    #expect(world.turn().isEmpty && world.offloaded.count == 1)
    world.endSessions(except: 2, 3, 4, 5)
    try world.add(world.fencing(1), "fence")
    #expect(world.turn().count == QueueHarness.sliceSize)
    world.drain()
    #expect(world.answered == ["fence", "create", "reassign", "delete"])
    // The first attempt had placed replicas on the broker.
    #expect(world.image.topic("new")?.partitions.count == 50 && world.index.assignedCount(NodeID(1)) == 0)
    #expect(world.index == ReplicaIndex(world.image))
  }

  @Test func anInterruptedUnfencingElectsAllLeaders() throws {
    var world = try QueueHarness()
    try self.prepare(.unfence, &world)(&world)
    world.turn()
    try world.add(world.fencing(2))
    world.drain()
    #expect(world.index.ledCount(NodeID(1)) == world.index.assignedCount(NodeID(1)))
  }

  @Test func aBrokerThatDiedWhileItsHeartbeatWaitedStaysFenced() throws {
    var world = try QueueHarness()
    try self.prepare(.unfence, &world)(&world)
    world.endSessions()
    world.drain()
    #expect(world.image.broker(NodeID(1))?.isFenced == true)
  }

  @Test func aBrokerThatIsBeingFencedGetsNoLease() throws {
    var world = try QueueHarness()
    let committed = world.harness.nextOffset
    world.endSessions(except: 2, 3, 4, 5)
    try world.add(world.fencing(1))
    world.turn()
    #expect(nodes(1, 2).map { world.queue.holdsHeartbeats(of: $0, committed: committed) } == [true, false])
    // It is heard again, so the interrupted fencing ends. The partitions that it lost are not committed yet.
    world.endSessions(except: 1, 3, 4, 5)
    try world.add(world.fencing(2))
    world.drain()
    #expect(world.image.isActive(NodeID(1)) && world.queue.holdsHeartbeats(of: NodeID(1), committed: committed))
    #expect(!world.queue.holdsHeartbeats(of: NodeID(1), committed: world.harness.nextOffset))
  }

  @Test func anOutcomeForAnotherOffsetIsDecidedAgain() throws {
    var world = try QueueHarness()
    try world.add(CreateTopics([.init("new", numPartitions: 50)]), "create")
    world.turn()
    world.harness.commit([.noOp])
    world.runWorker()
    #expect(world.image.topic("new") == nil)
    world.drain()
    #expect(world.answered == ["create"] && world.image.topic("new") != nil)
  }

  @Test func uncommittedRecordsHoldBackAllButTheFirstSliceOfAFencing() throws {
    var world = try QueueHarness()
    world.uncommitted = DecisionQueue.adminUncommittedMax
    try world.add(SetBrokerMode(.maintenance, nodeID: NodeID(3), isEnabled: true), "admin")
    #expect(world.turn().isEmpty && !world.queue.wantsTurn(uncommitted: world.uncommitted))
    world.uncommitted = DecisionQueue.uncommittedMax
    world.endSessions(except: 2, 3, 4, 5)
    try world.add(world.fencing(1), "fence")
    #expect(world.turn().count == QueueHarness.sliceSize && world.turn().isEmpty && world.queue.wantsTurn(uncommitted: 0))
    world.uncommitted = 0
    world.drain()
    #expect(world.answered == ["fence", "admin"])
  }

  @Test func theQueueAndItsTurnsAreBounded() throws {
    var world = try QueueHarness(sliceSize: 1_000)
    let request = SetBrokerMode(.maintenance, nodeID: NodeID(3), isEnabled: false)
    for _ in 0..<DecisionQueue.waitingCountMax { try world.add(request) }
    #expect(try #require(throws: ApiError.self) { try world.add(request) }.code == .throttlingQuotaExceeded)
    try world.add(world.heartbeat(1), "heartbeat")
    world.turn()
    #expect(world.answered.first == "heartbeat" && world.answered.count == DecisionQueue.stepsPerTurnMax)
  }

  @Test func upkeepVisitsLeaderlessPartitionsInRounds() throws {
    var world = try QueueHarness(sliceSize: 5)
    try world.harness.run(IncrementalAlterConfigs([.init(.topic("t"), [.init("unclean.leader.election.enable", .set, "true")])]))
    try world.harness.heartbeat(1, world.heartbeat(1).epoch, fence: true)
    world.endSessions(except: 1)
    try world.harness.fence(2)
    try world.harness.unfence(1)
    var (upkeep, rounds) = (ControllerUpkeep(), [Int]())
    upkeep.activate(now: world.harness.now)
    while let due = upkeep.nextDeadline, due < world.harness.now + .milliseconds(900) {
      for case .ask(let questions) in upkeep.due(on: world.harness.machine, now: due) { rounds.append(questions.count) }
    }
    #expect(rounds.allSatisfy { $0 <= 20 } && rounds.reduce(0, +) == world.index.assignedCount(NodeID(1)), "\(rounds)")
  }
}
