import ConfigCore
import Model

extension MetadataImage {
  /// Nil unless the cluster has restored or mirrored topics, or has claimed its prefix, as it must on old disks. Otherwise a number that
  /// changes with the copy epoch of `_schemas` and with each claim.
  public var schemaTakeoverCount: Int32? {
    let hasRestored: Bool = self.configuredResources.contains { self.configs(of: $0)[Keys.topic.remoteRestoreSource.name] != nil }
    let claim: KafkaUUID? = self.configs(of: .defaultBroker)[Keys.tiering.claim.name].flatMap { KafkaUUID($0) }
    guard hasRestored || claim != nil || !self.mirrors.topics.isEmpty else { return nil }
    let epoch: Int32 = self.topicID(TopicName.schemas).flatMap { self.mirrors[$0]?.copyEpoch } ?? 0
    return epoch &+ Int32((claim?.low ?? 0) % 1_000_000_000)
  }
}
