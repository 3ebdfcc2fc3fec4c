import ClusterAdmin
import CommandSupport
import ConfigCore
import Controller
import LogCore
import Model

/// The configs by which a stopped broker's log is rewritten. In a cluster, the other nodes may have changed those that delete records.
struct OfflineConfigs {
  private static let compactionKeys: [(name: String, brokerName: String)] = [
    (Keys.topic.cleanupPolicy.name, Keys.topic.cleanupPolicy.brokerName),
    (Keys.topic.minCompactionLagMs.name, Keys.topic.minCompactionLagMs.brokerName),
    (Keys.topic.deleteRetentionMs.name, Keys.topic.deleteRetentionMs.brokerName),
  ]

  private let partition: TopicPartition
  private let history: ClusterHistory
  private let stored: [String: String]
  private var overrides: [String: String] = [:]

  /// - Parameter history: empty if the metadata log is in another directory.
  init(of partition: TopicPartition, history: ClusterHistory, overrides: [PairArgument]) throws {
    (self.partition, self.history, self.stored) = (partition, history, history.topicConfigs[partition.topic] ?? [:])
    for (name, value) in try ConfigUnits.convert(overrides) { self.overrides[name] = value }
  }

  func forSealing() throws -> LogConfig {
    var values: [String: String] = self.stored
    if !self.history.isOfSingleNode { (values[Keys.topic.cleanupPolicy.name], values[Keys.topic.segmentZstdRecompress.name]) = (nil, nil) }
    return try Self.config(values.merging(self.overrides) { $1 })
  }

  func forCompaction() throws -> LogConfig {
    var values: [String: String] = self.stored
    // A broker's own config goes before the cluster's default, whose ID is empty.
    for (id, configs) in self.history.brokerConfigs.sorted(by: { $0.key > $1.key }) where id.isEmpty || self.history.isOfSingleNode {
      for key in Self.compactionKeys where values[key.name] == nil { values[key.name] = configs[key.brokerName] }
    }
    if self.history.hasDiverged(self.partition) { throw CommandFailure("this copy has diverged from its mirror's source; resync it first") }
    if !self.history.isOfSingleNode {
      try self.requireCurrent(values)
      values[Keys.topic.segmentZstdRecompress.name] = nil
    }
    let config: LogConfig = try Self.config(values.merging(self.overrides) { $1 })
    guard config.compaction != nil else {
      throw Self.notCompact(self.history.isOfSingleNode ? "; pass --config cleanup.policy=compact to compact it anyway" : "")
    }
    return config
  }

  /// One replica must not lose records that the others keep, so both the operator and the broker have to know the topic as compacted.
  private func requireCurrent(_ values: [String: String]) throws {
    if self.history.hasTopic(self.partition.topic), try Self.config(values).compaction == nil {
      throw Self.notCompact("; if that has changed, start the broker so that it learns of it")
    }
    let missing: [String] = Self.compactionKeys.map(\.name).filter { self.overrides[$0] == nil }
    guard missing.isEmpty else {
      throw CommandFailure(
        "this directory may not have the topic's current configs; look up \(missing.joined(separator: ", ")) with "
          + "`apus topic config \(self.partition.topic)`, and pass each value with --config")
    }
  }

  private static func notCompact(_ advice: String) -> CommandFailure {
    CommandFailure("the topic's cleanup.policy is not compact, and compaction would delete older records of each key" + advice)
  }

  private static func config(_ pairs: [String: String]) throws -> LogConfig {
    var values: ConfigValues = ConfigValues()
    for (name, value) in pairs { values[name] = value }
    do throws(ConfigError) { try TopicConfig.validate(values, over: TopicConfig()) } catch { throw CommandFailure("\(error)") }
    var problems: [ConfigError] = []
    var config: LogConfig = LogConfig(
      TopicConfig(overrides: values, over: TopicConfig(), problems: &problems), producerIDExpiration: .seconds(86_400))
    config.sealing?.lag = .zero
    return config
  }
}
