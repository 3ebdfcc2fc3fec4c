import AccessControl
import Model

/// What one committed batch changed, for those who act on it: each thing once, in the order of its first change.
public struct MetadataDelta: Sendable, Hashable {
  /// In the new image.
  public var createdTopics: UniqueList<KafkaUUID> = []
  /// As they were; not in the new image.
  public var removedTopics: [TopicImage] = []
  public var removedPartitionCount: Int { self.removedTopics.reduce(0) { $0 + $1.partitions.count } }
  /// New or changed, of topics in the new image.
  public var changedPartitions: UniqueList<TopicIDPartition> = []
  /// Every single change of a partition, in the order of the log: what is told to people, not what is acted on.
  public var transitions: [PartitionTransition] = []
  /// A removed topic's configs go with it and are not listed.
  public var changedConfigs: UniqueList<ConfigResource> = []
  public var changedBrokers: UniqueList<NodeID> = []
  /// Why brokers were fenced, where the record says so.
  public var fencingCauses: [NodeID: FencingCause] = [:]
  public var changedControllers: UniqueList<NodeID> = []
  public var featuresChanged = false
  public var mirrorsChanged: Bool = false
  public var aclsChanged: Bool = false
  public var scramCredentialsChanged: Bool = false
  public var clientQuotasChanged: Bool = false
  /// The IDs of delegation tokens. Only records fill it: nobody acts on the tokens of a snapshot.
  public var changedTokens: UniqueList<String> = []

  public init() {}

  /// Everything in `image`, as if it had just come to be: for whoever starts.
  public init(everythingIn image: MetadataImage) {
    for topic in image.topicsByName {
      self.createdTopics.insert(topic.id)
      for index in topic.partitions.indices { self.changedPartitions.insert(TopicIDPartition(topic.id, PartitionID(Int32(index)))) }
    }
    for resource in image.configuredResources { self.changedConfigs.insert(resource) }
    for broker in image.brokers { self.changedBrokers.insert(broker.nodeID) }
    for controller in image.controllers { self.changedControllers.insert(controller.nodeID) }
    self.featuresChanged = true
    self.mirrorsChanged = !image.mirrors.links.isEmpty
    self.aclsChanged = !image.acls.isEmpty
    self.scramCredentialsChanged = !image.scramCredentials.isEmpty
    self.clientQuotasChanged = !image.clientQuotas.isEmpty
  }

  public var isEmpty: Bool {
    self.createdTopics.isEmpty && self.removedTopics.isEmpty && self.changedPartitions.isEmpty && self.changedConfigs.isEmpty
      && self.changedBrokers.isEmpty && self.changedControllers.isEmpty && !self.featuresChanged && !self.mirrorsChanged
      && !self.aclsChanged && !self.scramCredentialsChanged && !self.clientQuotasChanged && self.changedTokens.isEmpty
  }

  mutating func remove(_ topic: TopicImage) {
    self.changedPartitions.removeAll { $0.topicID == topic.id }
    self.transitions.removeAll { $0.partition.topicID == topic.id }
    _ = self.changedConfigs.remove(.topic(topic.name))
    // A topic that came and went within the delta was never seen by anyone.
    if !self.createdTopics.remove(topic.id) { self.removedTopics.append(topic) }
  }
}
