import Base
import ConfigCore
import Environment
import Metadata
import Model
import Peers
import Transactions
import Wire

/// Checks with a transaction's coordinator that partitions belong to the transaction, or adds them (KIP-890).
final class TransactionVerifier: Sendable {
  private let node: NodeContext
  private let cache: MetadataCache
  private let transactions: TransactionCoordinators
  private let verificationPeers: BrokerClient

  init(node: NodeContext, cache: MetadataCache, transactions: TransactionCoordinators, verificationPeers: BrokerClient) {
    self.node = node
    self.cache = cache
    self.transactions = transactions
    self.verificationPeers = verificationPeers
  }

  /// How long a leader waits for the coordinator's answer.
  private static var verificationTimeout: Duration { .seconds(5) }

  /// How long it waits for the transaction before to be completed.
  private static var completionPatience: Duration { .milliseconds(500) }

  /// Asks the transaction's coordinator, wherever it is, whether the partitions take part.
  ///
  /// - Parameters:
  ///   - adds: they do from now on.
  ///   - coordinatorEpoch: the highest in the producer's markers there. An earlier coordinator is not asked.
  ///   - answer: gets an error, or those that do not.
  func verify(
    _ claim: ProducerClaim, _ partitions: [TopicPartition], adds: Bool, coordinatorEpoch: Int32,
    _ answer: @escaping @Sendable (ErrorCode, [TopicPartition]) -> Void
  ) {
    guard TransactionCoordinators.isUsable(claim.transactionalID) else { return answer(.invalidRequest, []) }
    if let id = self.cache.partition(of: claim.transactionalID, .transactions),
      let (_, epoch) = self.cache.catalog.leader(.name(InternalTopic.transactions.rawValue), id), epoch.rawValue < coordinatorEpoch
    {
      return answer(.notCoordinator, [])
    }
    self.verify(claim, partitions, adds: adds, until: self.node.environment.now() + Self.completionPatience, answer)
  }

  /// Asks again while the transaction before is being completed, which takes as long as one write, until `deadline`.
  private func verify(
    _ claim: ProducerClaim, _ partitions: [TopicPartition], adds: Bool, until deadline: Instant, pause: Duration = .milliseconds(1),
    _ answer: @escaping @Sendable (ErrorCode, [TopicPartition]) -> Void
  ) {
    self.ask(claim, partitions, adds: adds) { error, missing in
      guard error == .concurrentTransactions else { return answer(error, missing) }
      self.verificationPeers.retry(
        after: pause, until: deadline, timedOut: { answer(error, missing) },
        attempt: { self.verify(claim, partitions, adds: adds, until: deadline, pause: $0, answer) })
    }
  }

  private func ask(
    _ claim: ProducerClaim, _ partitions: [TopicPartition], adds: Bool, _ answer: @escaping @Sendable (ErrorCode, [TopicPartition]) -> Void
  ) {
    let coordinator = self.cache.coordinator(of: claim.transactionalID, .transactions) ?? .none
    if coordinator == self.node.config.nodeID {
      let request: TransactionRequest = adds ? .addPartitions(claim, partitions, version: 2) : .verify(claim, partitions)
      return self.transactions.askTransactions(claim.transactionalID, request) {
        let (error, missing) = $0.partitionsResult
        answer(error, missing)
      }
    }
    guard coordinator != .none, let peer = self.verificationPeers.peer(to: coordinator, self.cache.catalog.image) else {
      return answer(.coordinatorNotAvailable, [])
    }
    let request = AddPartitionsToTxnRequest(transactions: [
      .init(
        transactionalId: claim.transactionalID, producerId: claim.producerID.rawValue, producerEpoch: claim.epoch.rawValue,
        verifyOnly: !adds, topics: partitions.byTopic.map { .init(name: $0, partitions: $1) })
    ])
    peer.call(request, timeout: Self.verificationTimeout) { result in
      guard case .success(let response) = result else { return answer(.networkException, []) }
      // The missing permission is this broker's, not the producer's.
      if response.errorCode == .clusterAuthorizationFailed { return answer(.invalidTxnState, []) }
      if response.errorCode != .none { return answer(response.errorCode, []) }
      let (error, missing) = response.verification(of: partitions)
      answer(error, missing)
    }
  }
}
