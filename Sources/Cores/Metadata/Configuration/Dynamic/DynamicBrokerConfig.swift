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

  private static let listenerLimitKeys: Set<String> = Self.words("max.connections max.connection.creation.rate num.network.threads")
  private static let addressLimitKeys: Set<String> = Self.words("max.connections.per.ip max.connections.per.ip.overrides")
  private static let storeKeys: Set<String> = Self.words(
    """
    ssl.keystore.type ssl.keystore.location ssl.keystore.password ssl.keystore.key ssl.keystore.certificate.chain ssl.key.password
    ssl.truststore.type ssl.truststore.location ssl.truststore.password ssl.truststore.certificates
    ssl.key.location ssl.certificate.location ssl.ca.location
    """)
  private static let setupKeys: Set<String> = Self.words(
    """
    listeners listener.security.protocol.map principal.builder.class ssl.protocol ssl.provider ssl.cipher.suites ssl.enabled.protocols
    ssl.keymanager.algorithm ssl.trustmanager.algorithm ssl.endpoint.identification.algorithm ssl.secure.random.implementation
    ssl.client.auth ssl.engine.factory.class sasl.mechanism.inter.broker.protocol sasl.jaas.config sasl.enabled.mechanisms
    sasl.kerberos.service.name sasl.kerberos.kinit.cmd sasl.kerberos.ticket.renew.window.factor sasl.kerberos.ticket.renew.jitter
    sasl.kerberos.min.time.before.relogin sasl.kerberos.principal.to.local.rules sasl.login.refresh.window.factor
    sasl.login.refresh.window.jitter sasl.login.refresh.min.period.seconds sasl.login.refresh.buffer.seconds
    """)
  private static let threadKeys: Set<String> = Self.words(
    """
    num.io.threads num.network.threads num.replica.fetchers num.recovery.threads.per.data.dir background.threads remote.log.reader.threads
    remote.log.manager.copier.thread.pool.size remote.log.manager.expiration.thread.pool.size remote.log.manager.follower.thread.pool.size
    """)
  private static let otherKeys: Set<String> = Self.words(
    """
    producer.id.expiration.ms transaction.partition.verification.enable replica.alter.log.dirs.io.max.bytes.per.second
    log.cleaner.io.buffer.size metric.reporters config.providers remote.fetch.max.wait.ms remote.list.offsets.request.timeout.ms
    remote.log.index.file.cache.total.size.bytes remote.log.manager.copy.max.bytes.per.second remote.log.manager.fetch.max.bytes.per.second
    """)
  /// Dynamic in Kafka, but Apus uses only their static values.
  private static let staticOnlyKeys: Set<String> = Self.words(
    "num.network.threads config.providers sasl.mechanism.inter.broker.protocol ssl.endpoint.identification.algorithm")
  /// Each fetcher is a connection and each recovery thread a thread.
  static let threadCountMax: Int = 1_024

  private static func words(_ text: String) -> Set<String> { Set(text.split { $0.isWhitespace }.map { String($0) }) }

  /// Whether Kafka can change the key at run time. Topic defaults, cleaner keys and replication throttles say so in their definitions.
  static func includes(_ name: String) -> Bool {
    [self.listenerLimitKeys, self.addressLimitKeys, self.storeKeys, self.setupKeys, self.threadKeys, self.otherKeys]
      .contains { $0.contains(name) }
  }

  public static func listenerKind(of name: String) -> ListenerKind? {
    let base = ListenerKey(name)?.base.name
    if self.listenerLimitKeys.contains(base ?? name) || self.addressLimitKeys.contains(name) { return .limit }
    if self.storeKeys.contains(base ?? name) { return .store }
    return base != nil || self.setupKeys.contains(name) ? .setup : nil
  }

  /// Whether the key cannot be a cluster default. Only the broker itself can validate such a key.
  public static func needsBrokerID(_ name: String) -> Bool { self.listenerKind(of: name).map { $0 != .limit } ?? false }

  /// Why a stored value of a known key changes nothing, or nil if it takes effect.
  public static func noEffectReason(_ name: String) -> String? {
    if case .accepted(let reason)? = ConfigRegistry.brokerConfig(name)?.status { return reason }
    if name == "sasl.jaas.config" { return "it needs a listener and mechanism prefix" }
    let isStatic = self.staticOnlyKeys.contains(ListenerKey(name)?.base.name ?? name) || name.hasPrefix(ConfigProviders.key + ".")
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
    let base = ListenerKey(name)?.base.name ?? name
    if self.threadKeys.contains(base) || self.listenerLimitKeys.contains(base), try definition.integer(value) < 1 {
      throw .invalid(name, value, "Value must be at least 1")
    }
    // The topic config's range can be narrower. One value outside it would cost a broker all its dynamic topic defaults.
    _ = try BrokerConfigLayers(staticConfig: StaticConfig(), dynamicBroker: [name: value]).topicDefaults(checksRelations: false)
    if name == "max.connections.per.ip.overrides" {
      _ = try BrokerConfigReader(layers: .init(staticConfig: StaticConfig(), dynamicBroker: [name: value])).connectionOverrides()
    }
  }

  private static func definition(_ name: String, isPerBroker: Bool) throws(ConfigError) -> ConfigDefinition {
    guard let definition = ConfigRegistry.brokerConfig(name) else { throw ConfigError(name, ConfigRegistry.unknownBrokerConfig(name)) }
    guard definition.isDynamic || ConfigRegistry.isFreeBrokerKey(name) else {
      throw ConfigError(name, "\(name) cannot be changed while the broker runs; set it in server.properties and restart.")
    }
    if self.storeKeys.contains(name) {
      throw ConfigError(name, "\(name) can be changed only for one listener; use listener.name.<listener>.\(name).")
    }
    if !isPerBroker, self.needsBrokerID(name) { throw ConfigError(name, "\(name) cannot be a cluster default; specify a broker id.") }
    return definition
  }

  /// Checks the values that a request adds or changes. The others may come from Kafka, and must not block it.
  public static func check(_ proposed: ConfigValues, replacing current: ConfigValues, isPerBroker: Bool) throws(ConfigError) {
    for pair in proposed.pairs where current[pair.name] != pair.value {
      try self.check(pair.name, pair.value, isPerBroker: isPerBroker)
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
    for name in self.threadKeys.sorted() {
      // Unlike in Kafka, a deletion may restore any value.
      guard new.settings(of: name).count >= old.settings(of: name).count, let before = old.value(name).flatMap({ Int32(trimmed($0)) }),
        let after = new.value(name).flatMap({ Int(trimmed($0)) }), before > 0, after < before / 2 || after > Int(before) * 2
      else { continue }
      throw .invalid(name, String(after), "one change can at most halve or double the current value, \(before)")
    }
    func rejectsEveryone(_ layers: BrokerConfigLayers) -> Bool {
      let reader = BrokerConfigReader(layers: layers)
      return (try? reader.int("max.connections.per.ip")) == 0 && reader.text("max.connections.per.ip.overrides") == nil
    }
    if rejectsEveryone(new), !rejectsEveryone(old) {
      throw .invalid("max.connections.per.ip", "0", "without max.connections.per.ip.overrides no client could connect")
    }
  }

  // MARK: - Stored values

  /// A listener must fail as a whole if such a key of its broker is invalid, not open without it.
  static func securesListeners(_ name: String) -> Bool {
    self.needsBrokerID(name) && !self.storeKeys.contains(name) && self.noEffectReason(name) == nil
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
