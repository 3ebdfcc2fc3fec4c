import ConfigCore
import Model

extension MetadataImage {
  /// Nil unless the cluster has restored or mirrored topics. Otherwise the copy epoch of `_schemas`, or 0.
  public var schemaTakeoverCount: Int32? {
    let hasRestored: Bool = self.configuredResources.contains { self.configs(of: $0)[Keys.topic.remoteRestoreSource.name] != nil }
    guard hasRestored || !self.mirrors.topics.isEmpty else { return nil }
    return self.topicID(TopicName.schemas).flatMap { self.mirrors[$0]?.copyEpoch } ?? 0
  }
}
