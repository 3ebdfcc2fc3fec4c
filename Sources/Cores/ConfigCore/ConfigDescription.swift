/// One config of one resource as DescribeConfigs shows it.
public struct ConfigDescription: Sendable, Hashable {
  public struct Synonym: Sendable, Hashable {
    public var name: String
    /// Nil for a secret.
    public var value: String?
    public var source: ConfigSource
  }
  public var name: String
  /// The value that counts; nil if there is none or it is a secret.
  public var value: String?
  public var source: ConfigSource
  public var isReadOnly: Bool
  public var isSensitive: Bool
  /// Every setting that could give the value, the one that counts first.
  public var synonyms: [Synonym]
  /// Nil for a logger, and for a key that is not known.
  public var type: ConfigType?
  public var documentation: String

  /// All configs of a topic in the order of their names, over `broker`'s.
  ///
  /// - Parameter asWritten: keeps the spelling of the values, as CreateTopics does.
  public static func topic(overrides: ConfigValues, broker: BrokerConfigLayers, asWritten: Bool = false) -> [ConfigDescription] {
    let unlisted = ConfigRegistry.unlistedTopicConfigs.filter { overrides[$0.name] != nil }
    return (ConfigRegistry.topicConfigs + unlisted).sorted { $0.name < $1.name }.map { definition in
      var synonyms: [Synonym] = []
      func spelled(_ text: String?) -> String? { asWritten ? text : text.map { definition.canonical($0) } }
      if let value = spelled(overrides[definition.name]) {
        synonyms.append(Synonym(name: definition.name, value: value, source: .dynamicTopic))
      }
      let brokerNames = ConfigRegistry.synonyms(ofTopicConfig: definition.name)
      for synonym in brokerNames {
        for setting in broker.settings(of: synonym.name) where setting.source != .staticBroker || !definition.has(.initialValueOnly) {
          synonyms.append(Synonym(name: synonym.name, value: setting.value, source: setting.source))
        }
      }
      // The unit of a broker synonym may differ from the topic config's, so the value is not simply the first synonym's.
      let inherited = try? broker.topicDefault(definition)
      let value = spelled(overrides[definition.name] ?? inherited?.value) ?? definition.defaultValue
      let source = overrides[definition.name] != nil ? .dynamicTopic : inherited?.source ?? .defaultConfig
      for synonym in brokerNames {
        if let defaultValue = ConfigRegistry.brokerConfig(synonym.name)?.defaultValue {
          synonyms.append(Synonym(name: synonym.name, value: defaultValue, source: .defaultConfig))
        }
      }
      return ConfigDescription(
        name: definition.name, value: value, source: source, isReadOnly: false, isSensitive: definition.isSensitive,
        synonyms: synonyms, type: definition.type, documentation: definition.documentation
      ).hidingResolvedValues(of: broker.staticConfig)
    }
  }

  /// Hides the values that came from a config provider.
  private func hidingResolvedValues(of config: StaticConfig) -> ConfigDescription {
    var hidden = self
    for (index, synonym) in self.synonyms.enumerated() where synonym.source == .staticBroker && config.isResolved(synonym.name) {
      hidden.synonyms[index].value = nil
      if index == 0 { (hidden.value, hidden.isSensitive) = (nil, true) }
    }
    return hidden
  }

  /// A logger with its level (KIP-412).
  public static func logger(_ name: String, level: String) -> ConfigDescription {
    ConfigDescription(
      name: name, value: level, source: .dynamicBrokerLogger, isReadOnly: false, isSensitive: false, synonyms: [], type: nil,
      documentation: "")
  }

  /// The configs of a group in the order of their names, over the broker's for all groups.
  public static func group(overrides: ConfigValues, _ broker: BrokerConfigLayers) -> [ConfigDescription] {
    let newer: [ConfigDefinition] = NewerKafkaKeys.groupConfigs.filter { overrides[$0.name] != nil }
    return (ConfigRegistry.groupConfigs + newer).sorted { $0.name < $1.name }.map { definition in
      let synonym = "group." + definition.name
      var synonyms = broker.settings(of: synonym).map { Synonym(name: synonym, value: $0.value, source: $0.source) }
      if let value = overrides[definition.name] {
        synonyms.insert(Synonym(name: definition.name, value: definition.canonical(value), source: .dynamicGroup), at: 0)
      }
      if synonyms.isEmpty { synonyms = [Synonym(name: definition.name, value: definition.defaultValue, source: .defaultConfig)] }
      return ConfigDescription(
        name: definition.name, value: synonyms[0].value.map { definition.canonical($0) }, source: synonyms[0].source, isReadOnly: false,
        isSensitive: false, synonyms: synonyms, type: definition.type, documentation: definition.documentation
      ).hidingResolvedValues(of: broker.staticConfig)
    }
  }

  /// The configs of a subscription to clients' metrics (KIP-714), in the order of their names.
  public static func clientMetrics(_ values: ConfigValues) -> [ConfigDescription] {
    ConfigRegistry.clientMetricsConfigs.map { definition in
      let own = values[definition.name].map { Synonym(name: definition.name, value: $0, source: .dynamicClientMetrics) }
      return ConfigDescription(
        name: definition.name, value: own?.value ?? definition.defaultValue, source: own?.source ?? .defaultConfig, isReadOnly: false,
        isSensitive: false, synonyms: own.map { [$0] } ?? [], type: definition.type, documentation: definition.documentation)
    }
  }

  /// All configs of a broker in the order of their names.
  ///
  /// `dynamicOnly` is the answer about the default of all brokers (an empty resource name): what is set dynamically, and nothing else.
  public static func broker(_ layers: BrokerConfigLayers, dynamicOnly: Bool = false) -> [ConfigDescription] {
    var names = ConfigRegistry.brokerConfigs.map(\.name)
    // Keys whose ending is free are not in the registry's list.
    names += layers.staticConfig.settings.keys.filter { ConfigRegistry.isFreeBrokerKey($0) }
    names += (layers.dynamicDefault.pairs + layers.dynamicBroker.pairs).map { $0.name }
    return Set(names).sorted().compactMap { name in
      let known = ConfigRegistry.brokerConfig(name)
      // Kafka stores any key. An unknown one may hold a secret.
      let definition = known ?? ConfigDefinition(name, .password, nil, dynamic: .cluster, kafka: .has, "Unknown to Apus.")
      var synonyms = Self.synonyms(ofBrokerKey: name, layers).filter { !dynamicOnly || $0.source == .dynamicDefaultBroker }
      if dynamicOnly && synonyms.first?.name != name { return nil }
      for index in synonyms.indices where definition.isSensitive { synonyms[index].value = nil }
      // Kafka parses only the keys of the running broker that have no prefix.
      let isParsed = !dynamicOnly && !ConfigRegistry.isFreeBrokerKey(name) && synonyms.first?.source != .defaultConfig
      return ConfigDescription(
        name: name, value: synonyms.first?.value.map { isParsed ? definition.canonical($0) : $0 },
        source: synonyms.first?.source ?? .defaultConfig, isReadOnly: !definition.isDynamic, isSensitive: definition.isSensitive,
        synonyms: synonyms, type: known?.type, documentation: definition.documentation
      ).hidingResolvedValues(of: layers.staticConfig)
    }
  }

  /// The settings of a key, followed in each layer by those of its fallbacks: the key in coarser units, or without its listener prefix.
  private static func synonyms(ofBrokerKey name: String, _ layers: BrokerConfigLayers) -> [Synonym] {
    let names = Self.unitFamilies.first { $0.contains(name) } ?? [name] + (ListenerKey(name).map { [$0.base.name] } ?? [])
    var settings = names.flatMap { each in layers.settings(of: each).map { Synonym(name: each, value: $0.value, source: $0.source) } }
    // Kafka fills in either of the two keys from the other.
    let twins = [Keys.node.brokerID.name: Keys.node.id.name, Keys.node.id.name: Keys.node.brokerID.name]
    if settings.isEmpty, let twin = twins[name], let value = layers.value(twin), value != "-1", !layers.staticConfig.isResolved(twin) {
      settings = [Synonym(name: name, value: value, source: .staticBroker)]
    }
    let ordered = [ConfigSource.dynamicBroker, .dynamicDefaultBroker, .staticBroker].flatMap { source in
      settings.filter { $0.source == source }
    }
    let defaults: [Synonym] = names.compactMap { each in
      let value: String? = Self.emptyByDefault.contains(each) ? "" : ConfigRegistry.brokerConfig(each)?.defaultValue
      return value.map { Synonym(name: each, value: $0, source: .defaultConfig) }
    }
    return Array((ordered + defaults).drop { $0.name != name })
  }

  /// Kafka describes these as empty when they are not set.
  private static let emptyByDefault: Set<String> = [
    "authorizer.class.name", "config.providers", "kafka.metrics.reporters", "sasl.oauthbearer.expected.audience", "ssl.cipher.suites",
  ]

  private static let unitFamilies: [[String]] = ConfigRegistry.topicConfigs.map { definition in
    ConfigRegistry.synonyms(ofTopicConfig: definition.name).map { $0.name }
  }.filter { $0.count > 1 }
}
