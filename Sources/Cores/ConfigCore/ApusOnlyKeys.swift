/// The stored topic and broker configs that some supported version of Kafka does not have.
public enum ApusOnlyKeys {
  private static let definitions: [ConfigDefinition] =
    (ConfigRegistry.topicConfigs + ConfigRegistry.unlistedTopicConfigs + ConfigRegistry.brokerConfigs)
    .filter { $0.isDynamic && $0.kafka != .has }
  private static let reservedPrefixes: [String] = Self.definitions.flatMap { $0.traits }.compactMap {
    if case .reservesPrefix(let prefix) = $0 { prefix } else { nil }
  }
  /// These may follow a listener's prefix.
  private static let suffixes: [String] = Self.definitions.filter { $0.has(.perListener) || $0.has(.perMechanism) }.map { $0.name }
  private static let prefixes: [String] = Self.reservedPrefixes + Self.definitions.map { $0.name }.filter { !Self.suffixes.contains($0) }

  public static func contains(_ name: String) -> Bool {
    self.prefixes.contains { name.hasPrefix($0) } || self.suffixes.contains { name.hasSuffix($0) }
  }
}
