import Base
import ConfigCore
import Metadata
import Model

/// One committed change of the metadata, classified for the publishers of one broker.
struct MetadataUpdate: Sendable {
  let previous: MetadataImage
  let image: MetadataImage
  let delta: MetadataDelta
  /// By topic ID: partitions that are new, or have a new leader epoch or assignment.
  private(set) var leaderChanges: [KafkaUUID: [PartitionID]] = [:]
  /// By topic ID: the other changed partitions.
  private(set) var isrChanges: [KafkaUUID: [PartitionID]] = [:]
  private(set) var reconfigured: Set<KafkaUUID> = []
  /// Topics that are new, reconfigured or in `leaderChanges`, in name order.
  private(set) var changedTopics: [TopicImage] = []
  private let nodeID: NodeID

  init(from previous: MetadataImage, to image: MetadataImage, _ delta: MetadataDelta, nodeID: NodeID) {
    (self.previous, self.image, self.delta, self.nodeID) = (previous, image, delta, nodeID)
    for partition in delta.changedPartitions {
      if Self.isLed(partition, in: image, asIn: previous) {
        self.isrChanges[partition.topicID, default: []].append(partition.partition)
      } else {
        self.leaderChanges[partition.topicID, default: []].append(partition.partition)
      }
    }
    self.reconfigured = self.reconfiguredTopics(image, delta)
    let touched = Set(self.leaderChanges.keys).union(delta.createdTopics).union(self.reconfigured)
    self.changedTopics = touched.compactMap { image.topic($0) }.ordered { $0.name < $1.name }
  }

  var movesFencedLeaders: Bool { self.delta.transitions.contains { $0.reason == .brokerFenced && $0.leaderChanged } }

  var changesBrokerConfig: Bool { self.delta.changedConfigs.contains { self.concernsThisBroker($0) } }

  var beginsOrEndsRepairs: Bool { self.previous.repairs.isEmpty != self.image.repairs.isEmpty }

  /// Whether partitions may have settled in other racks. A failover does not count: its leaders return.
  var movesBetweenRacks: Bool {
    self.image.brokers.contains { $0.rack != nil }
      && self.delta.transitions.contains { $0.reason == .reassignmentCompleted || $0.reason == .preferredElection }
  }

  /// Whether topics, partition counts or group configurations changed.
  var changesSubscriptions: Bool {
    !self.delta.createdTopics.isEmpty || !self.delta.removedTopics.isEmpty || self.delta.changedConfigs.contains { $0.kind == .group }
      || self.delta.aclsChanged || self.changedTopics.contains { self.previous.topic($0.id)?.partitions.count != $0.partitions.count }
  }

  /// Whether the partition is new to nobody, and led by the same broker in the same epoch.
  private static func isLed(_ id: TopicIDPartition, in image: MetadataImage, asIn old: MetadataImage) -> Bool {
    guard let before = old.partition(id), let after = image.partition(id) else { return false }
    return before.leaderEpoch == after.leaderEpoch && before.assignedReplicas == after.assignedReplicas
      && before.directories == after.directories
  }

  /// Topics whose configuration may be another now.
  private func reconfiguredTopics(_ image: MetadataImage, _ delta: MetadataDelta) -> Set<KafkaUUID> {
    var topics: Set<KafkaUUID> = []
    for resource in delta.changedConfigs {
      switch resource.kind {
      case .topic:
        if let id = image.topicID(resource.name) { topics.insert(id) }
      case .broker where self.concernsThisBroker(resource):
        // Any topic may inherit it.
        topics.formUnion(image.topicsByName.map { $0.id })
      case .broker, .brokerLogger, .clientMetrics, .group: break
      }
    }
    return topics
  }

  private func concernsThisBroker(_ resource: ConfigResource) -> Bool {
    guard resource.kind == .broker else { return false }
    guard resource.name.isEmpty else { return Int32(resource.name) == self.nodeID.rawValue }
    // The registry's note changes with every new schema, and configures nothing.
    let (old, new) = (self.previous.configs(of: resource), self.image.configs(of: resource))
    let note: String = Keys.cluster.usedSchemaIDs.name
    return old[note] == new[note] || old.pairs.filter { $0.name != note } != new.pairs.filter { $0.name != note }
  }
}
