import Base
import Environment
import Metadata
import Model
import Synchronization
import Transactions
import Wire

// InitProducerId (KIP-98, KIP-360): ids for idempotent producers, from blocks that the controller gives out. Those with transactions have
// theirs from the coordinator of their transactional id.
extension Broker {
  func handleInitProducerId(_ exchange: Exchange<Env.Disk.File>, _ request: InitProducerIdRequest) {
    if (request.producerId == -1) != (request.producerEpoch == -1) || !Self.isUsable(request.transactionalId) {
      return exchange.respond(InitProducerIdResponse(errorCode: .invalidRequest, producerEpoch: -1))
    }
    self.producerIDs.take(from: self) { result in
      switch result {
      case .success(let id):
        if let transactionalID = request.transactionalId { return self.begin(transactionalID, request, id, exchange) }
        exchange.respond(InitProducerIdResponse(producerId: id.rawValue, producerEpoch: 0))
      case .failure:
        // What the controller has against this broker is nothing to the client. It tries again on this code, as it does while Kafka's
        // brokers wait for a block.
        exchange.respond(InitProducerIdResponse(errorCode: .coordinatorLoadInProgress, producerEpoch: -1))
      }
    }
  }

  /// Ids are stored with two bytes for their length.
  static func isUsable(_ transactionalID: String?) -> Bool {
    transactionalID.map { !$0.isEmpty && $0.utf8.count <= Int(Int16.max) } ?? true
  }

  private func begin(
    _ transactionalID: String, _ request: InitProducerIdRequest, _ freshID: ProducerID, _ exchange: Exchange<Env.Disk.File>
  ) {
    let expected = request.producerId < 0 ? nil : (ProducerID(request.producerId), ProducerEpoch(request.producerEpoch))
    let begin = BeginProducer(
      transactionalID: transactionalID, timeout: .milliseconds(Int64(request.transactionTimeoutMs)), expected: expected, freshID: freshID)
    self.askTransactions(transactionalID, .begin(begin)) { answer in
      guard case .producer(let producer) = answer else { return }
      exchange.respond(
        InitProducerIdResponse(
          errorCode: producer.error.forProducer(knowsFencing: exchange.version >= 4), producerId: producer.producerID.rawValue,
          producerEpoch: producer.epoch.rawValue))
    }
  }
}

extension ErrorCode {
  /// Older clients know no PRODUCER_FENCED (KIP-588).
  func forProducer(knowsFencing: Bool) -> ErrorCode { self == .producerFenced && !knowsFencing ? .invalidProducerEpoch : self }
}

/// The producer ids this broker may give out, a block at a time.
final class ProducerIDBlock<Env: Environment>: Sendable {
  typealias Answer = @Sendable (Result<ProducerID, ApiError>) -> Void

  private struct State: Sendable {
    var next: Int64 = 0
    var end: Int64 = 0
    /// Who came while a block was on its way. Bounded: every connection waits for its answer before it asks again.
    var waiting: [Answer] = []
  }
  private let state = Mutex(State())

  func take(from broker: Broker<Env>, answer: @escaping Answer) {
    let (id, mustAsk): (ProducerID?, Bool) = self.state.withLock { state in
      if state.next < state.end {
        defer { state.next += 1 }
        return (ProducerID(state.next), false)
      }
      state.waiting.append(answer)
      return (nil, state.waiting.count == 1)
    }
    if let id { return answer(.success(id)) }
    guard mustAsk else { return }
    let request = AllocateProducerIdsRequest(brokerId: broker.config.nodeID.rawValue, brokerEpoch: broker.brokerEpoch.rawValue)
    broker.askController(request, timeout: .seconds(5), isUndecided: { $0.errorCode == .notController }) { result in
      self.receive(result.flatMap(Self.block), broker)
    }
  }

  private static func block(_ response: AllocateProducerIdsResponse) -> Result<Range<Int64>, ApiError> {
    if response.errorCode != .none { return .failure(ApiError(response.errorCode)) }
    let (end, isBeyond) = response.producerIdStart.addingReportingOverflow(Int64(response.producerIdLen))
    guard response.producerIdStart >= 0, response.producerIdLen > 0, !isBeyond else {
      return .failure(ApiError(.unknownServerError, "The controller allocated no producer IDs."))
    }
    return .success(response.producerIdStart..<end)
  }

  private func receive(_ result: Result<Range<Int64>, ApiError>, _ broker: Broker<Env>) {
    var answered: [(Answer, Result<ProducerID, ApiError>)] = []
    var left: [Answer] = []
    self.state.withLock { state in
      if case .success(let block) = result {
        (state.next, state.end) = (block.lowerBound, block.upperBound)
      }
      for answer in state.waiting {
        switch result {
        case .failure(let error): answered.append((answer, .failure(error)))
        case .success where state.next < state.end:
          answered.append((answer, .success(ProducerID(state.next))))
          state.next += 1
        case .success: left.append(answer)
        }
      }
      state.waiting = []
    }
    for (answer, outcome) in answered { answer(outcome) }
    // More waited than the block holds.
    for answer in left { self.take(from: broker, answer: answer) }
  }
}
