import AccessControl
import Base
import ConfigCore
import Environment
import Groups
import Metadata
import Model
import NIOCore
import RemoteLog
import Replication
import Shares
import Synchronization
import Tiering
import Wire

/// Describes this broker's metadata and groups in the form in which the object store keeps them.
final class ClusterBackup: BackupSource {
  private let node: NodeContext
  private let cache: MetadataCache
  private let lease: ServingLease
  private let groups: GroupCoordinators
  private let shares: ShareCoordinators
  /// Read once, so that a disk that hangs later does not stop the backup.
  private let places: Mutex<[String]> = Mutex([])

  init(node: NodeContext, cache: MetadataCache, lease: ServingLease, groups: GroupCoordinators, shares: ShareCoordinators) {
    (self.node, self.cache, self.lease, self.groups, self.shares) = (node, cache, lease, groups, shares)
  }

  var purgesDeletedTopics: Bool { self.cache.catalog.image.brokers.first { !$0.isFenced }?.nodeID == self.node.config.nodeID }

  var coordinatedPartitions: [CoordinatedPartition] {
    self.groups.all.map { $0.partition.key.partition }.ordered().map { CoordinatedPartition($0, isShareState: false) }
      + self.shares.partitions.map { $0.key.partition }.ordered().map { CoordinatedPartition($0, isShareState: true) }
  }

  func catalog() -> CatalogDraft? {
    guard self.node.hasServed else { return nil }
    let catalog: Catalog = self.cache.catalog
    let decisions: ConfigValues = catalog.image.configs(of: .defaultBroker)
    var draft: CatalogDraft = CatalogDraft(self.object(catalog), by: self.member(catalog.image))
    draft.deletedTopics = catalog.image.bucketHistory.deletedTopics
    draft.discardedTopics = configList(decisions[Keys.tiering.discardedTopics.name] ?? "").compactMap { KafkaUUID($0) }
    draft.claim = decisions[Keys.tiering.claim.name].flatMap { KafkaUUID($0) }
    if !self.node.isShuttingDown, self.lease.current.isLive(at: self.node.environment.now()) {
      draft.running = BrokerStart(node: self.node.config.nodeID, incarnationID: self.node.incarnationID)
    }
    return draft
  }

  private func member(_ image: MetadataImage) -> BucketMember {
    let (config, incarnation): (BrokerConfig, KafkaUUID) = (self.node.config, self.node.incarnationID)
    var places: [String] = self.places.withLock { $0 }
    if places.isEmpty, let own = image.brokers.first(where: { $0.incarnationID == incarnation }) {
      let host: String = own.endpoints.first { $0.name == config.interBrokerListenerName }?.host ?? ""
      places = config.logDirectories.compactMap { self.node.environment.place(of: $0, host: host) }
      self.places.withLock { $0 = places }
    }
    return BucketMember(node: config.nodeID, incarnationID: incarnation, places: places)
  }

  private func object(_ catalog: Catalog) -> RemoteCatalogObject {
    let image: MetadataImage = catalog.image
    var object: RemoteCatalogObject = RemoteCatalogObject(
      clusterId: self.node.clusterID, recoveryCount: image.nextProducerID.rawValue / RecoveredMetadata.producerIDGap,
      metadataOffset: image.offset.rawValue)
    // The reserved IDs are the same in every cluster.
    object.directoryIds = image.brokers.flatMap { $0.logDirectories }.filter { $0.high != 0 }
    object.members = image.brokers.map { .init(brokerId: $0.nodeID.rawValue, incarnationId: $0.incarnationID) }
    object.topics = image.topicsByName.map { topic in
      let config: TopicConfig = catalog.topic(.id(topic.id))?.config ?? self.node.config.topicDefaults
      let replicaCount: Int = topic[PartitionID(0)].map { $0.assignedReplicas.count - $0.removingReplicas.count } ?? 1
      return .init(
        name: topic.name, topicId: topic.id, partitionCount: Int32(topic.partitions.count),
        replicationFactor: Int16(clamping: replicaCount),
        configs: image.configs(of: .topic(topic.name)).pairs.map { .init(name: $0.name, value: $0.value) },
        retentionMs: config.retention?.wholeMilliseconds ?? -1, retentionBytes: config.retentionBytes ?? -1, hasObjects: config.hasObjects,
        isBackedUp: config.isBackedUp, isMirrored: config.mirroring?.mirror != nil)
    }
    for (topic, listed) in zip(image.topicsByName, object.topics) where listed.hasObjects {
      for index in 0..<listed.partitionCount { object.leaderEpochSum &+= Int64(topic[PartitionID(index)]?.leaderEpoch.rawValue ?? 0) }
    }
    object.acls = image.acls.matching(AclFilter()).map { entry in
      let acl: AclBinding = entry.binding
      return .init(
        resourceType: acl.pattern.resourceType.rawValue, resourceName: acl.pattern.name, patternType: acl.pattern.patternType.rawValue,
        principal: acl.principal.description, host: acl.host, operation: acl.operation.rawValue, permissionType: acl.permission.rawValue)
    }
    object.starts = image.bucketHistory.starts.map {
      .init(brokerId: $0.node.rawValue, incarnationId: $0.incarnationID, offset: $0.offset.rawValue)
    }
    object.topicDefaults = CarriedConfigs.defaults(self.node.configLayers(image)).pairs.map { .init(name: $0.name, value: $0.value) }
    object.settings = image.clientSettings.ordered { $0.key < $1.key }.map { .init(path: $0.key.path, value: $0.value) }
    object.users = image.scramCredentials.all.filter { $0.name != ScramCredentials.decoyName }.map { user in
      .init(
        name: user.name, mechanism: user.mechanism.rawValue, iterations: user.credential.iterations,
        salt: ByteBuffer(bytes: user.credential.salt.revealedBytes), storedKey: ByteBuffer(bytes: user.credential.storedKey.revealedBytes),
        serverKey: ByteBuffer(bytes: user.credential.serverKey.revealedBytes))
    }
    object.tokenCount = Int32(clamping: image.delegationTokens.all().count)
    return object
  }

  func committedOffsets(in coordinated: CoordinatedPartition) -> RemoteOffsetsObject? {
    let (catalog, topic): (Catalog, InternalTopic) = (self.cache.catalog, coordinated.isShareState ? .shareState : .offsets)
    guard let partition = try? catalog.partition(.name(topic.rawValue), coordinated.id).get(), let epoch = partition.ledEpoch,
      partition.refusalToSpeak() == nil, let groups = coordinated.isShareState ? self.queues(coordinated.id) : self.offsets(coordinated.id)
    else { return nil }
    var object: RemoteOffsetsObject = RemoteOffsetsObject(topicId: partition.topicID, leaderEpoch: epoch.rawValue)
    for var group in groups {
      // A topic without a backup is restored empty. A group without a position there would skip the first new records.
      group.commits = group.commits.compactMap { commit in
        catalog.topic(.id(commit.topicId)).map {
          $0.config.hasObjects ? commit : .init(topicId: commit.topicId, partitionIndex: commit.partitionIndex, offset: 0)
        }
      }
      if !group.commits.isEmpty { object.groups.append(group) }
    }
    return object
  }

  private func offsets(_ id: PartitionID) -> [RemoteOffsetsObject.Group]? {
    self.groups[id]?.ask { $0.commits }?.ordered { ExactName($0.group) < ExactName($1.group) }.map { group in
      let commits: [RemoteOffsetsObject.Commit] = group.commits.ordered { $0.partition < $1.partition }.map {
        .init(topicId: $0.topicID, partitionIndex: $0.partition.partition.rawValue, offset: $0.offset.rawValue, metadata: $0.metadata)
      }
      return .init(groupId: group.group, commits: commits)
    }
  }

  private func queues(_ id: PartitionID) -> [RemoteOffsetsObject.Group]? {
    self.shares.states(in: id)?.ordered { $0.key < $1.key }.map { key, state in
      let commit: RemoteOffsetsObject.Commit = .init(
        topicId: key.partition.topicID, partitionIndex: key.partition.partition.rawValue, offset: state.startOffset.rawValue,
        deliveries: state.progress.deliveries)
      return .init(groupId: key.group, commits: [commit])
    }
  }
}
