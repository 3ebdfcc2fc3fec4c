import Base
import Compression
import ConfigCore
import Environment
import Metadata
import Model
import NIOCore
import Peers
import Records
import Synchronization
import VirtualWorld
import Wire

/// Writes transactions that no coordinator knows, while verification is off, and aborts them as `apus txn abort` does. An idempotent
/// producer writes between them. Either can be idle for longer than `producer.id.expiration.ms`.
///
/// In the end, every acknowledged record and abort is in the log, and `read_committed` sees no record of a transaction.
final class HangingTransactions: Sendable {
  private static let partition: TopicPartition = TopicPartition("hanging", PartitionID(0))

  private struct State: Sendable {
    /// The controller does not get this far with the IDs that it gives out.
    var lastID: Int64 = 1 << 40
    var producer: (id: ProducerID, sequence: Int32)?
    var records: [(offset: Offset, producer: ProducerID, sequence: Int32)] = []
    var aborts: [ProducerID] = []
    var isStopped: Bool = false
    /// It has stopped, and the leader knows no open transaction.
    var isFinished: Bool = false
  }

  private let cluster: SimCluster
  private let client: SimClient
  private let state: Mutex<State> = Mutex(State())

  /// Nil in a run with other transactions, where neither setting changes.
  init?(_ cluster: SimCluster) {
    guard cluster.plan.writerCount == 0 else { return nil }
    self.cluster = cluster
    self.client = cluster.client("hanging", topic: Self.partition.topic, number: 3)
  }

  private var image: MetadataImage? { self.cluster.metadataCheck.newest }

  /// Call it before the faults.
  func start() {
    self.cluster.board.attempt(.healing) {
      var configs: [String: String] = [Keys.topic.minInSyncReplicas.name: "2", Keys.topic.flushPolicy.name: "fsync"]
      for pin in TopicPins.configs { configs[pin.name] = pin.value }
      try SimSite(self.cluster).create(Self.partition.topic, configs: configs)
    }
    self.next()
  }

  func audit(in simulation: Simulation) {
    self.state.withLock { $0.isStopped = true }
    let timeout: Duration = self.cluster.plan.healing
    guard simulation.wait(timeout, "a transaction was not aborted", until: { self.state.withLock { $0.isFinished } }) else { return }
    self.cluster.board.attempt(.transactions) {
      let site: SimSite = SimSite(self.cluster)
      try self.check(site.batches(of: Self.partition, isReadCommitted: true))
      let request: DeleteTopicsRequest = .init(topics: [.init(name: Self.partition.topic)], timeoutMs: 1_000)
      try site.ask(request, expecting: [.none, .unknownTopicOrPartition]) { $0.responses.first?.errorCode }
    }
  }

  private func check(_ batches: [SeenBatch]) throws {
    let state: State = self.state.withLock { $0 }
    for (offset, producer, sequence) in state.records {
      let header: BatchHeader? = batches.first { $0.header.baseOffset == offset }?.header
      try require(header?.producerID == producer && header?.baseSequence == sequence, "\(Self.partition) lost offset \(offset)")
    }
    for batch in batches where batch.isTransactionalData {
      try require(batch.isAborted == true, "offset \(batch.header.baseOffset) of \(Self.partition) is visible without a commit")
    }
    let markers: [ProducerID] = batches.filter(\.isAbortMarker).map(\.header.producerID)
    for producer in state.aborts {
      let isKept: Bool = markers.count { $0 == producer } >= state.aborts.count { $0 == producer }
      try require(isKept, "\(Self.partition) lost an abort marker of producer \(producer)")
    }
  }

  private func rest() {
    let milliseconds: Int64 = self.state.withLock { $0.isStopped } ? 20 : 20 << self.client.random(0...5)
    _ = self.client.environment.schedule(after: .milliseconds(milliseconds)) { self.next() }
  }

  private func next() {
    guard let image = self.image, let node = image.topic(Self.partition.topic)?[Self.partition.partition]?.leader, node != .none else {
      return self.rest()
    }
    let leader: Peer = self.client.peer(at: NodeAddress(host: NodeSettings.host(node), port: NodeSettings.clientPort))
    let choice: Int64 = self.client.random(0...5)
    if choice == 0 || self.state.withLock({ $0.isStopped }) { return self.abortOne(on: leader) }
    let isVerified: Bool = image.configs(of: .defaultBroker)[Keys.transactions.partitionVerificationEnable.name] != "false"
    self.write(to: leader, inTransaction: choice < 3 && !isVerified)
  }

  /// A producer whose write fails never writes again.
  private func write(to leader: Peer, inTransaction: Bool) {
    let (id, sequence): (ProducerID, Int32) = self.state.withLock { state in
      if !inTransaction, let producer = exchange(&state.producer, with: nil) { return producer }
      state.lastID += 1
      return (ProducerID(state.lastID), 0)
    }
    var builder: RecordBatchBuilder = RecordBatchBuilder(
      .init(producerID: id, producerEpoch: ProducerEpoch(0), baseSequence: sequence, isTransactional: inTransaction), capacity: 128)
    var data: ProduceRequest.PartitionProduceData = .init(index: 0)
    do {
      try builder.append(timestamp: self.client.environment.wallClock(), key: nil, value: ByteBuffer(string: "\(sequence)"))
      data.records = .bytes(try builder.finish(using: Compressor()))
    } catch { fatalError("a batch cannot be made: \(error)") }
    let request: ProduceRequest = ProduceRequest(
      transactionalId: inTransaction ? Self.partition.topic : nil, acks: -1, timeoutMs: 1_000,
      topicData: [.init(name: Self.partition.topic, partitionData: [data])])
    leader.call(request, notAbove: 11, timeout: .milliseconds(1_500)) { result in
      defer { self.rest() }
      guard let response = (try? result.get())?.responses.first?.partitionResponses.first, response.errorCode == .none else { return }
      self.state.withLock { state in
        state.records.append((Offset(response.baseOffset), id, sequence))
        if !inTransaction { state.producer = (id, sequence + 1) }
      }
    }
  }

  private func abortOne(on leader: Peer) {
    let isStopped: Bool = self.state.withLock { $0.isStopped }
    let request: DescribeProducersRequest = .init(topics: [.init(name: Self.partition.topic, partitionIndexes: [0])])
    leader.call(request, timeout: .milliseconds(1_500)) { result in
      guard let partition = (try? result.get())?.topics.first?.partitions.first, partition.errorCode == .none else { return self.rest() }
      let known: [Int64] = partition.activeProducers.map(\.producerId)
      if let id = self.state.withLock({ $0.producer?.id }), !known.contains(id.rawValue) { self.cluster.board.count(.producerExpired) }
      guard let open = partition.activeProducers.first(where: { $0.currentTxnStartOffset >= 0 }) else {
        if isStopped { return self.state.withLock { $0.isFinished = true } }
        return self.rest()
      }
      let marker: WriteTxnMarkersRequest.WritableTxnMarker = .init(
        producerId: open.producerId, producerEpoch: Int16(open.producerEpoch), transactionResult: false,
        topics: [.init(name: Self.partition.topic, partitionIndexes: [0])], coordinatorEpoch: max(0, open.coordinatorEpoch))
      leader.call(WriteTxnMarkersRequest(markers: [marker]), timeout: .milliseconds(1_500)) { result in
        defer { self.rest() }
        guard (try? result.get())?.markers.first?.topics.first?.partitions.first?.errorCode == ErrorCode.none else { return }
        self.cluster.board.count(.hangingAborted)
        self.state.withLock { $0.aborts.append(ProducerID(open.producerId)) }
      }
    }
  }
}
