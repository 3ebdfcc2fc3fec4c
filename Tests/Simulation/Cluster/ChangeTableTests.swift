import Metadata
import Model
import Testing
import Wire

@testable import Broker
@testable import ClusterSimulation
@testable import ConfigCore

/// A failure here usually means that a new key, feature or API needs a row in `ChangeTable`.
@Suite("The table of changes")
struct ChangeTableTests {
  private typealias Rows = [(name: String, row: ChangeTable.Row)]

  @Test func everyTopicKeyHasOneRow() {
    self.expectOneRowEach(ChangeTable.topicKeys, for: Keys.topic.keys.map { $0.name })
  }

  @Test func everyDynamicBrokerKeyHasOneRow() {
    var names: [String] = ConfigRegistry.brokerConfigs.filter { $0.isDynamic }.map { $0.name }
    for pattern in ConfigRegistry.brokerPatterns { names.append(pattern.name) }
    self.expectOneRowEach(ChangeTable.brokerKeys, for: names)
  }

  @Test func everyOtherKeyHasOneRow() {
    var names: [String] = ChangeTable.quotaNames
    for definition in ConfigRegistry.groupConfigs { names.append(definition.name) }
    for definition in NewerKafkaKeys.groupConfigs { names.append(definition.name) }
    for definition in ConfigRegistry.clientMetricsConfigs { names.append(definition.name) }
    for key in MirrorSettings.Key.allCases { names.append(key.rawValue) }
    names.append(ConfigOverrides.prefix + "*")
    self.expectOneRowEach(ChangeTable.otherKeys, for: names)
  }

  @Test func everyFeatureHasOneRow() {
    var names: [String] = SupportedFeatures.all.map { $0.name }
    names.append(KRaftVersion.feature)
    self.expectOneRowEach(ChangeTable.features, for: names)
  }

  @Test func everyApiHasOneRow() {
    let routes = RouteTable()
    var names: [String] = []
    for key in ApiKey.allCases where routes[key.rawValue] != nil { names.append(key.name) }
    self.expectOneRowEach(self.apiRows, for: names)
  }

  @Test func noOperationIsListedTwice() {
    self.expectOneRowEach(ChangeTable.operations, for: ChangeTable.operations.map { $0.name })
  }

  @Test func topicValuesAreValid() throws {
    for setting in self.settings(in: ChangeTable.topicKeys) {
      var overrides = ConfigValues()
      overrides[setting.name] = setting.value
      try TopicConfig.validate(overrides, over: TopicConfig())
    }
  }

  /// The values accumulate, and each must be able to replace every other value of its key.
  @Test func brokerValuesAreValidClusterDefaultsInAnyOrder() throws {
    let settings: [(name: String, value: String)] = self.settings(in: ChangeTable.brokerKeys)
    var layers = BrokerConfigLayers(staticConfig: StaticConfig())
    for setting in settings {
      let old: BrokerConfigLayers = layers
      layers.dynamicDefault[setting.name] = setting.value
      try DynamicBrokerConfig.check(layers.dynamicDefault, replacing: old.dynamicDefault, isPerBroker: false)
      _ = try layers.topicDefaults()
      try DynamicBrokerConfig.checkTransition(from: old, to: layers)
      for other in settings where other.name == setting.name {
        var next: BrokerConfigLayers = layers
        next.dynamicDefault[other.name] = other.value
        try DynamicBrokerConfig.checkTransition(from: layers, to: next)
      }
    }
  }

  @Test func onlyKeysAndFeaturesHaveValues() {
    for entry in ChangeTable.otherKeys + self.apiRows + ChangeTable.operations {
      if case .values = entry.row { Issue.record("\(entry.name) has values, which the simulator cannot set") }
    }
    for entry in ChangeTable.features + self.apiRows + ChangeTable.operations {
      if case .valuesOn = entry.row { Issue.record("\(entry.name) has a target, but is not a config") }
    }
    for entry in ChangeTable.otherKeys {
      if case .step = entry.row { Issue.record("\(entry.name) is a step, which the simulator cannot take") }
    }
  }

  @Test func featureLevelsAreSupported() {
    for setting in self.settings(in: ChangeTable.features) {
      let isSupported: Bool = SupportedFeatures.range(setting.name)?.contains(Int16(setting.value) ?? -1) ?? false
      #expect(isSupported, "\(setting.name)=\(setting.value)")
    }
  }

  @Test func valuesOfTargetsAreValid() throws {
    for entry in ChangeTable.topicKeys + ChangeTable.brokerKeys + ChangeTable.otherKeys {
      guard case .valuesOn(let target, let values) = entry.row else { continue }
      let definition: ConfigDefinition?
      switch target {
      case .tieredTopic, .deadLetterTopic: definition = ConfigRegistry.topicConfig(entry.name)
      case .shareGroup: definition = ConfigRegistry.groupConfig(entry.name)
      case .defaultsWithoutTransactions, .defaultsWithoutIdempotence: definition = ConfigRegistry.brokerConfig(entry.name)
      }
      let found: ConfigDefinition = try #require(definition)
      for case let value? in values { try found.validate(value) }
    }
  }

  /// A new row has to be simulated, or have a reason why it need not be.
  @Test func noOtherRowIsLeftOut() {
    let tables: [Rows] = [
      ChangeTable.topicKeys, ChangeTable.brokerKeys, ChangeTable.otherKeys, ChangeTable.features, self.apiRows, ChangeTable.operations,
    ]
    var names: [String] = []
    for entry in tables.joined() {
      if case .notSimulated = entry.row { names.append(entry.name) }
    }
    #expect(names == ["mirror recover"])
  }

  /// A key that Apus begins to use needs another row.
  @Test func keysWithoutEffectAreStillUnused() {
    for name in self.namesWithoutEffect(in: ChangeTable.brokerKeys) {
      let reason: String? = DynamicBrokerConfig.noEffectReason(name)
      #expect(reason != nil, "\(name) has an effect")
    }
    for name in self.namesWithoutEffect(in: ChangeTable.topicKeys) {
      let isUsed: Bool = ConfigRegistry.topicConfig(name)?.status == ConfigDefinition.Status.used
      #expect(!isUsed, "\(name) has an effect")
    }
    for name in self.namesWithoutEffect(in: ChangeTable.otherKeys) {
      let isUsed: Bool = ConfigRegistry.groupConfig(name)?.status == ConfigDefinition.Status.used
      #expect(!isUsed, "\(name) has an effect")
    }
  }

  private var apiRows: Rows {
    var rows: Rows = []
    for entry in ChangeTable.apis { rows.append((name: entry.key.name, row: entry.row)) }
    return rows
  }

  private func expectOneRowEach(_ rows: Rows, for declared: [String]) {
    var listed: Set<String> = []
    for entry in rows {
      if !listed.insert(entry.name).inserted { Issue.record("\(entry.name) has two rows") }
      if !declared.contains(entry.name) { Issue.record("\(entry.name) has a row, but does not exist") }
    }
    for name in declared where !listed.contains(name) { Issue.record("\(name) has no row in ChangeTable") }
  }

  private func settings(in rows: Rows) -> [(name: String, value: String)] {
    var settings: [(name: String, value: String)] = []
    for entry in rows {
      guard case .values(let values) = entry.row else { continue }
      if values.isEmpty { Issue.record("\(entry.name) has no values") }
      for value in values { settings.append((name: entry.name, value: value)) }
    }
    return settings
  }

  private func namesWithoutEffect(in rows: Rows) -> [String] {
    var names: [String] = []
    for entry in rows {
      if case .harmless(let reason) = entry.row, reason == ChangeTable.noEffect { names.append(entry.name) }
    }
    return names
  }
}
