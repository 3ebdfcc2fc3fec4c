import Broker
import Environment
import LogCore
import Model
import Storage
import Testing
import VirtualWorld
import Wire

/// A log directory's disk fails where no sync would reveal it.
@Suite struct FailedDeviceTests {
  private func hasFailedDirectory(_ events: EventList) -> Bool {
    events.contains { if case .logDirectoryFailed = $0 { true } else { false } }
  }

  @Test(arguments: [1, 2] as [Int32], [DiskError.Kind.io, .readOnly])
  func aSegmentThatCannotBeOpenedFailsItsLogDirectory(broker: Int32, kind: DiskError.Kind) throws {
    let cluster = try TestCluster([[:], [:]])
    try cluster.createTopic(replicas: [1, 2], configs: ["segment.bytes": "300"])
    let value = String(repeating: "x", count: 190)
    try #require(try cluster.produce([value])?.errorCode == ErrorCode.none)
    cluster.disk(broker).inject(DiskFault(.open, kind, pathSuffix: "t-0/00000000000000000001.log"))
    #expect(try cluster.produce([value], acks: 1)?.errorCode == (broker == 1 ? .kafkaStorageError : ErrorCode.none))
    cluster.run(.milliseconds(50))
    #expect(cluster.nodes.filter { self.hasFailedDirectory($0.events) }.map(\.id) == [NodeID(broker)])
  }

  @Test func aReplicaThatMayHaveMovedToAnOfflineDirectoryIsNotCreatedAgain() throws {
    let settings = ["log.dirs": "/one,/two"]
    let node = try TestNode(settings: settings)
    try node.createTopic("t")
    try #require(try node.produce("t", ["a"]).errorCode == .none)
    node.environment.advance(by: .seconds(1))
    try node.stop()
    // What a move leaves before the controller learns of it.
    try node.disk.rename("/one/t-0", to: "/two/t-0")
    for name in [LogDirectoryFile.highWatermarks, LogDirectoryFile.recoveryPoints] { try node.disk.removeFile("/one/\(name)") }
    node.disk.inject(DiskFault(.open, .io, pathSuffix: "/two/.lock"))

    let next = try TestNode(disk: node.disk, seed: 2, settings: settings, at: node.environment.wallClock())
    #expect(next.events.contains { if case .partitionOffline(_, .offline("/two/t-0", _)) = $0 { true } else { false } })
    #expect(try next.produce("t", ["b"]).errorCode != .none)
    #expect(!next.disk.names(in: "/one").contains("t-0"))
    #expect(try next.restarted(settings: settings).consume("t") == ["a"])
  }

  @Test func retentionReportsTheLogStartOffsetAlthoughItCannotRemoveTheSegment() throws {
    let node = try TestNode()
    try node.createTopic("t", configs: ["retention.ms": "200000"])
    try #require(try node.produce("t", ["old"]).errorCode == .none)
    node.environment.advance(by: .seconds(150))
    node.disk.inject(DiskFault(.rename, .io, pathSuffix: "00000000000000000000.log"))
    node.environment.advance(by: .seconds(300))
    try #require(self.hasFailedDirectory(node.events))
    #expect(node.events.contains { if case .recordsDeleted(_, Offset(1), .retention) = $0 { true } else { false } })
  }
}
