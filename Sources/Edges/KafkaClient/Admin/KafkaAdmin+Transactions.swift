import AccessControl
import Base
import Model
import Wire

/// A transactional id in the list of all.
public struct TransactionListing: Hashable, Sendable {
  public var id: String
  /// `Empty`, `Ongoing`, `PrepareCommit`, `PrepareAbort`, `CompleteCommit` or `CompleteAbort`.
  public var state: String
  public var producerID: Int64
  /// The broker that coordinates it.
  public var coordinator: Int32
}

/// A transactional id with all that its coordinator knows.
public struct TransactionDescription: Hashable, Sendable {
  public var id: String
  public var state: String
  public var producerID: Int64
  public var producerEpoch: Int16
  /// How long its transactions may stay open.
  public var timeout: Duration
  /// When the transaction began, in milliseconds since 1970; nil where there was none.
  public var startedAt: Int64?
  public var partitions: [TopicPartition]
  public var coordinator: Int32
}

/// A transaction that is open in a partition.
public struct OpenTransaction: Hashable, Sendable {
  public var partition: TopicPartition
  public var producerID: Int64
  public var producerEpoch: Int16
  /// Of the coordinator that ended the producer's last transaction here; -1: none did.
  public var coordinatorEpoch: Int32
  /// Readers of committed records get no further than this.
  public var firstOffset: Int64
  /// When the producer last wrote here, in milliseconds since 1970.
  public var lastWrittenAt: Int64
}

// Transactions: which there are, and those that hang.
extension KafkaAdmin {
  /// All transactional ids of the cluster, by name.
  /// - Parameter states: only those in one of these.
  public func listTransactions(states: [String] = [], producers: [Int64] = []) async throws(KafkaError) -> [TransactionListing] {
    let transactions = try await self.onEveryBroker("list transactions") { node throws(KafkaError) in
      try await self.transactions(coordinatedBy: node, states: states, producers: producers)
    }
    return transactions.sorted { $0.id < $1.id }
  }

  private func transactions(
    coordinatedBy node: Int32, states: [String] = [], producers: [Int64]
  ) async throws(KafkaError) -> [TransactionListing] {
    let request = ListTransactionsRequest(stateFilters: states, producerIdFilters: producers)
    let response = try await self.cluster.send(request, to: .node(node))
    if response.errorCode != .none { throw KafkaError(response.errorCode, about: "transactions of broker \(node)") }
    if let unknown = response.unknownStateFilters.first {
      let states = "Empty, Ongoing, PrepareCommit, PrepareAbort, CompleteCommit or CompleteAbort"
      throw KafkaError(.invalidArgument, "unknown transaction state \(unknown): use \(states)")
    }
    return response.transactionStates.map {
      TransactionListing(id: $0.transactionalId, state: $0.transactionState, producerID: $0.producerId, coordinator: node)
    }
  }

  /// TRANSACTIONAL_ID_NOT_FOUND if nobody uses it.
  public func describeTransaction(_ id: String) async throws(KafkaError) -> TransactionDescription {
    try await self.cluster.withCoordinator(of: id, "describe transaction", kind: .transaction) { node throws(KafkaError) in
      let response = try await self.cluster.send(DescribeTransactionsRequest(transactionalIds: [id]), to: .node(node))
      guard let found = response.transactionStates.first else { throw Self.missing("transactional id \(id)") }
      if found.errorCode == .transactionalIdNotFound { throw KafkaError(found.errorCode, "transactional id \(id) does not exist") }
      if found.errorCode != .none { throw KafkaError(found.errorCode, about: "transactional id \(id)", needs: .describe) }
      return TransactionDescription(
        id: id, state: found.transactionState, producerID: found.producerId, producerEpoch: found.producerEpoch,
        timeout: .milliseconds(Int64(found.transactionTimeoutMs)),
        startedAt: found.transactionStartTimeMs < 0 ? nil : found.transactionStartTimeMs,
        partitions: found.topics.flatMap { topic in topic.partitions.map { TopicPartition(topic: topic.topic, partition: $0) } }.sorted(),
        coordinator: node)
    }
  }

  /// Aborts the id's open transaction, if there is one, and fences its producer.
  public func abortTransaction(_ id: String) async throws(KafkaError) {
    let current = try await self.describeTransaction(id)
    try await self.cluster.withCoordinator(of: id, "abort transaction", kind: .transaction, needs: .write) { node throws(KafkaError) in
      // As a new producer with the same id does.
      let request = InitProducerIdRequest(
        transactionalId: id, transactionTimeoutMs: Int32(clamping: max(1, current.timeout.wholeMilliseconds)))
      let response = try await self.cluster.send(request, to: .node(node))
      if response.errorCode != .none { throw KafkaError(response.errorCode, about: "transactional id \(id)", needs: .write) }
    }
  }

  /// Transactions that are open in these partitions (nil: in all).
  public func openTransactions(in partitions: [TopicPartition]? = nil) async throws(KafkaError) -> [OpenTransaction] {
    var all = partitions ?? []
    if partitions == nil {
      for topic in try await self.describeTopics() {
        let topic = try topic.get()
        all += topic.partitions.map { TopicPartition(topic: topic.name, partition: $0.partition) }
      }
    }
    var open: [OpenTransaction] = []
    for (partition, producers) in try await self.describeProducers(all) {
      for producer in producers where producer.currentTxnStartOffset >= 0 {
        open.append(
          OpenTransaction(
            partition: partition, producerID: producer.producerId, producerEpoch: Int16(clamping: producer.producerEpoch),
            coordinatorEpoch: producer.coordinatorEpoch, firstOffset: producer.currentTxnStartOffset,
            lastWrittenAt: producer.lastTimestamp))
      }
    }
    return open.sorted { ($0.partition, $0.firstOffset) < ($1.partition, $1.firstOffset) }
  }

  package func describeProducers(
    _ all: [TopicPartition]
  ) async throws(KafkaError) -> [TopicPartition: [DescribeProducersResponse.ProducerState]] {
    var producers: [TopicPartition: [DescribeProducersResponse.ProducerState]] = [:]
    var failure: KafkaError?
    try await self.perLeader(all, "describe producers") { node, partitions throws(KafkaError) in
      let request = DescribeProducersRequest(
        topics: Self.grouped(partitions).map { .init(name: $0.topic, partitionIndexes: $0.partitions.map(\.partition)) })
      let response = try await self.cluster.send(request, to: .node(node))
      var failures: [TopicPartition: KafkaError] = [:]
      for topic in response.topics {
        for answer in topic.partitions {
          let partition = TopicPartition(topic: topic.name, partition: answer.partitionIndex)
          if answer.errorCode != .none {
            failures[partition] = KafkaError(answer.errorCode, answer.errorMessage, about: "\(partition)", needs: .read)
          }
          producers[partition] = answer.activeProducers
        }
      }
      return failures
    } failed: { _, error in failure = error }
    if let failure { throw failure }
    return producers
  }

  // MARK: Those that hang

  /// How long a transaction may stay open at most, before its coordinator aborts it, unless `transaction.max.timeout.ms` says otherwise.
  public static let transactionTimeoutMax: Duration = .seconds(900)

  /// Transactions that are open in a partition and that no coordinator will end (KIP-664): readers of committed records wait for them
  /// forever. They come of producers whose brokers did not ask the coordinator (KIP-890).
  ///
  /// Throws COORDINATOR_NOT_AVAILABLE where a coordinator is missing: what only that one knows would seem to hang.
  ///
  /// - Parameter age: what somebody has written to within this time is left out, as a coordinator may yet end it. Zero: nothing is.
  public func hangingTransactions(
    in partitions: [TopicPartition]? = nil, silentFor age: Duration = KafkaAdmin.transactionTimeoutMax
  ) async throws(KafkaError) -> [OpenTransaction] {
    // A producer's clock may be ahead.
    let latest: Int64 = age > .zero ? WallClock.milliseconds() - age.wholeMilliseconds : .max
    let open = try await self.openTransactions(in: partitions).filter { $0.lastWrittenAt <= latest }
    if open.isEmpty { return [] }
    var parts: [Int64: Set<TopicPartition>] = [:]
    for transaction in try await self.transactionsOfAllCoordinators(producers: Set(open.map(\.producerID)).sorted()) {
      let description = try await self.describeTransaction(transaction.id)
      parts[description.producerID] = Set(description.partitions)
    }
    let suspects = open.filter { !(parts[$0.producerID]?.contains($0.partition) ?? false) }
    if suspects.isEmpty { return [] }
    // One that has ended meanwhile did not hang, and neither does one that was written to.
    let still = Set(try await self.openTransactions(in: Set(suspects.map(\.partition)).sorted()))
    return suspects.filter { still.contains($0) }
  }

  /// Who leads a partition, and in which epoch.
  private struct Leadership: Hashable, Sendable {
    var partition: Int32
    var leader: Int32
    var epoch: Int32
  }

  /// The transactions of these producers, none left out. A partition of `__transaction_state` that goes from one broker to another while
  /// they are asked in turn could be missed at both.
  private func transactionsOfAllCoordinators(producers: [Int64]) async throws(KafkaError) -> [TransactionListing] {
    try await self.cluster.retrying("query all transaction coordinators") { () throws(KafkaError) -> [TransactionListing] in
      try await self.refresh([])
      let brokers = try await self.metadata().brokers.keys.sorted()
      let before = try await self.transactionCoordinators(asToldBy: brokers)
      var transactions: [TransactionListing] = []
      for broker in brokers { transactions += try await self.transactions(coordinatedBy: broker, producers: producers) }
      let after = try await self.transactionCoordinators(asToldBy: brokers)
      if after != before { throw Self.movingCoordinators }
      return transactions
    }
  }

  /// The leaders of all partitions of `__transaction_state`, by partition. Throws unless each has one, and all brokers name the same. Empty
  /// where there is no such topic: then there has never been a coordinator.
  private func transactionCoordinators(asToldBy brokers: [Int32]) async throws(KafkaError) -> [Leadership] {
    let name = "__transaction_state"
    let request = MetadataRequest(topics: [.init(name: name)], allowAutoTopicCreation: false)
    var agreed: [Leadership]?
    for broker in brokers {
      let answer = try await self.cluster.send(request, to: .node(broker))
      guard let topic = answer.topics.first else { throw Self.missing("topic \(name)") }
      if topic.errorCode != .none, topic.errorCode != .unknownTopicOrPartition {
        throw KafkaError(topic.errorCode, about: "topic \(name)", needs: .describe)
      }
      let leaders = topic.partitions.map { Leadership(partition: $0.partitionIndex, leader: $0.leaderId, epoch: $0.leaderEpoch) }
        .sorted { $0.partition < $1.partition }
      if let orphan = leaders.first(where: { $0.leader < 0 }) {
        throw KafkaError(
          .coordinatorNotAvailable, "\(name)-\(orphan.partition) has no leader, so its open transactions cannot be listed")
      }
      if let agreed, agreed != leaders { throw Self.movingCoordinators }
      agreed = leaders
    }
    return agreed ?? []
  }

  private static var movingCoordinators: KafkaError {
    KafkaError(.coordinatorNotAvailable, "leadership of __transaction_state partitions is changing; try again")
  }

  /// Ends a transaction in a partition as its coordinator would. Only for one that hangs: otherwise the partition is torn out of it.
  public func abort(_ transaction: OpenTransaction) async throws(KafkaError) {
    var failure: KafkaError?
    try await self.perLeader([transaction.partition], "abort transaction") { node, _ throws(KafkaError) in
      let marker = WriteTxnMarkersRequest.WritableTxnMarker(
        producerId: transaction.producerID, producerEpoch: transaction.producerEpoch, transactionResult: false,
        topics: [.init(name: transaction.partition.topic, partitionIndexes: [transaction.partition.partition])],
        coordinatorEpoch: max(0, transaction.coordinatorEpoch))
      let response = try await self.cluster.send(WriteTxnMarkersRequest(markers: [marker]), to: .node(node))
      let code = response.markers.first?.topics.first?.partitions.first?.errorCode ?? .unknownServerError
      return code == .none ? [:] : [transaction.partition: KafkaError(code, about: "\(transaction.partition)", needs: .alter)]
    } failed: { _, error in failure = error }
    if let failure { throw failure }
  }
}
