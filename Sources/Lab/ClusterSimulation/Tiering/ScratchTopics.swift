import Compression
import Environment
import Metadata
import Model
import NIOCore
import Peers
import Records
import Synchronization
import VirtualWorld
import Wire

/// Creates one tiered topic after the other, and deletes each while its records are being uploaded.
final class ScratchTopics: Sendable {
  private let client: SimClient
  private let metadata: MetadataCheck
  private let check: RemoteLogCheck
  private let pins: [CreateTopicsRequest.CreatableTopicConfig]
  private let isStopped: Atomic<Bool> = Atomic(false)

  init(_ client: SimClient, _ metadata: MetadataCheck, _ check: RemoteLogCheck, hasChanges: Bool) {
    (self.client, self.metadata, self.check, self.pins) = (client, metadata, check, hasChanges ? TopicPins.configs : [])
  }

  var names: [String] { self.metadata.newest?.topicsByName.map { $0.name }.filter { $0.hasPrefix("scratch-") } ?? [] }

  /// It goes on deleting, since a creation can be committed late.
  func stop() { self.isStopped.store(true, ordering: .relaxed) }

  func run(turn: UInt32 = 0) {
    let isStopped: Bool = self.isStopped.load(ordering: .relaxed)
    if let name = self.names.first {
      if isStopped || self.client.random(0...11) == 0 {
        self.delete(name)
      } else {
        self.write(RecordID(producer: 0, number: turn), to: name)
      }
    } else if !isStopped, turn % 4 == 0 {
      let topic: CreateTopicsRequest.CreatableTopic = .init(
        name: "scratch-\(turn)", numPartitions: 1, replicationFactor: self.check.topics[0].replicationFactor,
        configs: TieringPlan.Topic(localMilliseconds: 500, uploadMilliseconds: 0).configs + self.pins)
      self.client.anyPeer().call(CreateTopicsRequest(topics: [topic], timeoutMs: 1_000), timeout: .seconds(2)) { _ in }
    }
    _ = self.client.environment.schedule(after: .milliseconds(self.client.random(100...800))) { self.run(turn: turn + 1) }
  }

  private func delete(_ name: String) {
    self.check.allowDeletion(of: name)
    self.client.board.record(.note("deletes \(name)"), self.client.subject)
    self.client.anyPeer().call(DeleteTopicsRequest(topics: [.init(name: name)], topicNames: [name], timeoutMs: 1_000), timeout: .seconds(2))
    { _ in }
  }

  private func write(_ id: RecordID, to name: String) {
    guard let leader = self.metadata.newest?.topic(name)?[PartitionID(0)]?.leader, leader != .none else { return }
    var builder: RecordBatchBuilder = RecordBatchBuilder(.init(producerID: .none, producerEpoch: .none, baseSequence: -1))
    let batch: ByteBuffer
    do {
      try builder.append(timestamp: self.client.environment.wallClock(), key: nil, value: id.value(byteCountMax: 100))
      batch = try builder.finish(using: Compressor())
    } catch { fatalError("a batch cannot be made: \(error)") }
    let request: ProduceRequest = ProduceRequest(
      acks: 1, timeoutMs: 1_000, topicData: [.init(name: name, partitionData: [.init(index: 0, records: .bytes(batch))])])
    self.client.peer(at: NodeAddress(host: NodeSettings.host(leader), port: NodeSettings.clientPort))
      .call(request, notAbove: 12, timeout: .seconds(2)) { _ in }
  }
}
