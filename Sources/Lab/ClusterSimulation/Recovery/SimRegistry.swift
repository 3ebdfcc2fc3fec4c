import Base
import Broker
import Controller
import JSON
import Metadata
import Model
import NIOCore
import Records
import Subjects
import Synchronization
import VirtualWorld
import Wire

/// Drives the `RegistryReplica` of one broker, as `BuiltInRegistry` does, and registers new schemas. It loses its memory with the broker.
final class SimRegistry: Sendable {
  private typealias Process = (era: Int, life: Int?)

  private let client: ApplicationClient
  private let brokerIndex: Int
  private let empty: RegistryReplica
  private let replica: Mutex<RegistryReplica>
  private let owner: Mutex<Process> = Mutex((0, nil))

  init(_ client: ApplicationClient, brokerIndex: Int, mutant: RegistryMutant?) {
    (self.client, self.brokerIndex) = (client, brokerIndex)
    // It stands in for MD5.
    self.empty = RegistryReplica(
      RegistryMachine(mutant: mutant) { Array("\(UInt64.max - UInt64($0.withUnsafeBytes { CRC32C.checksum($0) }))".utf8.suffix(16)) })
    self.replica = Mutex(self.empty)
  }

  private var application: Application { self.client.application }
  private var node: SimNode { self.application.cluster.brokers[self.brokerIndex % self.application.cluster.brokers.count] }
  private var image: MetadataImage? { self.node.servingBroker?.controller.image }
  private var process: Process { (self.application.era, self.node.life?.number) }

  private func leader(_ id: Int32) -> SimNode { self.application.cluster.node(NodeID(id)) ?? self.node }

  private static func member(_ name: String, of text: String) -> JSONValue? { (try? JSONParser.parse(text))?[name] }

  /// By the last read.
  func schemaName(id: Int64) -> String? {
    let request: RegistryRequest = RegistryRequest(method: "GET", target: "/schemas/ids/\(id)/schema", body: [])
    let found: RegistryDecision? = self.replica.withLock { $0.knownResponse(to: request, hasReadFailed: false) { _ in true } }
    guard case .string(let name)? = Self.member("name", of: String(decoding: found?.body ?? [], as: UTF8.self)) else { return nil }
    return name
  }

  // MARK: - Writing

  func takeTurn(_ done: @escaping @Sendable () -> Void) {
    if self.owner.withLock({ exchange(&$0, with: self.process) }) != self.process { self.replica.withLock { $0 = self.empty } }
    let name: String = "schema\(self.application.ledger.withLock { $0.nextNumber() })"
    let body: JSONValue = .object([("schema", .string(#"{"type":"fixed","name":"\#(name)","size":1}"#))])
    self.write(RegistryRequest(method: "POST", target: "/subjects/\(name)/versions", body: body.bytes)) { outcome in
      self.replica.withLock { $0.endWrite() }
      self.application.board.attempt(.recovery) {
        guard let (decision, end) = outcome else { return }
        let text: String = String(decoding: decision.body, as: UTF8.self)
        guard case .integer(let id)? = Self.member("id", of: text) else { throw SimSite.Failure(text: "\(name) was rejected: \(text)") }
        self.application.board.count(.schemaRegistered)
        try self.application.ledger.withLock { try $0.register(.init(name: name, end: end), id: id) }
      }
      done()
    }
  }

  /// `done` gets nil if the broker's process has ended.
  private func write(_ request: RegistryRequest, _ done: @escaping @Sendable ((decision: RegistryDecision, end: Int64)?) -> Void) {
    @Sendable func retry() { self.application.after(1...300) { self.write(request, done) } }
    // A registry never reads another site's topic.
    guard self.owner.withLock({ $0.era }) == self.application.era else { return done(nil) }
    self.read { hasRead in
      guard self.owner.withLock({ $0 }) == self.process, let image = self.image else { return done(nil) }
      var cluster: RegistryReplica.Cluster = .init()
      (cluster.brokerCount, cluster.takeoverCount) = (image.brokers.count, image.schemaTakeoverCount)
      switch self.replica.withLock({ $0.nextWrite(for: request, in: cluster, hasReadFailed: !hasRead) { _ in true } }) {
      case .done(let decision): done((decision, self.replica.withLock { $0.log.offset }))
      case .readAgain: retry()
      case .createTopic(let factor, let configs):
        self.client.call(Self.creation(factor: factor, configs: configs, validateOnly: false), to: self.node) { _ in retry() }
      case .append(let decision, let offset, let head):
        let append: ProduceRequest = self.client.produce(
          decision.records.map { ($0.key, $0.value) }, to: Application.schemas, expectedOffset: offset)
        self.client.call(append, version: 12, to: self.leader(head.leader)) { response in
          let code: ErrorCode? = response?.responses[0].partitionResponses[0].errorCode
          if code == .offsetOutOfRange { self.application.board.count(.schemaConflict) }
          if code == ErrorCode.none { done((decision, offset + Int64(decision.records.count))) } else { retry() }
        }
      }
    }
  }

  private static func creation(factor: Int16, configs: [String: String], validateOnly: Bool) -> CreateTopicsRequest {
    let topic: CreateTopicsRequest.CreatableTopic = .init(
      name: TopicName.schemas, numPartitions: 1, replicationFactor: factor,
      configs: configs.keys.sorted().map { .init(name: $0, value: configs[$0]) })
    return CreateTopicsRequest(topics: [topic], timeoutMs: 1_500, validateOnly: validateOnly)
  }

  // MARK: - Reading

  /// `done` gets whether it has read the whole log.
  func read(from query: RegistryLog.Query = .head, _ done: @escaping @Sendable (Bool) -> Void) {
    self.ask(query) { reply in
      guard let reply else { return done(false) }
      var notices: [RegistryLog.Notice] = []
      do {
        let next: RegistryLog.Query? = try self.replica.withLock {
          try $0.log.handle(reply, now: self.application.world.now, notices: &notices)
        }
        for notice in notices { self.application.board.violate(.recovery, "the registry reports \(notice)") }
        if let next { self.read(from: next, done) } else { done(true) }
      } catch { done(false) }
    }
  }

  private func ask(_ query: RegistryLog.Query, _ done: @escaping @Sendable (RegistryLog.Reply?) -> Void) {
    switch query {
    case .head:
      guard let topic = self.image?.topic(TopicName.schemas), let partition = topic[PartitionID(0)] else { return done(.head(nil)) }
      let leader: Int32 = partition.leader.rawValue
      self.offset(-1, at: leader) {
        done($0.map { .head(.init(id: topic.id, leader: leader, epoch: partition.leaderEpoch.rawValue, end: $0)) })
      }
    case .exists:
      self.client.call(Self.creation(factor: 1, configs: [:], validateOnly: true), to: self.node) { response in
        done(response.flatMap { [.none: .exists(false), .topicAlreadyExists: .exists(true)][$0.topics[0].errorCode] })
      }
    case .start(let head): self.offset(-2, at: head.leader) { done($0.map { .start(head, $0) }) }
    case .batches(let head, let offset, let epoch):
      let wanted: FetchRequest.FetchPartition = .init(fetchOffset: offset, lastFetchedEpoch: epoch, partitionMaxBytes: 8_192)
      self.client.call(FetchRequest(maxWaitMs: 0, topics: [.init(topicId: head.id, partitions: [wanted])]), to: self.leader(head.leader)) {
        guard let data = $0?.responses.first?.partitions.first else { return done(nil) }
        if data.errorCode == .offsetOutOfRange || data.divergingEpoch.endOffset >= 0 { return done(.batches(head, nil)) }
        guard data.errorCode == .none, let batches = try? SeenBatch.all(in: data, isReadCommitted: false) else { return done(nil) }
        done(.batches(head, batches.map(Self.batch)))
      }
    }
  }

  private func offset(_ timestamp: Int64, at leader: Int32, _ done: @escaping @Sendable (Int64?) -> Void) {
    let request: ListOffsetsRequest = .init(
      replicaId: -1, topics: [.init(name: TopicName.schemas, partitions: [.init(timestamp: timestamp)])])
    self.client.call(request, to: self.leader(leader)) { done($0?.topics[0].partitions.first { $0.errorCode == .none }?.offset) }
  }

  private static func batch(_ seen: SeenBatch) -> RegistryLog.Batch {
    var batch: RegistryLog.Batch = .init(
      baseOffset: seen.summary.baseOffset.rawValue, nextOffset: seen.summary.nextOffset.rawValue, epoch: seen.summary.epoch.rawValue)
    batch.records = seen.records.map {
      ($0.offset.rawValue, RegistryRecord(key: $0.key.map(Array.init(buffer:)) ?? [], value: $0.value.map(Array.init(buffer:))))
    }
    return batch
  }
}
