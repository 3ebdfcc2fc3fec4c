import AccessControl
import ConfigCore
import Environment
import Metadata
import Model
import Peers
import Storage
import Wire

/// DeleteRecords (KIP-107): moves the start of logs forward, and answers when every replica that lives or could be elected has stored that.
final class DeleteRecordsApi: Sendable {
  private let node: NodeContext
  private let cache: MetadataCache

  init(node: NodeContext, cache: MetadataCache) {
    self.node = node
    self.cache = cache
  }

  /// A partition that is waited for, and where the answer speaks of it.
  private struct Place: Sendable {
    var partition: Partition
    var offset: Offset
    var topicIndex: Int
    var partitionIndex: Int
  }

  func handleDeleteRecords(_ context: RequestContext, _ request: DeleteRecordsRequest) {
    let catalog = self.cache.catalog
    var response = DeleteRecordsResponse()
    var deleted: [Place] = []
    var offsets = TopicEntries<Int64>()
    for topic in request.topics {
      for asked in topic.partitions { offsets.set(asked.offset, topic: topic.name, partition: asked.partitionIndex) }
    }
    for topic in offsets.topics {
      let isAllowed = context.allows(.delete, .topic, topic.name)
      let partitions = topic.partitions.enumerated().map { index, asked -> DeleteRecordsResponse.DeleteRecordsPartitionResult in
        guard isAllowed else { return .init(partitionIndex: asked.index, lowWatermark: -1, errorCode: .topicAuthorizationFailed) }
        let found = catalog.partition(.name(topic.name), PartitionID(asked.index))
        let outcome = found.flatMap { partition -> Result<Offset, ErrorCode.Refusal> in
          if TopicName.isInternal(topic.name) { return .failure(ErrorCode.Refusal(code: .invalidTopicException)) }
          // Segments of these are compacted, not cut, so their start does not move (Kafka's rule as well).
          guard let config = catalog.topic(.name(topic.name))?.config, config.cleanupPolicy != .compact, config.mirroring?.mirror == nil
          else {
            return .failure(ErrorCode.Refusal(code: .policyViolation))
          }
          return LogRetention(partition).deleteRecords(before: asked.value, clientID: context.clientID)
        }
        switch outcome {
        case .success(let start):
          if case .success(let partition) = found {
            deleted.append(.init(partition: partition, offset: start, topicIndex: response.topics.count, partitionIndex: index))
          }
          return .init(partitionIndex: asked.index, lowWatermark: start.rawValue)
        case .failure(let refusal): return .init(partitionIndex: asked.index, lowWatermark: -1, errorCode: refusal.code)
        }
      }
      response.topics.append(.init(name: topic.name, partitions: partitions))
    }
    if deleted.isEmpty { return context.respond(response) }
    // The new log start offsets must survive a crash.
    self.node.environment.submit(to: .follower(worker: 0)) { [response, deleted] in
      var (response, waits) = (response, deleted)
      for place in deleted where !self.node.environment.makes(.leavesDeletionUnstored) {
        do throws(StorageError) { try place.partition.surroundings.directory.store.writeCheckpoints() } catch {
          // On a full disk, the deleted segments have to go first. The client's retry then succeeds.
          place.partition.surroundings.tiering.applyRetention(to: place.partition) {}
          response.topics[place.topicIndex].partitions[place.partitionIndex].lowWatermark = -1
          response.topics[place.topicIndex].partitions[place.partitionIndex].errorCode = .kafkaStorageError
          waits.removeAll { $0.partition === place.partition }
        }
      }
      if waits.isEmpty { return context.respond(response) }
      self.respondWhenDeleted(context, response, waits, timeout: .milliseconds(Int64(max(0, request.timeoutMs))))
    }
  }

  /// Waits for the low watermark of each partition.
  private func respondWhenDeleted(_ context: RequestContext, _ response: DeleteRecordsResponse, _ places: [Place], timeout: Duration) {
    let operation = DelayedOperation<Bool>(timeoutResult: true)
    let collector = ResponseCollector<(ErrorCode, Offset)>(count: places.count) { _ in operation.complete(false) }
    let waiters = places.enumerated().map { index, place in
      Waiter.commit(CommitWait { collector.note(($0, place.partition.lowWatermark), at: index) })
    }
    operation.onCompletion { isTimedOut in
      var response = response
      for (place, (code, lowWatermark)) in zip(places, collector.responses(missing: (.requestTimedOut, .unknown))) {
        response.topics[place.topicIndex].partitions[place.partitionIndex].errorCode = code
        response.topics[place.topicIndex].partitions[place.partitionIndex].lowWatermark = code == .none ? lowWatermark.rawValue : -1
      }
      if isTimedOut { for (place, waiter) in zip(places, waiters) { place.partition.cancelLowWatermark(waiter) } }
      context.respond(response)
    }
    for (place, waiter) in zip(places, waiters) { place.partition.awaitLowWatermark(waiter, place.offset) }
    if timeout <= .zero { operation.expire() } else { operation.expire(after: timeout, on: self.node) }
  }
}
