import AccessControl
import ConfigCore
import HashTreeCollections
import Model

/// Levels of the feature `apus.mirror.version`. The first mirror sets level 1, which keeps out releases that would accept writes.
/// Level 2 keeps out those that know neither a mirror's topic configs nor `retention.from.arrival`.
public enum MirrorVersion {
  public static let feature: String = "apus.mirror.version"
  public static let supported: BrokerRegistration.FeatureRange = BrokerRegistration.FeatureRange(name: feature, versions: 0...2)
}

/// A mirror: this cluster's link to one source cluster.
public struct MirrorLink: Sendable, Hashable {
  /// A TLS or SASL property of a Kafka client. A key store's location holds the store itself.
  public struct Credential: Sendable, Hashable {
    public var name: String
    public var value: Secret

    public init(name: String, value: Secret) { (self.name, self.value) = (name, value) }
  }

  public var id: KafkaUUID
  public var name: String
  public var sourceClusterID: String
  /// See `MirrorSettings`.
  public var configs: ConfigValues
  public var credentials: [Credential]
  /// The source's group configs and quotas as last seen. Only their changes are applied.
  public var sourceSettings: [ClientSetting: String] = [:]
  /// The source's IDs of the latest topics that were promoted and then deleted here. They are not copied again.
  public var deletedTopics: [KafkaUUID] = []

  public init(id: KafkaUUID, name: String, sourceClusterID: String, configs: ConfigValues, credentials: [Credential]) {
    (self.id, self.name, self.sourceClusterID, self.configs, self.credentials) = (id, name, sourceClusterID, configs, credentials)
  }

  /// A copied ACL shares half of its ID with the mirror, which tells it from the cluster's own.
  public func hasCopied(_ acl: AclIndex.Entry) -> Bool { acl.id.high == self.id.high }
}

/// A topic that is or was a copy. The entry lasts as long as the topic, because a reversal needs it after the mirror is deleted.
public struct MirroredTopic: Sendable, Hashable {
  /// The numbers are stored.
  public enum State: Int8, Sendable {
    case copying = 0
    /// Copying has ended. The topic is read-only until every partition is sealed.
    case promoting = 1
    case promoted = 2
  }

  public var topicID: KafkaUUID
  public var linkID: KafkaUUID
  /// Zero if the source has no topic IDs.
  public var sourceTopicID: KafkaUUID
  /// Rises with each reversal, above the source's.
  public var copyEpoch: Int32
  public var state: State = .copying
  /// As last seen. Only their changes are applied, so a config that is changed here stays.
  public var sourceConfigs: ConfigValues = [:]
  /// Can be shorter than the topic.
  public var partitions: [MirroredPartition] = []

  public init(topicID: KafkaUUID, linkID: KafkaUUID, sourceTopicID: KafkaUUID, copyEpoch: Int32 = 1) {
    (self.topicID, self.linkID, self.sourceTopicID, self.copyEpoch) = (topicID, linkID, sourceTopicID, copyEpoch)
  }

  /// When two topics were promoted from each other, the one that was promoted last has the newer records.
  public func wasPromoted(after other: KafkaUUID, copyEpoch: Int32) -> Bool { self.sourceTopicID == other && self.copyEpoch >= copyEpoch }

  /// It was writable here before.
  public var isReversed: Bool { self.copyEpoch > 1 }

  /// The source's compaction removes tombstones of this age. Nil if it does not compact.
  public var tombstoneRetentionMs: Int64? {
    guard self.sourceConfigs[Keys.topic.cleanupPolicy.name]?.contains("compact") == true else { return nil }
    return self.sourceConfigs[Keys.topic.deleteRetentionMs.name].flatMap { Int64($0) }.flatMap { $0 < 0 ? nil : $0 } ?? .max
  }

  public subscript(id: PartitionID) -> MirroredPartition {
    get { self.partitions.indices.contains(Int(id.rawValue)) ? self.partitions[Int(id.rawValue)] : MirroredPartition() }
    set {
      while self.partitions.count <= id.rawValue { self.partitions.append(MirroredPartition()) }
      self.partitions[Int(id.rawValue)] = newValue
    }
  }
}

/// What every leader of a mirrored partition must know, besides its log.
public struct MirroredPartition: Sendable, Hashable {
  /// The state of the copy when copying ended.
  public struct Promotion: Sendable, Hashable {
    /// Below this offset the log equals the source's.
    public var copiedEnd: Offset
    /// The last known one, or `.unknown`.
    public var sourceEnd: Offset
    /// What the source received after this time may be missing.
    public var completeTime: Timestamp
    public var abortedCount: Int32
    /// The abort markers are committed.
    public var isSealed: Bool

    public init(copiedEnd: Offset, sourceEnd: Offset, completeTime: Timestamp, abortedCount: Int32, isSealed: Bool) {
      (self.copiedEnd, self.sourceEnd, self.completeTime) = (copiedEnd, sourceEnd, completeTime)
      (self.abortedCount, self.isSealed) = (abortedCount, isSealed)
    }
  }

  /// What the source's compaction could hide from a later leader. It is stored before the batches that it is about are appended.
  public struct Evidence: Sendable, Hashable {
    /// Of the last batch. It shows a truncation even if that batch is gone.
    public var sourceEpoch: LeaderEpoch = .unknown
    /// When the first batch was copied.
    public var startTime: Timestamp = .none
    /// From here on, the source may have removed tombstones before they were copied; otherwise `unknown`.
    public var gapOffset: Offset = .unknown

    public init() {}

    public init(sourceEpoch: Int32, startTime: Int64, gapOffset: Int64) {
      (self.sourceEpoch, self.startTime, self.gapOffset) = (LeaderEpoch(sourceEpoch), Timestamp(max(-1, startTime)), Offset(gapOffset))
    }
  }

  public var evidence: Evidence = Evidence()
  /// Records from here on are not known to be the source's. Nothing is copied while this is set.
  public var divergingOffset: Offset?
  /// An operator has agreed to remove those records.
  public var isTruncating: Bool = false
  /// The leader epoch of the last such truncation. Replicas treat it like an unclean election.
  public var truncationEpoch: LeaderEpoch = .unknown
  /// The copy has not reached the source's end since that truncation, so groups can be past its own end.
  public var isCatchingUp: Bool = false
  public var promotion: Promotion?

  public init(divergingOffset: Offset? = nil, promotion: Promotion? = nil) {
    (self.divergingOffset, self.promotion) = (divergingOffset, promotion)
  }
}

/// Each replaces the previous entry.
public enum MirrorChange: Sendable, Hashable {
  case link(MirrorLink)
  case removeLink(KafkaUUID)
  case topic(MirroredTopic)
}

/// All mirrors and their topics.
public struct MirrorImage: Sendable, Hashable {
  /// In the order of their names.
  public private(set) var links: [MirrorLink] = []
  private var topicsByID: TreeDictionary<KafkaUUID, MirroredTopic> = [:]

  /// In the order of their IDs.
  public var topics: [MirroredTopic] { self.topicsByID.values.sorted { $0.topicID < $1.topicID } }

  public subscript(topicID: KafkaUUID) -> MirroredTopic? { self.topicsByID[topicID] }
  public func link(_ id: KafkaUUID) -> MirrorLink? { self.links.first { $0.id == id } }
  public func topics(of link: KafkaUUID) -> [MirroredTopic] { self.topics.filter { $0.linkID == link } }

  public func link(named name: String) throws(ApiError) -> MirrorLink {
    if let link = self.links.first(where: { $0.name == name }) { return link }
    throw ApiError(.resourceNotFound, "Mirror '\(name)' does not exist.")
  }

  var records: [MirrorChange] { self.links.map { .link($0) } + self.topics.map { .topic($0) } }

  mutating func apply(_ change: MirrorChange) {
    switch change {
    case .link(let link): self.links = (self.links.filter { $0.id != link.id } + [link]).sorted { $0.name < $1.name }
    case .removeLink(let id): self.links.removeAll { $0.id == id }
    case .topic(let topic): self.topicsByID[topic.topicID] = topic
    }
  }

  mutating func removeTopic(_ id: KafkaUUID) {
    guard let topic = self.topicsByID.removeValue(forKey: id), topic.state == .promoted, topic.sourceTopicID != .zero,
      let index = self.links.firstIndex(where: { $0.id == topic.linkID })
    else { return }
    self.links[index].deletedTopics = self.links[index].deletedTopics.suffix(4_095) + [topic.sourceTopicID]
  }

  /// What the topic's replicas need to know.
  public func mirroring(of topicID: KafkaUUID) -> TopicMirroring? {
    guard let topic = self[topicID] else { return nil }
    let name: String? = topic.state == .promoted ? nil : self.link(topic.linkID)?.name
    var mirroring: TopicMirroring = TopicMirroring(mirror: name, isCopying: topic.state == .copying)
    mirroring.sourceClusterID = self.link(topic.linkID)?.sourceClusterID
    if topic.state == .copying, !topic.isReversed, !ConfigOverrides.changeRetention(topic.sourceConfigs) {
      mirroring.sourceRetention = topic.sourceConfigs[Keys.topic.retentionMs.name].flatMap { Int64($0) }.map { .milliseconds($0) }
      mirroring.sourceRetentionBytes = topic.sourceConfigs[Keys.topic.retentionBytes.name].flatMap { Int64($0) }
    }
    for index in topic.partitions.indices { mirroring.copiedEnds[PartitionID(Int32(index))] = topic.partitions[index].promotion?.copiedEnd }
    for (index, partition) in topic.partitions.enumerated() where partition.divergingOffset != nil && topic.state == .copying {
      mirroring.divergedPartitions.insert(PartitionID(Int32(index)))
    }
    for (index, partition) in topic.partitions.enumerated() where partition.truncationEpoch != .unknown {
      mirroring.truncationEpochs[PartitionID(Int32(index))] = partition.truncationEpoch
      if partition.isTruncating { mirroring.truncationOffsets[PartitionID(Int32(index))] = partition.divergingOffset }
    }
    return mirroring
  }
}
