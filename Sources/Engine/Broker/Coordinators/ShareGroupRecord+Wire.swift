import Base
import Groups
import Model
import NIOCore
import Wire

// Kafka's records of share groups in `__consumer_offsets`. The version of a key is the type of its record.
extension ShareGroupRecord {
  func stored(group: String) -> (key: ByteBuffer, value: ByteBuffer?) {
    func encode(_ key: any VersionedMessage, _ value: (any VersionedMessage)?) -> (ByteBuffer, ByteBuffer?) {
      let version: Int16 = type(of: key).supportedVersions.lowerBound
      return (key.encodedVersionPrefixed(version: version).buffer, value?.encodedVersionPrefixed(version: 0).buffer)
    }
    switch self {
    case .epoch(let epoch): return encode(ShareGroupMetadataKey(groupId: group), epoch.map { ShareGroupMetadataValue(epoch: $0) })
    case .assignmentEpoch(let epoch):
      return encode(
        ShareGroupTargetAssignmentMetadataKey(groupId: group), epoch.map { ShareGroupTargetAssignmentMetadataValue(assignmentEpoch: $0) })
    case .subscription(let member, let subscription):
      let value: ShareGroupMemberMetadataValue? = subscription.map {
        .init(rackId: $0.rack, clientId: $0.clientID, clientHost: $0.clientHost, subscribedTopicNames: $0.topics)
      }
      return encode(ShareGroupMemberMetadataKey(groupId: group, memberId: member), value)
    case .target(let member, let target):
      let value: ShareGroupTargetAssignmentMemberValue? = target.map {
        .init(topicPartitions: $0.byTopic.map { .init(topicId: $0, partitions: $1) })
      }
      return encode(ShareGroupTargetAssignmentMemberKey(groupId: group, memberId: member), value)
    case .assignment(let member, let current):
      let value: ShareGroupCurrentMemberAssignmentValue? = current.map {
        .init(
          memberEpoch: $0.epoch, previousMemberEpoch: $0.previousEpoch,
          assignedPartitions: $0.partitions.byTopic.map { .init(topicId: $0, partitions: $1) })
      }
      return encode(ShareGroupCurrentMemberAssignmentKey(groupId: group, memberId: member), value)
    case .partitions(let set): return encode(ShareGroupStatePartitionMetadataKey(groupId: group), set?.stored)
    }
  }

  /// - Parameter key: positioned after the type, which is from 10 to 15.
  static func decode(type: Int16, key: inout WireReader, value: ByteBuffer?) throws(WireError) -> GroupRecord {
    func decode<Value: VersionedMessage>(_: Value.Type) throws(WireError) -> Value? {
      if let value { try Value(decodingVersionPrefixed: value) } else { nil }
    }
    let group: String = try key.readString("group", flexible: false)
    let member: String = key.remaining > 0 ? try key.readString("member", flexible: false) : ""
    let record: ShareGroupRecord
    switch type {
    case 10:
      let subscription: ShareSubscription? = try decode(ShareGroupMemberMetadataValue.self).map {
        .init(rack: $0.rackId, clientID: $0.clientId, clientHost: $0.clientHost, topics: Set($0.subscribedTopicNames).ordered())
      }
      record = .subscription(member: member, subscription)
    case 11: record = .epoch(try decode(ShareGroupMetadataValue.self)?.epoch)
    case 12: record = .assignmentEpoch(try decode(ShareGroupTargetAssignmentMetadataValue.self)?.assignmentEpoch)
    case 13:
      let target: ShareGroupTargetAssignmentMemberValue? = try decode(ShareGroupTargetAssignmentMemberValue.self)
      record = .target(member: member, target.map { Set($0.topicPartitions.map { ($0.topicId, $0.partitions) }) })
    case 14:
      let current: ShareAssignment? = try decode(ShareGroupCurrentMemberAssignmentValue.self).map {
        .init(
          epoch: $0.memberEpoch, previousEpoch: $0.previousMemberEpoch,
          partitions: Set($0.assignedPartitions.map { ($0.topicId, $0.partitions) }))
      }
      record = .assignment(member: member, current)
    default: record = .partitions(try decode(ShareGroupStatePartitionMetadataValue.self).map { SharePartitionSet($0) })
    }
    return .share(group: group, record)
  }
}

extension SharePartitionSet {
  fileprivate init(_ value: ShareGroupStatePartitionMetadataValue) {
    self.init()
    self.initializing = Set(value.initializingTopics.map { ($0.topicId, $0.partitions) })
    self.initialized = Set(value.initializedTopics.map { ($0.topicId, $0.partitions) })
    self.deleting = Set(value.deletingTopics.map { $0.topicId })
    for topic in value.deletingTopics { self.topicNames[topic.topicId] = topic.topicName }
    for topic in value.initializingTopics + value.initializedTopics { self.topicNames[topic.topicId] = topic.topicName }
  }

  fileprivate var stored: ShareGroupStatePartitionMetadataValue {
    func topics(_ partitions: Set<TopicIDPartition>) -> [ShareGroupStatePartitionMetadataValue.TopicPartitionsInfo] {
      partitions.byTopic.map { .init(topicId: $0, topicName: self.topicNames[$0] ?? "", partitions: $1) }
    }
    return ShareGroupStatePartitionMetadataValue(
      initializingTopics: topics(self.initializing), initializedTopics: topics(self.initialized),
      deletingTopics: self.deleting.ordered().map { .init(topicId: $0, topicName: self.topicNames[$0] ?? "") })
  }
}
