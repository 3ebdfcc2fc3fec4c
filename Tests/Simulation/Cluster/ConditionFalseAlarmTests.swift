import Base
import Broker
import Environment
import Model
import Storage
import Testing
import VirtualWorld

@testable import ClusterSimulation

/// The simulator must not fail a cluster that behaves correctly under a lasting condition.
@Suite struct ConditionFalseAlarmTests {
  private func options(_ conditions: Set<Conditions.Kind> = [], faults: Set<FaultKind> = []) -> SimulationOptions {
    var options = SimulationOptions(nodeCount: 1, faults: faults, traceCapacity: 1)
    options.conditions = Conditions(conditions)
    return options
  }

  /// One metadata batch creates all topics, and must fit into a segment.
  @Test(arguments: [Conditions.Kind.retention, .mistakes]) func anAdditionalTopicGetsALargerMetadataSegment(condition: Conditions.Kind) {
    func smallestSegment(_ conditions: Set<Conditions.Kind>) -> Int? {
      let settings = (UInt64(1)...20).flatMap { SimulationPlan(seed: $0, options: self.options(conditions, faults: [.upkeep])).upkeep }
      return settings.compactMap { Int($0.trimmingPrefix("metadata.log.segment.bytes=")) }.min()
    }
    #expect(smallestSegment([]) == 4_096 && smallestSegment([condition]) == 8_192)
  }

  @Test func recordsInThePendingWriteAheadFileCountAsDurable() throws {
    // With power losses among the faults, every topic has flush.policy=fsync.
    let cluster = SimCluster(seed: 1, options: self.options(faults: [.power]))
    defer { cluster.end() }
    try cluster.startNodes(settings: ["log.wal.bytes=262144", "log.wal.entry.max.bytes=16384"])
    cluster.admin.start()
    try cluster.advance { cluster.admin.isReady }
    for producer in cluster.producers { producer.start() }
    let (node, partition) = (cluster.nodes[0], cluster.plan.topics[0].partitions[0])
    func segmentEnd() -> Offset { node.logs.read(partition, durable: true).endOffset }
    func durableEnd() -> Offset {
      DiskWriteAhead(node.disk, logDirectories: cluster.plan.directories.paths).endOffset(of: partition, from: segmentEnd())
    }
    try cluster.advance { durableEnd() > segmentEnd() }
    let end = durableEnd()

    node.kill()
    node.disk.losePower(modes: [.all])
    for _ in 0..<20 { node.inject(DiskFault(.open, .permissionDenied, pathSuffix: "\(partition)/00000000000000000000.log")) }
    node.begin()
    try cluster.advance { node.disk.names(in: NodeSettings.dataDirectory).contains("apus-pending.wal") }
    #expect(segmentEnd() < end && durableEnd() == end)
  }

  @Test func aReportedLogStartOffsetCountsAlthoughNoFileWasDeleted() throws {
    let options = self.options([.retention])
    let seed = try #require((UInt64(1)...20).first { SimulationPlan(seed: $0, options: options).topics.last?.retentionMilliseconds != nil })
    let cluster = SimCluster(seed: seed, options: options)
    defer { cluster.end() }
    let partition = try #require(cluster.plan.topics.last).partitions[0]
    cluster.nodes[0].begin()
    NodeEvents(node: cluster.nodes[0], life: 1).record(.recordsDeleted(partition, logStartOffset: Offset(5), cause: .retention))
    #expect(cluster.ledger.logStart(of: partition) == Offset(5) && !cluster.board.hasViolations)
  }

  @Test(arguments: [true, false]) func backgroundWorkMayFindOnlyInjectedDamage(isInjected: Bool) throws {
    let cluster = SimCluster(seed: 1, options: self.options())
    defer { cluster.end() }
    let (node, path) = (cluster.nodes[0], "data/sealed/0.log.zst")
    node.begin()
    for directory in ["data", "data/sealed"] { try node.disk.createDirectory(directory) }
    try [UInt8(0)].withUnsafeBytes { try node.disk.open(path, .create).write($0, at: 0) }
    if isInjected { node.rot(0, among: []) }
    NodeEvents(node: node, life: 1).record(.backgroundWorkFailed(what: "retention", cause: .corrupt(path: path, position: 0, reason: "")))
    #expect(cluster.board.hasViolations == !isInjected)
  }
}
