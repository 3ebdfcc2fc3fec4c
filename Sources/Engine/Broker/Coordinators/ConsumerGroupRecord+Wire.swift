import Base
import Groups
import Model
import NIOCore
import Wire

// The records of groups whose coordinator assigns (KIP-848), as `GroupRecord+Wire` has the others.
extension GroupRecord {
  /// Nil for a record of the other kinds.
  var storedConsumers: (key: ByteBuffer, value: ByteBuffer?)? {
    switch self {
    case .consumerGroup(let group, let epoch):
      let value = epoch.map { ConsumerGroupMetadataValue(epoch: $0).encodedVersionPrefixed(version: 0).buffer }
      return (ConsumerGroupMetadataKey(groupId: group).encodedVersionPrefixed(version: 3).buffer, value)
    case .consumerTargetEpoch(let group, let epoch):
      let value = epoch.map { ConsumerGroupTargetAssignmentMetadataValue(assignmentEpoch: $0).encodedVersionPrefixed(version: 0).buffer }
      return (ConsumerGroupTargetAssignmentMetadataKey(groupId: group).encodedVersionPrefixed(version: 6).buffer, value)
    case .consumerMember(let group, let member, let subscription):
      let value = subscription.map { ConsumerGroupMemberMetadataValue($0).stored }
      return (ConsumerGroupMemberMetadataKey(groupId: group, memberId: member).encodedVersionPrefixed(version: 5).buffer, value)
    case .consumerTarget(let group, let member, let partitions):
      let value = partitions.map { partitions in
        ConsumerGroupTargetAssignmentMemberValue(topicPartitions: partitions.byTopic.map { .init(topicId: $0, partitions: $1) })
          .encodedVersionPrefixed(version: 0).buffer
      }
      return (ConsumerGroupTargetAssignmentMemberKey(groupId: group, memberId: member).encodedVersionPrefixed(version: 7).buffer, value)
    case .consumerAssignment(let group, let member, let current):
      let value = current.map { current in
        ConsumerGroupCurrentMemberAssignmentValue(
          memberEpoch: current.epoch, previousMemberEpoch: current.previousEpoch, state: current.state.rawValue,
          assignedPartitions: current.assigned.byTopic.map { .init(topicId: $0, partitions: $1) },
          partitionsPendingRevocation: current.revoking.byTopic.map { .init(topicId: $0, partitions: $1) }
        ).encodedVersionPrefixed(version: 0).buffer
      }
      return (ConsumerGroupCurrentMemberAssignmentKey(groupId: group, memberId: member).encodedVersionPrefixed(version: 8).buffer, value)
    case .offset, .classicGroup, .share, .unused: return nil
    }
  }

  /// Nil for a record of a kind that is not known here.
  init?(consumersKey key: ByteBuffer, version: Int16, value: ByteBuffer?) throws(WireError) {
    switch version {
    case 3:
      let group = try ConsumerGroupMetadataKey(decodingVersionPrefixed: key).groupId
      var epoch: Int32?
      if let value { epoch = try ConsumerGroupMetadataValue(decodingVersionPrefixed: value).epoch }
      self = .consumerGroup(group, epoch: epoch)
    case 5:
      let key = try ConsumerGroupMemberMetadataKey(decodingVersionPrefixed: key)
      var subscription: ConsumerSubscriptionRecord?
      if let value { subscription = .init(try ConsumerGroupMemberMetadataValue.read(value)) }
      self = .consumerMember(group: key.groupId, key.memberId, subscription)
    case 6:
      let group = try ConsumerGroupTargetAssignmentMetadataKey(decodingVersionPrefixed: key).groupId
      var epoch: Int32?
      if let value { epoch = try ConsumerGroupTargetAssignmentMetadataValue(decodingVersionPrefixed: value).assignmentEpoch }
      self = .consumerTargetEpoch(group, epoch: epoch)
    case 7:
      let key = try ConsumerGroupTargetAssignmentMemberKey(decodingVersionPrefixed: key)
      var target: Set<TopicIDPartition>?
      if let value {
        let value = try ConsumerGroupTargetAssignmentMemberValue(decodingVersionPrefixed: value)
        target = Set(value.topicPartitions.map { ($0.topicId, $0.partitions) })
      }
      self = .consumerTarget(group: key.groupId, key.memberId, target)
    case 8:
      let key = try ConsumerGroupCurrentMemberAssignmentKey(decodingVersionPrefixed: key)
      var current: ConsumerAssignmentRecord?
      if let value {
        let value = try ConsumerGroupCurrentMemberAssignmentValue(decodingVersionPrefixed: value)
        current = ConsumerAssignmentRecord(
          epoch: value.memberEpoch, previousEpoch: value.previousMemberEpoch, state: ConsumerMemberState(rawValue: value.state) ?? .stable,
          assigned: Set(value.assignedPartitions.map { ($0.topicId, $0.partitions) }),
          revoking: Set(value.partitionsPendingRevocation.map { ($0.topicId, $0.partitions) }))
      }
      self = .consumerAssignment(group: key.groupId, key.memberId, current)
    default: return nil
    }
  }
}

extension ConsumerGroupMemberMetadataValue {
  /// The tagged fields of a member that is no classic one: one, of tag 0 and one byte, which says null. Without it Kafka takes the member
  /// for a classic one; and schemas here know no null of a tagged structure.
  private static var notClassic: [UInt8] { [1, 0, 1, 0] }

  fileprivate var stored: ByteBuffer {
    let bytes = self.encodedVersionPrefixed(version: 0).buffer
    if self.classicMemberMetadata.presence == 1 { return bytes }
    return ByteBuffer(bytes: Array(bytes.readableBytesView.dropLast()) + Self.notClassic)
  }

  fileprivate static func read(_ stored: ByteBuffer) throws(WireError) -> Self {
    do throws(WireError) { return try Self(decodingVersionPrefixed: stored) } catch {
      let (bytes, count) = (stored.readableBytesView, Self.notClassic.count)
      guard bytes.suffix(count).elementsEqual(Self.notClassic) else { throw error }
      return try Self(decodingVersionPrefixed: ByteBuffer(bytes: Array(bytes.dropLast(count)) + [0]))
    }
  }

  fileprivate init(_ subscription: ConsumerSubscriptionRecord) {
    self.init(
      instanceId: subscription.instance, rackId: subscription.rack, clientId: subscription.clientID, clientHost: subscription.clientHost,
      subscribedTopicNames: subscription.topics, subscribedTopicRegex: subscription.pattern,
      rebalanceTimeoutMs: Int32(clamping: subscription.rebalanceTimeout.wholeMilliseconds), serverAssignor: subscription.assignor,
      classicMemberMetadata: subscription.classic.map { classic in
        // Nullable in Kafka: a byte in front of the others says whether it is there.
        ConsumerGroupMemberMetadataValue.ClassicMemberMetadata(
          presence: 1, sessionTimeoutMs: Int32(clamping: classic.sessionTimeout.wholeMilliseconds),
          supportedProtocols: classic.protocols.map { .init(name: $0.name, metadata: ByteBuffer(bytes: $0.metadata)) })
      } ?? ConsumerGroupMemberMetadataValue.ClassicMemberMetadata())
  }
}

extension ConsumerSubscriptionRecord {
  fileprivate init(_ value: ConsumerGroupMemberMetadataValue) {
    self.init(
      instance: value.instanceId, rack: value.rackId, clientID: value.clientId, clientHost: value.clientHost,
      topics: value.subscribedTopicNames, pattern: value.subscribedTopicRegex,
      rebalanceTimeout: .milliseconds(Int64(max(0, value.rebalanceTimeoutMs))), assignor: value.serverAssignor,
      classic: value.classicMemberMetadata.presence == 1 ? ClassicMembership(value.classicMemberMetadata) : nil)
  }
}

extension ClassicMembership {
  fileprivate init(_ value: ConsumerGroupMemberMetadataValue.ClassicMemberMetadata) {
    self.init(
      sessionTimeout: .milliseconds(Int64(max(0, value.sessionTimeoutMs))),
      protocols: value.supportedProtocols.map { GroupProtocol(name: $0.name, metadata: Array($0.metadata.readableBytesView)) })
  }
}

extension Set<TopicIDPartition> {
  /// As the protocol has them: by topic, in their order.
  var byTopic: [(topic: KafkaUUID, partitions: [Int32])] {
    var topics: [(topic: KafkaUUID, partitions: [Int32])] = []
    for partition in self.ordered() {
      if topics.last?.topic != partition.topicID { topics.append((partition.topicID, [])) }
      topics[topics.count - 1].partitions.append(partition.partition.rawValue)
    }
    return topics
  }

  init(_ topics: [(KafkaUUID, [Int32])]) {
    self.init()
    for (topic, partitions) in topics { for partition in partitions { self.insert(TopicIDPartition(topic, PartitionID(partition))) } }
  }
}
