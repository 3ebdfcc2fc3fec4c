/// Every configuration key this version knows.
public enum ConfigRegistry {
  /// In the order of their names.
  public static let topicConfigs: [ConfigDefinition] = topicConfigDefinitions.sorted { $0.name < $1.name }
  /// In the order of their names.
  public static let brokerConfigs: [ConfigDefinition] = (brokerConfigDefinitions + acceptedConfigDefinitions).sorted { $0.name < $1.name }

  private static let topicByName = index(topicConfigs)
  private static let brokerByName = index(brokerConfigs)

  public static func topicConfig(_ name: String) -> ConfigDefinition? {
    self.topicByName[name].map { self.topicConfigs[$0] } ?? unlistedTopicConfigDefinitions.first { $0.name == name }
  }

  /// The definition of a broker config, also of one whose ending is free (`listener.name.<name>.…`).
  public static func brokerConfig(_ name: String) -> ConfigDefinition? {
    if let definition = self.listedBrokerConfig(name) ?? ListenerKey(name)?.definition { return definition }
    if name == ListenerKey.prefix + "*" {
      return .broker(name, .password, nil, "Sets a TLS, SASL or connection key for one listener, or for one of its mechanisms.")
    }
    for (prefix, status) in acceptedPrefixes where name.utf8.count > prefix.utf8.count && name.hasPrefix(prefix) {
      // What is hidden behind such a key is not known; it may be a secret.
      let documentation = status == .used ? "The class or a parameter of a config provider." : "A Kafka setting that Apus does not use."
      return ConfigDefinition(name, .password, nil, status: status, documentation)
    }
    return nil
  }

  static func listedBrokerConfig(_ name: String) -> ConfigDefinition? { self.brokerByName[name].map { self.brokerConfigs[$0] } }

  /// Whether a known key is known only by its beginning.
  static func isFreeBrokerKey(_ name: String) -> Bool { self.brokerByName[name] == nil && self.brokerConfig(name) != nil }

  /// The broker configs that give a topic config its default, the strongest first.
  public static func synonyms(ofTopicConfig name: String) -> [BrokerSynonym] { topicConfigSynonyms[name] ?? [] }

  /// Ends in the nearest known key, where there is one.
  public static func unknownBrokerConfig(_ name: String) -> String {
    "unknown configuration key \(name)" + suggestion(name, self.brokerConfigs)
  }

  static func unknownTopicConfig(_ name: String) -> ConfigError {
    ConfigError(name, "Unknown topic config name: \(name)" + suggestion(name, self.topicConfigs))
  }

  static func suggestion(_ name: String, _ definitions: [ConfigDefinition]) -> String {
    nearestMatch(to: name, among: definitions.lazy.map(\.name)).map { " (did you mean \($0)?)" } ?? ""
  }

  private static func index(_ definitions: [ConfigDefinition]) -> [String: Int] {
    Dictionary(uniqueKeysWithValues: definitions.enumerated().map { ($1.name, $0) })
  }
}
