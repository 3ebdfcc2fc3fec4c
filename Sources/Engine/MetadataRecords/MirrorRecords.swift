import AccessControl
import ConfigCore
import Metadata
import Model
import NIOCore
import Wire

extension MirrorChange {
  var record: NoOpRecord {
    switch self {
    case .removeLink(let id): NoOpRecord(removedMirrorId: id)
    case .link(let link):
      NoOpRecord(mirrors: [
        .init(
          id: link.id, name: link.name, sourceClusterId: link.sourceClusterID,
          configs: link.configs.pairs.map { .init(name: $0.name, value: $0.value) },
          credentials: link.credentials.map { .init(name: $0.name, value: ByteBuffer(bytes: $0.value.revealedBytes)) },
          sourceSettings: link.sourceSettings.sorted { $0.key < $1.key }.map { .init(path: $0.key.path, value: $0.value) },
          deletedTopicIds: link.deletedTopics)
      ])
    case .topic(let topic):
      NoOpRecord(mirroredTopics: [
        .init(
          topicId: topic.topicID, mirrorId: topic.linkID, sourceTopicId: topic.sourceTopicID, copyEpoch: topic.copyEpoch,
          state: topic.state.rawValue, sourceConfigs: topic.sourceConfigs.pairs.map { .init(name: $0.name, value: $0.value) },
          partitions: topic.partitions.map(Self.stored))
      ])
    }
  }

  /// Nil for any other NoOpRecord.
  init?(_ record: NoOpRecord) throws(MetadataRecordError) {
    if let link = record.mirrors.first {
      var mirror: MirrorLink = MirrorLink(
        id: link.id, name: link.name, sourceClusterID: link.sourceClusterId,
        configs: link.configs.reduce(into: [:]) { $0[$1.name] = $1.value },
        credentials: link.credentials.map { .init(name: $0.name, value: Secret(bytes: Array($0.value.readableBytesView))) })
      for setting in link.sourceSettings { if let key = ClientSetting(path: setting.path) { mirror.sourceSettings[key] = setting.value } }
      mirror.deletedTopics = link.deletedTopicIds
      self = .link(mirror)
    } else if let stored = record.mirroredTopics.first {
      guard let state = MirroredTopic.State(rawValue: stored.state) else { throw .invalidField("LinkedTopic.state", Int64(stored.state)) }
      var topic: MirroredTopic = MirroredTopic(
        topicID: stored.topicId, linkID: stored.mirrorId, sourceTopicID: stored.sourceTopicId, copyEpoch: stored.copyEpoch)
      (topic.state, topic.partitions) = (state, stored.partitions.map(Self.partition))
      for config in stored.sourceConfigs { topic.sourceConfigs[config.name] = config.value }
      self = .topic(topic)
    } else {
      if record.removedMirrorId == .zero { return nil }
      self = .removeLink(record.removedMirrorId)
    }
  }

  private static func stored(_ partition: MirroredPartition) -> NoOpRecord.LinkedPartition {
    var stored: NoOpRecord.LinkedPartition = .init(
      divergingOffset: partition.divergingOffset?.rawValue ?? -1, isTruncating: partition.isTruncating,
      truncationEpoch: partition.truncationEpoch.rawValue, copiedEnd: -1, sourceEpoch: partition.evidence.sourceEpoch.rawValue,
      startTimeMs: partition.evidence.startTime.rawValue, gapOffset: partition.evidence.gapOffset.rawValue)
    stored.isCatchingUp = partition.isCatchingUp
    guard let promotion = partition.promotion else { return stored }
    (stored.copiedEnd, stored.sourceEnd) = (promotion.copiedEnd.rawValue, promotion.sourceEnd.rawValue)
    (stored.completeTimeMs, stored.abortedCount) = (promotion.completeTime.rawValue, promotion.abortedCount)
    stored.isSealed = promotion.isSealed
    return stored
  }

  private static func partition(_ stored: NoOpRecord.LinkedPartition) -> MirroredPartition {
    var partition: MirroredPartition = MirroredPartition(divergingOffset: stored.divergingOffset < 0 ? nil : Offset(stored.divergingOffset))
    (partition.isTruncating, partition.truncationEpoch) = (stored.isTruncating, LeaderEpoch(stored.truncationEpoch))
    partition.evidence = .init(sourceEpoch: stored.sourceEpoch, startTime: stored.startTimeMs, gapOffset: stored.gapOffset)
    partition.isCatchingUp = stored.isCatchingUp
    if stored.copiedEnd < 0 { return partition }
    partition.promotion = .init(
      copiedEnd: Offset(stored.copiedEnd), sourceEnd: Offset(stored.sourceEnd), completeTime: Timestamp(stored.completeTimeMs),
      abortedCount: stored.abortedCount, isSealed: stored.isSealed)
    return partition
  }
}
