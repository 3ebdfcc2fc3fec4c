import Model

/// The topic configs of a mirror's `--config`. They are stored with a prefix: among the mirror's configs, and beside the source's values
/// for each copy.
public enum ConfigOverrides {
  public static let prefix: String = "topic.config."

  /// With their prefix.
  public static func entries(in values: ConfigValues) -> [ConfigValues.Pair] { values.pairs.filter { $0.name.hasPrefix(Self.prefix) } }

  /// The configs that a copy gets.
  public static func applied(_ values: ConfigValues) -> ConfigValues {
    var result: ConfigValues = values
    for pair in Self.entries(in: values) {
      result[pair.name] = nil
      result[String(pair.name.dropFirst(Self.prefix.count))] = pair.value
    }
    return result
  }

  /// Such a copy applies its own retention, and does not follow the source's deletions.
  public static func changeRetention(_ values: ConfigValues) -> Bool {
    [Keys.topic.retentionMs.name, Keys.topic.retentionBytes.name].contains { values[Self.prefix + $0] != nil }
  }

  static func validate(_ values: ConfigValues) throws(ApiError) {
    for pair in Self.entries(in: values) {
      let name: String = String(pair.name.dropFirst(Self.prefix.count))
      if name == Keys.topic.cleanupPolicy.name {
        throw ApiError(.invalidConfig, "One \(name) for all copies could delete records. Set it on a single topic.")
      }
      guard ConfigRegistry.topicConfig(name) != nil else { throw ApiError(.invalidConfig, "Unknown topic config \(name).") }
      if let reason = TopicConfig.ignoredOverrides([name: pair.value]).first { throw ApiError(.invalidConfig, reason) }
    }
  }
}
