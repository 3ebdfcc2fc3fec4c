import Base
import Environment
import Model
import Testing
import VirtualWorld
import Wire

@testable import Broker

@Suite struct GroupCommitTests {
  /// Every replica has three records, and the last one has gone through the write-ahead log.
  private func cluster(_ settings: [String: String] = [:]) throws -> TestCluster {
    let cluster = try TestCluster([settings, settings, settings])
    try cluster.createTopic()
    for value in ["a", "b", "c"] {
      cluster.run(.milliseconds(100))
      #expect(try cluster.produce([value])?.errorCode == ErrorCode.none)
    }
    return cluster
  }

  private func isSegmentSynced(_ disk: FaultyDisk) -> Bool {
    let path = "/data/t-0/00000000000000000000.log"
    return disk.durableContents(of: path) == disk.contents(of: path)
  }

  @Test func smallFlushesUseTheWriteAheadLogUntilTheNextCheckpoint() throws {
    let cluster = try self.cluster()
    for id: Int32 in 1...3 {
      #expect(cluster[id].broker.measures.directories[0].writeAheadByteCount > 0 && !self.isSegmentSynced(cluster.disk(id)))
    }
    cluster.run(.seconds(11))
    for id: Int32 in 1...3 { #expect(self.isSegmentSynced(cluster.disk(id))) }
  }

  @Test(arguments: [["log.wal.bytes": "0"], ["log.wal.entry.max.bytes": "10"]])
  func otherFlushesSyncTheirSegments(settings: [String: String]) throws {
    let cluster = try self.cluster(settings)
    #expect(self.isSegmentSynced(cluster.disk(1)) && !cluster.disk(1).names(in: "/data").contains("apus-0.wal"))
  }

  @Test func aFailedCommitIsNotAcknowledged() throws {
    let cluster = try self.cluster()
    cluster.disk(1).inject(DiskFault(.sync, .io, pathSuffix: ".wal"))
    #expect(try cluster.produce(["d"])?.errorCode == .kafkaStorageError)
    #expect(cluster[1].broker.measures.directories[0].hasFailed)
  }

  @Test func aFailedCheckpointTakesTheDirectoryOffline() throws {
    let cluster = try self.cluster()
    cluster.disk(1).inject(DiskFault(.sync, .io, pathSuffix: "t-0/00000000000000000000.log"))
    cluster.run(.seconds(11))
    #expect(cluster[1].broker.measures.directories[0].hasFailed)
  }

  @Test(arguments: [false, true]) func aHighWatermarkIsDelayedUnlessConsumersReadFromFollowers(readsByRack: Bool) throws {
    let cluster = try self.cluster(
      readsByRack ? ["replica.selector.class": "org.apache.kafka.common.replica.RackAwareReplicaSelector"] : [:])
    cluster.run(.milliseconds(10))
    #expect(try cluster.consume(from: 2).values.count == (readsByRack ? 3 : 2))
    cluster.run(.milliseconds(20))
    #expect(try cluster.consume(from: 2).values.count == 3)
  }
}
