import AccessControl
import Base
import Environment
import Groups
import LogCore
import Model
import Peers
import Transactions
import Wire

/// DescribeTransactions, ListTransactions, DescribeProducers (KIP-664): what operators see of transactions, and by which they find those
/// that hang: open in a partition, and unknown to their coordinator.
final class TransactionAdminApis: Sendable {
  private let node: NodeContext
  private let cache: MetadataCache
  private let rejector: RequestRejector
  private let transactions: TransactionCoordinators

  init(node: NodeContext, cache: MetadataCache, rejector: RequestRejector, transactions: TransactionCoordinators) {
    self.node = node
    self.cache = cache
    self.rejector = rejector
    self.transactions = transactions
  }

  func handleDescribeTransactions(_ context: RequestContext, _ request: DescribeTransactionsRequest) {
    var unique = request
    guard self.rejector.mayName(&unique.transactionalIds, context, "transactions", by: { $0 }) else { return }
    let request = unique
    let ids = request.transactionalIds
    let collector = ResponseCollector<DescribeTransactionsResponse.TransactionState>(count: ids.count) {
      context.respond(DescribeTransactionsResponse(transactionStates: $0))
    }
    for (place, id) in ids.enumerated() {
      guard context.allows(.describe, .transactionalID, id) else {
        collector.note(.init(errorCode: .transactionalIdAuthorizationFailed, transactionalId: id), at: place)
        continue
      }
      guard TransactionCoordinators.isUsable(id) else {
        collector.note(.init(errorCode: .invalidRequest, transactionalId: id), at: place)
        continue
      }
      self.transactions.askTransactions(id, .describe(id)) { answer in
        let transaction = answer.describeResult
        var state = DescribeTransactionsResponse.TransactionState(errorCode: transaction.error, transactionalId: id)
        if let stored = transaction.stored {
          state.transactionState = stored.state.name
          state.transactionTimeoutMs = Int32(clamping: stored.timeout.wholeMilliseconds)
          state.transactionStartTimeMs = stored.startTime.rawValue
          (state.producerId, state.producerEpoch) = (stored.producerID.rawValue, stored.epoch.rawValue)
          state.topics = stored.partitions.byTopic.map { .init(topic: $0, partitions: $1) }
          state.topics.removeAll { !context.mayList(.topic, $0.topic) }
        }
        collector.note(state, at: place)
      }
    }
  }

  func handleListTransactions(_ context: RequestContext, _ request: ListTransactionsRequest) {
    let names = Dictionary(uniqueKeysWithValues: TransactionState.allCases.map { ($0.name, $0) })
    var seen: Set<String> = []
    let unknown = request.stateFilters.filter { names[$0] == nil && seen.insert($0).inserted }
    let states = Set(request.stateFilters.compactMap { names[$0] })
    let producers = Set(request.producerIdFilters)
    var pattern: TopicPattern?
    if let text = request.transactionalIdPattern, !text.isEmpty {
      do { pattern = try TopicPattern(text) } catch {
        return context.respond(ListTransactionsResponse(errorCode: .invalidRegularExpression))
      }
    }
    let now = self.node.environment.wallClock().rawValue
    let coordinators = self.transactions.all.filter { $0.isLeading }
    let collector = ResponseCollector<(ErrorCode, [ListedTransaction])>(count: coordinators.count) { [pattern] answers in
      let visible = answers.flatMap(\.1).filter { context.mayList(.transactionalID, $0.id) }
      let transactions = visible.filter { transaction in
        (request.stateFilters.isEmpty || states.contains(transaction.state))
          && (producers.isEmpty || producers.contains(transaction.producerID.rawValue))
          && (request.durationFilter < 0
            || (transaction.startTime != .none && now - transaction.startTime.rawValue > request.durationFilter))
          && pattern?.matches(transaction.id) ?? true
      }
      context.respond(
        ListTransactionsResponse(
          errorCode: answers.first { $0.0 != .none }?.0 ?? .none, unknownStateFilters: unknown,
          transactionStates: transactions.map {
            .init(transactionalId: $0.id, producerId: $0.producerID.rawValue, transactionState: $0.state.name)
          }))
    }
    for (place, coordinator) in coordinators.enumerated() {
      coordinator.handle(.list) { answer in
        let (error, transactions) = answer.listResult
        // One that does not lead any longer has no transactions; one that may not speak now has some.
        let isGone = error == .notCoordinator && !coordinator.isLeading
        collector.note((isGone ? .none : error == .notCoordinator ? .coordinatorNotAvailable : error, transactions), at: place)
      }
    }
  }

  func handleDescribeProducers(_ context: RequestContext, _ request: DescribeProducersRequest) {
    // A partition may have to read its producer snapshot.
    self.node.environment.warm([], near: context.client.connectionID) { self.describeProducers(context, request) }
  }

  private func describeProducers(_ context: RequestContext, _ request: DescribeProducersRequest) {
    let catalog = self.cache.catalog
    // One that is named again and again would be answered at length each time.
    var named: Set<TopicPartition> = []
    context.respond(
      DescribeProducersResponse(
        topics: request.topics.map { topic in
          let isLegal: Bool = TopicName.problem(with: topic.name) == nil
          let isAllowed = isLegal && context.allows(.read, .topic, topic.name)
          return .init(
            name: topic.name,
            partitions: topic.partitionIndexes.map { index in
              guard isLegal else { return .init(partitionIndex: index, errorCode: .invalidTopicException) }
              guard isAllowed else { return .init(partitionIndex: index, errorCode: .topicAuthorizationFailed) }
              guard named.insert(TopicPartition(topic.name, PartitionID(index))).inserted else {
                return .init(partitionIndex: index, errorCode: .invalidRequest)
              }
              return switch catalog.partition(.name(topic.name), PartitionID(index)).flatMap({ PartitionTransactions($0).producers() }) {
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
