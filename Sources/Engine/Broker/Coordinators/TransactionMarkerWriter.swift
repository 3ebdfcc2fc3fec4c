import Environment
import Metadata
import Model
import Peers
import Transactions
import Wire

/// WriteTxnMarkers: a transaction's coordinator, or who ends a transaction that none knows of, has partitions told how it ended.
final class TransactionMarkerWriter: Sendable {
  private let node: NodeContext
  private let cache: MetadataCache
  private let groups: GroupCoordinators

  init(node: NodeContext, cache: MetadataCache, groups: GroupCoordinators) {
    self.node = node
    self.cache = cache
    self.groups = groups
  }

  func handleWriteTxnMarkers(_ context: RequestContext, _ request: WriteTxnMarkersRequest) {
    var ends: [(TransactionMarker, TopicPartition)] = []
    for marker in request.markers {
      let end = TransactionMarker(
        producerID: ProducerID(marker.producerId), producerEpoch: ProducerEpoch(marker.producerEpoch), isCommit: marker.transactionResult,
        coordinatorEpoch: marker.coordinatorEpoch, transactionVersion: marker.transactionVersion,
        attempt: marker.attempts.first.map {
          .init(sender: $0.sender, sequence: $0.sequence, topicID: $0.topicId, leaderEpoch: LeaderEpoch($0.leaderEpoch))
        })
      for topic in marker.topics { ends += topic.partitionIndexes.map { (end, TopicPartition(topic.name, PartitionID($0))) } }
    }
    self.end(ends, isFromCoordinator: context.isFromTransactionCoordinator) { codes in
      var codes = codes.map { $0.forMarkerResponse }[...]
      context.respond(
        WriteTxnMarkersResponse(
          markers: request.markers.filter { !$0.topics.isEmpty }.map { marker in
            .init(
              producerId: marker.producerId,
              topics: marker.topics.map { topic in
                .init(
                  name: topic.name,
                  partitions: topic.partitionIndexes.map { .init(partitionIndex: $0, errorCode: codes.popFirst() ?? .unknownServerError) })
              })
          }))
    }
  }

  /// Writes markers to partitions that this broker leads. `done` gets a code for each once they are synced, in their order.
  func end(
    _ ends: [(TransactionMarker, TopicPartition)], isFromCoordinator: Bool = true, _ done: @escaping @Sendable ([ErrorCode]) -> Void
  ) {
    let collector = ResponseCollector<ErrorCode>(count: ends.count, done)
    let catalog = self.cache.catalog
    for (place, (marker, name)) in ends.enumerated() {
      guard marker.producerID.rawValue >= 0, marker.producerEpoch.rawValue >= 0 else {
        collector.note(.invalidRequest, at: place)
        continue
      }
      if name.topic == InternalTopic.offsets.rawValue {
        // What groups have committed in the transaction counts from now on, or never.
        guard let coordinator = self.groups[name.partition] else {
          collector.note(.notLeaderOrFollower, at: place)
          continue
        }
        coordinator.end(marker) { collector.note($0 == .notCoordinator ? .notLeaderOrFollower : $0, at: place) }
        continue
      }
      if TopicName.isInternal(name.topic) {
        // No producer writes here, so there is nothing to end. Kafka's coordinator lets a producer add such a partition, and would never
        // complete the transaction after an error.
        collector.note(catalog.image.isAdopted ? .none : .invalidTopicException, at: place)
        continue
      }
      switch catalog.partition(.name(name.topic), name.partition) {
      case .failure(let refusal): collector.note(refusal.code, at: place)
      case .success(let partition):
        let (result, effects) = LeaderLogWriter(partition).end(marker)
        partition.carryOut(effects)
        switch result {
        // A mirrored topic has only its source's markers. A transaction can still name it, and must be able to end.
        case .failure(let refusal) where refusal.code == .policyViolation && isFromCoordinator: collector.note(.none, at: place)
        case .failure(let refusal): collector.note(refusal.code, at: place)
        case .success where self.node.environment.makes(.countsMarkersEarly): collector.note(.none, at: place)
        case .success(let end): partition.awaitSync(end) { collector.note($0, at: place) }
        }
      }
    }
  }
}
