import ConfigCore
import Model

/// A coordinator's topic, and the settings that it is created with on every path.
///
/// Each step fills in only what the request leaves open, so a value that a client names always wins.
public enum InternalTopic: String, Sendable, CaseIterable {
  case offsets = "__consumer_offsets"
  case transactions = "__transaction_state"
  case shareState = "__share_group_state"

  private struct Settings {
    var partitions: BrokerKey<Int>
    var factor: BrokerKey<Int>
    var segmentBytes: BrokerKey<Int>
    /// A topic with a minimum of its own also rules out unclean elections.
    var minInSync: BrokerKey<Int>?
    var fixed: KeyValuePairs<String, String>
  }

  private var keys: Settings {
    let (cleanup, compression): (String, String) = (Keys.topic.cleanupPolicy.name, Keys.topic.compressionType.name)
    switch self {
    case .offsets:
      return Settings(
        partitions: Keys.groups.offsetsTopicNumPartitions, factor: Keys.groups.offsetsTopicReplicationFactor,
        segmentBytes: Keys.groups.offsetsTopicSegmentBytes, fixed: [cleanup: "compact", compression: "producer"])
    case .transactions:
      return Settings(
        partitions: Keys.transactions.stateLogNumPartitions, factor: Keys.transactions.stateLogReplicationFactor,
        segmentBytes: Keys.transactions.stateLogSegmentBytes, minInSync: Keys.transactions.stateLogMinISR,
        fixed: [cleanup: "compact", compression: "uncompressed"])
    case .shareState:
      // Its updates share a key, so it must not be compacted. Only its coordinators may delete from it.
      return Settings(
        partitions: Keys.shares.stateTopicNumPartitions, factor: Keys.shares.stateTopicReplicationFactor,
        segmentBytes: Keys.shares.stateTopicSegmentBytes, minInSync: Keys.shares.stateTopicMinISR,
        fixed: [cleanup: "delete", compression: "producer", Keys.topic.retentionMs.name: "-1", Keys.topic.retentionBytes.name: "-1"])
    }
  }

  var defaultFactor: Int { self.keys.factor.defaultValue }
  /// Nil if the topic uses the cluster's `min.insync.replicas`.
  var defaultMinInSyncReplicas: Int? { self.keys.minInSync?.defaultValue }

  func explicitFactor(in config: StaticConfig) -> Int? { Self.number(config[self.keys.factor]) }

  /// Fills in the configs that the topic always has, and the settings that `config` names explicitly.
  public func configured(_ requested: CreateTopics.Topic, by config: StaticConfig) -> CreateTopics.Topic {
    var topic = requested
    topic.fill(partitions: Self.number(config[self.keys.partitions]), factor: self.explicitFactor(in: config))
    for (name, value) in self.keys.fixed { topic.fill(name, value) }
    topic.fill(Keys.topic.segmentBytes.name, config[self.keys.segmentBytes])
    if let minInSync = self.keys.minInSync {
      topic.fill(ControllerConfig.uncleanLeaderElection, "false")
      topic.fill(ControllerConfig.minInSyncReplicas, config[minInSync])
    }
    return topic
  }

  /// Fills in the defaults for a cluster of `brokerCount` brokers.
  public func withDefaults(_ requested: CreateTopics.Topic, brokerCount: Int) -> CreateTopics.Topic {
    var topic = requested
    topic.fill(partitions: self.keys.partitions.defaultValue, factor: max(1, min(self.defaultFactor, brokerCount)))
    topic.fill(Keys.topic.segmentBytes.name, String(self.keys.segmentBytes.defaultValue))
    // On a single replica, the default minimum would block writes while the second replica catches up. `GrowInternalTopics` sets it later.
    let factor = topic.assignments.first?.replicas.count ?? Int(topic.replicationFactor)
    if let minimum = self.defaultMinInSyncReplicas, factor >= minimum { topic.fill(ControllerConfig.minInSyncReplicas, String(minimum)) }
    return topic
  }

  /// The topic as the controller creates it, and its `PartitionImage.targetReplicationFactor`.
  func resolve(_ requested: CreateTopics.Topic, on state: ControllerMachine) throws(ApiError) -> (CreateTopics.Topic, Int16) {
    var topic = self.configured(requested, by: state.settings.staticConfig)
    // Kafka 3.9 allows smaller segments than Kafka 4. Such a setting must not leave an adopted cluster without its coordinators.
    for (index, config) in topic.configs.enumerated() where state.image.isAdopted {
      topic.configs[index].value = KafkaCompatibility.nearestValue(config.name, config.value) ?? config.value
    }
    let brokerCount = ReplicaPlacer.usable(state.placementCandidates).count
    if topic.assignments.isEmpty, topic.replicationFactor > brokerCount {
      throw ApiError(
        .invalidReplicationFactor,
        "\(topic.name) needs \(topic.replicationFactor) replicas, but only \(brokerCount) broker(s) are available. "
          + "Start more brokers, or lower \(self.keys.factor.name).\(state.placementBanNotes)")
    }
    let grows = topic.assignments.isEmpty && topic.replicationFactor == -1 && brokerCount < self.defaultFactor
    return (self.withDefaults(topic, brokerCount: brokerCount), grows ? Int16(self.defaultFactor) : 0)
  }

  /// Values were validated at startup.
  private static func number(_ text: String?) -> Int? { text.flatMap { Int(trimmed($0)) } }
}

extension CreateTopics.Topic {
  fileprivate mutating func fill(partitions: Int?, factor: Int?) {
    guard self.assignments.isEmpty else { return }
    if self.numPartitions == -1, let partitions { self.numPartitions = Int32(partitions) }
    if self.replicationFactor == -1, let factor { self.replicationFactor = Int16(factor) }
  }

  fileprivate mutating func fill(_ name: String, _ value: String?) {
    if let value, !self.configs.contains(where: { $0.name == name }) { self.configs.append(Config(name: name, value: value)) }
  }
}
