import ConfigCore
import Model

/// Levels of the feature `apus.tiering.version`. The first tiered topic sets level 1.
///
/// An earlier release would take the start of a local log for the start of the partition. The level keeps it out of the cluster.
public enum TieringVersion {
  public static let feature: String = "apus.tiering.version"
  public static let latest: Int16 = 1
  public static let supported: BrokerRegistration.FeatureRange = BrokerRegistration.FeatureRange(name: feature, versions: 0...latest)
}

extension MetadataImage {
  /// The names of the topics with `remote.storage.enable=true`.
  public var tieredTopicNames: [String] {
    self.configuredResources.filter { $0.kind == .topic && TopicConfig.usesTieredStorage(self.configs(of: $0)) }.map { $0.name }
  }
}

extension ControllerMachine {
  /// Checks the rules of tiered storage that depend on the cluster, and returns the records that must precede the topic's configs.
  ///
  /// - Parameter current: nil for a new topic.
  func tieringRecords(topic: String, proposed: ConfigValues, current: ConfigValues?) throws(ApiError) -> [MetadataChange] {
    let source: String = Keys.topic.remoteRestoreSource.name
    if let current, let value = proposed[source], value != current[source] {
      throw ApiError(.invalidConfig, "\(source) can be set only when the topic is created.")
    }
    guard TopicConfig.usesTieredStorage(proposed), !TopicConfig.usesTieredStorage(current ?? [:]) else { return [] }
    if InternalTopic(rawValue: topic) != nil { throw ApiError(.invalidConfig, "The internal topic \(topic) cannot use tiered storage.") }
    if self.image.isAdopted {
      throw ApiError(.invalidConfig, "Kafka cannot read Apus's tiered storage, so remote.storage.enable needs `apus migrate finalize`.")
    }
    guard self.settings.allowsTiering else {
      throw ApiError(
        .invalidConfig,
        "remote.storage.enable needs tiered storage, which is off on controller \(self.settings.nodeID). Set "
          + "\(Keys.tiering.systemEnable.name)=true on all nodes. Brokers also need \(Keys.tiering.url.name); dedicated controllers do not."
      )
    }
    return try self.upgrade(TieringVersion.feature, to: TieringVersion.latest, for: "Tiered topics")
  }

  /// Rejects broker defaults that would make a tiered topic a compacted one.
  func checkTieredTopics(under defaults: TopicConfig) throws(ConfigError) {
    guard defaults.cleanupPolicy.contains(.compact) else { return }
    let (own, shared): (String, String) = (Keys.topic.cleanupPolicy.name, Keys.log.cleanupPolicy.name)
    for topic in self.image.tieredTopicNames where self.image.configs(of: .topic(topic))[own] == nil {
      throw ConfigError(shared, "\(shared) would compact the tiered topic '\(topic)'; set \(own)=delete on that topic first.")
    }
  }
}
