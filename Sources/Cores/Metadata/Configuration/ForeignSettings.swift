/// Decides what happens to keys and values that start Kafka, but are outside Apus's definitions.
enum ForeignSettings {
  /// Kafka's range is wider, and the nearest value in Apus's range behaves much the same.
  private static let clampedKeys: [String] = [
    "group.initial.rebalance.delay.ms", "group.min.session.timeout.ms", "log.cleaner.io.buffer.load.factor", "log.cleaner.threads",
    "num.replica.fetchers", "offset.metadata.max.bytes", "replica.fetch.min.bytes", "replica.fetch.wait.max.ms",
  ]

  /// Kafka's range is wider, but the nearest value would leave the node unusable.
  private static let defaultedKeys: [String] = [
    "broker.heartbeat.interval.ms", "broker.session.timeout.ms", "controller.quorum.election.backoff.max.ms",
    "controller.quorum.election.timeout.ms", "controller.quorum.fetch.timeout.ms", "controller.quorum.request.timeout.ms",
    "controller.quorum.retry.backoff.ms", "group.max.session.timeout.ms", "initial.broker.registration.timeout.ms",
    "metadata.log.segment.ms", "replica.lag.time.max.ms", "replica.socket.timeout.ms", "sasl.server.max.receive.size",
    "socket.receive.buffer.bytes", "socket.send.buffer.bytes",
  ]

  /// Kafka takes any text for these in a file.
  private static let uncheckedKeys: [String] = [
    "allow.everyone.if.no.acl.found", "follower.replication.throttled.rate", "leader.replication.throttled.rate",
    "replica.alter.log.dirs.io.max.bytes.per.second", "replica.selector.class",
  ]

  /// The value to use instead of `text`; empty for the default. Nil if `text` is valid, or must be rejected.
  static func substitute(for text: String, of definition: ConfigDefinition) -> String? {
    if (try? definition.validate(text)) != nil { return nil }
    if self.uncheckedKeys.contains(definition.name) { return "" }
    if definition.name == "group.consumer.assignors", case .elements(let known) = definition.validator {
      return configList(text).filter { known.contains($0) }.joined(separator: ",")
    }
    var unbounded = definition
    unbounded.validator = .any
    guard (try? unbounded.validate(text)) != nil, let number = try? unbounded.double(text) else { return nil }
    if self.defaultedKeys.contains(definition.name) { return "" }
    guard self.clampedKeys.contains(definition.name) else { return nil }
    switch definition.validator {
    case .atLeast(let low): return String(low)
    case .range(let bounds): return number > Double(bounds.upperBound) ? String(bounds.upperBound) : nil
    case .fraction(let low, let high): return String(min(max(number, low), high))
    case .any, .oneOf, .elements, .throttledReplicas: return nil
    }
  }

  /// Non-nil if ignoring a vendor's key would weaken security or durability.
  static func reasonToReject(vendorKey key: String, value: String) -> String? {
    if value.isEmpty || value.lowercased() == "false" { return nil }
    switch key {
    case "confluent.tier.enable", "diskless.storage.system.enable", "elasticstream.enable":
      return "Apus cannot read records in object storage"
    case "confluent.log.placement.constraints": return "Apus would place replicas without these constraints"
    case "enable.fips": return "Apus has no FIPS mode"
    default: return nil
    }
  }

  static func describe(unknownKey key: String) -> String {
    if let synonym = ConfigRegistry.synonyms(ofTopicConfig: key).first { return "it is a topic config (did you mean \(synonym.name)?)" }
    return "unknown configuration key" + ConfigRegistry.suggestion(key, ConfigRegistry.brokerConfigs)
  }

  /// The nearest known ending of `listener.name.<listener>.<unknown key>`, or nothing.
  static func suggestion(forListenerKey key: String) -> String {
    guard key.hasPrefix(ListenerKey.prefix), ListenerKey(key) == nil else { return "" }
    let ending = key.dropFirst(ListenerKey.prefix.count).drop { $0 != "." }.dropFirst()
    return ConfigRegistry.suggestion(String(ending), ConfigRegistry.brokerConfigs)
  }
}
