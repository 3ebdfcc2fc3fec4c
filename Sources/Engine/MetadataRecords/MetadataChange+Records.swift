import Metadata
import Model
import NIOCore
import Wire

/// The one place where the core's changes meet Kafka's stored records.
extension MetadataChange {
  /// The record as it stands in the log: Kafka's frame and the record, in the newest version. Only a broker's record that
  /// has cordoned directories gets the version of Kafka 4.3, which older nodes cannot read.
  public var encoded: ByteBuffer {
    if case .registerBroker(let broker) = self, broker.cordonedDirectories == nil { return self.record.encoded(version: 3) }
    if case .brokerRegistrationChange(let change) = self, change.cordonedDirectories == nil { return self.record.encoded(version: 2) }
    return self.record.encoded()
  }

  /// The record in the version that `metadataVersion` prescribes.
  public func encoded(metadataVersion: Int16) -> ByteBuffer {
    if metadataVersion < MetadataVersion.eligibleLeaderReplicas {
      if case .partition = self { return self.record.encoded(version: 1) }
      if case .partitionChange = self { return self.record.encoded(version: 1) }
    }
    return self.encoded
  }

  public var record: MetadataRecord {
    switch self {
    case .topic(let name, let id): .topic(TopicRecord(name: name, topicId: id))
    case .partition(let partition, let image): .partition(PartitionRecord(partition, image))
    case .partitionChange(let partition, let change): .partitionChange(PartitionChangeRecord(partition, change))
    case .removeTopic(let id): .removeTopic(RemoveTopicRecord(topicId: id))
    case .registerBroker(let registration): .registerBroker(RegisterBrokerRecord(registration))
    case .registerController(let registration): .registerController(RegisterControllerRecord(registration))
    case .unregisterController(let id): .unregisterController(UnregisterControllerRecord(controllerId: id.rawValue))
    case .unregisterBroker(let id, let epoch):
      .unregisterBroker(UnregisterBrokerRecord(brokerId: id.rawValue, brokerEpoch: epoch.rawValue))
    case .brokerRegistrationChange(let change): .brokerRegistrationChange(BrokerRegistrationChangeRecord(change))
    case .fenceBroker(let id, let epoch): .fenceBroker(FenceBrokerRecord(id: id.rawValue, epoch: epoch.rawValue))
    case .unfenceBroker(let id, let epoch): .unfenceBroker(UnfenceBrokerRecord(id: id.rawValue, epoch: epoch.rawValue))
    case .config(let resource, let name, let value):
      .config(ConfigRecord(resourceType: resource.kind.rawValue, resourceName: resource.name, name: name, value: value))
    case .featureLevel(let name, let level): .featureLevel(FeatureLevelRecord(name: name, featureLevel: level))
    case .producerIDs(let broker, let epoch, let next):
      .producerIds(ProducerIdsRecord(brokerId: broker.rawValue, brokerEpoch: epoch.rawValue, nextProducerId: next.rawValue))
    case .clearEligibleLeaderReplicas(let name): .clearElr(ClearElrRecord(topicName: name ?? ""))
    case .leaderRestriction(let restriction): .noOp(NoOpRecord(restriction))
    case .receipt(let receipt):
      .noOp(
        NoOpRecord(
          requestId: receipt.requestID, appliedItems: receipt.items.map { .init(name: $0.name, number: $0.number, topicId: $0.topicID) }))
    case .security(let change): change.record
    case .kafka(let change): change.record
    case .mirror(let change): .noOp(change.record)
    case .bucket(let history):
      .noOp(
        NoOpRecord(
          brokerStarts: history.starts.map {
            .init(brokerId: $0.node.rawValue, incarnationId: $0.incarnationID, offset: $0.offset.rawValue)
          }, deletedTopicIds: history.deletedTopics))
    case .noOp: .noOp(NoOpRecord())
    }
  }

  /// Reads a record's value. Records of features that this version does not have are refused, not passed over: an image without
  /// what they say would be wrong.
  public init(decoding value: ByteBuffer) throws(MetadataRecordError) {
    let record: MetadataRecord
    do throws(WireError) { record = try MetadataRecord(decoding: value) } catch {
      if case .unknownRecordType(let type) = error { throw .notSupported(type: type) }
      throw .malformed(error)
    }
    try self.init(record)
  }

  public init(_ record: MetadataRecord) throws(MetadataRecordError) {
    switch record {
    case .topic(let record): self = .topic(name: record.name, id: record.topicId)
    case .partition(let record):
      self = .partition(TopicIDPartition(record.topicId, PartitionID(record.partitionId)), try PartitionImage(record))
    case .partitionChange(let record):
      self = .partitionChange(TopicIDPartition(record.topicId, PartitionID(record.partitionId)), try PartitionChange(record))
    case .removeTopic(let record): self = .removeTopic(id: record.topicId)
    case .registerBroker(let record): self = .registerBroker(try BrokerRegistration(record))
    case .registerController(let record): self = .registerController(try ControllerRegistration(record))
    case .unregisterController(let record): self = .unregisterController(NodeID(record.controllerId))
    case .unregisterBroker(let record): self = .unregisterBroker(NodeID(record.brokerId), epoch: BrokerEpoch(record.brokerEpoch))
    case .brokerRegistrationChange(let record): self = .brokerRegistrationChange(try BrokerRegistrationChange(record))
    case .fenceBroker(let record): self = .fenceBroker(NodeID(record.id), epoch: BrokerEpoch(record.epoch))
    case .unfenceBroker(let record): self = .unfenceBroker(NodeID(record.id), epoch: BrokerEpoch(record.epoch))
    case .config(let record):
      guard let kind = ConfigResource.Kind(rawValue: record.resourceType) else {
        throw .invalidField("ConfigRecord.resourceType", Int64(record.resourceType))
      }
      self = .config(ConfigResource(kind, record.resourceName), name: record.name, value: record.value)
    case .featureLevel(let record): self = .featureLevel(name: record.name, level: record.featureLevel)
    case .producerIds(let record):
      self = .producerIDs(
        broker: NodeID(record.brokerId), epoch: BrokerEpoch(record.brokerEpoch), next: ProducerID(record.nextProducerId))
    case .clearElr(let record): self = .clearEligibleLeaderReplicas(topicName: record.topicName.isEmpty ? nil : record.topicName)
    case .noOp(let record) where record.hasKafkaOrigin: self = .kafkaOrigin
    case .noOp(let record) where !record.leaderRestrictions.isEmpty:
      self = .leaderRestriction(LeaderRestriction(record.leaderRestrictions[0]))
    case .noOp(let record) where !record.brokerStarts.isEmpty || !record.deletedTopicIds.isEmpty:
      let starts: [BrokerStart] = record.brokerStarts.map {
        BrokerStart(node: NodeID($0.brokerId), incarnationID: $0.incarnationId, offset: Offset($0.offset))
      }
      self = .bucket(BucketHistory(starts: starts, deletedTopics: record.deletedTopicIds))
    case .noOp(let record) where record.requestId != .zero:
      let items = record.appliedItems.map { RequestReceipt.Item(name: $0.name, number: $0.number, topicID: $0.topicId) }
      self = .receipt(RequestReceipt(requestID: record.requestId, items: items))
    case .noOp(let record):
      self = try MirrorChange(record).map { .mirror($0) } ?? record.appliedItems.first.map { .security(.initialUser($0.name)) } ?? .noOp
    case .accessControlEntry(let record): self = .security(try SecurityChange(record))
    case .removeAccessControlEntry(let record): self = .security(.removeAcl(id: record.id))
    case .userScramCredential(let record): self = .security(try SecurityChange(record))
    case .removeUserScramCredential(let record): self = .security(try SecurityChange(record))
    case .clientQuota(let record):
      do throws(MetadataRecordError) { self = .security(try SecurityChange(record)) } catch {
        guard let unused = KafkaChange(hostQuota: record) else { throw error }
        self = .kafka(unused)
      }
    case .delegationToken(let record): self = .security(try SecurityChange(record))
    case .removeDelegationToken(let record): self = .security(.removeDelegationToken(id: record.tokenId))
    case .zkMigrationState(let record): self = .kafka(.zooKeeperMigrationState(record.zkMigrationState))
    case .beginTransaction: self = .kafka(.beginTransaction)
    case .endTransaction: self = .kafka(.endTransaction)
    case .abortTransaction: self = .kafka(.abortTransaction)
    }
  }
}

/// Why a record of the metadata log cannot be used.
public enum MetadataRecordError: Error, Hashable, Sendable, CustomStringConvertible {
  case malformed(WireError)
  /// Kafka's number of a record type that this version has no meaning for.
  case notSupported(type: UInt32)
  case invalidField(String, Int64)
  case invalidRecord(String, ApiError)

  public var description: String {
    switch self {
    case .malformed(let error): "it is malformed: \(error)"
    case .notSupported(let type): "records of type \(type) are not supported by this version"
    case .invalidField(let field, let value): "\(field) has the unknown value \(value)"
    case .invalidRecord(let name, let error): "the \(name) is invalid: \(error.message ?? error.description)"
    }
  }
}
