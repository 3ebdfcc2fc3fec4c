import AccessControl
import ConfigCore
import Environment
import Metadata
import Model
import NIOCore
import Records
import Synchronization
import Transactions
import Wire

/// Produce in transactions: the first batch in a partition is let in only if the transaction's coordinator knows that the partition takes
/// part. Otherwise nobody would ever write its end, and readers of committed records would wait for it forever (KIP-890).
final class TransactionalAppender: Sendable {
  private let node: NodeContext
  private let cache: MetadataCache
  private let appender: ProduceAppender
  private let verifier: TransactionVerifier
  private let transactionalProduces: TransactionalProduces

  init(node: NodeContext, cache: MetadataCache, appender: ProduceAppender, verifier: TransactionVerifier) {
    self.node = node
    self.cache = cache
    self.appender = appender
    self.verifier = verifier
    self.transactionalProduces = TransactionalProduces(loops: node.environment.loops)
  }

  func handleTransactionalProduce(_ context: RequestContext, _ request: ProduceRequest) {
    let item = TransactionalProduces.Item(context: context, request: request)
    if self.transactionalProduces.enter(item) { self.serve(item) }
  }

  private func serve(_ first: TransactionalProduces.Item) {
    var next: TransactionalProduces.Item? = first
    while let item = next {
      let connectionID = item.context.client.connectionID
      let beginnings = self.beginnings(in: item.request, item.context)
      if let producer = beginnings.first {
        let claim = ProducerClaim(
          transactionalID: item.request.transactionalId ?? "", producerID: producer.id, epoch: producer.epoch)
        let meeting = Meeting()
        self.admit(claim, beginnings, item.context.version) { admission in
          self.appender.serveProduce(item.context, item.request, admission)
          if meeting.isSecond(), let next = self.transactionalProduces.next(connectionID) { self.serve(next) }
        }
        // Where the answer was there at once this loop goes on, not the answer: a thousand may wait, each on the stack of the one before.
        if !meeting.isSecond() { return }
      } else {
        self.appender.serveProduce(item.context, item.request, .init(adds: ProduceRequest.addsPartitions(item.context.version)))
      }
      next = self.transactionalProduces.next(connectionID)
    }
  }

  /// Of two that come here, the second goes on.
  private final class Meeting: Sendable {
    private let hasFirst = Atomic(false)
    func isSecond() -> Bool { self.hasFirst.exchange(true, ordering: .acquiringAndReleasing) }
  }

  /// A partition in which the transaction is not open yet.
  private struct TransactionBeginning: Sendable {
    var partition: TopicPartition
    var verification: TransactionVerification
    var id: ProducerID
    var epoch: ProducerEpoch
  }

  private func beginnings(in request: ProduceRequest, _ context: RequestContext) -> [TransactionBeginning] {
    if self.node.environment.makes(.trustsTransactions) { return [] }
    let catalog = self.cache.catalog
    let adds: Bool = ProduceRequest.addsPartitions(context.version)
    var beginnings: [TransactionBeginning] = []
    for topic in request.topicData {
      let reference: TopicReference = context.version >= 13 ? .id(topic.topicId) : .name(topic.name)
      // A denied topic must not join the transaction.
      guard context.allows(.write, reference, in: catalog, logsDenial: false) else { continue }
      for data in topic.partitionData {
        guard case .bytes(let records)? = data.records, let header = records.withUnsafeReadableBytes({ BatchHeader(reading: $0) }),
          header.magic == 2, header.attributes.isTransactional,
          case .success(let partition) = catalog.partition(reference, PartitionID(data.index)),
          // Refused in a moment.
          !TopicName.isInternal(partition.topicPartition.topic),
          let verification = PartitionTransactions(partition).verification(of: header.producerID, header.producerEpoch, adds: adds)
        else { continue }
        beginnings.append(
          .init(partition: partition.topicPartition, verification: verification, id: header.producerID, epoch: header.producerEpoch))
      }
    }
    return beginnings
  }

  private func admit(
    _ claim: ProducerClaim, _ beginnings: [TransactionBeginning], _ version: Int16,
    _ done: @escaping @Sendable (TransactionAdmission) -> Void
  ) {
    let adds = ProduceRequest.addsPartitions(version)
    var admission = TransactionAdmission(adds: adds)
    // A request is of one producer.
    if beginnings.contains(where: { $0.id != claim.producerID || $0.epoch != claim.epoch }) {
      for beginning in beginnings { admission[beginning.partition] = .failure(.init(code: .invalidProducerIdMapping)) }
      return done(admission)
    }
    if !adds, !self.node.dynamicConfig.settings.verifiesPartitions {
      for beginning in beginnings { admission[beginning.partition] = .success(.waived) }
      return done(admission)
    }
    let epoch: Int32 = beginnings.reduce(-1) { max($0, $1.verification.coordinatorEpoch) }
    self.verifier.verify(claim, beginnings.map { $0.partition }, adds: adds, coordinatorEpoch: epoch) { [admission] error, missing in
      var admission = admission
      for beginning in beginnings {
        let code = error == .none && missing.contains(beginning.partition) ? .transactionAbortable : error
        admission[beginning.partition] =
          code == .none
          ? .success(.verified(beginning.verification)) : .failure(.init(code: Self.code(ofProduceFor: code, version)))
      }
      done(admission)
    }
  }

  /// What a producer is told of its coordinator's answer. Where it need only wait, it is given what every version of it tries again on.
  private static func code(ofProduceFor code: ErrorCode, _ version: Int16) -> ErrorCode {
    switch code {
    case .concurrentTransactions: ProduceRequest.addsPartitions(version) ? code : .notEnoughReplicas
    // The last: its coordinator has not heard of the topic yet.
    case .networkException, .coordinatorLoadInProgress, .coordinatorNotAvailable, .notCoordinator, .unknownTopicOrPartition:
      .notEnoughReplicas
    case .producerFenced: .invalidProducerEpoch
    case .transactionAbortable: version >= 11 ? code : .invalidTxnState
    default: code
    }
  }
}

extension ProduceRequest {
  /// The last version of Produce whose clients add partitions to their transactions by a request of their own.
  static var lastVersionWithoutAdding: Int16 { 11 }

  static func addsPartitions(_ version: Int16) -> Bool { version > ProduceRequest.lastVersionWithoutAdding }
}
