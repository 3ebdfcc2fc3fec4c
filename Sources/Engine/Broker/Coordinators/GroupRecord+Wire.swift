import Base
import Groups
import Model
import NIOCore
import Wire

// The records of `__consumer_offsets`, in Kafka's own form: key and value each begin with two bytes for their version, and the key's says
// what they are about.
extension GroupRecord {
  /// The record as it is stored. Without a value it takes back what was said before.
  var stored: (key: ByteBuffer, value: ByteBuffer?) {
    switch self {
    case .offset(let group, let partition, let offset):
      let key = OffsetCommitKey(group: group, topic: partition.topic, partition: partition.partition.rawValue)
      let value = offset.map { offset in
        OffsetCommitValue(
          offset: offset.offset.rawValue, leaderEpoch: offset.leaderEpoch.rawValue, metadata: offset.metadata,
          commitTimestamp: offset.commitTime.rawValue, expireTimestamp: offset.expireTime.rawValue,
          topicId: offset.topicID, copyEpoch: offset.copyEpoch, expiresAt: offset.expireTime.rawValue
          // Kafka reads an expiry only from version 1. That lacks the topic ID, without which a new topic could inherit the offset.
        ).encodedVersionPrefixed(version: offset.expireTime == .none || offset.topicID != .zero ? 4 : 1).buffer
      }
      return (key.encodedVersionPrefixed(version: 1).buffer, value)
    case .classicGroup(let group, let stored):
      let value = stored.map { GroupMetadataValue($0).encodedVersionPrefixed(version: 3).buffer }
      return (GroupMetadataKey(group: group).encodedVersionPrefixed(version: 2).buffer, value)
    case .consumerGroup, .consumerTargetEpoch, .consumerMember, .consumerTarget, .consumerAssignment: return self.storedConsumers!
    case .share(let group, let record): return record.stored(group: group)
    case .unused(_, let key, let value): return (ByteBuffer(bytes: key.bytes), value.map { ByteBuffer(bytes: $0) })
    }
  }

  /// Nil for a record of a kind that is not known here.
  init?(key: ByteBuffer, value: ByteBuffer?) throws(WireError) {
    var reader = WireReader(key)
    let version = try reader.readInteger("version of the key", as: Int16.self)
    switch version {
    case 0, 1:
      let key = try OffsetCommitKey(decodingVersionPrefixed: key)
      var offset: CommittedOffset?
      if let value {
        let value = try OffsetCommitValue(decodingVersionPrefixed: value)
        offset = CommittedOffset(
          offset: Offset(value.offset), leaderEpoch: LeaderEpoch(value.leaderEpoch), metadata: value.metadata,
          commitTime: Timestamp(value.commitTimestamp), expireTime: Timestamp(max(value.expireTimestamp, value.expiresAt)),
          topicID: value.topicId)
        offset?.copyEpoch = value.copyEpoch
      }
      self = .offset(group: key.group, TopicPartition(key.topic, PartitionID(key.partition)), offset)
    case 2:
      let group = try GroupMetadataKey(decodingVersionPrefixed: key).group
      var stored: StoredClassicGroup?
      if let value { stored = StoredClassicGroup(try GroupMetadataValue(decodingVersionPrefixed: value)) }
      self = .classicGroup(group, stored)
    case 3, 5...8: try self.init(consumersKey: key, version: version, value: value)
    case 10...15: self = try ShareGroupRecord.decode(type: version, key: &reader, value: value)
    default:
      guard let unused = UnusedGroupKey(type: version, bytes: Array(key.readableBytesView)),
        let group = try? reader.readString("group", flexible: false)
      else { return nil }
      self = .unused(group: group, unused, value: value.map { Array($0.readableBytesView) })
    }
  }
}

extension GroupMetadataValue {
  fileprivate init(_ group: StoredClassicGroup) {
    self.init(
      protocolType: group.protocolType, generation: group.generation, protocol: group.protocolName, leader: group.leader,
      currentStateTimestamp: group.stateTime.rawValue,
      members: group.members.map { member in
        MemberMetadata(
          memberId: member.id, groupInstanceId: member.instance, clientId: member.clientID, clientHost: member.clientHost,
          rebalanceTimeout: Int32(clamping: member.rebalanceTimeout.wholeMilliseconds),
          sessionTimeout: Int32(clamping: member.sessionTimeout.wholeMilliseconds), subscription: ByteBuffer(bytes: member.subscription),
          assignment: ByteBuffer(bytes: member.assignment))
      })
  }
}

extension StoredClassicGroup {
  fileprivate init(_ value: GroupMetadataValue) {
    self.init(
      protocolType: value.protocolType, generation: value.generation, protocolName: value.`protocol`, leader: value.leader,
      stateTime: Timestamp(value.currentStateTimestamp),
      members: value.members.map { member in
        let session = Duration.milliseconds(Int64(member.sessionTimeout))
        return Member(
          id: member.memberId, instance: member.groupInstanceId, clientID: member.clientId, clientHost: member.clientHost,
          // The first version had one time for both.
          rebalanceTimeout: member.rebalanceTimeout < 0 ? session : .milliseconds(Int64(member.rebalanceTimeout)), sessionTimeout: session,
          subscription: Array(member.subscription.readableBytesView), assignment: Array(member.assignment.readableBytesView))
      })
  }
}
