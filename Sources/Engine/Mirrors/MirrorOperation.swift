import AccessControl
import Metadata
import Model
import NIOCore
import Wire

/// What an AlterMirror request does.
public enum MirrorOperation: Int8, Sendable {
  case create = 0
  case alter, delete, promote, reverse, resync
  /// Reports what `create` would copy. A broker answers it.
  case preview
  case followTopics = 16
  case followAcls, reportCopying, reportPromoting, followSettings
  /// A resync that removes no record.
  case dropMarkers
  case reportCaughtUp

  /// These need CLUSTER_ACTION instead of ALTER.
  public var isFromBroker: Bool { self.rawValue >= Self.followTopics.rawValue }
}

/// What a preview says of one topic, group or kind of state. The raw values appear in JSON.
public enum PreviewResult: String, Sendable {
  case copied
  /// By the mirror's settings.
  case excluded
  /// A promotion will ask about it.
  case notCarried = "not-carried"
  /// A right is missing, or the source fails.
  case blocked
}

extension AlterMirrorRequest {
  public init(_ operation: MirrorOperation, _ name: String, topics: [Topic] = []) {
    self.init(name: name, operation: operation.rawValue, topics: topics)
  }

  public func linkChange(_ operation: AlterMirror.Operation) -> AlterMirror {
    var change: AlterMirror = AlterMirror(operation, name: self.name)
    (change.changes, change.sourceClusterID) = (self.configs.map { ($0.name, $0.value) }, self.sourceClusterId)
    change.credentials = self.credentials?.map { .init(name: $0.name, value: Secret(bytes: Array($0.value.readableBytesView))) }
    return change
  }

  public func topicChange(_ operation: ChangeMirroredTopics.Operation) -> ChangeMirroredTopics {
    let topics: [ChangeMirroredTopics.Topic] = self.topics.map { asked in
      var topic: ChangeMirroredTopics.Topic = .init(id: asked.topicId, sourceTopicID: asked.sourceTopicId)
      (topic.sourceCopyEpoch, topic.isPrepared) = (asked.sourceCopyEpoch, asked.isPrepared)
      topic.partitions = asked.partitions.map { (PartitionID($0.partitionIndex), LeaderEpoch($0.leaderEpoch), $0.state) }
      return topic
    }
    return ChangeMirroredTopics(operation, mirror: self.name, topics: topics)
  }
}

extension AlterMirrorRequest.Partition {
  public init(_ id: PartitionID, _ epoch: LeaderEpoch, _ state: MirroredPartition) {
    self.init(partitionIndex: id.rawValue, leaderEpoch: epoch.rawValue, divergingOffset: state.divergingOffset?.rawValue ?? -1)
    (self.sourceEpoch, self.startTimeMs) = (state.evidence.sourceEpoch.rawValue, state.evidence.startTime.rawValue)
    self.gapOffset = state.evidence.gapOffset.rawValue
    guard let promotion = state.promotion else { return }
    (self.copiedEnd, self.sourceEnd) = (promotion.copiedEnd.rawValue, promotion.sourceEnd.rawValue)
    (self.completeTimeMs, self.abortedCount, self.isSealed) = (promotion.completeTime.rawValue, promotion.abortedCount, promotion.isSealed)
  }

  fileprivate var state: MirroredPartition {
    let promotion: MirroredPartition.Promotion = .init(
      copiedEnd: Offset(self.copiedEnd), sourceEnd: Offset(self.sourceEnd), completeTime: Timestamp(self.completeTimeMs),
      abortedCount: self.abortedCount, isSealed: self.isSealed)
    var state: MirroredPartition = .init(
      divergingOffset: self.divergingOffset < 0 ? nil : Offset(self.divergingOffset), promotion: self.copiedEnd < 0 ? nil : promotion)
    state.evidence = .init(sourceEpoch: self.sourceEpoch, startTime: self.startTimeMs, gapOffset: self.gapOffset)
    return state
  }
}
