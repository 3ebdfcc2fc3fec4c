import Environment
import Groups
import Metadata
import Model
import Transactions
import Wire

// TxnOffsetCommit (KIP-98, KIP-447): how far a group has read counts when the transaction is committed that came of it.
extension Broker {
  func handleTxnOffsetCommit(_ exchange: Exchange<Env.Disk.File>, _ request: TxnOffsetCommitRequest) {
    guard !request.transactionalId.isEmpty, Self.isUsable(request.transactionalId) else {
      return exchange.respond(request.refusal(.invalidRequest, message: nil, version: exchange.version))
    }
    let claim = ProducerClaim(
      transactionalID: request.transactionalId, producerID: ProducerID(request.producerId), epoch: ProducerEpoch(request.producerEpoch))
    @Sendable func commit(_ proof: TransactionProof) {
      let writer = TransactionalWriter(producerID: claim.producerID, epoch: claim.epoch, proof: proof)
      let offsets = OffsetCommitRequest(
        groupId: request.groupId, generationIdOrMemberEpoch: request.generationId, memberId: request.memberId,
        groupInstanceId: request.groupInstanceId,
        topics: request.topics.map { topic in
          .init(
            name: topic.name,
            partitions: topic.partitions.map {
              .init(
                partitionIndex: $0.partitionIndex, committedOffset: $0.committedOffset, committedLeaderEpoch: $0.committedLeaderEpoch,
                committedMetadata: $0.committedMetadata)
            })
        })
      self.commit(offsets, byID: false, knowsMissingGroups: false, as: writer) { response in
        exchange.respond(TxnOffsetCommitResponse(topics: response.topics.map { topic in
          .init(
            name: topic.name,
            partitions: topic.partitions.map { partition in
              // Producers do not know the code, but what it means to them.
              let code: ErrorCode = partition.errorCode == .staleMemberEpoch ? .illegalGeneration : partition.errorCode
              return .init(partitionIndex: partition.partitionIndex, errorCode: code)
            })
        }))
      }
    }
    // The group's partition takes part in the transaction, and is verified as any is.
    guard let id = self.offsetsPartition(of: request.groupId), let partition = self.groups[id]?.partition,
      let verification = partition.verification(of: claim.producerID, claim.epoch)
    else { return commit(.unasked) }
    let adds = exchange.version >= 5
    if !adds, !self.config.transactions.verifiesPartitions { return commit(.waived) }
    self.verify(claim, [partition.topicPartition], adds: adds) { error, missing in
      let code = error == .none && !missing.isEmpty ? ErrorCode.transactionAbortable : error
      if code == .none { return commit(.verified(verification)) }
      exchange.respond(request.refusal(Self.code(ofCommitFor: code, exchange.version), message: nil, version: exchange.version))
    }
  }

  private static func code(ofCommitFor code: ErrorCode, _ version: Int16) -> ErrorCode {
    switch code {
    case .concurrentTransactions: version >= 5 ? code : .coordinatorLoadInProgress
    case .networkException, .coordinatorNotAvailable, .notCoordinator: .coordinatorLoadInProgress
    case .producerFenced: .invalidProducerEpoch
    case .transactionAbortable: version >= 4 ? code : .invalidTxnState
    default: code
    }
  }
}
