import AccessControl
import Base
import ConfigCore
import Environment
import Groups
import Metadata
import Model
import RemoteLog
import Wire

/// Describes this broker's metadata and groups in the form in which the object store keeps them.
struct ClusterBackup: BackupSource {
  let node: NodeContext
  let cache: MetadataCache
  let groups: GroupCoordinators

  var purgesDeletedTopics: Bool { self.cache.catalog.image.brokers.first { !$0.isFenced }?.nodeID == self.node.config.nodeID }

  var coordinatedPartitions: [PartitionID] { self.groups.all.map { $0.partition.topicPartition.partition }.ordered() }

  func catalog() -> RemoteCatalogObject? {
    guard self.node.hasServed else { return nil }
    let catalog: Catalog = self.cache.catalog
    let image: MetadataImage = catalog.image
    var object: RemoteCatalogObject = RemoteCatalogObject(
      clusterId: self.node.clusterID, recoveryCount: image.nextProducerID.rawValue / RecoveredMetadata.producerIDGap,
      metadataOffset: image.offset.rawValue)
    // The reserved IDs are the same in every cluster.
    object.directoryIds = image.brokers.flatMap { $0.logDirectories }.filter { $0.high != 0 }
    object.topics = image.topicsByName.map { topic in
      let config: TopicConfig = catalog.topic(.id(topic.id))?.config ?? self.node.config.topicDefaults
      let replicaCount: Int = topic[PartitionID(0)].map { $0.assignedReplicas.count - $0.removingReplicas.count } ?? 1
      return .init(
        name: topic.name, topicId: topic.id, partitionCount: Int32(topic.partitions.count),
        replicationFactor: Int16(clamping: replicaCount),
        configs: image.configs(of: .topic(topic.name)).pairs.map { .init(name: $0.name, value: $0.value) },
        retentionMs: config.retention?.wholeMilliseconds ?? -1, retentionBytes: config.retentionBytes ?? -1, hasObjects: config.isTiered)
    }
    object.acls = image.acls.matching(AclFilter()).map { entry in
      let acl: AclBinding = entry.binding
      return .init(
        resourceType: acl.pattern.resourceType.rawValue, resourceName: acl.pattern.name, patternType: acl.pattern.patternType.rawValue,
        principal: acl.principal.description, host: acl.host, operation: acl.operation.rawValue, permissionType: acl.permission.rawValue)
    }
    return object
  }

  func committedOffsets(in partition: PartitionID) -> RemoteOffsetsObject? {
    guard let coordinator = self.groups[partition], let epoch = coordinator.partition.ledEpoch,
      coordinator.partition.refusalToSpeak() == nil, let groups = coordinator.ask({ $0.commits })
    else { return nil }
    let catalog: Catalog = self.cache.catalog
    var object: RemoteOffsetsObject = RemoteOffsetsObject(topicId: coordinator.partition.topicID, leaderEpoch: epoch.rawValue)
    for group in groups.ordered(by: { $0.group < $1.group }) {
      let commits: [RemoteOffsetsObject.Commit] = group.commits.filter { catalog.topic(.id($0.topicID))?.config.isTiered == true }
        .ordered { $0.partition < $1.partition }
        .map { .init(topicId: $0.topicID, partitionIndex: $0.partition.partition.rawValue, offset: $0.offset.rawValue) }
      if !commits.isEmpty { object.groups.append(.init(groupId: group.group, commits: commits)) }
    }
    return object
  }
}
