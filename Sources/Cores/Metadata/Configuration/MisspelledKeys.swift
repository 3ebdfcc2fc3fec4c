/// Finds the unknown keys that are misspellings of a security or durability key, and ask for more than the node would do without them.
struct MisspelledKeys {
  /// Any value but the default protects something.
  private static let optInKeys: [String] = configList(
    """
    alter.config.policy.class.name, authorizer.class.name, controller.quorum.bootstrap.servers, controller.quorum.voters,
    create.topic.policy.class.name, http.metrics.token, log.cleanup.policy, log.dirs, metadata.log.dir
    """)
  /// The same, on a node with a secured listener.
  private static let listenerKeys: [String] = configList(
    """
    connections.max.reauth.ms, inter.broker.listener.name, principal.builder.class, sasl.enabled.mechanisms,
    sasl.oauthbearer.expected.audience, sasl.oauthbearer.expected.issuer, sasl.oauthbearer.jwks.endpoint.url,
    sasl.server.callback.handler.class, security.inter.broker.protocol, ssl.cipher.suites, ssl.client.auth, ssl.enabled.protocols,
    ssl.principal.mapping.rules, ssl.truststore.certificates, ssl.truststore.location
    """)
  private static let safeValues: [String: String] = [
    "allow.everyone.if.no.acl.found": "false", "console.enable": "false", "console.writes.enable": "false", "delete.topic.enable": "false",
    "flush.policy": "fsync", "http.ssl.enable": "true", "unclean.leader.election.enable": "false",
  ]

  private let settings: StaticConfig
  private let layers: BrokerConfigLayers

  init(_ settings: StaticConfig) { (self.settings, self.layers) = (settings, BrokerConfigLayers(staticConfig: settings)) }

  /// The key that was meant, if ignoring `key` would weaken the node.
  func intendedKey(for key: String, value: String) -> String? {
    guard !value.isEmpty, key.utf8.count <= 512, ConfigRegistry.listedBrokerConfig(key) == nil, ListenerKey(key) == nil else { return nil }
    if let name = Self.knownKey(near: key) { return self.protects(name, value) ? name : nil }
    let parts = key.split(separator: ".")
    guard parts.count > 3, Self.isNear("\(parts[0]).\(parts[1]).".lowercased(), ListenerKey.prefix) else { return nil }
    // A mechanism may follow the listener name. Any other word there is a vendor's prefix.
    let start = ListenerKey.mechanisms.contains(parts[3].lowercased()) ? 4 : 3
    guard self.securedListeners().contains(parts[2].uppercased()), let base = Self.knownKey(near: parts[start...].joined(separator: ".")),
      Self.listenerKeys.contains(base)
    else { return nil }
    let name = ListenerKey.prefix + parts[2..<start].joined(separator: ".").lowercased() + "." + base
    return self.leavesDefault(name, value, base: base) ? name : nil
  }

  private func protects(_ name: String, _ value: String) -> Bool {
    if let safe = Self.safeValues[name] { return value.lowercased() == safe && self.layers.value(name)?.lowercased() != safe }
    if StartupConfig.replicaCountKeys.contains(name) || name == "offsets.retention.minutes" {
      return Int64(value) ?? 0 > self.layers.value(name).flatMap { Int64($0) } ?? 0
    }
    let synonyms = ConfigRegistry.synonyms(ofTopicConfig: "retention.ms")
    if let synonym = synonyms.first(where: { $0.name == name }) {
      if synonyms.prefix(while: { $0.name != name }).contains(where: { self.settings[$0.name] != nil }) { return false }
      guard let current = try? self.layers.topicDefaults().retention, let wanted = try? Int64(scaled(value, synonym)) else { return false }
      return wanted < 0 || Duration.milliseconds(wanted) > current
    }
    let secured = self.securedListeners()
    if name == "listeners" { return self.securedListeners(in: value).contains { !secured.contains($0) } }
    if name == "listener.security.protocol.map" { return self.securedListeners(map: value).contains { !secured.contains($0) } }
    if name == "log.dirs", self.settings["log.dir"] != nil { return false }
    guard Self.optInKeys.contains(name) || Self.listenerKeys.contains(name) && !secured.isEmpty else { return false }
    return self.leavesDefault(name, value, base: name)
  }

  /// Whether `name` has its default, and `value` is another one.
  private func leavesDefault(_ name: String, _ value: String, base: String) -> Bool {
    let standard = ConfigRegistry.brokerConfig(base)?.defaultValue?.lowercased()
    return value.lowercased() != standard && (self.settings[name]?.lowercased() ?? standard) == standard
  }

  private func securedListeners(in listeners: String? = nil, map: String? = nil) -> [String] {
    let map = map ?? self.settings["listener.security.protocol.map"] ?? ""
    let http = self.settings["http.ssl.enable"]?.lowercased() == "true" ? ["HTTP"] : []
    return securedListenerNames(listeners ?? self.settings["listeners"] ?? "", protocolMap: map) + http
  }

  private static func knownKey(near key: String) -> String? {
    let key = String(key.lowercased().map { $0 == "_" || $0 == "-" ? "." : $0 })
    return nearestMatch(to: key, among: ConfigRegistry.brokerConfigs.map { $0.name }.filter { self.isNear(key, $0) })
  }

  /// Two edits, or in a short key one edit or swap. The keys of vendors and clients differ by whole words.
  private static func isNear(_ key: String, _ known: String) -> Bool {
    guard let distance = editDistance(Array(key.utf8), Array(known.utf8), limit: 2) else { return false }
    return distance < 2 || known.utf8.count >= 12 || key.utf8.sorted() == known.utf8.sorted()
  }
}
