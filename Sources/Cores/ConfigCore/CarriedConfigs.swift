/// Which topic configs go with a topic to another cluster.
public enum CarriedConfigs {
  /// With another value for one of these, the topic would lose, reject or change records. They are carried even if they are defaults.
  public static let essential: [String] = [
    Keys.topic.cleanupPolicy.name, Keys.topic.retentionMs.name, Keys.topic.retentionBytes.name, Keys.topic.deleteRetentionMs.name,
    Keys.topic.minCompactionLagMs.name, Keys.topic.maxCompactionLagMs.name, Keys.topic.maxMessageBytes.name,
    Keys.topic.messageTimestampType.name, Keys.topic.messageTimestampAfterMaxMs.name, Keys.topic.messageTimestampBeforeMaxMs.name,
    Keys.topic.compressionType.name,
  ]

  /// Whether it depends on a cluster's brokers and disks, so that a mirror leaves it alone.
  public static func isLocal(_ name: String) -> Bool {
    ["min.insync.", "unclean.", "flush.", "leader.", "follower.", "remote.", "local."].contains(where: name.hasPrefix)
  }

  /// The essential configs of a topic without overrides.
  public static func defaults(_ broker: BrokerConfigLayers) -> ConfigValues {
    var values: ConfigValues = [:]
    for name in Self.essential { values[name] = ConfigRegistry.topicConfig(name).flatMap { try? broker.topicDefault($0).value } }
    return values
  }

  /// The names of those of `values` that would delete records which `own` keeps.
  public static func shortening(_ own: TopicConfig, with values: ConfigValues) -> [String] {
    var problems: [ConfigError] = []
    let other: TopicConfig = TopicConfig(overrides: values, over: own, problems: &problems)
    var names: [String] = other.cleanupPolicy.isSubset(of: own.cleanupPolicy) ? [] : [Keys.topic.cleanupPolicy.name]
    if let age = other.retention, own.retention.map({ age < $0 }) ?? true { names.append(Keys.topic.retentionMs.name) }
    if other.retentionBytes ?? .max < own.retentionBytes ?? .max { names.append(Keys.topic.retentionBytes.name) }
    return names
  }
}
