import ConfigCore
import Environment
import Metadata
import Mirroring
import Model
import Synchronization
import Wire

/// The producer ids this broker may give out, a block at a time.
final class ProducerIDBlock: Sendable {
  typealias Answer = @Sendable (Result<ProducerID, ApiError>) -> Void

  private struct State: Sendable {
    var next: Int64 = 0
    var end: Int64 = 0
    /// Who came while a block was on its way. Bounded: every connection waits for its answer before it asks again.
    var waiting: [Answer] = []
  }
  private let node: NodeContext
  private let controllerClient: ControllerClient
  private let state = Mutex(State())

  init(node: NodeContext, controllerClient: ControllerClient) { (self.node, self.controllerClient) = (node, controllerClient) }

  func take(answer: @escaping Answer) {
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
    let request = AllocateProducerIdsRequest(brokerId: self.node.config.nodeID.rawValue, brokerEpoch: self.node.brokerEpoch.rawValue)
    self.controllerClient.askController(
      request, timeout: .seconds(5), isUndecided: { $0.errorCode == .notController },
      answer: { result in
        self.receive(result.flatMap(Self.block).map(self.shifted))
      })
  }

  private func shifted(_ block: Range<Int64>) -> Range<Int64> {
    let mutant: MirrorMutant? = self.node.environment.mutantName.flatMap { MirrorMutant(rawValue: $0) }
    return mutant.is(.reusesProducerIDs) ? block : ProducerIDShift(incarnationID: self.node.incarnationID).apply(to: block)
  }

  private static func block(_ response: AllocateProducerIdsResponse) -> Result<Range<Int64>, ApiError> {
    if response.errorCode != .none { return .failure(ApiError(response.errorCode)) }
    let (end, isBeyond) = response.producerIdStart.addingReportingOverflow(Int64(response.producerIdLen))
    guard response.producerIdStart >= 0, response.producerIdLen > 0, !isBeyond else {
      return .failure(ApiError(.unknownServerError, "The controller allocated no producer IDs."))
    }
    return .success(response.producerIdStart..<end)
  }

  private func receive(_ result: Result<Range<Int64>, ApiError>) {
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
    for answer in left { self.take(answer: answer) }
  }
}
