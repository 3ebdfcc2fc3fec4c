import ConfigCore
import Model

/// Keeps a config change from dropping a topic's restored records, or from restoring deleted ones.
struct RestoredTopicConfigs {
  private static let source: String = Keys.topic.remoteRestoreSource.name
  private static let limit: String = Keys.topic.remoteRestorePartitions.name
  private static let policy: String = Keys.topic.cleanupPolicy.name
  let current: ConfigValues

  private var isTiered: Bool { TopicConfig.usesTieredStorage(self.current) }

  /// A client that replaces all configs does not know these keys.
  func adding(to replacement: ConfigValues) -> ConfigValues {
    guard Self.isDownloading(self.current) || TopicConfig.usesTieredStorage(replacement) else { return replacement }
    var values: ConfigValues = replacement
    for name in [Self.source, Self.limit] where values[name] == nil { values[name] = self.current[name] }
    return values
  }

  /// The configs to store in place of `proposed`.
  func settle(_ proposed: ConfigValues) throws(ApiError) -> ConfigValues {
    guard let source = self.current[Self.source] else { return proposed }
    var values: ConfigValues = proposed
    if TopicConfig.usesTieredStorage(proposed) {
      // The topic goes on reading the source's objects, and an empty replica has to look for them before it leads.
      if proposed[Self.source] == nil { (values[Self.source], values[Self.limit]) = (source, "0") }
    } else if self.isTiered, proposed[Self.source] != nil {
      // Its remote records are deleted.
      values[Self.limit] = "0"
    }
    if Self.isDownloading(self.current), Self.isBackedUp(self.current), Self.isDownloading(values), !Self.isBackedUp(values) {
      throw ApiError(
        .invalidConfig,
        "The topic is still being restored, and this change would drop its records. Let `apus cluster restore` finish first, or set "
          + "\(Self.limit)=0 to give up the restore.")
    }
    return values
  }

  private static func isDownloading(_ values: ConfigValues) -> Bool {
    values[Self.source] != nil && values[Self.limit].map { trimmed($0) } != "0" && !TopicConfig.usesTieredStorage(values)
  }

  /// The restore gives a compacted topic a policy of its own.
  private static func isBackedUp(_ values: ConfigValues) -> Bool {
    values[Self.policy]?.lowercased().contains("compact") == true
      && values[Keys.topic.remoteLogDeleteOnDisable.name].map { trimmed($0).lowercased() } != "true"
  }
}
