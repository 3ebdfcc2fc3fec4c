import Base
import Compression
import Environment
import Model
import NIOCore
import Peers
import Records
import Synchronization
import VirtualWorld
import Wire

/// An application that writes in transactions: to some partitions, and with each how far its group has come. Its processes die, and others
/// take their place, at times before they are dead.
final class SimWriter: Sendable {
  /// One process: a producer from its start to its end.
  final class Process: Sendable {
    struct State: Sendable {
      var id = ProducerID.none
      var epoch = ProducerEpoch.none
      var sequences: [TopicPartition: Int32] = [:]
      /// The request that it waits with, and how that was refused last.
      var waiting = ""
      /// It makes no more requests, and hears no more answers.
      var isDead = false
    }
    let state = Mutex(State())
    var isDead: Bool { self.state.withLock { $0.isDead } }
    func die() { self.state.withLock { $0.isDead = true } }
  }

  /// Where a request goes.
  private enum Place: Sendable { case transactions, group, leader(TopicPartition) }

  private struct State: Sendable {
    var coordinators: [Int8: NodeAddress] = [:]
    var processes: [Process] = []
    var isStopped = false
  }

  let number: UInt32
  private let client: SimClient
  private let book: TransactionBook
  /// Speaks as clients do since KIP-890: a new epoch with each transaction, and partitions are added by their leaders.
  private let isNew: Bool
  /// Milliseconds that pass at most before it thinks of its next transaction.
  private let restMax: Int64
  private let state = Mutex(State())
  private var name: String { "writer-\(self.number)" }

  init(_ number: UInt32, restMax: Int64, _ client: SimClient, _ book: TransactionBook) {
    (self.number, self.restMax, self.client, self.book, self.isNew) = (number, restMax, client, book, number % 2 == 0)
  }

  func start() {
    self.client.start {}
    self.launch(after: self.client.random(0...500))
  }

  func stop() { self.state.withLock { $0.isStopped = true } }
  private var isStopped: Bool { self.state.withLock { $0.isStopped } }
  /// Nobody works any more.
  var isIdle: Bool { self.state.withLock { $0.processes.allSatisfy(\.isDead) } }
  /// What those do who still work.
  var summary: String {
    let waiting = self.state.withLock { $0.processes }.compactMap { process in process.state.withLock { $0.isDead ? nil : $0.waiting } }
    return waiting.isEmpty ? "" : "\(self.name): \(waiting.joined(separator: ", "))"
  }

  private func plan(after milliseconds: Int64, _ body: @escaping @Sendable () -> Void) {
    _ = self.client.environment.schedule(after: .milliseconds(milliseconds), body)
  }

  private func launch(after milliseconds: Int64) {
    self.plan(after: milliseconds) {
      if self.isStopped { return }
      let process = Process()
      self.state.withLock { $0.processes.append(process) }
      self.begin(process)
    }
  }

  // MARK: Requests

  private func isRetriable(_ code: ErrorCode) -> Bool {
    switch code {
    case .notLeaderOrFollower, .unknownTopicOrPartition, .unknownTopicId, .notEnoughReplicas, .notEnoughReplicasAfterAppend,
      .requestTimedOut, .concurrentTransactions, .coordinatorLoadInProgress, .coordinatorNotAvailable, .notCoordinator, .leaderNotAvailable,
      .kafkaStorageError, .networkException, .unstableOffsetCommit:
      true
    default: false
    }
  }

  /// Sends the request until it is answered with something else than to try again.
  private func ask<Request: ApiRequest>(
    _ process: Process?, _ request: Request, notAbove limit: Int16 = .max, at place: Place,
    code: @escaping @Sendable (Request.Response) -> ErrorCode, _ done: @escaping @Sendable (Request.Response, ErrorCode) -> Void
  ) {
    if process?.isDead == true { return }
    let again: @Sendable () -> Void = {
      self.plan(after: self.client.random(10...200)) { self.ask(process, request, notAbove: limit, at: place, code: code, done) }
    }
    let type: Int8? =
      switch place {
      case .transactions: 1
      case .group: 0
      case .leader: nil
      }
    let peer: Peer?
    if case .leader(let partition) = place {
      peer = self.client.view[partition].flatMap { self.client.peer(of: $0.leader) }
    } else {
      peer = self.state.withLock { $0.coordinators[type!] }.map { self.client.peer(at: $0) }
    }
    guard let peer else {
      if let type { return self.find(type, again) }
      self.client.askForMetadata()
      return again()
    }
    peer.call(request, notAbove: limit, timeout: .seconds(3)) { result in
      if process?.isDead == true { return }
      if case .success(let response) = result, !self.isRetriable(code(response)) { return done(response, code(response)) }
      let refusal = (try? result.get()).map { "\(code($0))" } ?? "no answer"
      process?.state.withLock { $0.waiting = "\(Request.apiKey.name) (\(refusal))" }
      if let type { self.state.withLock { $0.coordinators[type] = nil } } else { self.client.askForMetadata() }
      again()
    }
  }

  private func find(_ type: Int8, _ done: @escaping @Sendable () -> Void) {
    let request = FindCoordinatorRequest(key: self.name, keyType: type, coordinatorKeys: [self.name])
    self.client.anyPeer().call(request, timeout: .seconds(2)) { result in
      if case .success(let response) = result, let found = response.coordinators.first, found.errorCode == .none {
        self.state.withLock { $0.coordinators[type] = NodeAddress(host: found.host, port: UInt16(clamping: found.port)) }
      }
      done()
    }
  }

  // MARK: A process

  /// - Parameter goesOn: it asks for its next epoch, having aborted what went wrong.
  private func begin(_ process: Process, goesOn: Bool = false) {
    let (id, epoch) = process.state.withLock { ($0.id, $0.epoch) }
    let request = InitProducerIdRequest(
      transactionalId: self.name, transactionTimeoutMs: 4_000, producerId: goesOn ? id.rawValue : -1,
      producerEpoch: goesOn ? epoch.rawValue : -1)
    self.ask(process, request, at: .transactions, code: \.errorCode) { response, code in
      guard code == .none else { return self.fenced(process) }
      self.take(process, response.producerId, response.producerEpoch)
      self.next(process)
    }
  }

  private func take(_ process: Process, _ id: Int64, _ epoch: Int16) {
    process.state.withLock { ($0.id, $0.epoch, $0.sequences) = (ProducerID(id), ProducerEpoch(epoch), [:]) }
  }

  /// Another process has the id now, or this one was too slow.
  private func fenced(_ process: Process) {
    self.client.board.count(.writerFenced)
    process.die()
    if self.state.withLock({ $0.processes.allSatisfy(\.isDead) }) { self.launch(after: self.client.random(0...300)) }
  }

  private func rest(_ process: Process) {
    if self.restMax == 0 { return self.next(process) }
    self.plan(after: self.client.random(0...self.restMax)) { if !process.isDead { self.next(process) } }
  }

  private func next(_ process: Process) {
    if self.isStopped { return process.die() }
    switch self.client.random(0...19) {
    case 0:
      // Killed, somewhere in what follows.
      self.plan(after: self.client.random(0...100)) { process.die() }
      self.launch(after: self.client.random(50...3_000))
    case 1: self.launch(after: self.client.random(0...100))
    default: break
    }
    self.plan(after: self.client.random(10...300)) { if !process.isDead { self.transact(process) } }
  }

  // MARK: A transaction

  private func transact(_ process: Process) {
    let id = self.book.begin(self.number, in: process.state.withLock { $0.epoch })
    let count = Int64(self.book.partitions.count)
    let first = self.client.random(0...count - 1)
    let partitions = (0..<self.client.random(1...count)).map { self.book.partitions[Int((first + $0) % count)] }.sorted()
    if self.isNew { return self.write(process, id, partitions[...]) }
    let (producer, epoch) = process.state.withLock { ($0.id.rawValue, $0.epoch.rawValue) }
    let request = AddPartitionsToTxnRequest(
      v3AndBelowTransactionalId: self.name, v3AndBelowProducerId: producer, v3AndBelowProducerEpoch: epoch,
      v3AndBelowTopics: [.init(name: SimWriter.topic, partitions: partitions.map(\.partition.rawValue))])
    self.ask(
      process, request, notAbove: 3, at: .transactions,
      code: { $0.resultsByTopicV3AndBelow.first?.resultsByPartition.first?.partitionErrorCode ?? .unknownServerError }
    ) { _, code in
      if code == .none { self.write(process, id, partitions[...]) } else { self.failed(process, id, code) }
    }
  }

  private func failed(_ process: Process, _ id: TransactionBook.ID, _ code: ErrorCode) {
    switch code {
    case .producerFenced, .invalidProducerEpoch, .invalidProducerIdMapping: self.fenced(process)
    // Without an epoch for each, a late copy of one transaction's EndTxn can end the next. With it there is no excuse.
    case _ where self.isNew: self.client.board.violate(.transactions, "a valid request of \(self.name) was rejected with \(code)")
    default: self.end(process, id, isCommit: false, goesOn: true)
    }
  }

  /// One or two batches to each partition.
  private func write(_ process: Process, _ id: TransactionBook.ID, _ partitions: ArraySlice<TopicPartition>, place: Int = 0) {
    guard let partition = partitions.first else { return self.commitOffset(process, id) }
    // The request names the topic by its id, and is sent again as it is.
    if self.isNew, self.client.view.topics[SimWriter.topic] == nil {
      self.client.askForMetadata()
      return self.plan(after: self.client.random(10...200)) { if !process.isDead { self.write(process, id, partitions, place: place) } }
    }
    let count = Int(self.client.random(1...3))
    let (producer, epoch, sequence) = process.state.withLock { ($0.id, $0.epoch, $0.sequences[partition] ?? 0) }
    var builder = RecordBatchBuilder(
      .init(producerID: producer, producerEpoch: epoch, baseSequence: sequence, isTransactional: true))
    for index in place..<place + count {
      var value = ByteBuffer()
      for number in [id.writer, id.number, UInt32(index)] { value.writeInteger(number) }
      // Small records always fit.
      try! builder.append(timestamp: self.client.environment.wallClock(), key: nil, value: value)
    }
    let batch = try! builder.finish(using: Compressor())
    let topicID = self.client.view.topics[SimWriter.topic]?.id ?? .zero
    let request = ProduceRequest(
      transactionalId: self.name, acks: -1, timeoutMs: 2_000,
      topicData: [
        .init(
          name: SimWriter.topic, topicId: topicID, partitionData: [.init(index: partition.partition.rawValue, records: .bytes(batch))])
      ])
    self.ask(
      process, request, notAbove: self.isNew ? .max : 11, at: .leader(partition),
      code: { $0.responses.first?.partitionResponses.first?.errorCode ?? .unknownServerError }
    ) { response, code in
      guard code == .none else { return self.failed(process, id, code) }
      process.state.withLock { $0.sequences[partition] = sequence + Int32(count) }
      self.book.wrote(id, count, to: partition, at: response.responses[0].partitionResponses[0].baseOffset)
      if place == 0, self.client.random(0...1) == 0 { return self.write(process, id, partitions, place: count) }
      self.write(process, id, partitions.dropFirst())
    }
  }

  /// The transaction's number, as the offset of a partition that its group reads.
  private func commitOffset(_ process: Process, _ id: TransactionBook.ID) {
    let (producer, epoch) = process.state.withLock { ($0.id.rawValue, $0.epoch.rawValue) }
    let commit: @Sendable () -> Void = {
      let request = TxnOffsetCommitRequest(
        transactionalId: self.name, groupId: self.name, producerId: producer, producerEpoch: epoch,
        topics: [.init(name: SimWriter.topic, partitions: [.init(partitionIndex: 0, committedOffset: Int64(id.number))])])
      self.ask(
        process, request, notAbove: self.isNew ? 5 : 4, at: .group,
        code: { $0.topics.first?.partitions.first?.errorCode ?? .unknownServerError }
      ) { _, code in
        guard code == .none else { return self.failed(process, id, code) }
        self.end(process, id, isCommit: self.client.random(0...3) > 0)
      }
    }
    if self.isNew { return commit() }
    let request = AddOffsetsToTxnRequest(transactionalId: self.name, producerId: producer, producerEpoch: epoch, groupId: self.name)
    self.ask(process, request, at: .transactions, code: \.errorCode) { _, code in
      if code == .none { commit() } else { self.failed(process, id, code) }
    }
  }

  private func end(_ process: Process, _ id: TransactionBook.ID, isCommit: Bool, goesOn: Bool = false) {
    if isCommit { self.book.asksToCommit(id) }
    let (producer, epoch) = process.state.withLock { ($0.id.rawValue, $0.epoch.rawValue) }
    let request = EndTxnRequest(transactionalId: self.name, producerId: producer, producerEpoch: epoch, committed: isCommit)
    self.ask(process, request, notAbove: self.isNew ? .max : 4, at: .transactions, code: \.errorCode) { response, code in
      if code == .none {
        self.book.ended(id, isCommitted: isCommit)
        if self.isNew { self.take(process, response.producerId, response.producerEpoch) }
        return goesOn ? self.begin(process, goesOn: true) : self.rest(process)
      }
      // An error ends what an error began: the transaction had no partition yet.
      if goesOn, code == .invalidTxnState { return self.begin(process, goesOn: true) }
      self.fenced(process)
    }
  }

  // MARK: What is left in the end

  static let topic = "ledger"

  /// How far its group has come, by the word of its coordinator.
  func askOffset(_ done: @escaping @Sendable (Int64) -> Void) {
    let topic = OffsetFetchRequest.OffsetFetchRequestTopics(
      name: SimWriter.topic, topicId: self.client.view.topics[SimWriter.topic]?.id ?? .zero, partitionIndexes: [0])
    let request = OffsetFetchRequest(groups: [.init(groupId: self.name, topics: [topic])], requireStable: true)
    self.ask(
      nil, request, at: .group,
      code: { response in
        guard let group = response.groups.first else { return .unknownServerError }
        return group.errorCode != .none ? group.errorCode : group.topics.first?.partitions.first?.errorCode ?? .unknownServerError
      }
    ) { response, _ in done(response.groups.first?.topics.first?.partitions.first?.committedOffset ?? -2) }
  }
}
