import ConfigCore
import JSON
import KafkaClient

/// A setting that puts data at risk, and the shell command that repairs it.
struct ClusterRepair: Equatable {
  var problem: String
  var command: String
  /// What the command does: it adds replicas, or sets topic configs.
  var growth: Growth?
  var change: Change?

  struct Growth: Equatable {
    var topic: String
    var factor: Int
  }
  struct Change: Equatable {
    var topic: String
    var configs: [String: String]
  }

  var json: JSONValue { .object([("problem", .string(self.problem)), ("command", .string(self.command))]) }
}

/// Compares the coordinators' topics with the broker configuration that they should have been created from.
///
/// The partition count is not checked. Any count works, and a change would map groups to partitions that lack their offsets.
struct InternalTopicCheck {
  /// What a topic holds, and the broker keys that it is created from.
  private struct Expectation {
    var contents: String
    var factor: String
    var segmentBytes: String
    var minISR: String?
  }

  private static let shareState: String = "__share_group_state"
  private static let keysByTopic: [String: Expectation] = [
    "__consumer_offsets": Expectation(
      contents: "committed offsets", factor: Keys.groups.offsetsTopicReplicationFactor.name,
      segmentBytes: Keys.groups.offsetsTopicSegmentBytes.name),
    "__transaction_state": Expectation(
      contents: "transaction state", factor: Keys.transactions.stateLogReplicationFactor.name,
      segmentBytes: Keys.transactions.stateLogSegmentBytes.name, minISR: Keys.transactions.stateLogMinISR.name),
    Self.shareState: Expectation(
      contents: "share group state", factor: Keys.shares.stateTopicReplicationFactor.name,
      segmentBytes: Keys.shares.stateTopicSegmentBytes.name, minISR: Keys.shares.stateTopicMinISR.name),
  ]
  private static let retentionKeys: [String] = [Keys.topic.retentionMs.name, Keys.topic.retentionBytes.name]

  static func hasOwnMinISR(_ topic: String) -> Bool { Self.keysByTopic[topic]?.minISR != nil }

  var topicConfigs: [String: [String: String]] = [:]
  var brokerConfigs: [ConfigEntry] = []

  /// The repairs, in the order in which to run them: raising `min.insync.replicas` before the replicas exist would block writes.
  func repairs(for topics: [TopicDescription], brokerCount: Int, bootstrap: BrokerAddress?) -> [ClusterRepair] {
    let target = ClusterText.bootstrapOption(bootstrap)
    return topics.flatMap { self.repairs(for: $0, brokerCount: brokerCount, target) }
  }

  private func repairs(for topic: TopicDescription, brokerCount: Int, _ target: String) -> [ClusterRepair] {
    guard let keys = Self.keysByTopic[topic.name] else { return [] }
    let configs = self.topicConfigs[topic.name] ?? [:]
    let contents = keys.contents
    var repairs: [ClusterRepair] = []
    func alter(_ settings: [String: String], because problem: String) {
      let options = settings.sorted { $0.key < $1.key }.map { " --config \($0.key)=\($0.value)" }.joined()
      repairs.append(
        ClusterRepair(
          problem: "\(topic.name) has \(problem)", command: "apus topic alter \(topic.name)\(options)\(target)",
          change: .init(topic: topic.name, configs: settings)))
    }

    if topic.name == Self.shareState {
      // Retention comes first: the delete policy would put it into effect.
      for key in Self.retentionKeys {
        if let value = configs[key], !value.hasPrefix("-") { alter([key: "-1"], because: "\(key)=\(value): retention deletes \(contents)") }
      }
      if let policy = configs[Keys.topic.cleanupPolicy.name], policy.contains("compact") {
        alter([Keys.topic.cleanupPolicy.name: "delete"], because: "cleanup.policy=\(policy): compaction deletes \(contents)")
      }
    } else if let policy = configs[Keys.topic.cleanupPolicy.name], policy != "compact" {
      var settings = [Keys.topic.cleanupPolicy.name: "compact"]
      settings[Keys.topic.segmentBytes.name] = self.setting(keys.segmentBytes).map { "\($0.value)" }
      let effect = policy.contains("delete") ? "retention deletes \(contents)" : "it grows without limit"
      alter(settings, because: "cleanup.policy=\(policy): \(effect)")
    }
    guard let configured = self.setting(keys.factor), let actual = topic.partitions.map(\.replicas.count).min() else {
      return repairs
    }
    let factor = configured.isExplicit ? configured.value : min(configured.value, brokerCount)
    if actual < factor {
      let advice = factor > brokerCount ? "add brokers before the repair, or lower that key" : "\(contents) can be lost with a broker"
      repairs.append(
        ClusterRepair(
          problem: "\(topic.name) has replication factor \(actual) instead of \(factor) (\(keys.factor)): \(advice)",
          command: "apus cluster reassign plan --topic \(topic.name) --replication-factor \(factor)\(target)"
            + " | apus cluster reassign apply - --wait\(target)",
          growth: .init(topic: topic.name, factor: factor)))
    }
    guard let minISRKey = keys.minISR else { return repairs }
    if let minISR = self.setting(minISRKey), let current = configs[Keys.topic.minInSyncReplicas.name].flatMap({ Int($0) }) {
      // By default, the topic stays writable with one replica down.
      let wanted = min(minISR.value, max(actual, factor) - (minISR.isExplicit ? 0 : 1))
      if current < wanted {
        alter(
          [Keys.topic.minInSyncReplicas.name: "\(wanted)"],
          because: "min.insync.replicas=\(current) instead of \(wanted) (\(minISRKey))")
      }
    }
    if configs[Keys.topic.uncleanLeaderElectionEnable.name] == "true" {
      alter(
        [Keys.topic.uncleanLeaderElectionEnable.name: "false"],
        because: "unclean.leader.election.enable=true: an election can lose \(contents)")
    }
    return repairs
  }

  private func setting(_ name: String) -> (value: Int, isExplicit: Bool)? {
    guard let entry = self.brokerConfigs.first(where: { $0.name == name }), let value = entry.value.flatMap({ Int($0) }) else { return nil }
    return (value, entry.source != .defaultValue)
  }
}

extension InternalTopicCheck {
  /// Reads the configuration from `broker`. What it does not return is not checked.
  init(_ admin: KafkaAdmin, broker: Int32) async {
    let topicKeys = [Keys.topic.cleanupPolicy.name, Keys.topic.minInSyncReplicas.name, Keys.topic.uncleanLeaderElectionEnable.name]
    let brokerKeys = Self.keysByTopic.values.flatMap { [$0.factor, $0.segmentBytes] } + Self.keysByTopic.values.compactMap { $0.minISR }
    self.init(
      topicConfigs: (try? await admin.topicConfigs(Self.keysByTopic.keys.sorted(), names: topicKeys + Self.retentionKeys)) ?? [:],
      brokerConfigs: (try? await admin.describeConfigs(.broker(broker), names: brokerKeys)) ?? [])
  }
}
