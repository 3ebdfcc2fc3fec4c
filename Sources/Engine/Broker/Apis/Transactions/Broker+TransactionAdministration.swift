import Base
import Environment
import Groups
import LogCore
import Metadata
import Model
import Transactions
import Wire

// DescribeTransactions, ListTransactions, DescribeProducers (KIP-664): what operators see of transactions, and by which they find those
// that hang: open in a partition, and unknown to their coordinator.
extension Broker {
  func handleDescribeTransactions(_ exchange: Exchange<Env.Disk.File>, _ request: DescribeTransactionsRequest) {
    let ids = request.transactionalIds
    let gathering = Gathering<DescribeTransactionsResponse.TransactionState>(count: ids.count) {
      exchange.respond(DescribeTransactionsResponse(transactionStates: $0))
    }
    for (place, id) in ids.enumerated() {
      guard Self.isUsable(id) else {
        gathering.note(.init(errorCode: .invalidRequest, transactionalId: id), at: place)
        continue
      }
      self.askTransactions(id, .describe(id)) { answer in
        guard case .describe(let transaction) = answer else { return }
        var state = DescribeTransactionsResponse.TransactionState(errorCode: transaction.error, transactionalId: id)
        if let stored = transaction.stored {
          state.transactionState = stored.state.name
          state.transactionTimeoutMs = Int32(clamping: stored.timeout.wholeMilliseconds)
          state.transactionStartTimeMs = stored.startTime.rawValue
          (state.producerId, state.producerEpoch) = (stored.producerID.rawValue, stored.epoch.rawValue)
          state.topics = stored.partitions.byTopic.map { .init(topic: $0, partitions: $1) }
        }
        gathering.note(state, at: place)
      }
    }
  }

  func handleListTransactions(_ exchange: Exchange<Env.Disk.File>, _ request: ListTransactionsRequest) {
    let names = Dictionary(uniqueKeysWithValues: TransactionState.allCases.map { ($0.name, $0) })
    let unknown = request.stateFilters.filter { names[$0] == nil }
    let states = Set(request.stateFilters.compactMap { names[$0] })
    let producers = Set(request.producerIdFilters)
    var pattern: TopicPattern?
    if let text = request.transactionalIdPattern, !text.isEmpty {
      do { pattern = try TopicPattern(text) } catch {
        return exchange.respond(ListTransactionsResponse(errorCode: .invalidRegularExpression))
      }
    }
    let now = self.environment.wallClock().rawValue
    let coordinators = self.transactions.all.filter { $0.isLeading }
    let gathering = Gathering<(ErrorCode, [ListedTransaction])>(count: coordinators.count) { [pattern] answers in
      let transactions = answers.flatMap(\.1).filter { transaction in
        (request.stateFilters.isEmpty || states.contains(transaction.state))
          && (producers.isEmpty || producers.contains(transaction.producerID.rawValue))
          && (request.durationFilter < 0
            || (transaction.startTime != .none && now - transaction.startTime.rawValue > request.durationFilter))
          && pattern?.matches(transaction.id) ?? true
      }
      exchange.respond(
        ListTransactionsResponse(
          errorCode: answers.first { $0.0 != .none }?.0 ?? .none, unknownStateFilters: unknown,
          transactionStates: transactions.map {
            .init(transactionalId: $0.id, producerId: $0.producerID.rawValue, transactionState: $0.state.name)
          }))
    }
    for (place, coordinator) in coordinators.enumerated() {
      coordinator.handle(.list) { answer in
        guard case .list(let error, let transactions) = answer else { return }
        // One that does not lead any longer has no transactions; one that may not speak now has some.
        let isGone = error == .notCoordinator && !coordinator.isLeading
        gathering.note((isGone ? .none : error == .notCoordinator ? .coordinatorNotAvailable : error, transactions), at: place)
      }
    }
  }

  func handleDescribeProducers(_ exchange: Exchange<Env.Disk.File>, _ request: DescribeProducersRequest) {
    let catalog = self.catalog
    // One that is named again and again would be answered at length each time.
    var named: Set<TopicPartition> = []
    exchange.respond(DescribeProducersResponse(topics: request.topics.map { topic in
      .init(
        name: topic.name,
        partitions: topic.partitionIndexes.map { index in
          guard named.insert(TopicPartition(topic.name, PartitionID(index))).inserted else {
            return .init(partitionIndex: index, errorCode: .invalidRequest)
          }
          return switch catalog.partition(.name(topic.name), PartitionID(index)).flatMap({ $0.producers() }) {
          case .failure(let refusal): .init(partitionIndex: index, errorCode: refusal.code)
          case .success(let producers): .init(partitionIndex: index, activeProducers: producers.map { .init($0) })
          }
        })
    }))
  }
}

extension DescribeProducersResponse.ProducerState {
  fileprivate init(_ producer: ProducerEntry) {
    self.init(
      producerId: producer.producerID.rawValue, producerEpoch: Int32(producer.epoch.rawValue), lastSequence: producer.lastSequence,
      lastTimestamp: producer.lastTimestamp.rawValue, coordinatorEpoch: producer.coordinatorEpoch,
      currentTxnStartOffset: producer.transactionFirstOffset?.rawValue ?? -1)
  }
}
