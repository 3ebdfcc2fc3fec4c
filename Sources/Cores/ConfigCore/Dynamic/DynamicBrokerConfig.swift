/// Which broker configs can be changed at run time, and in which scope (KIP-226).
public enum DynamicBrokerConfig {
  /// The dynamic keys that concern listeners.
  public enum ListenerKind: Sendable {
    case limit
    /// A key store or trust store. Needs the listener prefix.
    case store
    /// Read when a listener opens.
    case setup
  }

  private static let threadKeys: [String] = ConfigRegistry.brokerNames(with: .threadCount)
  /// Each fetcher is a connection and each recovery thread a thread.
  static let threadCountMax: Int = 1_024

  /// The declaration behind `name`, which may have a listener prefix.
  private static func base(_ name: String) -> ConfigDefinition? { ListenerKey(name)?.base ?? ConfigRegistry.listedBrokerConfig(name) }

  private static func isUnprefixedStore(_ name: String) -> Bool { ConfigRegistry.listedBrokerConfig(name)?.dynamic == .listenerStore }

  public static func listenerKind(of name: String) -> ListenerKind? {
    let prefixed = ListenerKey(name)?.base
    switch (prefixed ?? ConfigRegistry.listedBrokerConfig(name))?.dynamic {
    case .listenerLimit: return .limit
    case .addressLimit: return prefixed == nil ? .limit : .setup
    case .listenerStore: return .store
    case .listenerSetup: return .setup
    case .readOnly, .cluster, nil: return prefixed == nil ? nil : .setup
    }
  }

  /// Whether the key cannot be a cluster default. Only the broker itself can validate such a key.
  public static func needsBrokerID(_ name: String) -> Bool { self.listenerKind(of: name).map { $0 != .limit } ?? false }

  /// Why a stored value of a known key changes nothing, or nil if it takes effect.
  public static func noEffectReason(_ name: String) -> String? {
    if case .accepted(let reason)? = ConfigRegistry.brokerConfig(name)?.status { return reason }
    if name == Keys.sasl.jaasConfig.name { return "it needs a listener and mechanism prefix" }
    let isStatic = self.base(name)?.has(.staticValueOnly) == true || name.hasPrefix(ConfigProviders.key + ".")
    return isStatic ? "only the static value is used" : nil
  }

  // MARK: - Validation

  /// Checks the scope, type and range of one value.
  public static func check(_ name: String, _ value: String, isPerBroker: Bool) throws(ConfigError) {
    let definition = try self.definition(name, isPerBroker: isPerBroker)
    try definition.validate(value)
    if name == CordonedLogDirectories.key { try CordonedLogDirectories.checkSyntax(value, isPerBroker: isPerBroker) }
    if case .unsupported(let reason) = definition.status, value != definition.defaultValue {
      throw ConfigError(name, "\(name) is not supported: \(reason)")
    }
    if let base = self.base(name), base.has(.threadCount) || base.dynamic == .listenerLimit, try definition.integer(value) < 1 {
      throw .invalid(name, value, "Value must be at least 1")
    }
    // The topic config's range can be narrower. One value outside it would cost a broker all its dynamic topic defaults.
    _ = try BrokerConfigLayers(staticConfig: StaticConfig(), dynamicBroker: [name: value]).topicDefaults(checksRelations: false)
    if name == Keys.network.maxConnectionsPerIPOverrides.name {
      _ = try BrokerConfigReader(layers: .init(staticConfig: StaticConfig(), dynamicBroker: [name: value])).connectionOverrides()
    }
  }

  private static func definition(_ name: String, isPerBroker: Bool) throws(ConfigError) -> ConfigDefinition {
    guard let definition = ConfigRegistry.brokerConfig(name) else { throw ConfigError(name, ConfigRegistry.unknownBrokerConfig(name)) }
    guard definition.isDynamic || ConfigRegistry.isFreeBrokerKey(name) else {
      throw ConfigError(name, "\(name) cannot be changed while the broker runs; set it in server.properties and restart.")
    }
    if self.isUnprefixedStore(name) {
      throw ConfigError(name, "\(name) can be changed only for one listener; use listener.name.<listener>.\(name).")
    }
    if isPerBroker, definition.has(.sameOnAllBrokers) { throw ConfigError(name, "\(name) cannot be set for one broker, only for all.") }
    if !isPerBroker, self.needsBrokerID(name) { throw ConfigError(name, "\(name) cannot be a cluster default; specify a broker id.") }
    return definition
  }

  /// Checks the values that a request adds or changes. The others may come from Kafka, and must not block it.
  public static func check(_ proposed: ConfigValues, replacing current: ConfigValues, isPerBroker: Bool) throws(ConfigError) {
    for pair in proposed.pairs where current[pair.name] != pair.value {
      try self.check(pair.name, pair.value, isPerBroker: isPerBroker)
      try ConfigRegistry.brokerConfig(pair.name)?.checkNotation(pair.value)
      // A client must not choose where the broker sends requests and credentials.
      if pair.name.hasSuffix(".url") { throw ConfigError(pair.name, "\(pair.name) can be set only in server.properties.") }
      // Logins and syntax errors would reveal what the reference resolves to.
      if pair.value.contains("${"), self.listenerKind(of: pair.name) == .setup {
        throw ConfigError(pair.name, "\(pair.name) can use a config provider only in server.properties.")
      }
    }
  }

  /// Checks the rules that depend on a broker's static configuration.
  public static func checkTransition(from old: BrokerConfigLayers, to new: BrokerConfigLayers) throws(ConfigError) {
    for name in self.threadKeys {
      // Unlike in Kafka, a deletion may restore any value.
      guard new.settings(of: name).count >= old.settings(of: name).count, let before = old.value(name).flatMap({ Int32(trimmed($0)) }),
        let after = new.value(name).flatMap({ Int(trimmed($0)) }), before > 0, after < before / 2 || after > Int(before) * 2
      else { continue }
      throw .invalid(name, String(after), "one change can at most halve or double the current value, \(before)")
    }
    func rejectsEveryone(_ layers: BrokerConfigLayers) -> Bool {
      let reader = BrokerConfigReader(layers: layers)
      return (try? reader.read(Keys.network.maxConnectionsPerIP)) == 0 && reader.text(Keys.network.maxConnectionsPerIPOverrides) == nil
    }
    if rejectsEveryone(new), !rejectsEveryone(old) {
      throw .invalid(Keys.network.maxConnectionsPerIP.name, "0", "without max.connections.per.ip.overrides no client could connect")
    }
  }

  // MARK: - Stored values

  /// A listener must fail as a whole if such a key of its broker is invalid, not open without it.
  static func securesListeners(_ name: String) -> Bool {
    self.needsBrokerID(name) && !self.isUnprefixedStore(name) && self.noEffectReason(name) == nil
  }

  /// Drops the stored values that are invalid here. Unknown keys stay, so that they can be described.
  public static func usable(_ values: ConfigValues, isPerBroker: Bool, mutant: DynamicConfigMutant? = nil) -> ConfigValues {
    if mutates(mutant, .keepsInvalidValues) { return values }
    var usable = values
    for pair in values.pairs where ConfigRegistry.brokerConfig(pair.name) != nil {
      if isPerBroker, self.securesListeners(pair.name), !mutates(mutant, .dropsInvalidSecurity) { continue }
      if (try? self.check(pair.name, pair.value, isPerBroker: isPerBroker)) == nil { usable[pair.name] = nil }
    }
    return usable
  }

  /// One sentence for each stored value that is invalid or has no effect. Contains no secrets.
  public static func warnings(_ values: ConfigValues, isPerBroker: Bool) -> [String] {
    values.pairs.compactMap { pair in
      do throws(ConfigError) { try self.check(pair.name, pair.value, isPerBroker: isPerBroker) } catch {
        let result = isPerBroker && self.securesListeners(pair.name) ? "closes the listeners that it secures" : "is ignored"
        return "dynamic config \(pair.name) \(result): \(error)"
      }
      return self.noEffectReason(pair.name).map { "dynamic config \(pair.name) has no effect: \($0)" }
    }
  }
}
