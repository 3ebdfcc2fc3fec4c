import Broker
import Environment
import Model
import Testing
import VirtualWorld
import Wire

@Suite("Retention on a disk that refuses")
struct RetentionFaultTests {
  private static let segment = "00000000000000000000.log"

  /// One whose only segment has expired, with `fault` in the way of its removal.
  private func node(_ fault: DiskFault) throws -> TestNode {
    let node = try TestNode()
    try node.createTopic("t", configs: ["retention.ms": "200000"])
    #expect(try node.produce("t", ["old"]).errorCode == .none)
    node.environment.advance(by: .seconds(150))
    try #require(node.disk.names(in: "data/t-0").contains(Self.segment))
    node.disk.inject(fault)
    node.environment.advance(by: .seconds(900))
    return node
  }

  @Test("It makes room also where there is none to rename a file")
  func full() throws {
    let node = try self.node(DiskFault(.rename, .noSpace, pathSuffix: Self.segment))
    #expect(!node.disk.names(in: "data/t-0").contains { $0.hasPrefix(Self.segment) })
    #expect(try node.produce("t", ["new"]).errorCode == .none)
  }

  @Test("Without room for a producer snapshot, it deletes up to the last stored one, and the rest later")
  func noRoomForSnapshot() throws {
    let node = try TestNode()
    try node.createTopic("t", configs: ["retention.ms": "400000", "segment.ms": "1000"])
    for sequence in Int32(0)..<2 {
      node.environment.advance(by: .seconds(70))
      let records = try batch(["v"], timestamp: node.environment.wallClock().rawValue, producer: 7, epoch: 0, sequence: sequence)
      #expect(try node.ask(produceRequest("t", records), version: 12).responses[0].partitionResponses[0].errorCode == .none)
    }
    for _ in 0..<100 { node.disk.inject(DiskFault(.write, .noSpace, pathSuffix: "2.snapshot.tmp")) }
    node.environment.advance(by: .seconds(900))
    let second = "00000000000000000001.log"
    #expect(node.disk.names(in: "data/t-0").filter { $0.hasSuffix(".log") }.min() == second)
    node.disk.makeWell()
    node.environment.advance(by: .seconds(400))
    #expect(!node.disk.names(in: "data/t-0").contains(second))
  }

  @Test("A log that cannot go on says so, and others may lead", arguments: [
    DiskFault(.rename, .io, pathSuffix: segment), DiskFault(.sync, .noSpace, pathSuffix: "index"),
  ])
  func failed(fault: DiskFault) throws {
    #expect(try self.node(fault).events.contains { if case .logDirectoryFailed = $0 { true } else { false } })
  }
}
