import AccessControl
import Environment
import Metadata
import Model
import Peers
import Transactions
import Wire

/// AddPartitionsToTxn, AddOffsetsToTxn, EndTxn: what the coordinator of a transaction is asked by its producer, and by the leaders of the
/// partitions that this writes to (KIP-98, KIP-890).
final class TransactionApis: Sendable {
  private let cache: MetadataCache
  private let producerIDs: ProducerIDBlock
  private let topicCreator: TopicCreator
  private let transactions: TransactionCoordinators

  init(
    cache: MetadataCache, producerIDs: ProducerIDBlock, topicCreator: TopicCreator,
    transactions: TransactionCoordinators
  ) {
    self.cache = cache
    self.producerIDs = producerIDs
    self.topicCreator = topicCreator
    self.transactions = transactions
  }

  func handleAddPartitionsToTxn(_ context: RequestContext, _ request: AddPartitionsToTxnRequest) {
    if context.version >= 4 { return self.answerLeader(context, request) }
    let claim = ProducerClaim(
      transactionalID: request.v3AndBelowTransactionalId, producerID: ProducerID(request.v3AndBelowProducerId),
      epoch: ProducerEpoch(request.v3AndBelowProducerEpoch))
    let partitions = Self.partitions(of: request.v3AndBelowTopics)
    func respond(_ code: (TopicPartition) -> ErrorCode) {
      context.respond(
        AddPartitionsToTxnResponse(resultsByTopicV3AndBelow: Self.results(of: request.v3AndBelowTopics, code)))
    }
    guard context.allows(.write, .transactionalID, claim.transactionalID) else {
      return respond { _ in .transactionalIdAuthorizationFailed }
    }
    // All or none.
    let names = request.v3AndBelowTopics.map { $0.name }
    let denied = Set(names.filter { TopicName.isInternal($0) || !context.allows(.write, .topic, $0) })
    let unknown = Set(partitions.filter { !self.mayTakePart($0) })
    if !denied.isEmpty || !unknown.isEmpty {
      return respond {
        denied.contains($0.topic) ? .topicAuthorizationFailed : unknown.contains($0) ? .unknownTopicOrPartition : .operationNotAttempted
      }
    }
    guard TransactionCoordinators.isUsable(claim.transactionalID) else { return respond { _ in .invalidRequest } }
    self.transactions.askTransactions(claim.transactionalID, .addPartitions(claim, partitions, version: 0)) { answer in
      let (error, _) = answer.partitionsResult
      let code = error.forProducer(knowsFencing: context.version >= 2)
      context.respond(
        AddPartitionsToTxnResponse(resultsByTopicV3AndBelow: Self.results(of: request.v3AndBelowTopics) { _ in code }))
    }
  }

  /// Whether this broker knows the partition, and so can have it told of a transaction's end.
  private func mayTakePart(_ partition: TopicPartition) -> Bool {
    let isOpen = partition.topic == InternalTopic.offsets.rawValue || !TopicName.isInternal(partition.topic)
    return isOpen && self.cache.catalog.image.topic(partition.topic)?[partition.partition] != nil
  }

  /// Other brokers ask for the producers that write to them. Their questions come over one connection, so that none may wait here: who has
  /// to asks again.
  private func answerLeader(_ context: RequestContext, _ request: AddPartitionsToTxnRequest) {
    if context.access?.allowsCluster(.clusterAction) == false { return context.reject(request, .denied(.clusterAction, .cluster)) }
    let collector = ResponseCollector<AddPartitionsToTxnResponse.AddPartitionsToTxnResult>(count: request.transactions.count) { results in
      context.respond(AddPartitionsToTxnResponse(resultsByTransaction: results))
    }
    for (place, transaction) in request.transactions.enumerated() {
      let claim = ProducerClaim(
        transactionalID: transaction.transactionalId, producerID: ProducerID(transaction.producerId),
        epoch: ProducerEpoch(transaction.producerEpoch))
      let partitions = Self.partitions(of: transaction.topics)
      func refuse(_ code: ErrorCode) {
        collector.note(
          .init(transactionalId: transaction.transactionalId, topicResults: Self.results(of: transaction.topics) { _ in code }), at: place)
      }
      guard partitions.allSatisfy(self.mayTakePart) else {
        refuse(.unknownTopicOrPartition)
        continue
      }
      guard TransactionCoordinators.isUsable(claim.transactionalID) else {
        refuse(.invalidRequest)
        continue
      }
      if self.transactions.isBeingCompleted(claim.transactionalID) {
        refuse(.concurrentTransactions)
        continue
      }
      let asked: TransactionRequest = transaction.verifyOnly ? .verify(claim, partitions) : .addPartitions(claim, partitions, version: 2)
      self.transactions.askTransactions(claim.transactionalID, asked) { answer in
        let (error, missing) = answer.partitionsResult
        let results = Self.results(of: transaction.topics) { error == .none && missing.contains($0) ? .transactionAbortable : error }
        collector.note(.init(transactionalId: transaction.transactionalId, topicResults: results), at: place)
      }
    }
  }

  private static func partitions(of topics: [AddPartitionsToTxnRequest.AddPartitionsToTxnTopic]) -> [TopicPartition] {
    topics.flatMap { topic in topic.partitions.map { TopicPartition(topic.name, PartitionID($0)) } }
  }

  private static func results(
    of topics: [AddPartitionsToTxnRequest.AddPartitionsToTxnTopic], _ code: (TopicPartition) -> ErrorCode
  ) -> [AddPartitionsToTxnResponse.AddPartitionsToTxnTopicResult] {
    topics.map { topic in
      .init(
        name: topic.name,
        resultsByPartition: topic.partitions.map {
          .init(partitionIndex: $0, partitionErrorCode: code(TopicPartition(topic.name, PartitionID($0))))
        })
    }
  }

  /// The offsets of a group take part like any partition: the one that has the group's.
  func handleAddOffsetsToTxn(_ context: RequestContext, _ request: AddOffsetsToTxnRequest) {
    guard TransactionCoordinators.isUsable(request.transactionalId) else {
      return context.respond(AddOffsetsToTxnResponse(errorCode: .invalidRequest))
    }
    let claim = ProducerClaim(
      transactionalID: request.transactionalId, producerID: ProducerID(request.producerId), epoch: ProducerEpoch(request.producerEpoch))
    // Clients look for the group's coordinator after this: they may be the first who need it.
    self.topicCreator.with(.offsets) { error in
      guard error == nil, let partition = self.cache.offsetsPartition(of: request.groupId) else {
        return context.respond(AddOffsetsToTxnResponse(errorCode: .coordinatorNotAvailable))
      }
      let added = [TopicPartition(InternalTopic.offsets.rawValue, partition)]
      self.transactions.askTransactions(claim.transactionalID, .addPartitions(claim, added, version: 0)) { answer in
        let (error, _) = answer.partitionsResult
        context.respond(AddOffsetsToTxnResponse(errorCode: error.forProducer(knowsFencing: context.version >= 2)))
      }
    }
  }

  func handleEndTxn(_ context: RequestContext, _ request: EndTxnRequest) {
    guard TransactionCoordinators.isUsable(request.transactionalId) else {
      return context.respond(EndTxnResponse(errorCode: .invalidRequest))
    }
    let end = EndTransaction(
      claim: ProducerClaim(
        transactionalID: request.transactionalId, producerID: ProducerID(request.producerId), epoch: ProducerEpoch(request.producerEpoch)),
      isCommit: request.committed, bumpsEpoch: context.version >= 5)
    guard end.bumpsEpoch, EndTransaction.needsFreshID(end.claim.epoch) else { return self.end(end, context) }
    self.producerIDs.take { [end] result in
      var end = end
      end.freshID = try? result.get()
      self.end(end, context)
    }
  }

  private func end(_ request: EndTransaction, _ context: RequestContext) {
    self.transactions.askTransactions(request.claim.transactionalID, .end(request)) { answer in
      let producer = answer.producerResult
      context.respond(
        EndTxnResponse(
          errorCode: producer.error.forProducer(knowsFencing: context.version >= 2), producerId: producer.producerID.rawValue,
          producerEpoch: producer.epoch.rawValue))
    }
  }
}
