import ConfigCore
import HashTreeCollections
import Model

/// The cluster's metadata up to one offset of the metadata log: immutable once published, cheap to copy (structure is shared).
///
/// Lookups are O(log n) at most. Whatever is listed comes in a defined order, since two nodes must say the same.
public struct MetadataImage: Sendable, Hashable {
  public var clusterID: String
  /// Of the last record in it; -1 before the first.
  public internal(set) var offset = Offset(-1)

  private var topics: TreeDictionary<KafkaUUID, TopicImage> = [:]
  private var topicIDs: TreeDictionary<String, KafkaUUID> = [:]
  /// The topics whose names hold `.` or `_`, by their name with every `.` made a `_`.
  private var collisions: TreeDictionary<String, [String]> = [:]
  private var configs: TreeDictionary<ConfigResource, ConfigValues> = [:]
  /// The keys of `configs` that are client metrics subscriptions.
  private var subscriptions: Set<ConfigResource> = []
  public private(set) var partitionCount = 0
  /// How many topics have `leader.racks` of their own.
  private(set) var leaderRacksCount: Int = 0
  /// The partitions whose `repairReason` is set, in order.
  public private(set) var repairs: [TopicIDPartition] = []
  /// In the order of their ids.
  public private(set) var brokers: [BrokerRegistration] = []
  /// In the order of their ids.
  public private(set) var controllers: [ControllerRegistration] = []
  /// In the order of their names.
  public private(set) var features: [FeatureLevel] = []
  /// The first producer id not given out yet.
  public private(set) var nextProducerID = ProducerID(0)
  public private(set) var receipts = RequestReceipts()
  public private(set) var restrictions: LeaderRestrictions = LeaderRestrictions()
  private(set) var security: BoxedSecurityImage = BoxedSecurityImage()
  public private(set) var mirrors: MirrorImage = MirrorImage()
  public private(set) var bucketHistory: BucketHistory = BucketHistory()
  /// Kafka created the cluster, or it was exported to Kafka. Stays true when the migration is finalized; see `isAdopted`.
  public private(set) var hasKafkaOrigin: Bool = false
  /// Kafka 3's `ZkMigrationState`.
  public private(set) var zooKeeperMigrationState: Int8?

  public struct FeatureLevel: Sendable, Hashable {
    public var name: String
    public var level: Int16
  }

  public init(clusterID: String) { self.clusterID = clusterID }

  // MARK: Lookups

  public var topicCount: Int { self.topics.count }
  public func topic(_ name: String) -> TopicImage? { self.topicIDs[name].flatMap { self.topics[$0] } }
  public func topic(_ id: KafkaUUID) -> TopicImage? { self.topics[id] }
  public func topicID(_ name: String) -> KafkaUUID? { self.topicIDs[name] }
  public func partition(_ partition: TopicIDPartition) -> PartitionImage? { self.topics[partition.topicID]?[partition.partition] }

  /// All topics in the order of their names: O(n log n), for answers that list them all.
  public var topicsByName: [TopicImage] { self.topics.values.sorted { $0.name < $1.name } }

  public func broker(_ id: NodeID) -> BrokerRegistration? { self.place(of: id).flatMap { self.brokers[$0] } }
  public func controller(_ id: NodeID) -> ControllerRegistration? { self.controllers.first { $0.nodeID == id } }
  /// Whether the broker may be in an ISR and lead.
  public func isActive(_ id: NodeID) -> Bool { self.brokers.isActive(id) }

  public func configs(of resource: ConfigResource) -> ConfigValues { self.configs[resource] ?? [:] }
  /// In the order of kind and name.
  public var configuredResources: [ConfigResource] { self.configs.keys.sorted() }
  /// In the order of their names.
  public var clientSubscriptions: [ConfigValues] { self.subscriptions.sorted().map(self.configs(of:)) }
  public var hasClientSubscriptions: Bool { !self.subscriptions.isEmpty }

  public func featureLevel(_ name: String) -> Int16? { self.features.first { $0.name == name }?.level }
  public var metadataVersion: Int16 { self.featureLevel(MetadataVersion.feature) ?? 0 }

  /// A topic that metric names could not tell from `name`, since they have `_` for `.`.
  public func topicColliding(with name: String) -> String? {
    guard TopicName.canCollide(name) else { return nil }
    return self.collisions[TopicName.unified(name)]?.first { $0 != name }
  }

  // MARK: Replay

  /// Applies one record of the log. Deterministic: the same records give equal images, on every node and in every process.
  ///
  /// - Throws: if the record does not fit the image, which means that the log was not written by a correct controller.
  ///   The image is then as it was.
  public mutating func apply(_ change: MetadataChange, at offset: Offset, into delta: inout MetadataDelta) throws(ReplayError) {
    switch change {
    case .topic(let name, let id): try self.addTopic(name, id, &delta)
    case .partition(let partition, let image): try self.addPartition(partition, image, &delta)
    case .partitionChange(let partition, let change):
      guard self.changePartition(partition, change, &delta) else { throw .unknownPartition(partition) }
    case .removeTopic(let id): try self.removeTopic(id, &delta)
    case .registerBroker(let registration):
      if let place = self.place(of: registration.nodeID) {
        self.brokers[place] = registration
      } else {
        let place = self.brokers.firstIndex { $0.nodeID > registration.nodeID } ?? self.brokers.endIndex
        self.brokers.insert(registration, at: place)
      }
      delta.changedBrokers.insert(registration.nodeID)
    case .registerController(let registration):
      self.controllers.removeAll { $0.nodeID == registration.nodeID }
      let place = self.controllers.firstIndex { $0.nodeID > registration.nodeID } ?? self.controllers.endIndex
      self.controllers.insert(registration, at: place)
      delta.changedControllers.insert(registration.nodeID)
    case .unregisterController(let id):
      self.controllers.removeAll { $0.nodeID == id }
      delta.changedControllers.insert(id)
    case .unregisterBroker(let id, let epoch):
      self.brokers.remove(at: try self.place(of: id, epoch, &delta))
      self.restrictions.set(LeaderRestriction(nodeID: id))
    case .leaderRestriction(let restriction):
      guard self.place(of: restriction.nodeID) != nil else { throw .unknownBroker(restriction.nodeID, .unknown) }
      self.restrictions.set(restriction)
      delta.changedBrokers.insert(restriction.nodeID)
    case .brokerRegistrationChange(let change):
      // Generations change regularly, and no broker has to act on them.
      let isRoutine = change.isFenced == nil && !change.beginsControlledShutdown && change.logDirectories == nil
      let place = try self.place(of: change.nodeID, change.epoch)
      if !isRoutine || (change.directoryGenerations == nil && !change.announcesFencing) { delta.changedBrokers.insert(change.nodeID) }
      if change.isFenced == true { delta.fencingCauses[change.nodeID] = change.cause }
      if let generations = change.directoryGenerations { self.brokers[place].directoryGenerations = generations }
      if let cordoned = change.cordonedDirectories { self.brokers[place].cordonedDirectories = cordoned }
      if let floating = change.floating { self.brokers[place].floating = floating }
      if let isFenced = change.isFenced { self.brokers[place].isFenced = isFenced }
      if change.beginsControlledShutdown { self.brokers[place].isInControlledShutdown = true }
      if let directories = change.logDirectories { self.brokers[place].logDirectories = directories }
    case .fenceBroker(let id, let epoch): self.brokers[try self.place(of: id, epoch, &delta)].isFenced = true
    case .unfenceBroker(let id, let epoch): self.brokers[try self.place(of: id, epoch, &delta)].isFenced = false
    case .config(let resource, let name, let value): self.setConfig(resource, name, value, &delta)
    case .featureLevel(let name, let level): self.setFeature(name, level, &delta)
    case .producerIDs(_, _, let next):
      guard next >= self.nextProducerID else { throw .producerIDsWentBack(next) }
      self.nextProducerID = next
    case .clearEligibleLeaderReplicas(let name): try self.clearEligibleLeaderReplicas(name, &delta)
    case .receipt(let receipt): self.receipts.append(receipt)
    case .mirror(let change): try self.changeMirror(change, &delta)
    case .bucket(let events): self.bucketHistory.append(events, at: offset)
    case .security(let change): try self.security.apply(change, into: &delta)
    case .kafka(.zooKeeperMigrationState(let state)): self.zooKeeperMigrationState = state
    case .kafka(.unused(let key, let value, let isRemoval)): self.security.setUnused(key, isRemoval ? nil : value)
    case .kafka, .noOp: break
    }
    if !self.hasKafkaOrigin, change.showsKafkaOrigin { (self.hasKafkaOrigin, delta.featuresChanged) = (true, true) }
    self.offset = offset
  }

  private mutating func changeMirror(_ change: MirrorChange, _ delta: inout MetadataDelta) throws(ReplayError) {
    if case .topic(let mirrored) = change {
      guard let topic = self.topics[mirrored.topicID] else { throw .unknownTopic(mirrored.topicID) }
      delta.changedConfigs.insert(.topic(topic.name))
    }
    self.mirrors.apply(change)
    delta.mirrorsChanged = true
  }

  /// False if there is no such partition.
  @discardableResult
  private mutating func changePartition(_ partition: TopicIDPartition, _ change: PartitionChange, _ delta: inout MetadataDelta) -> Bool {
    // One lookup, which changes the topic in place.
    guard let (before, after) = self.topics[partition.topicID]?.apply(change, to: partition.partition) else { return false }
    if before.repairReason != after.repairReason { self.noteRepair(of: partition, after) }
    delta.changedPartitions.insert(partition)
    delta.transitions.append(
      PartitionTransition(partition: partition, reason: change.reason, before: before, after: after, cause: change.cause))
    return true
  }

  private mutating func noteRepair(of id: TopicIDPartition, _ partition: PartitionImage) {
    self.repairs.removeAll { $0 == id }
    if partition.repairReason != nil { self.repairs.insert(id, at: self.repairs.firstIndex { $0 > id } ?? self.repairs.endIndex) }
  }

  private mutating func clearEligibleLeaderReplicas(_ name: String?, _ delta: inout MetadataDelta) throws(ReplayError) {
    let topics: [TopicImage]
    if let name {
      guard let topic = self.topic(name) else { throw .unknownTopicName(name) }
      topics = [topic]
    } else {
      topics = self.topicsByName
    }
    var change = PartitionChange()
    change.eligibleLeaderReplicas = []
    change.lastKnownEligibleLeaderReplicas = []
    change.unconfirmedReplicas = []
    change.reason = .minInSyncReplicasChanged
    for topic in topics {
      for (index, partition) in topic.partitions.enumerated()
      where !partition.eligibleLeaderReplicas.isEmpty || !partition.lastKnownEligibleLeaderReplicas.isEmpty {
        self.changePartition(TopicIDPartition(topic.id, PartitionID(Int32(index))), change, &delta)
      }
    }
  }

  private mutating func addTopic(_ name: String, _ id: KafkaUUID, _ delta: inout MetadataDelta) throws(ReplayError) {
    guard self.topics[id] == nil, self.topicIDs[name] == nil else { throw .topicExists(name: name, id: id) }
    self.topics[id] = TopicImage(name: name, id: id)
    self.topicIDs[name] = id
    if TopicName.canCollide(name) {
      // In the order of the names, so that the image does not depend on how it came to be.
      let place = self.collisions[TopicName.unified(name)]?.firstIndex { $0 > name }
      self.collisions[TopicName.unified(name), default: []].insert(name, at: place ?? self.collisions[TopicName.unified(name)]?.count ?? 0)
    }
    delta.createdTopics.insert(id)
  }

  private mutating func addPartition(
    _ partition: TopicIDPartition, _ image: PartitionImage, _ delta: inout MetadataDelta
  ) throws(ReplayError) {
    // The count alone: a copy of the topic held here would make the append below copy all its partitions.
    guard let count = self.topics[partition.topicID]?.partitions.count else { throw .unknownTopic(partition.topicID) }
    guard Int(partition.partition.rawValue) == count else { throw .partitionOutOfOrder(partition, expected: count) }
    self.topics[partition.topicID]!.partitions.append(image)
    self.partitionCount += 1
    if image.repairReason != nil { self.noteRepair(of: partition, image) }
    delta.changedPartitions.insert(partition)
    delta.transitions.append(PartitionTransition(partition: partition, reason: image.reason, before: nil, after: image))
  }

  private mutating func removeTopic(_ id: KafkaUUID, _ delta: inout MetadataDelta) throws(ReplayError) {
    guard let topic = self.topics.removeValue(forKey: id) else { throw .unknownTopic(id) }
    self.topicIDs[topic.name] = nil
    if self.configs.removeValue(forKey: .topic(topic.name))?[RackRules.leadersKey] != nil { self.leaderRacksCount -= 1 }
    self.repairs.removeAll { $0.topicID == id }
    self.mirrors.removeTopic(id)
    self.partitionCount -= topic.partitions.count
    if TopicName.canCollide(topic.name) {
      let unified = TopicName.unified(topic.name)
      self.collisions[unified, default: []].removeAll { $0 == topic.name }
      if self.collisions[unified] == [] { self.collisions[unified] = nil }
    }
    delta.remove(topic)
  }

  private mutating func setConfig(_ resource: ConfigResource, _ name: String, _ value: String?, _ delta: inout MetadataDelta) {
    if resource.kind == .topic, name == RackRules.leadersKey {
      self.leaderRacksCount += (value == nil ? 0 : 1) - (self.configs[resource]?[name] == nil ? 0 : 1)
    }
    self.configs[resource, default: [:]][name] = value
    if self.configs[resource] == [:] { self.configs[resource] = nil }
    if resource.kind == .clientMetrics {
      if self.configs[resource] == nil { self.subscriptions.remove(resource) } else { self.subscriptions.insert(resource) }
    }
    delta.changedConfigs.insert(resource)
  }

  private mutating func setFeature(_ name: String, _ level: Int16, _ delta: inout MetadataDelta) {
    // Kafka 3.9 writes this record by mistake. The quorum's control records hold the level.
    if name == KRaftVersion.feature { return }
    self.features.removeAll { $0.name == name }
    // Level 0 is how the log says that a feature is off.
    if level != 0 {
      let place = self.features.firstIndex { $0.name > name } ?? self.features.endIndex
      self.features.insert(FeatureLevel(name: name, level: level), at: place)
    }
    delta.featuresChanged = true
  }

  private func place(of id: NodeID) -> Int? { self.brokers.place(of: id) }

  private func place(of id: NodeID, _ epoch: BrokerEpoch) throws(ReplayError) -> Int {
    guard let place = self.place(of: id), self.brokers[place].epoch == epoch else { throw .unknownBroker(id, epoch) }
    return place
  }

  private func place(of id: NodeID, _ epoch: BrokerEpoch, _ delta: inout MetadataDelta) throws(ReplayError) -> Int {
    let place = try self.place(of: id, epoch)
    delta.changedBrokers.insert(id)
    return place
  }
}

/// A record that does not fit the records before it.
public enum ReplayError: Error, Sendable, Hashable, CustomStringConvertible {
  case topicExists(name: String, id: KafkaUUID)
  case unknownTopic(KafkaUUID)
  case unknownTopicName(String)
  case unknownPartition(TopicIDPartition)
  case partitionOutOfOrder(TopicIDPartition, expected: Int)
  case unknownBroker(NodeID, BrokerEpoch)
  case producerIDsWentBack(ProducerID)
  case aclExists(KafkaUUID)
  case unknownAcl(KafkaUUID)
  case invalidTransaction(String)

  public var description: String {
    switch self {
    case .topicExists(let name, let id): "a topic named \(name) or with id \(id) already exists"
    case .unknownTopic(let id): "there is no topic with id \(id)"
    case .unknownTopicName(let name): "there is no topic named \(name)"
    case .unknownPartition(let partition): "there is no partition \(partition)"
    case .partitionOutOfOrder(let partition, let expected): "partition \(partition) is out of order, expected \(expected)"
    case .unknownBroker(let id, let epoch): "broker \(id) is not registered with epoch \(epoch)"
    case .producerIDsWentBack(let next): "the next producer id would decrease to \(next)"
    case .aclExists(let id): "an ACL with id \(id) or with the same fields already exists"
    case .invalidTransaction(let reason): "invalid metadata transaction: \(reason)"
    case .unknownAcl(let id): "there is no ACL with id \(id)"
    }
  }
}
