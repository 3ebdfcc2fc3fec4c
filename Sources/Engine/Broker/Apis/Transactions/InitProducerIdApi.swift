import AccessControl
import Environment
import Model
import Transactions
import Wire

/// InitProducerId (KIP-98, KIP-360): ids for idempotent producers, from blocks that the controller gives out. Those with transactions have
/// theirs from the coordinator of their transactional id.
final class InitProducerIdApi: Sendable {
  private let producerIDs: ProducerIDBlock
  private let transactions: TransactionCoordinators

  init(producerIDs: ProducerIDBlock, transactions: TransactionCoordinators) {
    self.producerIDs = producerIDs
    self.transactions = transactions
  }

  func handleInitProducerId(_ context: RequestContext, _ request: InitProducerIdRequest) {
    if let access = context.access, let code = Self.denial(of: request, access) {
      return context.respond(InitProducerIdResponse(errorCode: code, producerEpoch: -1))
    }
    if (request.producerId == -1) != (request.producerEpoch == -1) || !TransactionCoordinators.isUsable(request.transactionalId) {
      return context.respond(InitProducerIdResponse(errorCode: .invalidRequest, producerEpoch: -1))
    }
    self.producerIDs.take { result in
      switch result {
      case .success(let id):
        if let transactionalID = request.transactionalId { return self.begin(transactionalID, request, id, context) }
        context.respond(InitProducerIdResponse(producerId: id.rawValue, producerEpoch: 0))
      case .failure:
        // What the controller has against this broker is nothing to the client. It tries again on this code, as it does while Kafka's
        // brokers wait for a block.
        context.respond(InitProducerIdResponse(errorCode: .coordinatorLoadInProgress, producerEpoch: -1))
      }
    }
  }

  private static func denial(of request: InitProducerIdRequest, _ access: RequestAccess) -> ErrorCode? {
    if let id = request.transactionalId { return access.allows(.write, .transactionalID, id) ? nil : .transactionalIdAuthorizationFailed }
    return access.allowsSomeTopic(.write) || access.allowsCluster(.idempotentWrite) ? nil : .clusterAuthorizationFailed
  }

  private func begin(
    _ transactionalID: String, _ request: InitProducerIdRequest, _ freshID: ProducerID, _ context: RequestContext
  ) {
    let expected = request.producerId < 0 ? nil : (ProducerID(request.producerId), ProducerEpoch(request.producerEpoch))
    let begin = BeginProducer(
      transactionalID: transactionalID, timeout: .milliseconds(Int64(request.transactionTimeoutMs)), expected: expected, freshID: freshID)
    self.transactions.askTransactions(transactionalID, .begin(begin)) { answer in
      let producer = answer.producerResult
      context.respond(
        InitProducerIdResponse(
          errorCode: producer.error.forProducer(knowsFencing: context.version >= 4), producerId: producer.producerID.rawValue,
          producerEpoch: producer.epoch.rawValue))
    }
  }
}

extension ErrorCode {
  /// Older clients know no PRODUCER_FENCED (KIP-588).
  func forProducer(knowsFencing: Bool) -> ErrorCode { self == .producerFenced && !knowsFencing ? .invalidProducerEpoch : self }
}
