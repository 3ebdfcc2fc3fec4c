import Environment
import LogCore
import Metadata
import Model
import Replication
import Storage
import Synchronization
import Wire

/// GetReplicaLogInfo (KIP-966): where the logs of this broker's replicas end, whoever leads them, for a controller that must elect one of
/// those that are not in sync.
final class ReplicaLogInfoApi: Sendable {
  private let node: NodeContext
  private let cache: MetadataCache

  init(node: NodeContext, cache: MetadataCache) {
    self.node = node
    self.cache = cache
  }

  /// As Kafka answers for.
  private static var logInfoCountMax: Int { 1_000 }

  func handleGetReplicaLogInfo(_ context: RequestContext, _ request: GetReplicaLogInfoRequest) {
    let catalog = self.cache.catalog
    var response = GetReplicaLogInfoResponse(brokerEpoch: self.node.brokerEpoch.rawValue)
    var count = 0
    for topic in request.topicPartitions ?? [] {
      var answered = GetReplicaLogInfoResponse.TopicPartitionLogInfo(topicId: topic.topicId)
      for id in topic.partitions {
        if count == Self.logInfoCountMax {
          response.truncated = true
          break
        }
        count += 1
        answered.partitionLogInfo.append(Self.logInfo(topic.topicId, id, catalog, syncs: request.syncs))
      }
      if !answered.partitionLogInfo.isEmpty { response.topicPartitionLogInfoList.append(answered) }
    }
    context.respond(response)
  }

  private static func logInfo(
    _ topic: KafkaUUID, _ id: Int32, _ catalog: Catalog, syncs: Bool
  ) -> GetReplicaLogInfoResponse.PartitionLogInfo {
    switch catalog.partition(.id(topic), PartitionID(id)) {
    case .failure(let refusal):
      // One that may be back in a moment is worth another question.
      let canPass = catalog.topic(.id(topic))?.retriablePartitions.contains(PartitionID(id)) == true
      return .init(partition: id, errorCode: canPass ? .notLeaderOrFollower : refusal.code)
    case .success(let partition):
      guard let info = Self.positions(of: partition) else { return .init(partition: id, errorCode: .kafkaStorageError) }
      // A start that is not stored yet would not outlast a crash after the election.
      let (start, checkpointed): (Offset, Offset) = partition.state.withLock {
        (min($0.log.logStartOffset, $0.logStart.durable), $0.log.checkpointedLogStart)
      }
      return .init(
        partition: id, lastWrittenLeaderEpoch: info.lastEpoch.rawValue,
        currentLeaderEpoch: catalog.image.topic(topic)?[PartitionID(id)]?.leaderEpoch.rawValue ?? -1, logEndOffset: info.end.rawValue,
        errorCode: .none, highWatermark: info.highWatermark.rawValue, committedLeaderEpoch: info.committedEpoch.rawValue,
        epochEnds: info.epochEnds.map { .init(epoch: $0.epoch.rawValue, endOffset: $0.endOffset.rawValue) },
        logStartOffset: start.rawValue, isSyncing: syncs && Self.sync(partition), isStartInferred: start > checkpointed,
        checkpointedLogStartOffset: start > checkpointed ? checkpointed.rawValue : 0)
    }
  }

  /// Returns whether the log has unsynced records that may be committed. If so, a sync begins.
  private static func sync(_ partition: Partition) -> Bool {
    let isNeeded: Bool = partition.state.withLock { state in
      state.log.flushedOffset < (state.replica.isActiveLeader ? state.replica.leader.committedEndMax : state.log.logEndOffset)
    }
    if isNeeded { partition.surroundings.directory.syncer.request(partition) }
    return isNeeded
  }

  /// Of an emptied log, the epoch that it has reached.
  private static func epochEnds(of log: PartitionLog) -> [EpochEnd] {
    if log.logStartOffset == log.logEndOffset {
      return log.leaderEpochs.epoch(at: log.logEndOffset).map { [EpochEnd(epoch: $0, endOffset: log.logEndOffset)] } ?? []
    }
    let entries: [LeaderEpochCache.Entry] = log.leaderEpochs.entries.filter { $0.startOffset < log.logEndOffset }
    let ends: [Offset] = entries.dropFirst().map(\.startOffset) + [log.logEndOffset]
    return zip(entries, ends).suffix(UncleanElections.epochEndsMax).map { EpochEnd(epoch: $0.epoch, endOffset: $1) }
  }

  /// Where the replica's log ends, whoever leads, and up to where it knows it to be committed; nil once its disk has failed.
  private static func positions(
    of partition: Partition
  ) -> (lastEpoch: LeaderEpoch, end: Offset, highWatermark: Offset, committedEpoch: LeaderEpoch, epochEnds: [EpochEnd])? {
    let highWatermark = partition.highWatermark
    return partition.state.withLock { state in
      guard state.log.state == .online, !state.hasFailed else { return nil }
      let committed = highWatermark > state.log.logStartOffset ? state.log.leaderEpochs.epoch(at: highWatermark + -1) : nil
      return (Partition.lastEpoch(state.log), state.log.logEndOffset, highWatermark, committed ?? .unknown, Self.epochEnds(of: state.log))
    }
  }
}
