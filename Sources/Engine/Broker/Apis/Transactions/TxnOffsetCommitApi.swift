import ConfigCore
import Environment
import Metadata
import Model
import Transactions
import Wire

/// TxnOffsetCommit (KIP-98, KIP-447, KIP-1319): how far a group has read counts when the transaction is committed that came of it.
final class TxnOffsetCommitApi: Sendable {
  private let node: NodeContext
  private let cache: MetadataCache
  private let groups: GroupCoordinators
  private let verifier: TransactionVerifier
  private let committedOffsets: CommittedOffsetApis

  init(
    node: NodeContext, cache: MetadataCache, groups: GroupCoordinators, verifier: TransactionVerifier,
    committedOffsets: CommittedOffsetApis
  ) {
    self.node = node
    self.cache = cache
    self.groups = groups
    self.verifier = verifier
    self.committedOffsets = committedOffsets
  }

  func handleTxnOffsetCommit(_ context: RequestContext, _ request: TxnOffsetCommitRequest) {
    guard !request.transactionalId.isEmpty, TransactionCoordinators.isUsable(request.transactionalId) else {
      return context.respond(request.refusal(.invalidRequest, message: nil, version: context.version))
    }
    let offsets = OffsetCommitRequest(
      groupId: request.groupId, generationIdOrMemberEpoch: request.generationId, memberId: request.memberId,
      groupInstanceId: request.groupInstanceId,
      topics: request.topics.map { topic in
        .init(
          name: topic.name, topicId: topic.topicId,
          partitions: topic.partitions.map {
            .init(
              partitionIndex: $0.partitionIndex, committedOffset: $0.committedOffset, committedLeaderEpoch: $0.committedLeaderEpoch,
              committedMetadata: $0.committedMetadata)
          })
      })
    let isVersion6: Bool = context.version >= 6
    self.committedOffsets.commit(offsets, context, byID: isVersion6, knowsMissingGroups: isVersion6) { admitted in
      self.admit(request, context.version, admitted)
    } answer: { response in
      context.respond(
        TxnOffsetCommitResponse(
          topics: response.topics.map { topic in
            .init(
              name: topic.name, topicId: topic.topicId,
              partitions: topic.partitions.map { partition in
                .init(partitionIndex: partition.partitionIndex, errorCode: Self.code(partition.errorCode, knownIn: context.version))
              })
          }))
    }
  }

  /// The group's partition takes part in the transaction, and is verified as any is.
  private func admit(_ request: TxnOffsetCommitRequest, _ version: Int16, _ admitted: @escaping CommittedOffsetApis.Admitted) {
    if request.groupId.isEmpty { return admitted(nil, .invalidGroupId) }
    let claim = ProducerClaim(
      transactionalID: request.transactionalId, producerID: ProducerID(request.producerId), epoch: ProducerEpoch(request.producerEpoch))
    @Sendable func accept(_ proof: TransactionProof) {
      admitted(TransactionalWriter(producerID: claim.producerID, epoch: claim.epoch, proof: proof), .none)
    }
    let adds = version >= 5
    guard let id = self.cache.offsetsPartition(of: request.groupId), let partition = self.groups[id]?.partition,
      let verification = PartitionTransactions(partition).verification(of: claim.producerID, claim.epoch, adds: adds)
    else { return accept(.unasked(adds: adds)) }
    if !adds, !self.node.dynamicConfig.settings.verifiesPartitions { return accept(.waived) }
    self.verifier.verify(claim, [partition.topicPartition], adds: adds, coordinatorEpoch: verification.coordinatorEpoch) { error, missing in
      let code = error == .none && !missing.isEmpty ? ErrorCode.transactionAbortable : error
      if code == .none { return accept(.verified(verification)) }
      admitted(nil, Self.code(ofCommitFor: code, version))
    }
  }

  /// Older producers do not expect some errors. They get one that means the same to them.
  private static func code(_ code: ErrorCode, knownIn version: Int16) -> ErrorCode {
    switch code {
    case .staleMemberEpoch where version < 6: .illegalGeneration
    case .coordinatorLoadInProgress where version < 2: .coordinatorNotAvailable
    default: code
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
