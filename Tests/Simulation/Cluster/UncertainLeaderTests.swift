import Base
import Broker
import Environment
import Metadata
import Model
import Peers
import Synchronization
import Testing
import VirtualWorld
import Wire

@testable import ClusterSimulation

@Suite("What a leader tells consumers when it may lack records")
struct UncertainLeaderTests {
  private let name = TopicPartition(SimSite.name, PartitionID(0))

  private func ask<Request: ApiRequest>(_ request: Request, of node: SimNode, in cluster: SimCluster) throws -> Request.Response {
    let result = Mutex<Result<Request.Response, PeerError>?>(nil)
    let peer = cluster.admin.client.peer(at: NodeAddress(host: node.host, port: NodeSettings.clientPort))
    peer.call(request, notAbove: 12, timeout: .seconds(5)) { response in result.withLock { $0 = response } }
    try cluster.advance { result.withLock { $0 != nil } }
    return try #require(result.withLock { $0 }).get()
  }

  @Test func anOffsetBeyondItsEndIsOutOfRangeOnlyWhileItsLeaseLasts() throws {
    let cluster = SimCluster(faults: [.isolate])
    defer { cluster.end() }
    let leader = try #require(cluster.node(try cluster.startWithOnePartition().leader))
    func errors() throws -> [ErrorCode] {
      try [Int64(0), 5].map { offset in
        let request = FetchRequest(topics: [.init(topic: "t", partitions: [.init(fetchOffset: offset, partitionMaxBytes: 100)])])
        return try self.ask(request, of: leader, in: cluster).responses[0].partitions[0].errorCode
      }
    }
    cluster.world.run(for: .seconds(1))
    #expect(try errors() == [.none, .offsetOutOfRange])
    MirrorWorkload.setCut(true, [leader], cluster.nodes.filter { $0 !== leader })
    cluster.world.run(for: .seconds(4))
    #expect(try errors() == [.none, .notLeaderOrFollower])
  }

  private func tieredCluster() -> SimCluster {
    var options = SimulationOptions(duration: .seconds(20), faults: [.diskError, .isolate, .power], traceCapacity: 1)
    options.conditions = Conditions([.tieredStorage])
    return SimCluster(seed: 1, options: options)
  }

  /// Writes 30 records to a partition with one replica, and returns its node once the first are only remote.
  private func fill(_ site: SimSite, flushPolicy: String) throws -> SimNode {
    try site.cluster.startNodes()
    let configs = [
      ("remote.storage.enable", "true"), ("segment.bytes", "4096"), ("local.retention.bytes", "1000"), ("flush.policy", flushPolicy),
      ("remote.log.upload.interval.ms", "0"),
    ]
    let topic = CreateTopicsRequest.CreatableTopic(
      name: self.name.topic, numPartitions: 1, replicationFactor: 1, configs: configs.map { .init(name: $0, value: $1) })
    try site.ask(CreateTopicsRequest(topics: [topic], timeoutMs: 1_500)) { $0.topics[0].errorCode }
    try site.write(30)
    site.world.run(for: .seconds(3))
    return try site.eventually("nothing is only remote") {
      site.cluster.nodes.first { $0.logs.read(self.name, durable: false).startOffset > .zero }
    }
  }

  @Test func anOnlyReplicaWaitsForTheStoreAfterACrashButNotAfterALaterRestart() throws {
    let cluster = self.tieredCluster()
    defer { cluster.end() }
    let site = SimSite(cluster)
    let leader = try self.fill(site, flushPolicy: "os")
    func latest(after change: () -> Void) throws -> Int64 {
      change()
      cluster.world.run(for: .seconds(15))
      let request = ListOffsetsRequest(replicaId: -1, topics: [.init(name: self.name.topic, partitions: [.init(timestamp: -1)])])
      return try self.ask(request, of: leader, in: cluster).topics[0].partitions[0].offset
    }
    let bucket = try #require(cluster.remoteCheck).bucket
    bucket.setOutage(.unavailable)
    leader.cutPower()
    cluster.world.run(for: .seconds(4))
    #expect(try latest { leader.begin() } == -1)
    #expect(try latest { bucket.setOutage(nil) } == 30)
    bucket.setOutage(.unavailable)
    #expect(try latest { leader.stop { leader.begin() } } == 30)
  }

  @Test func aSearchOnAFailedDiskDoesNotSkipTheRemoteRecords() throws {
    let cluster = self.tieredCluster()
    defer { cluster.end() }
    let site = SimSite(cluster)
    let leader = try self.fill(site, flushPolicy: "fsync")
    func search() throws -> ListOffsetsResponse.ListOffsetsPartitionResponse {
      let request = ListOffsetsRequest(
        replicaId: -1, topics: [.init(name: self.name.topic, partitions: [.init(timestamp: 0)])], timeoutMs: 3_000)
      return try self.ask(request, of: leader, in: cluster).topics[0].partitions[0]
    }
    #expect(try search().offset == 0)

    leader.isUnattended = true
    MirrorWorkload.setCut(true, [leader], cluster.nodes.filter { $0 !== leader })
    for _ in 0..<5 { leader.inject(DiskFault(.sync, .io)) }
    try site.write(1, expecting: .kafkaStorageError)
    cluster.world.run(for: .milliseconds(1_200))
    let found = try search()
    #expect(found.errorCode == .kafkaStorageError, "\(found)")
  }
}
