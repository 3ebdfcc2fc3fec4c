/// Every configuration key this version knows, by name. All of it derives from the declarations in `Keys`.
public enum ConfigRegistry {
  private static let topicKeys: [any AnyTopicKey] = Keys.topic.keys.compactMap { $0 as? any AnyTopicKey }

  /// In the order of their names, as are the other lists.
  public static let topicConfigs: [ConfigDefinition] = byName(topicKeys.map { $0.definition }.filter { !$0.has(.unlisted) })
  static let unlistedTopicConfigs: [ConfigDefinition] = byName(topicKeys.map { $0.definition }.filter { $0.has(.unlisted) })
  public static let brokerConfigs: [ConfigDefinition] = byName(
    Keys.brokerGroups.flatMap { $0.keys }.map { $0.definition } + topicKeys.compactMap { $0.brokerDefinition } + acceptedConfigDefinitions
      + NewerKafkaKeys.brokerConfigs)
  public static let groupConfigs: [ConfigDefinition] = byName(Keys.group.keys.map { $0.definition })
  static let clientMetricsConfigs: [ConfigDefinition] = byName(Keys.clientMetrics.keys.map { $0.definition })

  /// One definition for each family of keys whose ending is free, named `<prefix>*`.
  public static var brokerPatterns: [ConfigDefinition] { byName(acceptedPrefixes.compactMap { self.brokerConfig($0.prefix + "*") }) }

  private static let topicByName = index(topicKeys.map { $0.definition })
  private static let brokerByName = index(brokerConfigs)

  static func topicKey(_ name: String) -> (any AnyTopicKey)? { self.topicByName[name].map { self.topicKeys[$0] } }

  public static func topicConfig(_ name: String) -> ConfigDefinition? { self.topicKey(name)?.definition }

  public static func clientMetricsConfig(_ name: String) -> ConfigDefinition? { self.clientMetricsConfigs.first { $0.name == name } }

  public static func groupConfig(_ name: String) -> ConfigDefinition? {
    self.groupConfigs.first { $0.name == name } ?? NewerKafkaKeys.groupConfigs.first { $0.name == name }
  }

  /// The names of the broker keys that have `trait`, in order.
  public static func brokerNames(with trait: KeyTrait) -> [String] { self.brokerConfigs.filter { $0.has(trait) }.map { $0.name } }

  /// The definition of a broker config, also of one whose ending is free (`listener.name.<name>.…`).
  public static func brokerConfig(_ name: String) -> ConfigDefinition? {
    if let definition = self.listedBrokerConfig(name) ?? ListenerKey(name)?.definition { return definition }
    if name == ListenerKey.prefix + "*" {
      let documentation = "Sets a TLS, SASL or connection key for one listener, or for one of its mechanisms."
      return ConfigDefinition(name, .password, nil, kafka: .has, documentation)
    }
    for (prefix, status) in acceptedPrefixes where name.utf8.count > prefix.utf8.count && name.hasPrefix(prefix) {
      // What is hidden behind such a key is not known; it may be a secret.
      let documentation = status == .used ? "The class or a parameter of a config provider." : "A Kafka setting that Apus does not use."
      return ConfigDefinition(name, .password, nil, kafka: .has, status: status, documentation)
    }
    return nil
  }

  static func listedBrokerConfig(_ name: String) -> ConfigDefinition? { self.brokerByName[name].map { self.brokerConfigs[$0] } }

  /// Whether a known key is known only by its beginning.
  static func isFreeBrokerKey(_ name: String) -> Bool { self.brokerByName[name] == nil && self.brokerConfig(name) != nil }

  /// The broker configs that give a topic config its default, the strongest first.
  public static func synonyms(ofTopicConfig name: String) -> [BrokerSynonym] { self.topicKey(name)?.synonyms ?? [] }

  /// Ends in the nearest known key, where there is one.
  public static func unknownBrokerConfig(_ name: String) -> String {
    "unknown configuration key \(name)" + suggestion(name, self.brokerConfigs)
  }

  static func unknownTopicConfig(_ name: String) -> ConfigError {
    if name.hasPrefix("confluent.") || name.hasPrefix("redpanda."), let side = ["key", "value"].first(where: name.contains) {
      let own: String = "\(side).schema.\(name.contains("subject") ? "subjects" : "validation")"
      return ConfigError(name, "Unknown topic config name: \(name) (did you mean \(own)?)")
    }
    let overriding = self.topicConfigs.first { self.synonyms(ofTopicConfig: $0.name).contains { $0.name == name } }
    let hint = overriding.map { " (a broker key; for a topic, use \($0.name))" } ?? suggestion(name, self.topicConfigs)
    return ConfigError(name, "Unknown topic config name: \(name)" + hint)
  }

  static func suggestion(_ name: String, _ definitions: [ConfigDefinition]) -> String {
    nearestMatch(to: name, among: definitions.lazy.map(\.name)).map { " (did you mean \($0)?)" } ?? ""
  }

  private static func byName(_ definitions: [ConfigDefinition]) -> [ConfigDefinition] { definitions.sorted { $0.name < $1.name } }

  private static func index(_ definitions: [ConfigDefinition]) -> [String: Int] {
    Dictionary(uniqueKeysWithValues: definitions.enumerated().map { ($1.name, $0) })
  }
}
