/// A node's static configuration with the dynamic listener configs applied over it.
public struct DynamicListenerConfig: Sendable {
  public let settings: StaticConfig
  public let broker: BrokerConfig
  /// The keys whose dynamic value differs from the static one, with the listener name in lower case.
  private let overrides: ConfigValues
  /// Security settings for one static listener. Kafka stores them without applying them, so they could admit users that it rejected.
  public private(set) var ignoredKeys: [String] = []

  /// - Parameters:
  ///   - kinds: the kinds of dynamic keys to apply.
  ///   - providers: the node's static providers. They resolve only passwords, which no message or response shows.
  public init(
    _ layers: BrokerConfigLayers, kinds: [DynamicBrokerConfig.ListenerKind], providers: ConfigProviders? = nil,
    mutant: DynamicConfigMutant? = nil
  ) throws(ConfigError) {
    var (settings, overrides, providers) = (layers.staticConfig, ConfigValues(), providers)
    let staticListeners = try BrokerConfig(BrokerConfigLayers(staticConfig: settings)).security.listeners
    for pair in layers.dynamicDefault.pairs + layers.dynamicBroker.pairs {
      guard let kind = DynamicBrokerConfig.listenerKind(of: pair.name), kinds.contains(kind),
        DynamicBrokerConfig.noEffectReason(pair.name) == nil, let definition = ConfigRegistry.brokerConfig(pair.name)
      else { continue }
      if kind == .setup, let listener = staticListeners.first(where: { definition.name.hasPrefix($0.prefix) }) {
        if pair.value == layers.staticConfig[definition.name] { continue }
        overrides[definition.name] = pair.value
        let stored = trimmed(pair.value).lowercased()
        guard definition.name == listener.prefix + Keys.ssl.clientAuth.name, !["", "none"].contains(stored),
          !mutates(mutant, .ignoresStricterClientAuth)
        else {
          self.ignoredKeys.append(pair.name)
          continue
        }
        let stricter = listener.clientAuth == "required" ? "required" : stored
        do throws(StaticConfigError) { try settings.set(definition.name, stricter) } catch {
          throw ConfigError(definition.name, error.description)
        }
        continue
      }
      let (name, value) = (definition.name, definition.isSensitive ? try providers?.resolve(pair.value) ?? pair.value : pair.value)
      try definition.validate(value)
      do throws(StaticConfigError) { try settings.set(name, value) } catch { throw ConfigError(name, error.description) }
      overrides[name] = value == layers.staticConfig[name] ? nil : value
    }
    do throws(ConfigError) { self.broker = try BrokerConfig(BrokerConfigLayers(staticConfig: settings)) } catch {
      throw ConfigError(error.name, settings.message(for: error))
    }
    (self.settings, self.overrides) = (settings, overrides)
  }

  /// Whether a dynamic config for all listeners changes how the listener authenticates, apart from its stores.
  public func changesSetup(of listener: ListenerSecurity) -> Bool {
    listener.securityProtocol != .plaintext
      && self.overrides.pairs.contains { pair in
        DynamicBrokerConfig.listenerKind(of: pair.name) == .setup
          && ["ssl.", "sasl."].contains { pair.name.hasPrefix($0) }
      }
  }

  /// Other nodes and clients rely on the listeners that the node registered when it started.
  public func checkKeepsListeners(of started: BrokerConfig) throws(ConfigError) {
    let required = started.listeners.filter { listener in started.advertisedListeners.contains { $0.name == listener.name } }
    let all = self.broker.listeners + self.broker.cluster.controllerListeners
    for listener in required + started.cluster.controllerListeners where !all.contains(listener) {
      throw ConfigError(
        Keys.network.listeners.name, "Listener \(listener.name) is advertised, so it cannot be removed or change its address or protocol.")
    }
    guard self.broker.floating?.listeners == started.floating?.listeners else {
      throw ConfigError(Keys.network.listeners.name, "The listeners on floating.address cannot be changed while the broker runs.")
    }
    guard self.broker.interBrokerListenerName == started.interBrokerListenerName,
      self.broker.cluster.controllerListeners.count == started.cluster.controllerListeners.count
    else {
      throw ConfigError(Keys.network.listeners.name, "The inter-broker and controller listeners cannot be changed while the broker runs.")
    }
  }

  /// An open listener can change only its stores and limits.
  /// The listeners in `closed` failed to open, so their address and protocol may change.
  public func checkTransition(from old: DynamicListenerConfig, closed: Set<String>) throws(ConfigError) {
    let open = old.broker.listeners.filter { !closed.contains($0.name) }
    for listener in self.broker.listeners where open.contains(where: { $0.name == listener.name && $0 != listener }) {
      throw ConfigError(
        Keys.network.listeners.name, "Listener \(listener.name) is open, so it cannot change its address or protocol; remove it first.")
    }
    for listener in self.broker.security.listeners where old.broker.security.listeners.contains(where: { $0.name == listener.name }) {
      for pair in self.overrides.pairs where pair.name.hasPrefix(listener.prefix) && old.overrides[pair.name] != pair.value {
        guard DynamicBrokerConfig.listenerKind(of: pair.name) == .setup else { continue }
        throw ConfigError(pair.name, "\(pair.name) cannot be changed while the listener is open; set it in server.properties and restart.")
      }
    }
  }
}
