import Base
import ConfigCore
import Controller
import Environment
import LogCore
import Metadata
import Mirroring
import Model
import Replication

/// Resolves a topic's configuration, and from it the settings of its partitions.
final class TopicSettings: Sendable {
  private let node: NodeContext

  init(node: NodeContext) {
    self.node = node
  }

  /// What topics without overrides get. Values set while running were checked by the controller, those of the start by `open`.
  func topicDefaults(_ image: MetadataImage) -> TopicConfig {
    (try? self.node.configLayers(image).topicDefaults(checksRelations: false)) ?? self.node.config.topicDefaults
  }

  func topicConfig(_ name: String, _ image: MetadataImage, _ defaults: TopicConfig) -> TopicConfig {
    var defaults: TopicConfig = defaults
    // No record should reach the store long before its schema.
    if name == TopicName.schemas { defaults.remoteUploadInterval = .zero }
    // A topic that syncs depends on these for its transactions, offsets and schemas. So only an override of their own stops their syncs.
    if TopicName.isInternal(name) || name == TopicName.schemas { defaults.flushPolicy = .fsync }
    var config: TopicConfig = self.resolve(name, image, defaults)
    if name == TopicName.schemas {
      // A mistake, or a mirror's `--config`, must neither reject nor expire the registry's records.
      (config.validatesKeys, config.validatesValues, config.retention, config.retentionBytes) = (false, false, nil, nil)
    }
    let isRestoring: Bool = config.restoreSource != nil && config.restoredPartitionCount != 0
    config.isBackedUp =
      (self.node.config.tiering != nil || isRestoring) && config.cleanupPolicy.contains(.compact) && !config.deletesRemoteOnDisable
      && !TopicName.isInternal(name)
    return config
  }

  private func resolve(_ name: String, _ image: MetadataImage, _ defaults: TopicConfig) -> TopicConfig {
    let overrides = image.configs(of: .topic(name))
    var defaults = defaults
    defaults.mirroring = image.topicID(name).flatMap { image.mirrors.mirroring(of: $0) }
    if overrides.isEmpty { return defaults }
    var problems: [ConfigError] = []
    var config = TopicConfig(overrides: overrides, over: defaults, problems: &problems)
    for problem in problems { self.node.events.record(.topicConfigIgnored(topic: name, problem)) }
    // The share state is pruned as soon as new snapshots are committed, so a power loss that took those would lose all of it. A lost
    // decision would commit a transaction in some partitions and abort it in others.
    if name == InternalTopic.shareState.rawValue || name == InternalTopic.transactions.rawValue { config.flushPolicy = .fsync }
    return config
  }

  func settings(_ config: TopicConfig) -> PartitionSettings {
    let jitterMax = min(config.segmentJitter, config.segmentAge).wholeMilliseconds
    let jitter = jitterMax > 0 ? Int64(self.node.environment.entropy() % UInt64(jitterMax)) : 0
    let expiration = self.node.dynamicConfig.settings.producerIDExpiration
    let log: LogConfig = LogConfig(config, segmentJitter: .milliseconds(jitter), producerIDExpiration: expiration)
    var leader: LeaderSettings = self.leaderSettings(config)
    leader.compaction = log.compaction.map { .on(CompactionDelays(minLag: $0.minLag, deleteRetention: $0.deleteRetention)) } ?? .off
    return PartitionSettings(
      log: log, leader: leader, follower: self.followerSettings(config), flushInterval: config.flushInterval,
      throttledLeaders: config.throttledLeaders, throttledFollowers: config.throttledFollowers, mirroring: config.mirroring,
      producerMask: config.mirroring?.sourceClusterID.map { ProducerIDMask(self.node.clusterID, $0) },
      mayHaveMovedProducers: config.mirroring != nil || config.restoreSource != nil)
  }

  /// What leaders take from the configuration.
  private func leaderSettings(_ config: TopicConfig) -> LeaderSettings {
    LeaderSettings(
      flushPolicy: config.replicationFlushPolicy, minInSyncReplicas: config.minInSyncReplicas, minInSyncRacks: config.minInSyncRacks,
      lagTimeMax: self.node.config.replicaLagTimeMax,
      silenceTimeMax: self.node.config.replicaSilenceTimeMax)
  }

  /// What followers take from the configuration. `replica.fetch.backoff.ms` is the longest wait: the first tries come sooner, since after a
  /// change of leader the new one mostly knows of it within milliseconds, and producers wait for its followers.
  private func followerSettings(_ config: TopicConfig) -> FollowerSettings {
    let backoff = self.node.config.replicaFetchBackoff
    return FollowerSettings(
      flushPolicy: config.replicationFlushPolicy, backoff: min(backoff, .milliseconds(2)), backoffMax: backoff,
      allowsUncleanTruncation: config.uncleanLeaderElection)
  }
}
