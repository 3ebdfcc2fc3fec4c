import Broker
import Environment
import Model
import Testing
import VirtualWorld
import Wire

@Suite("Time configs mean what they say")
struct TimeConfigTests {
  private static let maximum = String(Int64.max)
  private static let compacted = ["cleanup.policy": "compact", "segment.ms": "100", "max.compaction.lag.ms": "1000"]

  private func send(_ node: TestNode, _ value: String, at timestamp: Int64? = nil, producer: Int64 = -1) throws -> ErrorCode {
    let records = try batch(
      [value], timestamp: timestamp ?? node.environment.wallClock().rawValue, producer: producer, epoch: producer < 0 ? -1 : 0,
      sequence: producer < 0 ? -1 : 0)
    return try node.ask(produceRequest("t", records), version: 12).responses[0].partitionResponses[0].errorCode
  }

  /// Three values of one key, in a segment each.
  private func sendUpdates(_ node: TestNode, at timestamp: Int64? = nil) throws {
    for value in ["a", "b", "c"] {
      #expect(try self.send(node, value, at: timestamp) == .none)
      node.environment.advance(by: .milliseconds(150))
    }
  }

  private func fileCount(_ node: TestNode, _ suffix: String) -> Int { node.disk.names(in: "/data/t-0").count { $0.hasSuffix(suffix) } }

  @Test("Compaction does not wait for the periodic checkpoint", arguments: ["fsync", "os"], [nil, -1] as [Int64?])
  func compaction(policy: String, timestamp: Int64?) throws {
    let node = try TestNode(settings: ["log.cleaner.backoff.ms": "200", "flush.policy": policy, "log.cleaner.min.cleanable.ratio": "1"])
    try node.createTopic("t", configs: Self.compacted)
    try self.sendUpdates(node, at: timestamp)
    #expect(try node.consume("t") == ["a", "b", "c"])
    node.environment.advance(by: .seconds(1))
    #expect(try node.consume("t") == ["b", "c"])
    #expect(try node.killedAndRestarted(losingPower: true).consume("t").first == "b")
  }

  @Test("A shorter cleaner backoff applies at once")
  func changedBackoff() throws {
    let node = try TestNode(settings: ["log.cleaner.backoff.ms": Self.maximum])
    try node.createTopic("t", configs: Self.compacted)
    try self.sendUpdates(node)
    node.environment.advance(by: .seconds(20))
    #expect(try node.consume("t") == ["a", "b", "c"])
    let config = IncrementalAlterConfigsRequest.AlterableConfig(name: "log.cleaner.backoff.ms", configOperation: 0, value: "200")
    _ = try node.ask(IncrementalAlterConfigsRequest(resources: [.init(resourceType: 4, resourceName: "1", configs: [config])]))
    node.environment.advance(by: .milliseconds(200))
    #expect(try node.consume("t") == ["b", "c"])
  }

  @Test("A segment is sealed when its lag has passed, whatever the other timers", arguments: [3, 60], ["15000", Self.maximum])
  func sealing(seconds: Int, backoff: String) throws {
    let node = try TestNode(settings: ["log.cleaner.backoff.ms": backoff, "log.flush.offset.checkpoint.interval.ms": "3600000"])
    node.environment.advance(by: .seconds(4))
    try node.createTopic("t", configs: ["segment.bytes": "30000", "segment.zstd.lag.ms": "\(seconds * 1000)"])
    for _ in 0..<2 { #expect(try self.send(node, String(repeating: "x", count: 20_000)) == .none) }
    node.environment.advance(by: .seconds(seconds - 1))
    #expect(self.fileCount(node, ".log.zst") == 0)
    node.environment.advance(by: .seconds(2))
    #expect(self.fileCount(node, ".log.zst") == 1)
  }

  @Test("The maximum means no limit on timestamps or segment age", arguments: ["before", "after"])
  func unlimitedTimestamps(side: String) throws {
    let node = try TestNode(settings: ["producer.id.expiration.check.interval.ms": "1000"])
    try node.createTopic("t", configs: ["message.timestamp.\(side).max.ms": Self.maximum, "segment.ms": Self.maximum])
    let timestamps: [Int64] = side == "after" ? [0, 1_700_000_000_000_000, .max] : [0, -1_700_000_000_000_000, .min]
    for (index, timestamp) in timestamps.enumerated() { #expect(try self.send(node, "v", at: timestamp, producer: Int64(index)) == .none) }
    node.environment.advance(by: .seconds(2))
    #expect(try node.consume("t").count == 3)
    #expect(self.fileCount(node, ".log") == 1)
  }

  @Test("A large limit below the maximum is exact")
  func largeLimit() throws {
    let (node, limit) = (try TestNode(), Int64(1) << 60)
    try node.createTopic("t", configs: ["message.timestamp.after.max.ms": String(limit)])
    let latest = node.environment.wallClock().rawValue + limit
    #expect(try self.send(node, "v", at: latest) == .none)
    #expect(try self.send(node, "v", at: latest + 1) == .invalidTimestamp)
  }

  @Test("The maximum disk reserve rejects writes without overflowing")
  func maximumReserve() throws {
    let node = try TestNode(settings: ["disk.reserve.bytes": Self.maximum])
    try node.createTopic("t")
    node.environment.advance(by: .seconds(3))
    #expect(try self.send(node, "v") == .kafkaStorageError)
  }
}
