import Base
import Broker
import Compression
import Environment
import Model
import NIOCore
import Records
import Testing
import VirtualWorld
import Wire

@Suite("Compacted topics")
struct CompactionTests {
  private static let configs = ["cleanup.policy": "compact", "segment.bytes": "2000", "min.cleanable.dirty.ratio": "0.1"]

  private func send(_ node: TestNode, _ values: [(key: String, value: String?)]) throws {
    var builder = RecordBatchBuilder()
    for (key, value) in values {
      try builder.append(timestamp: Timestamp(1_700_000_000_000), key: ByteBuffer(string: key), value: value.map { ByteBuffer(string: $0) })
    }
    let data = ProduceRequest.PartitionProduceData(index: 0, records: .bytes(try builder.finish(using: Compressor())))
    let topic = ProduceRequest.TopicProduceData(name: "table", partitionData: [data])
    let response = try node.ask(ProduceRequest(acks: -1, timeoutMs: 1_000, topicData: [topic]), version: 12)
    #expect(response.responses[0].partitionResponses[0].errorCode == .none)
  }

  private func read(_ node: TestNode) throws -> [(key: String, value: String?)] {
    var (found, offset): ([(key: String, value: String?)], Int64) = ([], 0)
    while true {
      let partition = FetchRequest.FetchPartition(partition: 0, fetchOffset: offset, partitionMaxBytes: 1 << 20)
      let request = FetchRequest(maxWaitMs: 0, minBytes: 0, topics: [.init(topic: "table", partitions: [partition])])
      let response = try node.ask(request, version: 11)
      guard case .bytes(let bytes)? = response.responses[0].partitions[0].records, bytes.readableBytes > 0 else { return found }
      var batches = BatchSequence(bytes)
      while let batch = try batches.next() {
        var records = try batch.records(using: Decompressor())
        while let record = try records.next() {
          found.append((String(buffer: record.key!), record.value.map { String(buffer: $0) }))
        }
        offset = batch.header.nextOffset.rawValue
      }
    }
  }

  @Test("Compaction can be switched off and on while the broker runs")
  func pause() throws {
    let node = try TestNode()
    try node.createTopic("table", configs: Self.configs)
    for round in 0..<60 { try self.send(node, (0..<5).map { ("key-\($0)", "value-\(round)") }) }
    func change(_ name: String, _ value: String) throws {
      let configs = [IncrementalAlterConfigsRequest.AlterableConfig(name: name, configOperation: 0, value: value)]
      let response = try node.ask(IncrementalAlterConfigsRequest(resources: [.init(resourceType: 4, resourceName: "1", configs: configs)]))
      #expect(response.responses[0].errorCode == .none, "\(response.responses[0].errorMessage ?? "")")
    }
    try change("log.cleaner.enable", "false")
    node.environment.advance(by: .seconds(300))
    #expect(try self.read(node).count == 300)
    try change("log.cleaner.threads", "2")
    try change("log.cleaner.enable", "true")
    node.environment.advance(by: .seconds(120))
    #expect(try self.read(node).count < 80)
  }

  @Test("A log is compacted once there is room again, and what could not be tidied up at once is tidied up later", arguments: [
    DiskFault(.write, .noSpace, pathSuffix: ".cleaned"), DiskFault(.remove, .tooManyOpenFiles, pathSuffix: ".swap"),
  ])
  func refusedForAWhile(fault: DiskFault) throws {
    let node = try TestNode()
    try node.createTopic("table", configs: Self.configs)
    for _ in 0..<3 { node.disk.inject(fault) }
    for round in 0..<60 { try self.send(node, (0..<5).map { ("key-\($0)", "value-\(round)") }) }
    node.environment.advance(by: .seconds(600))
    #expect(try self.read(node).count < 80)
    let names = node.disk.names(in: "data/table-0")
    #expect(!names.isEmpty && !names.contains { $0.hasSuffix(".swap") || $0.hasSuffix(".cleaned") })
  }

  @Test("A replacement that an I/O error ends is taken back, or it would stand in the way of the next", arguments: 0...2)
  func failedReplacement(refusals: Int) throws {
    let node = try TestNode()
    try node.createTopic("table", configs: Self.configs)
    node.disk.inject(DiskFault(.open, .io, pathSuffix: ".swap"))
    for _ in 0..<refusals { node.disk.inject(DiskFault(.remove, .tooManyOpenFiles, pathSuffix: ".log.cleaned")) }
    for round in 0..<60 { try self.send(node, (0..<5).map { ("key-\($0)", "value-\(round)") }) }
    node.environment.advance(by: .seconds(600))
    #expect(node.events.contains { if case .rewritingFailed(_, _, retryAfter: .seconds(60)) = $0 { true } else { false } })
    #expect(try self.read(node).count < 80)
    #expect(!node.disk.names(in: "data/table-0").contains { $0.hasSuffix(".swap") || $0.hasSuffix(".cleaned") })
  }

  @Test("Of each key the last value stays, and a tombstone for delete.retention.ms")
  func compaction() throws {
    let node = try TestNode()
    try node.createTopic("table", configs: Self.configs.merging(["delete.retention.ms": "60000"]) { $1 })
    for round in 0..<60 { try self.send(node, (0..<5).map { ("key-\($0)", $0 == 4 && round > 30 ? nil : "value-\(round)") }) }
    // A flush and a checkpoint behind each full segment, then the compactor's next look.
    node.environment.advance(by: .seconds(120))
    let first = try self.read(node)
    #expect(first.count < 80, "\(first.count) records are left of 300")
    #expect(first.contains { $0.key == "key-4" && $0.value == nil })
    #expect(node.events.contains { if case .compacted = $0 { true } else { false } })
    // The last tombstone was not in a full segment yet: it is found by the next compaction, and has gone after the one behind that.
    for round in 60..<120 {
      try self.send(node, (0..<4).map { ("key-\($0)", "value-\(round)") })
      if round % 20 == 19 { node.environment.advance(by: .seconds(120)) }
    }
    let second = try self.read(node)
    #expect(!second.contains { $0.key == "key-4" })
    for number in 0..<4 { #expect(second.last { $0.key == "key-\(number)" }?.value == "value-119") }
    // The same after a restart, whatever was under way.
    let restarted = try node.killedAndRestarted(losingPower: true)
    #expect(try self.read(restarted).map(\.value) == second.map(\.value))
    try restarted.stop()
  }

  @Test("Records without a key are refused")
  func keyless() throws {
    let node = try TestNode()
    try node.createTopic("table", configs: Self.configs)
    var builder = RecordBatchBuilder()
    try builder.append(timestamp: Timestamp(1_700_000_000_000), key: nil as ByteBuffer?, value: ByteBuffer(string: "v"))
    let data = ProduceRequest.PartitionProduceData(index: 0, records: .bytes(try builder.finish(using: Compressor())))
    let topic = ProduceRequest.TopicProduceData(name: "table", partitionData: [data])
    let response = try node.ask(ProduceRequest(acks: -1, timeoutMs: 1_000, topicData: [topic]), version: 12)
    #expect(response.responses[0].partitionResponses[0].errorCode == .invalidRecord)
    try node.stop()
  }
}
