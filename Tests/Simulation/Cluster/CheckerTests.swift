@testable import ClusterSimulation
import Base
import Broker
import Controller
import Metadata
import Model
import Testing
import VirtualWorld

/// A mutant is found by whichever checker comes first. These promises are broken by hand, so that their own checkers have to speak.
@Suite("Checkers of a cluster")
struct CheckerTests {
  private func cluster(seed: UInt64 = 1) -> SimCluster {
    SimCluster(seed: seed, options: SimulationOptions(nodeCount: 3, duration: .seconds(20), faults: [], load: .busy, traceCapacity: 1))
  }

  /// Until it has its topics.
  private func start(_ cluster: SimCluster, looking look: () -> Void = {}) throws {
    for node in cluster.nodes { node.begin() }
    cluster.admin.start()
    while !(cluster.admin.isReady && cluster.isWhole) {
      try #require(cluster.world.now - .origin < .seconds(30))
      cluster.world.run(until: cluster.world.now + .milliseconds(5))
      cluster.metadataCheck.look()
      look()
    }
  }

  @Test("Nodes of two clusters differ in their metadata, those of one do not")
  func metadata() throws {
    let (one, other) = (self.cluster(seed: 1), self.cluster(seed: 2))
    defer { for each in [one, other] { each.end() } }
    let board = Board(world: one.world, traceCapacity: 1)
    let check = MetadataCheck([one.nodes[0], one.nodes[1], other.nodes[2]], board: board)
    try self.start(one, looking: check.look)
    #expect(!board.hasViolations)
    try self.start(other, looking: check.look)
    #expect(board.isBroken(.sameMetadata))
  }

  @Test("The quorum's leader has less than it had")
  func appendOnly() throws {
    let cluster = self.cluster()
    defer { cluster.end() }
    try self.start(cluster)
    cluster.quorumCheck.look(at: cluster.nodes)
    #expect(!cluster.board.hasViolations)
    try #require(cluster.nodes.first { $0.servingBroker?.controller.isActive == true }).disk.erase()
    cluster.quorumCheck.look(at: cluster.nodes)
    #expect(cluster.board.isBroken(.leaderAppendOnly))
  }

  @Test("A replica that is in sync lacks what the others have")
  func replicas() throws {
    let cluster = self.cluster()
    defer { cluster.end() }
    try self.start(cluster)
    for producer in cluster.producers { producer.start() }
    cluster.world.run(until: cluster.world.now + .seconds(1))
    let image = try #require(cluster.metadataCheck.newest)
    func look() {
      ReplicaCheck(cluster: cluster).compare(image)
      ReplicaCheck(cluster: cluster).checkInSync(image)
    }
    look()
    #expect(!cluster.board.hasViolations)
    cluster.nodes[0].disk.erase()
    look()
    #expect(cluster.board.isBroken(.sameReplicas) && cluster.board.isBroken(.inSync))
  }

  @Test("A record is there as often as it was sent at most, and once if its producer is idempotent",
    arguments: [(true, 1, false), (true, 2, true), (false, 2, false), (false, 3, true)])
  func copies(isIdempotent: Bool, count: Int, isBroken: Bool) {
    let cluster = self.cluster()
    defer { cluster.end() }
    var producer = cluster.plan.producers[0]
    producer.isIdempotent = isIdempotent
    let (partition, span) = (TopicPartition("t", PartitionID(0)), RecordSpan(producer: 1, first: 0, count: 1))
    cluster.ledger.makes(span, for: partition, producer)
    for _ in 0..<2 { _ = cluster.ledger.sends(span) }
    let records = (0..<count).map {
      SimConsumer.ReadRecord(offset: Offset(Int64($0)), id: RecordID(producer: 1, number: 0), epoch: LeaderEpoch(0))
    }
    Audit(cluster: cluster).check([(partition, records)])
    #expect(cluster.board.isBroken(.exactlyOnce) == isBroken && cluster.board.hasViolations == isBroken)
  }
}
