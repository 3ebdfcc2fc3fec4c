import Base
import Controller
import Metadata
import Model
import Testing
import VirtualWorld

@testable import Broker
@testable import ClusterSimulation

@Suite("Correct behavior that the checkers must not report")
struct FalseAlarmTests {
  private let partition: TopicPartition = TopicPartition("t", PartitionID(0))
  private let ids: [NodeID] = [NodeID(1), NodeID(2), NodeID(3)]

  /// Reports an event as a running node would.
  private func report(_ event: BrokerEvent, in cluster: SimCluster) {
    cluster.nodes[0].begin()
    NodeEvents(node: cluster.nodes[0], life: 1).record(event)
  }

  @Test("A former leader may acknowledge acks=1 for a second after its successor began", arguments: [999, 1_000])
  func lateAcknowledgementMayBeLost(milliseconds: Int) {
    let cluster = SimCluster()
    defer { cluster.end() }
    var producer = cluster.plan.producers[0]
    producer.acks = 1
    let span = RecordSpan(producer: 1, first: 0, count: 1)
    cluster.ledger.makes(span, for: self.partition, producer)
    cluster.ledger.leads(self.partition, of: nil, in: LeaderEpoch(1), NodeID(2), now: .origin)
    cluster.ledger.acknowledged(span, at: .zero, now: .origin + .milliseconds(milliseconds))
    Audit(cluster: cluster).check([(self.partition, [])])
    #expect(cluster.board.isBroken(.durability) == (milliseconds == 1_000))
  }

  @Test("A leader that leaves the ISR alive may not know it yet", arguments: [PartitionChangeReason.controlledShutdown, .brokerFenced])
  func liveLeaderGetsTimeToLearn(reason: PartitionChangeReason) {
    let cluster = SimCluster()
    defer { cluster.end() }
    let change = PartitionTransition(
      partition: TopicIDPartition(KafkaUUID(high: 1, low: 1), PartitionID(0)), reason: reason,
      before: PartitionImage(assignedReplicas: self.ids, inSyncReplicas: self.ids, leader: NodeID(1)),
      after: PartitionImage(assignedReplicas: self.ids, inSyncReplicas: [NodeID(2), NodeID(3)], leader: NodeID(2)))
    self.report(.controller(.partitionChanged(self.partition, change)), in: cluster)
    #expect(cluster.ledger.mayBeUnaware(NodeID(1), of: self.partition, now: cluster.world.now) == (reason == .controlledShutdown))
  }

  @Test("Only such a leader may report a stale latest offset")
  func unawareLeaderMayBeStale() throws {
    let cluster = SimCluster()
    defer { cluster.end() }
    let (partition, leader) = try cluster.startWithOnePartition()
    // As if a successor had served this record.
    cluster.ledger.read(RecordID(producer: 1, number: 0), at: .zero, of: partition, from: .none, by: "other", now: cluster.world.now)
    SimConsumer(cluster.client("consumer", topic: partition.topic), [partition], cluster.ledger).start()
    try cluster.advance {
      cluster.ledger.relieves(leader, of: partition, now: cluster.world.now)
      return cluster.board.coverage[.latestAsked] == 2
    }
    #expect(!cluster.board.hasViolations)
    try cluster.advance { cluster.board.isBroken(.freshness) }
  }

  @Test("A power loss may leave unflushed records without their topic ID", arguments: [FaultKind.power, .bitFlip, .kill])
  func strayAfterPowerLoss(fault: FaultKind) {
    let cluster = SimCluster(faults: [fault])
    defer { cluster.end() }
    self.report(
      .strayPartition(path: "data/t-0", reason: "its creation did not complete, and none of its records was flushed"), in: cluster)
    #expect(cluster.board.hasViolations == (fault == .kill))
  }

  @Test("A replica that was moved away may start empty, without a reported deletion or creation", arguments: [false, true])
  func movedReplicaMayStartEmpty(wasMoved: Bool) throws {
    let cluster = SimCluster()
    defer { cluster.end() }
    let (check, name) = (cluster.nodes[0].recoveryCheck, TopicPartition("__consumer_offsets", PartitionID(0)))
    let measures = BrokerMeasures.Partition(
      name: name, isLeader: false, inSyncCount: 0, replicaCount: 3, isUnderMinInSync: false, logStartOffset: .zero,
      highWatermark: Offset(5), logEndOffset: Offset(5), byteCount: 0, storedByteCount: 0)
    check.look(at: [measures])
    let replicas = wasMoved ? [NodeID(2)] : self.ids
    check.look(at: try MetadataImage(name, PartitionImage(assignedReplicas: replicas, inSyncReplicas: replicas, leader: NodeID(2))))
    check.record(.becameLeader(name, LeaderEpoch(2), logEndOffset: .zero, highWatermark: .zero))
    #expect(cluster.board.isBroken(.durability) == !wasMoved)
  }

  @Test("The ledger learns an ISR that no controller reported from a node that starts to lead, or ends")
  func unreportedISRReachesTheLedger() throws {
    let cluster = SimCluster(roles: .separate)
    // A broker that joins late and has its own ledger, to which nobody else reports.
    let (absent, ledger) = (try #require(cluster.brokers.last), Ledger(board: cluster.board, unclean: []))
    let node = SimNode(
      absent.settings, seed: 1, world: cluster.world, board: cluster.board, ledger: ledger, absent.quorumCheck, absent.leaseCheck)
    defer {
      node.kill()
      cluster.end()
    }
    for other in cluster.nodes where other !== absent { other.begin() }
    cluster.admin.start()
    try cluster.advance { cluster.admin.isReady }
    node.begin()
    try cluster.advance { node.servingBroker != nil }
    let partitions = cluster.plan.topics.flatMap(\.partitions)
    let image: MetadataImage = try #require(node.servingBroker?.controller.image)
    let ids: [TopicIDPartition] = partitions.compactMap { name in image.topicID(name.topic).map { TopicIDPartition($0, name.partition) } }
    try #require(ids.count > 1 && ids.count == partitions.count && ids.allSatisfy { ledger.inSync(of: $0) == nil })
    NodeEvents(node: node, life: 1).record(.becameLeader(partitions[0], LeaderEpoch(9), logEndOffset: .zero, highWatermark: .zero))
    #expect(ledger.inSync(of: ids[0])?.replicas.count == 3)
    node.kill()
    #expect(ledger.inSync(of: ids[1])?.replicas.count == 3)
  }
}
